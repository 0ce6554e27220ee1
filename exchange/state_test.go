package exchange

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/statefile"
)

func notedState(t *testing.T, config Config) *statefile.State {
	t.Helper()
	known, err := statefile.Load(config.OutboxDir, config.Shards.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	return known
}

// Storage loses power first. The state file of the later trades reaches the disk, and their records do not.
func TestAStateFileAheadOfItsRecords(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	want := traded(t, config, 1).State
	onDisk := copyOf(t, config)
	config = storageless(config)
	config.Shards, config.Init = noStorage(), false
	traded(t, config, 2)
	if err := os.Rename(statefile.Path(config.OutboxDir), statefile.Path(onDisk.OutboxDir)); err != nil {
		t.Fatal(err)
	}
	reboot(t, onDisk)

	final := copyOf(t, onDisk)
	known := notedState(t, final)
	known.Durable = true
	if err := known.Store(); err != nil {
		t.Fatal(err)
	}
	mustRefuse(t, final, recorder.ErrDiverged, "are lost")

	onDisk.CheckpointEvery = -1
	x := open(t, onDisk)
	mustEqual(t, "the state", want, state(t, x))
	if known := notedState(t, onDisk); known.GlobalSeq > want.GlobalSeq {
		t.Errorf("the next start would compare other records with %+v", known)
	}
	trade(x, rand.New(rand.NewPCG(3, 3)), 100)
	mustRebuild(t, storage.Map(), closeDrained(t, x))
}

func TestDamagedDerivedFilesStopNoStart(t *testing.T) {
	long.Scenario(t)
	config := testConfig(t, startStorage(t, 1).Map())
	want := traded(t, config, 1).State
	for _, content := range [][]byte{nil, make([]byte, 200), []byte(`{"format":1,"cluster":"test"}`)} {
		paths, _ := filepath.Glob(config.OutboxDir + ".checkpoints/*")
		for _, suffix := range []string{".state", ".instruments", "/grant", "/epoch"} {
			paths = append(paths, config.OutboxDir+suffix)
		}
		for _, path := range paths {
			if err := os.WriteFile(path, content, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		offline := storageless(config)
		offline.Shards = noStorage()
		mustRefuse(t, offline, recorder.ErrShards, "only the shards know")
		if _, err := recorder.LastIncarnation(config.Config); err != nil {
			t.Fatal(err)
		}
		mustEqual(t, "the state", want, closeDrained(t, open(t, config)))
	}
}

func TestAFenceAfterTheStartOutlivesTheGrant(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	traded(t, config, 1)
	up := down(t, storage, storage.Map().ShardOf("__ACCOUNT__").Name)
	config.OfflineAfter = 50 * time.Millisecond
	x := open(t, config)
	x.Router().Deposit(1, 1, 0)
	up()
	if err := x.WaitDurable(bounded(t), x.Published()); err != nil {
		t.Fatal(err)
	}
	closeDrained(t, x)
	removeErr := os.Remove(filepath.Join(config.OutboxDir, "grant"))
	succeeded, err := recorder.Succeeded(bounded(t), config.Config)
	if err := errors.Join(removeErr, err); err != nil || succeeded {
		t.Errorf("it takes its own fence for a successor's: %t, %v", succeeded, err)
	}
}
