package tape

import (
	"context"
	"errors"
	"slices"
	"sort"

	"github.com/countinghouse/countinghouse/internal/calls/patience"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// Busts returns the busts after seq, oldest first. Each has its own header, and the body of its trade.
func (t *Tape) Busts(seq uint64) []record.TradeExecuted {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.busts[sort.Search(len(t.busts), func(i int) bool { return t.busts[i].Seq > seq }):])
}

// apply takes records, and the busts among them. After an error, read says how far it got.
func (t *Tape) apply(ctx context.Context, rs []record.Record) error {
	from := 0
	for i := range rs {
		if rs[i].Type != record.TypeTradeBusted {
			continue
		}
		if i > from {
			t.take(rs[from:i])
		}
		if err := t.bust(ctx, &rs[i]); err != nil {
			return err
		}
		from = i
	}
	t.take(rs[from:])
	return nil
}

// bust takes a trade out of the tape. Only its caller changes the tape, so it reads without the lock.
func (t *Tape) bust(ctx context.Context, r *record.Record) error {
	if t.cuts == nil { // once is enough: in a cluster that can bust, a later cut abandons the tape
		asking, cancel := context.WithTimeout(ctx, lostAfter)
		cuts, err := history.ReadCuts(asking, t.storage, r.Instrument)
		cancel()
		if t.cuts = &cuts; err != nil { // without its shard, a tape reads only the journal; the next bust asks again
			defer func() { t.cuts = nil }()
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	if t.cuts.Check(r) != nil {
		return nil
	}
	e := r.TradeExecuted()
	if err := t.mendBar(ctx, e); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.trades = slices.DeleteFunc(t.trades, func(had record.TradeExecuted) bool { return had.TradeID == e.TradeID })
	t.busts = append(t.busts[max(0, len(t.busts)+1-tradesMax):], *e)
	t.wake()
	return nil
}

// mendBar takes a trade out of its bar. If that bar's prices cannot be found, the tape's bars begin after it.
func (t *Tape) mendBar(ctx context.Context, e *record.TradeExecuted) error {
	i := slices.IndexFunc(t.bars, func(b Bar) bool { return b.has(e) })
	if i < 0 { // the trade is older than the bars
		return nil
	}
	mended, known, err := t.without(ctx, t.bars[i], e)
	if err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case !known:
		t.forgetBars(i + 1)
	case mended.Trades == 0:
		t.bars = slices.Delete(t.bars, i, i+1)
	default:
		t.bars[i] = mended
	}
	return nil
}

func (b *Bar) has(e *record.TradeExecuted) bool {
	return b.Trades > 0 && b.FirstID <= e.TradeID && e.TradeID <= b.LastID
}

// without returns a bar without one of its trades. known is false if that needs other trades, which cannot be found.
func (t *Tape) without(ctx context.Context, b Bar, e *record.TradeExecuted) (_ Bar, known bool, _ error) {
	rest, one := b, barOf(e, b.Time)
	rest.Trades, rest.Volume, rest.Cost = b.Trades-1, b.Volume-one.Volume, b.Cost-one.Cost
	rest.BuyVolume, rest.BuyCost = b.BuyVolume-one.BuyVolume, b.BuyCost-one.BuyCost
	if b.Low < e.Price && e.Price < b.High && b.FirstID < e.TradeID && e.TradeID < b.LastID {
		return rest, true, nil
	}
	drawn, busted := Bar{}, t.busted()
	draw := func(other *record.TradeExecuted) {
		if b.has(other) && other.TradeID != e.TradeID && !busted[other.TradeID] {
			drawn.add(barOf(other, b.Time))
		}
	}
	for i := range t.trades {
		draw(&t.trades[i])
	}
	if drawn.Trades != rest.Trades { // the tape has forgotten some
		drawn = Bar{}
		err := t.storage.Scan(patience.With(ctx, lostAfter), e.Instrument, client.Range{FromTime: b.Time, ToTime: b.Time + BarNanos, ToSeq: e.Seq}, client.Replica{}, t.cuts.Valid(func(r *record.Record) {
			if r.Type == record.TypeTradeExecuted {
				draw(r.TradeExecuted())
			}
		}))
		if err != nil && !errors.Is(err, rpcerr.ErrTrimmed) && !errors.Is(err, patience.ErrOver) {
			return b, false, err
		}
	}
	return drawn, drawn.Trades == rest.Trades, nil
}

// busted returns the ids of the busted trades.
func (t *Tape) busted() map[uint64]bool {
	ids := make(map[uint64]bool, len(t.busts))
	for i := range t.busts {
		ids[t.busts[i].TradeID] = true
	}
	return ids
}
