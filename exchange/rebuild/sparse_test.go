package rebuild

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

// sparseFlow returns a flow whose accounts are scattered among many idle ones.
func sparseFlow(t *testing.T, seed uint64) *flow {
	f := newFlow(t, seed)
	for id := uint64(10_000); id < 14_200; id++ {
		if f.rng.IntN(100) == 0 {
			f.openAccount(id)
		} else {
			f.ex.OpenAccount(f.now, id)
		}
	}
	return f
}

// A snapshot that is taken in steps shows the moment of its beginning, whatever is traded meanwhile. It also equals a
// replay from the checkpoint before it.
func TestACopyInStepsShowsOneMoment(t *testing.T) {
	long.Scenario(t)
	for seed := range uint64(3) {
		f := sparseFlow(t, seed)
		file, at := encoded(t, f.ex.Snapshot()), len(f.sink.Records())
		for round := range 12 {
			want, b := f.ex.State(), after(t, file)
			for ; at < len(f.sink.Records()); at++ {
				noError(t, b.Add(&f.sink.Records()[at]))
			}
			s := f.copyWhileTrading()
			if s.Hash() != want.Hash() {
				t.Fatalf("seed %d, round %d: %q", seed, round, want.Diff(s.State()))
			}
			if file = encoded(t, s); !bytes.Equal(encoded(t, b.Snapshot()), file) || !b.HasHash(want.Hash()) {
				t.Fatalf("seed %d, round %d: the replay ends elsewhere: %q", seed, round, want.Diff(b.State()))
			}
		}
	}
}

// Requests run beside NewCopier. A rejection in an unlisted instrument then writes to the account stream.
func TestACopyShowsWhatCameJustBeforeItsBeginning(t *testing.T) {
	f := newFlow(t, 1)
	c := core.NewCopier(f.ex)
	for range 20 {
		f.submit()
	}
	if f.ex.Note(f.now, record.MustSymbol("UNLISTED"), (&record.Act{Author: "desk"}).Notes()) == 0 {
		t.Fatal("no note was written")
	}
	c.Begin()
	defer c.End()
	for more := true; more; {
		more = c.Step()
	}
	if want, s := f.ex.State(), c.Snapshot(); s.Hash() != want.Hash() {
		t.Errorf("%q", want.Diff(s.State()))
	}
}

func (f *flow) copyWhileTrading() *core.Snapshot {
	c, all := core.NewCopier(f.ex), f.symbols
	c.Begin()
	defer c.End()
	for range 3 {
		f.symbols = []record.Symbol{f.symbol()}
		c.Before(&f.symbols[0])
		for range 10 {
			f.submit()
		}
		f.symbols = all
	}
	for more := true; more; {
		more = c.Step()
	}
	for range 200 {
		f.step()
	}
	return c.Snapshot()
}

// Listing, trading, refusals, a settlement, a checkpoint, its restore and a hash together allocate by the positions
// held. A single slot for each account and instrument would take 768 MB, and one for each margin group 64 MB.
func TestMemoryFollowsPositions(t *testing.T) {
	long.Scenario(t)
	const accounts, instruments, bytesMax = 8000, 500, 60 << 20
	rng, e := rand.New(rand.NewPCG(1, 2)), core.New(gateway.New(newSink(0), gateway.Options{}))
	var before, end runtime.MemStats
	runtime.ReadMemStats(&before)
	var prices []core.SettlementPrice
	terms := flowTerms(t)[0]
	for n := range instruments {
		terms.Symbol = record.MustSymbol(fmt.Sprint("C", n))
		terms.MarginGroup = terms.Symbol
		_, err := e.ListInstrument(1, terms)
		noError(t, err)
		prices = append(prices, core.SettlementPrice{Instrument: terms.Symbol, Price: 101})
	}
	n := core.NewOrder{Offset: record.Open, Price: 100, Volume: 1}
	for n.Account = 1; n.Account <= accounts; n.Account++ {
		e.OpenAccount(1, n.Account)
		n.Side = record.Side(1 + n.Account%2)
		for range 40 {
			poor := n
			poor.Instrument = prices[rng.IntN(instruments)].Instrument
			if res := e.Submit(1, &poor); res.Reason != risk.InsufficientFunds {
				t.Fatalf("%+v", res)
			}
		}
		if e.Deposit(1, n.Account, 1000, 0); n.Account%2 == 1 {
			n.Instrument = prices[rng.IntN(instruments)].Instrument
		}
		e.Submit(1, &n)
	}
	if res := e.Settle(2, 20250102, prices); res.Reason != risk.OK || e.Totals().Trades != accounts/2 {
		t.Fatalf("%+v after %+v", res, e.Totals())
	}
	if s := e.Snapshot(); !after(t, encoded(t, s)).HasHash(s.Hash()) {
		t.Error("the restored state differs")
	}
	if runtime.ReadMemStats(&end); end.TotalAlloc-before.TotalAlloc > bytesMax {
		t.Errorf("%d bytes were allocated", end.TotalAlloc-before.TotalAlloc)
	}
	t.Logf("%d MiB", (end.TotalAlloc-before.TotalAlloc)>>20)
}
