package orders

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/lab/orderflow"
	"github.com/countinghouse/countinghouse/record"
)

func TestSuite(t *testing.T) {
	b := &measure.Bench{Runs: 1, Root: t.TempDir(), Progress: io.Discard}
	s := sizes{
		warm: 20_000, saturated: 10_000, atRate: 5_000, rates: map[int][]int{3: {200_000}},
		calls: callSizes{
			warm: 2_000, seconds: 0.05, unaryRates: []int{2_000}, sessionRates: []int{5_000},
			unaryCallers: []int{4}, sessionWindows: []int{16}, requestsMax: 2_000,
		},
	}
	if err := runSized(t.Context(), b, s); err != nil {
		t.Fatal(err)
	}
	r := b.Report(Suite(), measure.Machine{}, time.Now())
	if len(r.Points) != 3*3+3*2+4*2 {
		t.Errorf("%d points", len(r.Points))
	}
	for _, p := range r.Points {
		if p.Value <= 0 {
			t.Errorf("%s: %s: %v", p.Case, p.System, p.Value)
		}
		if strings.HasPrefix(p.Case, "in process") && p.More["answered otherwise than drawn"] != 0 {
			t.Errorf("%s: %s: %v", p.Case, p.System, p.More)
		}
	}
}

// The flow has enough submits, cancels and amends, and every system gets the results that the generator expects.
func TestFlow(t *testing.T) {
	f, err := drawFlow(5, 20_000, 20_000)
	if err != nil {
		t.Fatal(err)
	}
	kinds, taken := map[orderflow.Kind]int{}, 0
	for _, r := range f.measured {
		kinds[r.kind]++
		if r.taken {
			taken++
		}
	}
	if kinds[orderflow.Submit] < 8_000 || kinds[orderflow.Cancel] < 4_000 || kinds[orderflow.Amend] < 500 || taken < 18_000 {
		t.Errorf("%v, %d taken", kinds, taken)
	}
	for name, open := range map[string]opener{"exchange": openExchange, "unpublished": openUnpublished, "matching": openMatching} {
		s, err := open(f, t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		saturate(s, f.measured)
		if n := s.refused(); n != 0 {
			t.Errorf("%s: %d requests were answered otherwise", name, n)
		}
		if err := s.close(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestSchedule(t *testing.T) {
	s := measure.Schedule{Start: time.Now(), PerSecond: 300_000}
	for i, want := range map[int]time.Duration{0: 0, 3: 10 * time.Microsecond, 300_000: time.Second, 30_000_000: 100 * time.Second} {
		if got := s.Due(i); got != want {
			t.Errorf("request %d is due after %v, not %v", i, got, want)
		}
	}
	s.Await(600)
	if late := s.Late(600); late < 0 {
		t.Errorf("await returned %v too early", -late)
	}
}

// stalling is slow on its first request and instant on the others.
type stalling struct {
	nothing
	took  time.Duration
	calls int
}

func (s *stalling) do(*request) {
	if s.calls++; s.calls == 1 {
		time.Sleep(s.took)
	}
}

// A stall counts for every request that was due while it lasted.
func TestAStallIsChargedToAllThatItDelays(t *testing.T) {
	const stall, rate = 20 * time.Millisecond, 10_000
	h := atRate(&stalling{took: stall}, make([]request, 400), rate)
	l := h.Latency()
	if l.Max < int64(stall) {
		t.Errorf("the stall of %v is not among the latencies: %v", stall, time.Duration(l.Max))
	}
	// 200 of the 400 requests were due during the stall. If latency were measured from the send, only the first would be late.
	if l.P99 < int64(stall*9/10) || l.Samples != 400 {
		t.Errorf("p99 of %d is %v", l.Samples, time.Duration(l.P99))
	}
}

// The records are valid, belong to one instrument, and cover every type that trading produces.
func TestRecords(t *testing.T) {
	for _, n := range []int{1, 1000} {
		rs, err := Records(n)
		if err != nil || len(rs) != n {
			t.Fatalf("%d records: %d, %v", n, len(rs), err)
		}
		if _, err := record.AppendBatch(nil, 1, rs); err != nil {
			t.Error(err)
		}
		types := map[record.Type]bool{}
		for i := range rs {
			types[rs[i].Type] = true
		}
		if n > 1 && len(types) != 5 { // orders, cancels, amends, trades, accounts
			t.Errorf("%d types of records", len(types))
		}
	}
}

// haltingSink has no room at three of every hundred calls, once it is on.
type haltingSink struct {
	blindSink
	on    bool
	calls int
}

func (h *haltingSink) Reserve(int) bool {
	h.calls++
	return !h.on || h.calls%100 >= 3
}

// Refusing is faster than trading, so refusals must not count as orders.
func TestARequestWaitsForRoomInTheOutbox(t *testing.T) {
	f, err := drawFlow(3, 0, 2000)
	if err != nil {
		t.Fatal(err)
	}
	sink := new(haltingSink)
	s, err := startExchange(f, sink, nil)
	if err != nil {
		t.Fatal(err)
	}
	sink.on = true
	if saturate(s, f.measured); s.refused() != 0 {
		t.Errorf("%d requests were answered otherwise", s.refused())
	}
}
