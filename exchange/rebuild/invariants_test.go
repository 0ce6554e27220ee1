package rebuild

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

func mapsClone(m map[uint64]int64) map[uint64]int64 { return maps.Clone(m) }

// cloneRand returns a generator seeded from the flow's time, so that equal flows get
// equal ones.
func cloneRand(t *testing.T, f *flow) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(uint64(f.now), 99))
}

// Money, lots and frozen amounts add up after every command. Refused commands leave no
// trace. Fills of opening orders do not reduce available funds.
func TestInvariants(t *testing.T) {
	long.Scenario(t)
	for _, seed := range seeds() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			f := newFlow(t, seed+100)
			for i := range *stepsFlag / 3 {
				before, hash := f.available(), f.ex.StateHash()
				from := len(f.sink.Records())
				f.step()
				at := fmt.Sprintf("seed %d, command %d, %s", seed, i, f.said)
				if !f.ok && f.ex.StateHash() != hash {
					t.Fatalf("%s: refused, but the state changed", at)
				}
				if err := f.check(); err != nil {
					t.Fatalf("%s: %v", at, err)
				}
				if err := f.checkAvailable(before, f.sink.Records()[from:]); err != nil {
					t.Fatalf("%s: %v", at, err)
				}
			}
		})
	}
}

// funds are what an account has available, without and with its floating losses.
type funds struct{ available, free int64 }

func (f *flow) available() map[uint64]funds {
	all := make(map[uint64]funds)
	for _, id := range f.accounts {
		a, _ := f.ex.Account(id)
		all[id] = funds{a.Balance - a.Frozen - a.Margin, a.Available}
	}
	return all
}

// checkAvailable checks an accepted opening order. The available funds of its account
// must not become negative. Those of other accounts may only fall if one of their
// closing orders was filled, or one that waited became active.
func (f *flow) checkAvailable(before map[uint64]funds, records []record.Record) error {
	if !f.opening || !f.ok {
		return nil
	}
	after := f.available()
	closed, traded := make(map[uint64]bool), false
	for i := range records {
		r := &records[i]
		switch {
		case r.Type == record.TypeOrderAmend && r.OrderAmend().KeptPriority != 0:
			return nil // it may free too little to make up for funds that a settlement took
		case r.Type == record.TypeOrderTriggered:
			closed[r.OrderInsert().Account] = true // it freezes what it needs only now
		case r.Type == record.TypeTradeExecuted:
			b := r.TradeExecuted()
			traded = true
			closed[b.MakerAccount] = closed[b.MakerAccount] || b.MakerOffset != record.Open
		}
	}
	now, then := after[f.actor], before[f.actor]
	if now.available < 0 && now.available < then.available || !traded && now.free < 0 && now.free < then.free {
		return fmt.Errorf("account %d has %+v available after its opening order", f.actor, now)
	}
	for id, had := range before {
		if id != f.actor && !closed[id] && after[id].available < had.available {
			return fmt.Errorf("account %d had %+v available and has %+v after an opening fill", id, had, after[id])
		}
	}
	return nil
}

// needs holds an account's margins by group and side: held for its positions, all as if every order were filled. An instrument
// without a group gets one group per side.
type needs map[string]*struct{ held, all [2]int64 }

func (n needs) add(terms *order.Instrument, side int, held, frozen int64) {
	group := terms.MarginGroup.String()
	if group == "" || terms.PaidInFull() {
		group = fmt.Sprint("alone ", terms.Symbol, side)
	}
	if n[group] == nil {
		n[group] = &struct{ held, all [2]int64 }{}
	}
	n[group].held[side] += held
	n[group].all[side] += held + frozen
}

// sum returns the margin of each group's larger side, and the amount that orders add to it.
func (n needs) sum() (margin, frozen int64) {
	for _, m := range n {
		held := max(m.held[0], m.held[1])
		margin += held
		frozen += max(m.all[0], m.all[1]) - held
	}
	return margin, frozen
}

// sums adds up the live orders of one account in one instrument.
type sums struct {
	fees          int64
	margins       [2]int64 // frozen, by side
	opening       [2]int64 // by side
	today, before [2]int64 // lots to be closed, by the order's side
	resting       [2]int64
}

func (f *flow) check() error {
	type key struct {
		account uint64
		in      record.Symbol
	}
	orders := make(map[key]*sums)
	for _, in := range f.symbols {
		view, _ := f.ex.Instrument(in)
		for _, side := range []record.Side{record.Buy, record.Sell} {
			for _, o := range f.ex.Orders(in, side) {
				k := key{o.Account, in}
				if orders[k] == nil {
					orders[k] = &sums{}
				}
				if view.Terms.Paired() {
					orders[k].addPaired(&o, view.Terms.InCurrency())
				} else {
					orders[k].add(&o)
				}
			}
		}
		if err := f.checkBook(in); err != nil {
			return err
		}
	}
	lots, profit := make(map[record.Symbol]int64), make(map[record.Symbol]int64)
	for _, id := range f.accounts {
		a, _ := f.ex.Account(id)
		balance, fees, margins, counts, together := f.owed[id], int64(0), make(needs), int64(0), map[record.Symbol]int64{}
		for _, p := range a.Positions {
			view, _ := f.ex.Instrument(p.Instrument)
			balance += p.Realised - p.Fees
			switch t := &view.Terms; {
			case t.PaidInFull() || t.Floating == record.FloatingNone:
			case t.Floating == record.FloatingBoth:
				counts += p.Floating
			case t.MarginGroup != record.Symbol{}:
				together[t.MarginGroup] += p.Floating
			default:
				counts += min(0, p.Floating)
			}
			if view.Terms.Spot() && p.Short != (account.Holding{}) {
				return fmt.Errorf("account %d has sold %s that it did not have: %+v", id, p.Instrument, p.Short)
			}
			lots[p.Instrument] += p.Long.Volume() - p.Short.Volume()
			profit[p.Instrument] += p.Realised - (p.Long.Cost() - p.Short.Cost())
			s := orders[key{id, p.Instrument}]
			if s == nil {
				s = &sums{}
			}
			fees += s.fees
			margins.add(&view.Terms, 0, view.Terms.MarginOf(record.Buy, p.Long.Volume(), p.Long.Cost()), s.margins[0])
			margins.add(&view.Terms, 1, view.Terms.MarginOf(record.Sell, p.Short.Volume(), p.Short.Cost()), s.margins[1])
			if err := s.check(&p); err != nil {
				return fmt.Errorf("account %d in %s: %w", id, p.Instrument, err)
			}
		}
		margin, frozen := margins.sum()
		frozen += fees
		for _, floating := range together {
			counts += min(0, floating)
		}
		if a.Balance != balance || a.Frozen != frozen || a.Margin != margin || a.Available != balance-frozen-margin+counts {
			return fmt.Errorf("account %d: balance %d frozen %d margin %d available %d, want %d %d %d %d", id, a.Balance, a.Frozen, a.Margin, a.Available, balance, frozen, margin, balance-frozen-margin+counts)
		}
	}
	for _, in := range f.symbols {
		if b := f.brought[in]; lots[in] != b.lots || profit[in] != -b.cost {
			return fmt.Errorf("%s: long − short = %d lots, realised − cost = %d, want %+v, as was brought", in, lots[in], profit[in], b)
		}
	}
	return nil
}

// checkPositionLimit compares the remaining position limit in a refusal with the actual positions.
func (f *flow) checkPositionLimit(n *core.NewOrder, res *core.Result) {
	view, _ := f.ex.Instrument(n.Instrument)
	own, _ := f.ex.Account(n.Account)
	left := view.Terms.PositionLimit
	for _, id := range f.accounts {
		a, _ := f.ex.Account(id)
		pooled := view.Terms.Options.Has(record.PooledLimit) && a.Participant == own.Participant && a.Participant != (record.Symbol{})
		for _, p := range a.Positions {
			if p.Instrument != n.Instrument || id != n.Account && !pooled {
				continue
			}
			h := p.Holding(n.Side, record.Open) // only these are limited
			left -= h.Volume() + h.Opening
		}
	}
	if res.Available != max(0, left) || res.Needed != n.Volume {
		f.t.Fatalf("%+v: %d needed, %d left of the position limit; it should be %d", n, res.Needed, res.Available, max(0, left))
	}
}

func (f *flow) checkBook(in record.Symbol) error {
	b, _ := f.ex.Book(in, 1)
	if b.Auction == nil && len(b.Bids) > 0 && len(b.Asks) > 0 && b.Bids[0].Price >= b.Asks[0].Price {
		return fmt.Errorf("%s: bid %d meets ask %d", in, b.Bids[0].Price, b.Asks[0].Price)
	}
	return nil
}

func (s *sums) add(o *order.Order) {
	side := o.Side - record.Buy
	s.fees += o.FrozenFee
	s.margins[side] += o.FrozenMargin
	s.resting[side]++
	switch o.Offset {
	case record.Open, record.Net:
		s.opening[side] += o.Remaining
	case record.Close, record.CloseAny:
		s.before[side] += o.Remaining
	case record.CloseToday:
		s.today[side] += o.Remaining
	}
}

// addPaired is add for an instrument with a base asset.
func (s *sums) addPaired(o *order.Order, inCurrency bool) {
	s.opening[0] += o.Remaining
	s.resting[o.Side-record.Buy]++
	if inCurrency {
		s.fees += o.FrozenFee
		s.margins[0] += o.FrozenMargin
	}
}

func (s *sums) check(p *core.PositionView) error {
	const buy, sell = 0, 1
	have := []int64{
		p.Long.Opening, p.Short.Opening, p.Long.Today.Frozen, p.Long.History.Frozen + p.Long.Closing,
		p.Short.Today.Frozen, p.Short.History.Frozen + p.Short.Closing, p.Bids.Orders, p.Asks.Orders,
	}
	want := []int64{
		s.opening[buy], s.opening[sell], s.today[sell], s.before[sell],
		s.today[buy], s.before[buy], s.resting[buy], s.resting[sell],
	}
	if fmt.Sprint(have) != fmt.Sprint(want) {
		return fmt.Errorf("on order: %v, want %v by the live orders", have, want)
	}
	for _, leg := range []struct{ volume, frozen, cost int64 }{
		{p.Long.Today.Volume, p.Long.Today.Frozen, p.Long.Today.Cost},
		{p.Long.History.Volume, p.Long.History.Frozen, p.Long.History.Cost},
		{p.Short.Today.Volume, p.Short.Today.Frozen, p.Short.Today.Cost},
		{p.Short.History.Volume, p.Short.History.Frozen, p.Short.History.Cost},
	} {
		if leg.volume < 0 || leg.frozen < 0 || leg.frozen > leg.volume || leg.volume == 0 && leg.cost != 0 {
			return fmt.Errorf("leg %+v", leg)
		}
	}
	for _, h := range []*account.Holding{&p.Long, &p.Short} {
		if free := h.Today.Free() + h.History.Free(); h.Closing < 0 || h.Closing > free {
			return fmt.Errorf("%d lots are on order to be closed, %d are free for that", h.Closing, free)
		}
	}
	return nil
}
