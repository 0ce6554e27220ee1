package exchange

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/recorder/statefile"
)

// losePages returns random pages of an outbox's segments and cursors to what they were in an earlier copy, or to zeros.
func losePages(t *testing.T, rng *rand.Rand, dir, earlier string) {
	t.Helper()
	const page = 4096
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	share := []float64{0.01, 0.1, 0.5, 1}[rng.IntN(4)]
	for _, e := range entries {
		lost := share
		if strings.HasPrefix(e.Name(), "cursor-") {
			lost = 0.3
		} else if !strings.HasPrefix(e.Name(), "segment-") {
			continue
		}
		now, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		was, err := os.ReadFile(filepath.Join(earlier, e.Name()))
		if err != nil {
			was = make([]byte, len(now))
		}
		for at := 0; at < len(now); at += page {
			if rng.Float64() < lost {
				copy(now[at:], was[at:min(at+page, len(was))])
			}
		}
		if err := os.WriteFile(filepath.Join(dir, e.Name()), now, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// The shards have every record, so the exchange must start without help, whatever its outbox has lost.
func TestMachineCrashesInARow(t *testing.T) {
	long.Scenario(t)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	config := testConfig(t, startStorage(t, 1).Map())
	config.SegmentRecords, config.QuotaBytes = 512, 8<<20
	x := open(t, config)
	fund(t, x)
	closeDrained(t, x)
	for range 20 {
		earlier := copyOf(t, config)
		x = open(t, config)
		trade(x, rng, 1+rng.IntN(400))
		want := closeDrained(t, x)
		losePages(t, rng, config.OutboxDir, earlier.OutboxDir)
		reboot(t, config)
		if rng.IntN(2) == 0 {
			if err := CheckpointDir(config).Remove(); err != nil {
				t.Fatal(err)
			}
		}
		x = open(t, config)
		if got := closeDrained(t, x); got.GlobalSeq < want.GlobalSeq || x.Recovery().Cut != nil {
			t.Fatalf("%d records of %d; %+v", got.GlobalSeq, want.GlobalSeq, x.Recovery())
		}
	}
}

// The records that were lost with a takeover are counted also if a power failure has left voids before them.
func TestRetireAfterAMachineCrash(t *testing.T) {
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	traded(t, config, 1)
	offline := storageless(config)
	offline.Shards, offline.Init = noStorage(), false
	traded(t, offline, 2)
	segment, err := os.OpenFile(filepath.Join(config.OutboxDir, fmt.Sprintf("segment-%020d", 0)), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer segment.Close()
	if _, err := segment.WriteAt(make([]byte, record.Size), 4096); err != nil {
		t.Fatal(err)
	}
	reboot(t, config)
	if lost, err := recorder.Retire(bounded(t), config.Config); err != nil || lost.Records == 0 {
		t.Errorf("%+v, %v", lost, err)
	}
}

// reboot makes the next start find that the machine went down.
func reboot(t *testing.T, config Config) {
	t.Helper()
	o := config.OutboxOptions()
	o.BootID = "another boot"
	w, err := outbox.Open(config.OutboxDir, o)
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
}

// After a power failure the cursors may be on disk, and records that they have passed not. The shards have those.
func TestDeliveredRecordsThatNeverReachedTheDisk(t *testing.T) {
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	config.SegmentRecords = 1 << 14
	before := traded(t, config, 1).State
	segment, err := os.OpenFile(filepath.Join(config.OutboxDir, fmt.Sprintf("segment-%020d", 0)), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer segment.Close()
	if _, err := segment.WriteAt(make([]byte, 10*record.Size), int64(4096+(before.GlobalSeq-10)*record.Size)); err != nil {
		t.Fatal(err)
	}
	reboot(t, config)
	if err := CheckpointDir(config).Remove(); err != nil {
		t.Fatal(err)
	}
	x := open(t, config)
	if x.Recovery().GlobalSeq < before.GlobalSeq || !x.Recovery().StateChecked {
		t.Errorf("%+v", x.Recovery())
	}
	closeDrained(t, x)
	// The outbox alone is not enough any more, and that is no reason to accept a loss.
	if err := CheckpointDir(config).Remove(); err != nil {
		t.Fatal(err)
	}
	down(t, storage, storage.Map().Shards[0].Name)
	config.OfflineAfter = 50 * time.Millisecond
	mustRefuse(t, config, recorder.ErrShards, "lacks record 1")
}

// One shard is down when the power fails. The cursor may have passed records that are now lost.
func TestMachineCrashesWithABacklog(t *testing.T) {
	long.Scenario(t)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	config.SegmentRecords, config.QuotaBytes, config.CheckpointEvery = 512, 8<<20, -1
	x := open(t, config)
	fund(t, x)
	durable := closeDrained(t, x)
	for round := range 8 {
		earlier, failing := copyOf(t, config), config
		failing.CloseWait = 200 * time.Millisecond
		x = open(t, failing)
		up := down(t, storage, storage.Map().Shards[round%2].Name)
		trade(x, rng, 200)
		for range 50 * rng.IntN(3) { // a tail for one shard alone
			x.Router().Deposit(1, 1, 0)
		}
		if _, err := x.Close(); err != nil {
			t.Fatal(err)
		}
		losePages(t, rng, config.OutboxDir, earlier.OutboxDir)
		reboot(t, config)
		up()
		var err error
		if x, err = Open(t.Context(), config); err != nil {
			if !strings.Contains(err.Error(), "--accept-loss") {
				t.Fatalf("round %d: %v", round, err)
			}
			accepting := config
			accepting.AcceptLoss = true
			x = open(t, accepting)
		}
		if cut := x.Recovery().Cut; x.Recovery().GlobalSeq < durable.GlobalSeq || cut != nil && cut.From < durable.GlobalSeq {
			t.Errorf("round %d: %d records were durable; %+v", round, durable.GlobalSeq, x.Recovery())
		}
		durable = closeDrained(t, x)
	}
	c := open(t, config).Client()
	built, err := Rebuild(t.Context(), c, RebuildOptions{})
	if err != nil {
		t.Fatal(err)
	}
	mustEqual(t, "the rebuild", durable, built.State)
}

// Only the state file remembers that the machine went down.
func TestWithoutAStateFileTheShardsAreNeeded(t *testing.T) {
	config := rebooted(t)
	mustRefuse(t, config, recorder.ErrShards, "machine went down")
	if err := os.Remove(statefile.Path(config.OutboxDir)); err != nil {
		t.Fatal(err)
	}
	mustRefuse(t, config, recorder.ErrShards, "state file is missing")
}

// The start itself sees the machine crash, so the shards may be ahead even without a state file. The same holds in a
// takeover, which never has one.
func TestShardsAheadAfterAMachineCrashWithoutAStateFile(t *testing.T) {
	long.Scenario(t)
	config := testConfig(t, startStorage(t, 1).Map())
	traded(t, config, 1)
	behind := copyOf(t, config)
	want := traded(t, config, 2).State
	if err := os.Remove(statefile.Path(behind.OutboxDir)); err != nil {
		t.Fatal(err)
	}
	reboot(t, behind)
	mustEqual(t, "the state", want, state(t, open(t, behind)))
}
