package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// completeWait is how long a read of an instrument waits for the journal's shard. While that is away nothing becomes
	// durable, and the shard senders deliver what already is.
	completeWait = time.Second
	// completeGlance replaces it until that shard answers again, so that its absence costs reads little.
	completeGlance = 100 * time.Millisecond
)

var errComplete = errors.New("the read has all it wants")

// complete yields the durable records of an instrument that its shard may not have yet: those after the global sequence
// number through. So a read after a durable answer finds the record, also if no exchange runs to deliver it.
// If the journal does not answer, it calls again, which reads the shard once more.
func (c *Client) complete(ctx context.Context, sym record.Symbol, through uint64, again func() error, yield Yield) error {
	return c.readAhead(ctx, sym.String(), through, again, func(rs []record.Record) error {
		if rs = slices.DeleteFunc(rs, func(r record.Record) bool { return r.Instrument != sym }); len(rs) == 0 {
			return nil
		}
		return yield(rs)
	})
}

// DurableInstruments is Instruments from the leader, but LastSeq, LastGlobalSeq and LastTime also count the durable records
// that have not reached the shard yet.
func (c *Client) DurableInstruments(ctx context.Context, shardName string) (*storagepb.InstrumentsResponse, error) {
	return c.durableInstruments(ctx, shardName, true)
}

// durableInstruments without allStubs may omit the released instruments that have no later records.
func (c *Client) durableInstruments(ctx context.Context, shardName string, allStubs bool) (held *storagepb.InstrumentsResponse, err error) {
	ask := func() (err error) {
		if held, err = c.Listed(ctx, shardName); err == nil && allStubs {
			err = c.addStubs(ctx, shardName, Replica{}, held)
		}
		return err
	}
	if err := ask(); err != nil {
		return nil, err
	}
	if len(held.Instruments) == 0 {
		return held, nil
	}
	newest := make(map[string]record.Header)
	err = c.readAhead(ctx, "an instrument of "+shardName, held.CompleteThrough, ask, func(rs []record.Record) error {
		for i := range rs {
			newest[rs[i].Instrument.String()] = rs[i].Header
		}
		return nil
	})
	if err == nil && !allStubs {
		err = c.addStubsOf(ctx, shardName, slices.Collect(maps.Keys(newest)), held)
	}
	if err != nil {
		return nil, err
	}
	for _, st := range held.Instruments {
		if h := newest[st.Instrument]; h.Seq > st.LastSeq {
			st.LastSeq, st.LastGlobalSeq, st.LastTime = h.Seq, h.GlobalSeq, h.Time
		}
	}
	return held, nil
}

// glanceAtJournal is Journal for a read that can do without the answer.
func (c *Client) glanceAtJournal(ctx context.Context) (*storagepb.JournalState, error) {
	wait := completeWait
	if c.journalAway.Load() {
		wait = completeGlance
	}
	if deadline, has := ctx.Deadline(); has {
		wait = min(wait, time.Until(deadline)/2)
	}
	asking, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	state, err := c.Journal(asking)
	c.journalAway.Store(err != nil && ctx.Err() == nil)
	return state, err
}

// readAhead is complete for the records of all instruments. what names those that the caller wants.
func (c *Client) readAhead(ctx context.Context, what string, through uint64, again func() error, yield Yield) error {
	state, err := c.glanceAtJournal(ctx)
	if err != nil {
		return again()
	}
	if !state.IsOpen() || through >= state.End {
		return nil
	}
	state, err = c.ReadJournal(ctx, JournalRange{After: through}, func(rs []record.Record) error {
		through = rs[len(rs)-1].GlobalSeq
		return yield(rs)
	})
	if err == nil && through < state.Start {
		return fmt.Errorf("read %s: its shard is known to be complete up to record %d, and the journal begins after %d: a running exchange mends that, or says that the shard must be restored",
			what, through, state.Start)
	}
	return err
}

// completeRead continues a read from the journal, with the wanted records.
func (c *Client) completeRead(ctx context.Context, p *resume, again func() error, wanted func(*record.Record) bool, yield Yield, dense bool) error {
	if p.full() {
		return nil
	}
	err := c.complete(ctx, p.sym, p.through, again, func(rs []record.Record) error {
		err := p.take(slices.DeleteFunc(rs, func(r record.Record) bool { return !wanted(&r) }), yield, dense)
		if err == nil && p.full() {
			return errComplete
		}
		return err
	})
	if own, is := errors.AsType[errYield](err); is {
		return own.error
	}
	if errors.Is(err, errComplete) {
		return nil
	}
	return err
}

func (r Range) has(x *record.Record) bool {
	return (r.ToSeq == 0 || x.Seq <= r.ToSeq) && (r.FromTime == 0 || x.Time >= r.FromTime) && (r.ToTime == 0 || x.Time <= r.ToTime)
}

func (id ByID) has(r *record.Record) bool {
	return r.HasID(record.ID{Kind: record.OrderID, Value: id.Order}) || r.HasID(record.ID{Kind: record.TradeID, Value: id.Trade}) ||
		r.HasID(record.ID{Kind: record.AccountID, Value: id.Account})
}
