package account

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

// groupFlow holds a ledger, and the data to recompute its margins from scratch.
type groupFlow struct {
	t     *testing.T
	rng   *rand.Rand
	l     *Ledger
	terms []*order.Instrument
	live  [][]*order.Order // by instrument
}

const groupAccounts = 4

// reckon recomputes an account's margins from scratch, group by group: margin for its positions, and frozen
// for its opening orders.
func (f *groupFlow) reckon(i uint32) (margin, frozen int64) {
	type total struct{ held, all [2]int64 }
	totals := make(map[string]*total)
	for n, terms := range f.terms {
		p := f.l.Position(n, i)
		sides := [2]int64{terms.MarginOf(record.Buy, p.Long.Volume(), p.Long.Cost()), terms.MarginOf(record.Sell, p.Short.Volume(), p.Short.Cost())}
		var orders [2]int64
		for _, o := range f.live[n] {
			if o.AccountIndex == i {
				orders[o.Side-record.Buy] += o.FrozenMargin
			}
		}
		name := terms.MarginGroup.String()
		if name == "" || terms.PaidInFull() {
			margin += sides[0] + sides[1]
			frozen += orders[0] + orders[1]
			continue
		}
		if totals[name] == nil {
			totals[name] = &total{}
		}
		for side := range 2 {
			totals[name].held[side] += sides[side]
			totals[name].all[side] += sides[side] + orders[side]
		}
	}
	for _, t := range totals {
		margin += slices.Max(t.held[:])
		frozen += slices.Max(t.all[:]) - slices.Max(t.held[:])
	}
	return margin, frozen
}

func (f *groupFlow) compare(did string) {
	f.t.Helper()
	for i := range uint32(groupAccounts) {
		margin, frozen := f.reckon(i)
		if a := f.l.Account(i); a.Margin != margin || a.FrozenMargin != frozen {
			f.t.Fatalf("after %s, account %d has margin %d and frozen %d, want %d and %d", did, a.ID, a.Margin, a.FrozenMargin, margin, frozen)
		}
	}
}

func (f *groupFlow) submit(n int) string {
	terms := f.terms[n]
	o := &order.Order{AccountIndex: f.rng.Uint32N(groupAccounts), Side: record.Buy, Offset: record.Open, Price: 900 + f.rng.Int64N(200), Volume: 1 + f.rng.Int64N(5)}
	if f.rng.IntN(2) == 0 {
		o.Side = record.Sell
	}
	if h := f.l.Position(n, o.AccountIndex).Holding(o.Side, record.Close); h.Free(terms.Closing, record.Close) >= o.Volume {
		o.Offset = record.Close
	} else if terms.Spot() && o.Side == record.Sell {
		return "nothing"
	}
	o.Remaining = o.Volume
	o.FrozenMargin, o.FrozenFee = terms.LotMargin(o.Side, o.Offset, o.Price)*o.Volume, terms.LotFee(o.Offset, o.Price)*o.Volume
	a := f.l.Account(o.AccountIndex)
	before, commits := a.Available(), f.l.Commits(n, o, nil)
	f.l.Freeze(n, o)
	if got := before - a.Available(); got != commits {
		f.t.Fatalf("%+v takes %d of the available funds, not %d", *o, got, commits)
	}
	f.live[n] = append(f.live[n], o)
	return fmt.Sprintf("order %+v", *o)
}

// reduce fills or cancels a part of a live order.
func (f *groupFlow) reduce(n int) string {
	if len(f.live[n]) == 0 {
		return "nothing"
	}
	k := f.rng.IntN(len(f.live[n]))
	o := f.live[n][k]
	volume := 1 + f.rng.Int64N(o.Remaining)
	a, did := f.l.Account(o.AccountIndex), "a cancel"
	before := a.Available()
	if f.rng.IntN(3) > 0 {
		did = "a fill"
		f.l.Fill(n, o, o.Remaining, o.Price, volume, f.l.Fee(n, o, false, o.Price, volume))
	} else {
		f.l.Release(n, o, volume)
	}
	if o.Offset == record.Open && a.Available() < before {
		f.t.Fatalf("%s of %+v took %d of the available funds", did, *o, before-a.Available())
	}
	if o.Remaining -= volume; o.Remaining == 0 {
		f.live[n] = slices.Delete(f.live[n], k, k+1)
	}
	return fmt.Sprintf("%s of %d lots of %+v", did, volume, *o)
}

// quiet cancels all orders in an instrument, and settles it, closes all positions, or changes its group.
func (f *groupFlow) quiet(n int, groups []record.Symbol) string {
	for _, o := range f.live[n] {
		f.l.Release(n, o, o.Remaining)
	}
	f.live[n] = nil
	switch f.rng.IntN(4) {
	case 0:
		f.l.CloseAll(n, 10_000)
		return "closing all"
	case 1:
		if f.terms[n].Spot() {
			return "cancels"
		}
		f.terms[n].MarginGroup = groups[f.rng.IntN(len(groups))]
		f.terms[n].LongMargin = 10_000 + f.rng.Uint32N(300_000)
		f.l.Remargin(n)
		return "changed terms"
	default:
		f.l.Settle(n, 900+f.rng.Int64N(200))
		return "a settlement"
	}
}

// The incrementally updated margins equal those recomputed from all positions and orders.
func TestLargerSideIsTheSlowReckoning(t *testing.T) {
	long.Scenario(t)
	groups := []record.Symbol{{}, record.MustSymbol("index"), record.MustSymbol("bonds")}
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 1))
		l, first := testLedger(t, MaxBalance, MaxBalance/2, MaxBalance/3)
		f := &groupFlow{t: t, rng: rng, l: l, terms: []*order.Instrument{first}, live: make([][]*order.Order, 5)}
		for n := 1; n < 5; n++ {
			terms := *first
			terms.MarginGroup = groups[n%len(groups)]
			if n == 4 {
				terms.Options, terms.LongMargin, terms.Closing, terms.MarginGroup = record.Spot, 1_000_000, record.CloseHistoryFirst, groups[1]
			}
			f.terms = append(f.terms, &terms)
			l.AddInstrument(&terms)
		}
		if _, err := l.Open(9); err != nil { // opened after the groups were created
			t.Fatal(err)
		}
		for range 3000 {
			n := rng.IntN(5)
			var did string
			switch k := rng.IntN(40); {
			case k < 20:
				did = f.submit(n)
			case k < 39:
				did = f.reduce(n)
			default:
				did = f.quiet(n, groups)
			}
			f.compare(did)
		}
	}
}

// A group without instruments is forgotten.
func TestGroupsComeAndGo(t *testing.T) {
	l, terms := testLedger(t, 1000)
	terms.MarginGroup = record.MustSymbol("index")
	l.Remargin(0)
	if len(l.groups) != 1 {
		t.Fatalf("%d groups", len(l.groups))
	}
	terms.MarginGroup = record.MustSymbol("bonds")
	l.Remargin(0)
	if len(l.groups) != 1 || l.groups[terms.MarginGroup] == nil {
		t.Fatalf("%d groups", len(l.groups))
	}
	l.RemoveInstrument(0)
	if len(l.groups) != 0 {
		t.Errorf("%d groups", len(l.groups))
	}
}
