package exchange

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/listing"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// list lists new instruments and records changed terms. It records nothing if any instrument's tick has changed.
func (r *recovery) list(l listing.Opening) error {
	if r.config.outdated && len(l.Instruments()) > 0 {
		return nil
	}
	c, err := listing.Difference(l, r.config.Instruments.Instruments, r.config.InstrumentFile != "")
	if err != nil && r.isTakeover() {
		r.config.Log.Warn("the instruments stay as they are", "because", err)
		return nil
	}
	if err != nil {
		return err
	}
	r.recovery.Listed, r.recovery.Postponed, err = c.Apply(l)
	for _, why := range r.recovery.Postponed {
		r.config.Log.Warn("an instrument stays as it is for now", "because", why)
	}
	return err
}

const (
	// instrumentsEvery is the interval at which the instrument file is checked.
	instrumentsEvery = time.Second
	// postponedEvery is the interval at which a postponed change is retried. It is also retried after a settlement.
	postponedEvery = time.Minute
)

// errUnowned means that an instrument has no shard yet.
var errUnowned = errors.New("no shard takes its records: add it to one")

// taken returns an error if no shard is ready for a new instrument's records. Listing it too soon would hold up durable
// orders in all other instruments. writable remembers what each shard has said, so that a dead one is waited for once.
func (x *Exchange) taken(instrument record.Symbol, writable map[string]error) error {
	shard := x.client.ShardOf(instrument.String())
	if shard == nil {
		return errUnowned
	}
	ctx, cancel := context.WithTimeout(x.alive, fenceTimeout)
	defer cancel()
	err, asked := writable[shard.Name]
	if !asked {
		err = x.client.Writable(ctx, *shard)
	}
	if err == nil {
		_, err = x.client.Instrument(ctx, instrument, client.Replica{})
	}
	if errors.Is(err, rpcerr.ErrNotOwner) {
		err = errors.New("it does not know the instrument yet")
	} else {
		writable[shard.Name] = err
	}
	if err == nil {
		err = x.delivery.Add(shard.Name)
	}
	if err != nil {
		return fmt.Errorf("%w: shard %s: %w", errUnowned, shard.Name, err)
	}
	return nil
}

// keepInstruments applies changes of the instrument file, and retries postponed ones.
func (x *Exchange) keepInstruments() {
	file := listing.File{Path: x.config.InstrumentFile, Money: x.config.Instruments.Money()}
	wanted, why := x.config.Instruments.Instruments, errors.Join(x.recovery.Postponed...)
	day, tried := x.router.Day(), time.Now()
	for ; x.alive.Err() == nil; sleep.Together(x.alive, instrumentsEvery) {
		set, changed, err := file.Next()
		switch {
		case err != nil:
			x.config.Log.Warn("the instruments stay as they are", "because", err)
			continue
		case changed:
			wanted = set.Instruments
			x.phases.Set(&set)
			x.reloaded.Store(&set)
		case why == nil, !errors.Is(why, errUnowned) && x.router.Day() == day && time.Since(tried) < postponedEvery:
			continue
		}
		day, tried = x.router.Day(), time.Now()
		logged := fmt.Sprint(why)
		why = x.follow(wanted)
		x.phases.Follow(x.router) // the calendars may have changed
		if why != nil && why.Error() != logged {
			x.config.Log.Warn("some instruments stay as they are for now", "because", why)
		}
	}
}

// sameDay is a router that postpones a listing if a settlement has happened since the changes were computed. The changed
// terms contain the price limits from before that settlement, and would overwrite the new ones.
type sameDay struct {
	*router.Router
	day uint32
}

func (l sameDay) ListInstrument(terms order.Instrument) (res core.Receipt, err error) {
	err = &risk.Error{Reason: risk.Unavailable}
	res = l.Control(func(now int64, e *core.Exchange) (res core.Receipt) {
		if e.Day() != l.day {
			err = &risk.Error{Reason: risk.BadTerms, Detail: fmt.Sprintf("instrument %s: a settlement came in between", terms.Symbol)}
			return core.Receipt{Reason: risk.BadTerms}
		}
		res, err = e.ListInstrument(now, terms)
		return res
	})
	return res, err
}

// follow lists and delists instruments while trading goes on. The error says what is postponed.
func (x *Exchange) follow(wanted []order.Instrument) error {
	list := sameDay{x.router, x.router.Day()}
	c, err := listing.Difference(list, wanted, x.config.InstrumentFile != "")
	if err != nil {
		return err
	}
	var waits []error
	writable := make(map[string]error)
	c.List = slices.DeleteFunc(c.List, func(t order.Instrument) bool {
		if _, listed := x.router.Instrument(t.Symbol); listed {
			return false
		}
		err := x.taken(t.Symbol, writable)
		if err != nil {
			waits = append(waits, fmt.Errorf("instrument %s: %w", t.Symbol, err))
		}
		return err != nil
	})
	if len(c.List)+len(c.Delist) == 0 {
		return errors.Join(waits...)
	}
	if most := x.config.readyRecords(); len(x.router.Instruments())+len(c.List) > most {
		return fmt.Errorf("a settlement writes a record for each instrument at once, and at most %d fit into the outbox: use larger segments", most)
	}
	// An exchange that has taken over has fenced the existing streams, but not one that begins now. So ask the shards
	// first.
	if c.Opens {
		ctx, cancel := context.WithTimeout(x.alive, fenceTimeout)
		defer cancel()
		if err := x.Writes(ctx); err != nil {
			return err
		}
	}
	done, postponed, err := c.Apply(list)
	if done > 0 {
		x.config.Log.Info("instruments were listed, changed or delisted", "number", done)
	}
	return errors.Join(append(append(waits, postponed...), err)...)
}
