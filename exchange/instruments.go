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
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
)

// takeoverInstrumentsMax is the longest list that a takeover compares with the instrument file before it trades.
const takeoverInstrumentsMax = 1000

// list lists new instruments and records changed terms. It records nothing if any instrument's tick has changed.
func (r *recovery) list(l listing.Opening) error {
	listed := l.Totals().Instruments
	if r.config.outdated && (listed > 0 || r.config.hasAcceptedFile()) {
		return nil
	}
	if r.takeover && r.config.InstrumentFile != "" && listed > takeoverInstrumentsMax {
		return nil // keepInstruments compares a long list while trading goes on
	}
	c, err := listing.Difference(l, r.config.Instruments.Instruments, r.config.InstrumentFile != "")
	if err != nil && r.keepsTerms() {
		r.config.Log.Warn("the instruments stay as they are", "because", err)
		return nil
	}
	if err != nil {
		return err
	}
	tooMany := errors.Join(r.admitNames(&c, l.Instrument), r.limit(&c, listed, l.Instrument), r.claimAtStart(&c, l))
	r.recovery.Listed, r.recovery.Postponed, err = c.Apply(l)
	if passesSoon(err) && listed+r.recovery.Listed > 0 {
		r.recovery.Postponed, err = append(r.recovery.Postponed, err), nil
	}
	if tooMany != nil {
		r.recovery.Postponed = append(r.recovery.Postponed, tooMany)
	}
	if why := summary(r.recovery.Postponed); why != nil {
		r.config.Log.Warn("some instruments stay as they are for now", "because", why)
		r.unapplied.Store(&r.config.Instruments.Instruments)
	}
	return err
}

// keepsTerms reports whether the start goes on with the recorded terms if the wanted ones contradict them.
func (r *recovery) keepsTerms() bool { return r.takeover || r.config.hasAcceptedFile() }

// passesSoon reports whether a change has failed for lack of a lease, or of room in the outbox.
func passesSoon(err error) bool {
	var refused *risk.Error
	return errors.As(err, &refused) && (refused.Reason == risk.BacklogFull || refused.Reason == risk.Unavailable)
}

// reasonsMax is how many postponed changes a message explains.
const reasonsMax = 8

// summary joins the first errors and counts the others.
func summary(errs []error) error {
	if len(errs) > reasonsMax {
		errs = append(errs[:reasonsMax:reasonsMax], fmt.Errorf("and %d more", len(errs)-reasonsMax))
	}
	return errors.Join(errs...)
}

// limit takes the new instruments for which there is no room out of c, and returns why.
func (x *Exchange) limit(c *listing.Changes, listed int, find func(record.Symbol) (core.InstrumentView, bool)) error {
	most := x.config.readyRecords()
	wanted := len(c.List)
	c.List = slices.DeleteFunc(c.List, func(t order.Instrument) bool {
		if _, known := find(t.Symbol); known {
			return false
		}
		listed++
		return listed > most
	})
	if len(c.List) == wanted {
		return nil
	}
	return fmt.Errorf("%d new instruments wait, because at most %d can be listed: a settlement writes a record for each at once, so use larger segments", wanted-len(c.List), most)
}

// admitNames takes the new instruments whose long names the map would misplace out of c, and returns why.
func (x *Exchange) admitNames(c *listing.Changes, find func(record.Symbol) (core.InstrumentView, bool)) error {
	var why []error
	shards := x.Client().Map()
	c.List = slices.DeleteFunc(c.List, func(t order.Instrument) bool {
		if t.LongName == "" {
			return false
		}
		if _, listed := find(t.Symbol); listed {
			return false
		}
		err := shards.CheckPlacement(t.LongName)
		if err != nil {
			why = append(why, err)
		}
		return err != nil
	})
	return summary(why)
}

const (
	// instrumentsEvery is the interval at which the instrument file is checked.
	instrumentsEvery = time.Second
)

// wasListed reports whether an instrument was delisted.
func (x *Exchange) wasListed(instrument record.Symbol) bool {
	_, former := x.router.FormerTick(instrument)
	return former
}

// keepInstruments applies changes of the instrument file, and retries postponed ones.
func (x *Exchange) keepInstruments() {
	file := newFileWatch(&x.config, x.Client(), x.router, &x.faultyFile)
	wanted, waits := x.config.Instruments.Instruments, x.postpone(x.recovery.Postponed)
	var took time.Duration // by the last comparison
	for alive := true; alive; alive = sleep.Together(x.Alive(), instrumentsEvery) {
		if set := file.next(); set != nil {
			wanted = set.Instruments
			x.phases.Set(set)
			x.reloaded.Store(set)
		} else if !x.due(&waits) {
			continue
		}
		logged, waited := fmt.Sprint(summary(waits.why)), len(waits.why) > 0
		waits = x.postpone(nil)
		x.unapplied.Store(new(wanted))
		if err := x.follow(wanted, &waits); err != nil {
			waits.why = slices.Insert(waits.why, 0, err)
		}
		x.phases.Follow(x.router) // the calendars may have changed
		if len(waits.why) == 0 {
			if x.unapplied.Store(nil); waited && x.router.Running() {
				x.config.Log.Info("no change of instruments waits any longer")
			}
		}
		before := took
		took = time.Since(waits.tried)
		waits.pause = retryAfter(before, took)
		if why := summary(waits.why); why != nil && why.Error() != logged && x.router.Running() {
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
			err = &risk.Error{Reason: risk.BadTerms, Detail: fmt.Sprintf("instrument %s: a settlement came in between", terms.Name())}
			return core.Receipt{Reason: risk.BadTerms}
		}
		res, err = e.ListInstrument(now, terms)
		return res
	})
	return res, err
}

// follow lists and delists instruments while trading goes on. It adds what has to wait to waits.
func (x *Exchange) follow(wanted []order.Instrument, waits *postponed) error {
	list := sameDay{x.router, x.router.Day()}
	c, err := listing.Difference(x.router, wanted, x.config.InstrumentFile != "")
	if err != nil || !x.router.Running() {
		return err
	}
	homeless := slices.ContainsFunc(unlisted(c.List, x.router.Instrument), func(sym record.Symbol) bool { return x.Client().ShardOf(sym.String()) == nil })
	if err := x.admitNames(&c, x.router.Instrument); err != nil {
		waits.why = append(waits.why, err)
	}
	asked := x.Claim(unlisted(c.List, x.router.Instrument), recorder.AskTimeout)
	var unowned []error
	c.List = slices.DeleteFunc(c.List, func(t order.Instrument) bool {
		if _, listed := x.router.Instrument(t.Symbol); listed {
			return false
		}
		err := asked.Taken(t.Symbol, x.wasListed)
		if err != nil {
			unowned, waits.unowned = append(unowned, fmt.Errorf("instrument %s: %w", t.Name(), err)), append(waits.unowned, t.Symbol)
		}
		return err != nil
	})
	if err := errors.Join(x.limit(&c, x.router.Totals().Instruments, x.router.Instrument), summary(unowned)); err != nil {
		waits.why = append(waits.why, err)
	}
	if len(c.Delist) > 0 && homeless {
		waits.why = append(waits.why, fmt.Errorf("%d instruments that the file lacks stay listed, because a name without a shard may be a typing error", len(c.Delist)))
		c.Delist = nil
	}
	if len(c.List)+len(c.Delist) == 0 {
		return nil
	}
	// An exchange that has taken over has fenced the existing streams, but not one that begins now. So ask the shards
	// first.
	if c.Opens {
		ctx, cancel := context.WithTimeout(x.Alive(), recorder.AskTimeout)
		defer cancel()
		if err := x.Writes(ctx); err != nil {
			return err
		}
	}
	done, refused, err := c.Apply(list)
	if done > 0 {
		x.config.Log.Info("instruments were listed, changed or delisted", "number", done)
	}
	waits.why = append(waits.why, refused...)
	return err
}
