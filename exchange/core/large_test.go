package core

import (
	"math/rand/v2"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// An exchange with thousands of accounts prefetches. Its answers are those of a small one, to bad requests too.
func TestALargeExchangeAnswersLikeASmallOne(t *testing.T) {
	set, err := order.DefaultSet()
	if err != nil {
		t.Fatal(err)
	}
	const traders, unknown = 5, 1 << 40
	var both [2]*Exchange
	for i, accounts := range []uint64{traders, 5000} {
		both[i] = New(gateway.New(gateway.NewMemory(1<<16, 0), gateway.Options{}))
		for _, terms := range set.Instruments {
			if _, err := both[i].ListInstrument(1, terms); err != nil {
				t.Fatal(err)
			}
		}
		for id := uint64(1); id <= accounts; id++ {
			both[i].OpenAccount(1, id)
			both[i].Deposit(1, id, 1<<50, 0)
		}
	}
	if both[0].outgrowsCache() || !both[1].outgrowsCache() {
		t.Fatal("the sizes do not try both ways")
	}
	rng, statuses := rand.New(rand.NewPCG(1, 1)), map[Status]int{}
	for step := range 5000 {
		terms := &set.Instruments[rng.IntN(len(set.Instruments))]
		n := NewOrder{
			Instrument: terms.Symbol, Account: []uint64{1, 2, 3, 4, traders, unknown}[rng.IntN(traders+1)], Side: record.Side(rng.IntN(4)), Offset: record.Open,
			Price: (terms.LowerLimit+terms.UpperLimit)/2 + rng.Int64N(80), Volume: 1,
		}
		id, kind := both[0].LastOrderID()+1-rng.Uint64N(8), rng.IntN(4)
		var res [2]Result
		for i, e := range both {
			switch kind {
			case 0:
				res[i] = e.Cancel(1, &CancelOrder{Instrument: n.Instrument, Account: n.Account, OrderID: id})
			case 1:
				res[i] = e.Amend(1, &AmendOrder{Instrument: n.Instrument, Account: n.Account, OrderID: id, Price: n.Price})
			default:
				res[i] = e.Submit(1, &n)
			}
			res[i].GlobalSeq = 0 // the large one has written more deposits
		}
		if res[0] != res[1] {
			t.Fatalf("step %d: %+v, but %+v", step, res[0], res[1])
		}
		statuses[res[0].Status]++
	}
	if min(statuses[Refused], statuses[Resting], statuses[Filled], statuses[Canceled]) < 10 {
		t.Errorf("too few of some results: %v", statuses)
	}
}
