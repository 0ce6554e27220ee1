package rebuild

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/ordered"
)

// void collects the records after the first missing number. The rebuild fails unless a
// HistoryCut excludes them.
type void struct {
	cause   error                    // what is missing; nil if nothing is
	records map[record.Symbol]uint64 // by stream
	orders  uint64                   // highest order id
	trades  uint64
	cut     []record.Record // the transaction of HistoryCuts that excludes the records, as far as it was added
}

func (v *void) add(r *record.Record) {
	if v.records == nil {
		v.records = make(map[record.Symbol]uint64)
	}
	v.records[r.Instrument]++
	switch r.Type {
	case record.TypeOrderInsert:
		v.orders = max(v.orders, r.OrderInsert().OrderID)
	case record.TypeTradeExecuted:
		v.trades = max(v.trades, r.TradeExecuted().TradeID)
	}
}

// gapBefore returns why r does not count. last is the record before it, and place is whole.Tracker.Cut.
func gapBefore(r *record.Record, last uint64, place int) error {
	switch {
	case place > 0:
		return fmt.Errorf("record %d begins a history cut that has no end: %w", r.GlobalSeq, ordered.ErrTorn)
	case r.Type == record.TypeHistoryCut:
		return fmt.Errorf("%s seq %d: global_seq %d, of a history cut up to %d: %w", r.Instrument, r.Seq, r.GlobalSeq, r.HistoryCut().To, ordered.ErrGap)
	}
	return fmt.Errorf("%s seq %d: global_seq %d after %d: %w", r.Instrument, r.Seq, r.GlobalSeq, last, ordered.ErrGap)
}

// addVoid adds a record that follows a gap or belongs to a history cut. At the end of a cut, the records after the last
// complete transaction are excluded.
func (b *Rebuilder) addVoid(r *record.Record, last uint64) error {
	v := &b.void
	if b.order.Cut > 0 {
		v.cut = append(v.cut[:b.order.Cut-1], *r)
	}
	if b.order.Broken {
		if v.add(r); v.cause == nil {
			v.cause = gapBefore(r, last, b.order.Cut)
		}
		return nil
	}
	for i := range v.cut {
		if err := b.apply(&v.cut[i]); err != nil {
			return err
		}
	}
	b.pending, b.void = b.pending[:0], void{}
	return nil
}

// Taken returns the global sequence number of the last record added, even if it is voided.
func (b *Rebuilder) Taken() uint64 { return b.order.Last }

// Cut returns a transaction of HistoryCuts that excludes everything after the last
// complete transaction, or nil if End returns no error. The caller must append it to
// the streams, and may pass it to Add.
func (b *Rebuilder) Cut(now int64) []record.Record {
	if b.End() == nil {
		return nil
	}
	v := b.void
	v.records = maps.Clone(v.records) // pending records count again if there is another call
	for i := range b.pending {
		v.add(&b.pending[i])
	}
	symbols := make([]record.Symbol, 0, len(v.records))
	for sym := range v.records {
		symbols = append(symbols, sym)
	}
	slices.SortFunc(symbols, func(a, b record.Symbol) int { return strings.Compare(a.String(), b.String()) })
	cut := make([]record.Record, len(symbols))
	for i, sym := range symbols {
		r := &cut[i]
		r.Header = record.Header{
			Version: record.Version, Type: record.TypeHistoryCut, Seq: *b.seqs[sym] + 1, GlobalSeq: b.order.Last + 1 + uint64(i),
			Time: now, Instrument: sym,
		}
		body := r.HistoryCut()
		body.From, body.To, body.Records = b.replay.GlobalSeq(), b.order.Last, v.records[sym]
		body.LastOrderID, body.LastTradeID = v.orders, v.trades
	}
	cut[len(cut)-1].Flags = record.FlagLast
	return cut
}
