package rebuild

import (
	"bytes"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// Once its markets are fixed, a copy is safe from every kind of request, and on a standby from every kind of record.
func TestAnyRequestMayRunBesideACopyOfLargeMarkets(t *testing.T) {
	long.Scenario(t)
	for seed := range uint64(4) {
		f := newFlow(t, seed)
		f.ex.SetLiveOrdersMax(1000)
		standby, applied := New(), 0
		follow := func() {
			for ; applied < len(f.sink.Records()); applied++ {
				noError(t, standby.Add(&f.sink.Records()[applied]))
			}
		}
		for round := range 12 {
			f.sink.room = 0
			for _, id := range f.accounts {
				f.ex.Deposit(f.now, id, 100_000, 0)
			}
			for range 500 {
				f.submit()
			}
			follow()
			want := f.ex.Snapshot()
			copiers := []*core.Copier{core.NewCopier(f.ex), core.NewCopier(standby.Watch(gateway.New(gateway.NewMemory(1, 0), gateway.Options{})))}
			for _, c := range copiers {
				for c.Begin(); !c.Fixed(); {
					c.Step()
				}
			}
			for range 300 {
				f.step()
			}
			follow()
			for n, c := range copiers {
				for c.Step() {
				}
				got := c.Snapshot()
				c.End()
				got.Time, got.GlobalSeq = want.Time, want.GlobalSeq
				if !bytes.Equal(encoded(t, got), encoded(t, want)) {
					t.Fatalf("seed %d, round %d, exchange %d: %q", seed, round, n, want.State().Diff(got.State()))
				}
			}
		}
	}
}
