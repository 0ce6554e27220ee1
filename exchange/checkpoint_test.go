package exchange

import (
	"bytes"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/statefile"
)

// checkpointWait limits the wait for a periodic checkpoint or state file. After a slow write, the exchange pauses
// checkpointDivisor times as long before the next.
const checkpointWait = 2 * time.Minute

// checkpointsOf returns the paths of the checkpoints, the oldest first.
func checkpointsOf(t *testing.T, c Config) []string {
	t.Helper()
	paths, err := filepath.Glob(c.OutboxDir + ".checkpoints/*.checkpoint")
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// copyOf copies the outbox, state file and checkpoints, as a kill at this instant would leave them.
func copyOf(t *testing.T, c Config) Config {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "outbox")
	for _, suffix := range []string{"", ".checkpoints"} {
		if err := copyFiles(dir+suffix, c.OutboxDir+suffix); err != nil {
			t.Fatal(err)
		}
	}
	b, err := os.ReadFile(statefile.Path(c.OutboxDir))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(statefile.Path(dir), b, 0o644); err != nil {
		t.Fatal(err)
	}
	c.OutboxDir = dir
	return c
}

// A start replays only the records after the newest checkpoint. If that is damaged it uses the previous one, and
// without any it replays everything.
func TestStartAfterACheckpoint(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	config.CheckpointEvery = 5 * time.Millisecond
	rng := rand.New(rand.NewPCG(1, 1))
	x := open(t, config)
	fund(t, x)
	for end := time.Now().Add(checkpointWait); len(checkpointsOf(t, config)) < 2; time.Sleep(5 * time.Millisecond) {
		trade(x, rng, 20)
		if time.Now().After(end) {
			t.Fatal("there are no checkpoints")
		}
	}
	closeDrained(t, x)
	config.CheckpointEvery = -1
	x = open(t, config)
	trade(x, rng, 2000)
	last := closeDrained(t, x)

	newest := checkpointsOf(t, config)
	if len(newest) != 2 {
		t.Fatalf("there are %d checkpoints: %v", len(newest), newest)
	}
	var replayed []uint64
	for damaged := range 3 {
		if damaged > 0 {
			flip(t, newest[2-damaged])
		}
		c, log := copyOf(t, config), &bytes.Buffer{}
		c.Log = slog.New(slog.NewTextHandler(log, nil))
		x := open(t, c)
		mustEqual(t, "the state", last, state(t, x))
		r := x.Recovery()
		if r.Checkpoint+r.Records != last.GlobalSeq || (damaged == 2) != (r.Checkpoint == 0) {
			t.Errorf("%d damaged: %+v", damaged, r)
		}
		replayed = append(replayed, r.Records)
		if _, err := x.Close(); err != nil {
			t.Fatal(err)
		}
		if n := strings.Count(log.String(), "skipping an unreadable checkpoint"); n != damaged {
			t.Errorf("%d damaged, %d named: %s", damaged, n, log)
		}
	}
	if replayed[0] != 0 || replayed[1] <= replayed[0] || replayed[2] <= replayed[1] {
		t.Errorf("replayed %v records", replayed)
	}
}

func flip(t *testing.T, path string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	b[len(b)/2] ^= 1
	if err := os.WriteFile(path, b, 0o644); err != nil {
		t.Fatal(err)
	}
}

// With a checkpoint an exchange starts without its storage, although the outbox holds the
// last records only.
func TestStartWithoutStorageAfterACheckpoint(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	config.SegmentRecords, config.QuotaBytes = 1024, 8*(1024*136+4096)
	rng := rand.New(rand.NewPCG(2, 1))
	x := open(t, config)
	fund(t, x)
	for x.Stats().Outbox.Published < 20_000 {
		trade(x, rng, 500)
		if err := x.WaitDrained(bounded(t)); err != nil {
			t.Fatal(err)
		}
	}
	last := closeDrained(t, x)
	storage.Kill()
	config.OfflineAfter, config.StorageWait, config.CloseWait = 50*time.Millisecond, time.Second, time.Millisecond

	x = open(t, config)
	if r := x.Recovery(); !r.FromOutbox || r.Checkpoint != last.GlobalSeq || r.Records != 0 {
		t.Errorf("%+v", r)
	}
	mustEqual(t, "the state", last, state(t, x))
	trade(x, rng, 500)
	closed, err := x.Close()
	if err != nil || closed.Drained {
		t.Fatalf("drained %t, %v", closed.Drained, err)
	}
	x = open(t, config)
	mustEqual(t, "the state after another start", closed.State, state(t, x))
	for _, m := range storage.Members() {
		if err := storage.StartNode(t.Context(), m.ID); err != nil {
			t.Fatal(err)
		}
	}
	if err := x.WaitDrained(bounded(t)); err != nil {
		t.Fatal(err)
	}
	mustRebuild(t, storage.Map(), closed.State)

	x.Close()
	storage.Kill()
	if err := os.RemoveAll(config.OutboxDir + ".checkpoints"); err != nil {
		t.Fatal(err)
	}
	mustRefuse(t, config, recorder.ErrShards, "the outbox holds no records before")
}

// An exchange does not start if a shard has lost records that the checkpoint includes.
func TestShardBehindTheCheckpoint(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	traded(t, config, 1)
	storage.Kill()
	forget(t, config)
	empty := startStorage(t, 1)
	config.Shards = empty.Map()
	mustRefuse(t, config, recorder.ErrDiverged, "restore the shard's data")
}

// A running exchange verifies its checkpoints against the stored records, and notices a mismatch.
func TestCheckpointsAreProved(t *testing.T) {
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	config.CheckpointEvery = 5 * time.Millisecond
	x := open(t, config)
	fund(t, x)
	rng := rand.New(rand.NewPCG(3, 1))
	for end := time.Now().Add(checkpointWait); x.Stats().Checkpoint.Verified == 0; time.Sleep(5 * time.Millisecond) {
		trade(x, rng, 20)
		if time.Now().After(end) {
			t.Fatalf("%+v", x.Stats().Checkpoint)
		}
	}
	if n := x.Stats().Checkpoint.Mismatches; n != 0 {
		t.Errorf("%d checkpoints differ from a replay", n)
	}
	closeDrained(t, x)

	config.CheckpointEvery = -1
	x = open(t, config)
	trade(x, rng, 500)
	if err := x.WaitDrained(bounded(t)); err != nil {
		t.Fatal(err)
	}
	from := x.Recovery().Checkpoint
	to, _ := x.Router().Snapshot()
	if err := x.verify(t.Context(), from, claimOf(to)); err != nil {
		t.Fatal(err)
	}
	to.Accounts[3].Balance++
	if err := x.checkpoints.Save(to); err != nil {
		t.Fatal(err)
	}
	if err := x.verify(t.Context(), from, claimOf(to)); !errors.Is(err, recorder.ErrDiverged) || !strings.Contains(err.Error(), "account 4 balance") {
		t.Errorf("a state with another balance: %v", err)
	}
}

// Only copies that are slow twice in a row make checkpoints rare.
func TestOneSlowCopyDoesNotStopCheckpoints(t *testing.T) {
	var cost copyCost
	const fast, slow = time.Millisecond, 300 * time.Millisecond
	for i, c := range []struct{ took, pause time.Duration }{
		{slow, 0}, {fast, time.Second}, {slow, time.Second}, {fast, time.Second}, {slow, time.Second}, {slow, 5 * time.Minute},
	} {
		if got := cost.pauseAfter(c.took); got != c.pause {
			t.Errorf("copy %d took %v: a pause of %v, want %v", i, c.took, got, c.pause)
		}
	}
}

// A standby that has replayed the day verifies its first checkpoint from one that an older partner has sent.
func TestVerificationDoesNotNeedTheStartOfTheDay(t *testing.T) {
	own, replayed := &core.Snapshot{Markets: []core.Market{{DaySeq: 7}}}, &core.Snapshot{Markets: []core.Market{{}}}
	if digest(own) != digest(replayed) || own.Markets[0].DaySeq != 7 {
		t.Error("the digests differ, or the snapshot was changed")
	}
}
