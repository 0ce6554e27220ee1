//go:build !race

package storagenode_test

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/storagenode/replica"
	"github.com/countinghouse/countinghouse/storagenode/stablestore"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// A shard can have ten thousand instruments: all are written to, a snapshot lists them,
// and a learner receives them. The race detector would make this five times slower.
func TestTenThousandInstrumentsReachALearner(t *testing.T) {
	long.Scenario(t)
	const n = 10_000
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("I%05d", i)
	}
	c := newCluster(t, 1, func(cfg *replica.Config) {
		patient(cfg)
		cfg.Instruments = symbols(names...)
		cfg.InFlightBytes = 256 << 20
		// A snapshot syncs a table and a manifest for each instrument.
		cfg.FS = vfs.NewMem()
		dir := t.TempDir()
		cfg.OpenStable = func(vfs.FS, string) (replica.StableStore, error) {
			return stablestore.Open(filepath.Join(dir, "stable"))
		}
	})
	leader := c.leader()
	opened := make(chan error)
	for part := range 32 {
		go func() {
			for i := part; i < n; i += 32 {
				_, err := leader.ingest().OpenStream(testContext(t), &storagepb.OpenStreamRequest{Instrument: names[i], Epoch: 1})
				if err != nil {
					opened <- err
					return
				}
			}
			opened <- nil
		}()
	}
	for range 32 {
		if err := <-opened; err != nil {
			t.Fatal(err)
		}
	}
	batches := make([][]byte, n)
	for i, name := range names {
		batches[i] = batch(t, name, 1, 1, 1)
	}
	for i, a := range send(t, leader, batches...) {
		if a.Error != nil || a.LastSeq != 1 {
			t.Fatalf("%s: %v", names[i], a)
		}
	}
	takeSnapshot(t, leader)
	write(t, leader, names[0], 2, 100, 1) // so that the log begins after the snapshot
	takeSnapshot(t, leader)
	written, _ := leader.running.Load().replica.Applied()
	learner := c.join("m1")
	if _, err := leader.admin().AddLearner(testContext(t), &storagepb.AddLearnerRequest{Id: "m1", Address: learner.address}); err != nil {
		t.Fatal(err)
	}
	awaitApplied(t, learner, written)
	held, err := learner.query().Instruments(testContext(t), &storagepb.InstrumentsRequest{Stale: true})
	if err != nil || len(held.Instruments) != n {
		t.Fatalf("the learner holds %d of %d instruments: %v", len(held.GetInstruments()), n, err)
	}
	for _, st := range held.Instruments {
		if st.LastSeq == 0 {
			t.Fatalf("the learner has no record of %v", st)
		}
	}
	if status(t, learner).SnapshotIndex == 0 {
		t.Error("the learner got no snapshot")
	}
	c.same(names[n-1], 1)
	c.same(names[0], 101)
}

// awaitApplied waits until a member has applied a log index. A large snapshot takes seconds of processor time, of which a
// busy machine gives a test a small share, so the limit is only there to end a hang.
func awaitApplied(t *testing.T, m *member, index uint64) {
	t.Helper()
	hung := time.After(3 * time.Minute)
	for {
		applied, changed := m.running.Load().replica.Applied()
		if applied >= index {
			return
		}
		select {
		case <-changed:
		case <-hung:
			t.Fatalf("%s has applied %d of %d entries", m.id, applied, index)
		}
	}
}
