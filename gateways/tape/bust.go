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
	bar := &t.early
	if i := slices.IndexFunc(t.bars, func(b Bar) bool { return b.has(e) }); i >= 0 {
		bar = &t.bars[i]
	}
	mended, err := t.without(ctx, *bar, e)
	if err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	*bar = mended
	t.bars = slices.DeleteFunc(t.bars, func(b Bar) bool { return b.Trades == 0 })
	t.trades = slices.DeleteFunc(t.trades, func(had record.TradeExecuted) bool { return had.TradeID == e.TradeID })
	t.busts = append(t.busts[max(0, len(t.busts)+1-tradesMax):], *e)
	t.redrawDay()
	return nil
}

func (b *Bar) has(e *record.TradeExecuted) bool {
	return b.Trades > 0 && b.FirstID <= e.TradeID && e.TradeID <= b.LastID
}

// without returns a bar without a trade. If the bar's other trades cannot be found, its prices stay.
func (t *Tape) without(ctx context.Context, b Bar, e *record.TradeExecuted) (Bar, error) {
	if !b.has(e) { // the trade is older than the tape
		return b, nil
	}
	rest, one := b, barOf(e, b.Time)
	rest.Trades, rest.Volume, rest.Cost = b.Trades-1, b.Volume-one.Volume, b.Cost-one.Cost
	rest.BuyVolume, rest.BuyCost = b.BuyVolume-one.BuyVolume, b.BuyCost-one.BuyCost
	if b.Low < e.Price && e.Price < b.High && b.FirstID < e.TradeID && e.TradeID < b.LastID {
		return rest, nil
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
			return b, err
		}
	}
	if drawn.Trades != rest.Trades {
		return rest, nil
	}
	return drawn, nil
}

// busted returns the ids of the busted trades.
func (t *Tape) busted() map[uint64]bool {
	ids := make(map[uint64]bool, len(t.busts))
	for i := range t.busts {
		ids[t.busts[i].TradeID] = true
	}
	return ids
}

// redrawDay adds the day up again after trades have left its bars, and wakes the readers. REQUIRES: mu held.
func (t *Tape) redrawDay() {
	was := t.day
	t.day = t.early
	for i := range t.bars {
		if was.Trades > 0 && t.bars[i].LastID >= was.FirstID {
			t.day.add(&t.bars[i])
		}
	}
	if t.day.Trades > 0 {
		t.day.Time = max(t.day.Time, was.Time)
	}
	close(t.changed)
	t.changed = make(chan struct{})
}
