package past

import (
	"context"
	"errors"
	"slices"

	"github.com/countinghouse/countinghouse/gateways/fix/reports"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/gateways/names"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// Yield receives an execution, the record that makes it, and its order after it. An error ends the search.
type Yield func(*record.Record, *reports.Order, *reports.Execution) error

// EachExecution calls yield with each stored event of an account's orders in an instrument, from sequence number from
// on. A history cut retracts the events that it voids, the newest first.
func (r *Reader) EachExecution(ctx context.Context, account uint64, in *listed.Instrument, from uint64, yield Yield) error {
	symbol, err := record.InstrumentSymbol(in.Name)
	if err != nil {
		return err
	}
	cuts, err := history.ReadCuts(ctx, r.Storage, symbol)
	if err != nil {
		return err
	}
	return r.each(ctx, account, in, from, cuts, yield, func(seq uint64, yield client.Yield) error {
		return r.Storage.Get(ctx, symbol, client.ByID{Account: account, FromSeq: seq}, client.Replica{}, yield)
	})
}

// EachAmong is EachExecution for consecutive valid records that the caller has. The first only gives the second its name.
func (r *Reader) EachAmong(ctx context.Context, account uint64, in *listed.Instrument, rs []record.Record, yield Yield) error {
	return r.each(ctx, account, in, rs[0].Seq+1, history.Cuts{}, yield, func(_ uint64, yield client.Yield) (err error) {
		for i := 0; i < len(rs) && err == nil; i++ {
			if rs[i].HasID(record.ID{Kind: record.AccountID, Value: account}) {
				err = yield(rs[i : i+1])
			}
		}
		return err
	})
}

// each makes the executions from the account's records, which get yields from a sequence number on.
func (r *Reader) each(ctx context.Context, account uint64, in *listed.Instrument, from uint64, cuts history.Cuts, yield Yield, get func(uint64, client.Yield) error) error {
	e := executions{orders: map[uint64]*reports.Order{}, from: from, yield: yield}
	start, read, texts := cuts.Start(from), 0, names.Reader{}
	search := func(yield client.Yield) error { return get(max(start, 1)-1, yield) } // the record before start may hold the name
	return cuts.Replay(search, func(rec *record.Record, void bool) (err error) {
		if read++; read > accountRecordsMax {
			return ErrTooMany
		}
		name, id := texts.Read(rec), orderOf(rec, account)
		if id == 0 || rec.Seq < start {
			return nil
		}
		if e.orders[id] == nil {
			if e.orders[id], err = r.atFirst(ctx, account, in, id, rec); err != nil {
				return err
			}
		}
		if rec.Type == record.TypeTradeBusted {
			if e.basis, err = r.basisOf(ctx, rec); err != nil {
				return err
			}
		}
		return e.apply(id, rec, name, void)
	}, e.retract)
}

// basisOf returns the record before a bust, which a search by account does not find; nil if it was trimmed.
func (r *Reader) basisOf(ctx context.Context, bust *record.Record) (basis *record.Record, err error) {
	seq := bust.Seq - 1
	if r.Recent != nil {
		if rs := r.Recent(bust.Instrument); len(rs) > 0 && rs[0].Seq <= seq && seq <= rs[len(rs)-1].Seq {
			return &rs[seq-rs[0].Seq], nil
		}
	}
	err = r.Storage.Scan(ctx, bust.Instrument, client.Range{FromSeq: seq, ToSeq: seq}, client.Replica{}, func(rs []record.Record) error {
		basis = &rs[0]
		return nil
	})
	if errors.Is(err, rpcerr.ErrTrimmed) {
		return nil, nil
	}
	return basis, err
}

// executions is the state of EachExecution.
type executions struct {
	orders map[uint64]*reports.Order // those that are live
	from   uint64
	yield  Yield
	basis  *record.Record // of the last bust
	void   []step         // what the next cut retracts
}

// step is an execution with the states of its order around it.
type step struct {
	before, after reports.Order
	execution     reports.Execution
}

func (e *executions) apply(id uint64, r *record.Record, name names.Name, void bool) error {
	o := e.orders[id]
	before := *o
	event := o.Apply(r, name)
	event.Refer(e.basis)
	if o.Done() {
		delete(e.orders, id)
	}
	if event == nil {
		return nil
	}
	if event.Void = void; void {
		e.void = append(e.void, step{before, *o, *event})
	}
	if r.Seq < e.from {
		return nil
	}
	return e.yield(r, o, event)
}

// retract undoes the void executions so far.
func (e *executions) retract(_ uint64, cut *record.HistoryCut) error {
	void := e.void
	e.void = nil
	for i, s := range slices.Backward(void) {
		o, event := reports.Retract(s.before, s.after, s.execution, cut)
		if e.orders[o.ID] = o; o.Done() {
			delete(e.orders, o.ID)
		}
		if event.More = i > 0; cut.Seq < e.from {
			continue
		}
		if err := e.yield(&record.Record{Header: cut.Header}, o, event); err != nil {
			return err
		}
	}
	return nil
}
