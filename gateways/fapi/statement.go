package fapi

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/gateways/internal/earned"
	"github.com/countinghouse/countinghouse/gateways/internal/final"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
)

// statement reads from the journal what the exchange's events lack: an account's deposits, withdrawals and settlements,
// and the profit of each trade.
type statement struct {
	trader *trader
	watch  *final.Watch
	began  *listed.Known // a feed that has just opened repeats older records

	mu      sync.Mutex                    // taken before trader.mu
	cashSeq uint64                        // the last record of the accounts' stream that is accounted for; guarded by mu, like what follows
	books   map[string]*earned.Book       // by instrument
	met     map[record.Symbol]*instrument // those of books
	trades  []earned.Entry                // whose events have not come yet, oldest first; at most queuedEventsMax
}

// openStatement follows the account's records until ctx ends, and calls failed if it misses some. It returns nil
// without storage.
func (t *trader) openStatement(ctx context.Context, failed func()) (*statement, error) {
	if t.options.Storage == nil {
		return nil, nil
	}
	watch := t.feed().Watch(t.account)
	context.AfterFunc(ctx, watch.Close)
	all, err := t.listed.Current(ctx)
	if err != nil {
		return nil, err
	}
	a, err := t.holdings(ctx, t.account)
	if err != nil {
		return nil, err
	}
	s := &statement{trader: t, watch: watch, began: all, cashSeq: a.Seq, books: map[string]*earned.Book{}, met: map[record.Symbol]*instrument{}}
	for _, p := range a.Positions {
		s.books[p.Instrument] = &earned.Book{Account: t.account, Before: &earned.Totals{
			Long: p.LongToday + p.LongHistory, Short: p.ShortToday + p.ShortHistory, Realised: p.Realised, Fees: p.Fees,
		}}
	}
	go func() {
		defer failed()
		for t.contain(func() error { return s.read(ctx) }) == nil {
			select {
			case <-watch.Changed():
			case <-ctx.Done():
				return
			}
		}
	}()
	return s, nil
}

// read takes the records that have come.
func (s *statement) read(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	rs, whole := s.watch.Take()
	if !whole {
		return errMissed
	}
	for i := range rs {
		if err := s.take(ctx, &rs[i]); err != nil {
			return err
		}
	}
	return nil
}

// adjustment is the reason of an ACCOUNT_UPDATE for a settlement, a bust or a cash adjustment.
const adjustment = "ADJUSTMENT"

var cashReasons = map[record.Type]string{record.TypeDeposit: "DEPOSIT", record.TypeWithdraw: "WITHDRAW", record.TypeCashAdjusted: adjustment}

// take reads one record. REQUIRES: mu held.
func (s *statement) take(ctx context.Context, r *record.Record) error {
	name := r.Instrument.String()
	if was := s.began.Of(r.Instrument); was != nil && r.Seq <= was.LastSeq || name == record.AccountStream && r.Seq <= s.cashSeq {
		return nil
	}
	reason := cashReasons[r.Type]
	if name == record.AccountStream {
		if s.cashSeq = r.Seq; reason != "" {
			s.notify(reason, name, r)
		}
		return nil
	}
	in, err := s.trader.listed.Of(ctx, r.Instrument)
	if in = cmp.Or(in, s.met[r.Instrument], s.began.Of(r.Instrument)); in == nil || err != nil { // it may have been delisted since
		return err
	}
	if name, s.met[r.Instrument] = in.Name, in; reason != "" {
		s.notify(reason, name, r)
	}
	if s.books[name] == nil {
		s.books[name] = bookOf(in, s.trader.account)
	}
	s.books[name].TickValue = in.TickValue
	for _, e := range s.books[name].Take(r) {
		if e.Trade == 0 {
			s.notify(adjustment, name, nil)
		} else if !e.Bust { // the exchange has an event for that
			s.trades = append(s.trades[max(0, len(s.trades)+1-queuedEventsMax):], e)
		}
	}
	return nil
}

func (s *statement) notify(reason, instrument string, cash *record.Record) {
	s.trader.mu.Lock()
	defer s.trader.mu.Unlock()
	s.trader.notify(reason, instrument, cash)
}

// profit returns what the final trade with a global sequence number has realised, in minor units. Trades must be asked
// for in order.
func (s *statement) profit(ctx context.Context, globalSeq uint64) (_ int64, known bool, _ error) {
	for feed, late := s.trader.feed(), time.Now().Add(s.trader.finalWait); feed.Live() && feed.Through() < globalSeq; { // the trade's shard was faster
		if time.Now().After(late) || !sleep.For(ctx, time.Millisecond) {
			return 0, false, errNotFinal
		}
	}
	if err := s.read(ctx); err != nil {
		return 0, false, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for ; len(s.trades) > 0 && s.trades[0].GlobalSeq <= globalSeq; s.trades = s.trades[1:] {
		if s.trades[0].GlobalSeq == globalSeq {
			return s.trades[0].Profit, s.trades[0].Known, nil
		}
	}
	return 0, false, nil
}
