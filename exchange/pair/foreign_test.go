package pair

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/succession/pairing"
)

// One exchange has the files of an earlier installation, which outrank its partner's empty disk, and note a backlog.
func TestAnExchangeWithForeignFilesStandsBy(t *testing.T) {
	long.Scenario(t)
	earlier, dir := newWorld(t, 1), filepath.Join(t.TempDir(), "outbox")
	n := newNode(t, "127.0.0.1:1")
	n.base.Store(&exchange.Config{Config: recorder.Config{Shards: earlier.direct, OutboxDir: dir, SegmentRecords: 4096, QuotaBytes: 64 << 20}, Instruments: earlier.set})
	trade := func(c exchange.Config, account uint64) lineage.Name {
		x, err := exchange.Open(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		defer x.Close()
		x.Router().OpenAccount(account)
		return x.History()
	}
	owed := pairing.Owed{Through: 1000, History: trade(*n.base.Load(), 77)}
	err := n.driver.Site.WriteOwed(owed)
	if got, readErr := n.driver.Site.ReadOwed(); got != owed || owed.History == "" {
		t.Fatalf("%v, %v, %v; want %v", got, err, readErr, owed)
	}

	w := newWorld(t, 1)
	n.base.Load().Shards, n.base.Load().OutboxDir = w.direct, filepath.Join(t.TempDir(), "outbox")
	trade(*n.base.Load(), 1)
	w.dirs[0], w.takeoverAfter = dir, 2*time.Second
	w.run()
	w.until("it stands by", func() bool { return w.nodes[1].driver.Status().Covered })
	if aside, _ := filepath.Glob(dir + ".foreign-*"); len(aside) == 0 {
		t.Error("the foreign outbox is gone")
	}
	w.end[1]()
	w.until("it takes over", func() bool { return w.current[0].Load() != nil })
	for account, want := range map[uint64]uint64{1: 1, 77: 0} {
		if a, _ := w.current[0].Load().Router().Account(account); a.ID != want {
			t.Errorf("account %d: %+v", account, a)
		}
	}
}
