package router

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/record"
)

// Each snapshot equals a replay up to its record, while orders, control requests and other snapshots run beside it.
func TestSnapshotsBesideRequests(t *testing.T) {
	const instruments = 600 // for several steps
	sink, r := gateway.NewMemory(1<<16, 0), New(nil)
	r.Start(core.New(gateway.New(sink, gateway.Options{})))
	name := func(n int) record.Symbol { return record.MustSymbol(fmt.Sprint("C", n)) }
	for n := range instruments {
		listed := terms()
		listed.Symbol = name(n)
		if _, err := r.ListInstrument(listed); err != nil {
			t.Fatal(err)
		}
	}
	var wg sync.WaitGroup
	for account := uint64(1); account <= 4; account++ {
		r.OpenAccount(account)
		r.Deposit(account, 1<<40, 0)
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(account, 1))
			for id := range uint64(500) {
				in := name(instruments - 1 - rng.IntN(20))
				res := r.Submit(&core.NewOrder{Instrument: in, Account: account, ClientOrderID: id, Side: record.Side(1 + account%2), Offset: record.Open, Price: 1000, Volume: 2})
				runtime.Gosched()
				switch id % 4 {
				case 0:
					r.Cancel(&core.CancelOrder{Instrument: in, Account: account, OrderID: res.OrderID})
				case 1:
					r.Amend(&core.AmendOrder{Instrument: in, Account: account, OrderID: res.OrderID, Open: 1})
				case 2:
					r.CancelAll(account, in)
				}
			}
		})
	}
	taken := make([]*core.Snapshot, 8)
	for n := range taken {
		wg.Go(func() {
			for k := range 10 {
				if _, err := r.Delist(name(10*n + k)); err != nil {
					t.Error(err)
				}
			}
			taken[n], _ = r.Snapshot()
		})
	}
	wg.Wait()
	slices.SortFunc(taken, func(a, b *core.Snapshot) int { return cmp.Compare(a.GlobalSeq, b.GlobalSeq) })
	p := core.NewReplayer()
	for _, s := range taken {
		for p.GlobalSeq() < s.GlobalSeq {
			if err := p.Apply(&sink.Records()[p.GlobalSeq()]); err != nil {
				t.Fatal(err)
			}
		}
		if diff := s.State().Diff(p.State()); diff != nil {
			t.Fatalf("after record %d: %q", s.GlobalSeq, diff)
		}
	}
	for n := range instruments {
		if _, listed := r.Instrument(name(n)); listed != (n >= 10*len(taken)) {
			t.Errorf("%s is listed: %t", name(n), listed)
		}
	}
}
