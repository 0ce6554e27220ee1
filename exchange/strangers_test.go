package exchange

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// installation is a cluster that has traded and stopped. All have the same names.
type installation struct {
	storage *localcluster.Cluster
	config  Config
	name    lineage.Name
	last    core.State
}

func install(t *testing.T, requests int, more ...localcluster.Shard) installation {
	t.Helper()
	storage := startShards(t, append(testShards(1), more...))
	config := testConfig(t, storage.Map())
	x := open(t, config)
	fund(t, x)
	tradeDurably(t, x, requests)
	if drained(t, x); x.History() == "" {
		t.Fatal("a new history has no name")
	}
	return installation{storage, config, x.History(), closeDrained(t, x)}
}

func swap(t *testing.T, a, b string) {
	t.Helper()
	if err := errors.Join(os.Rename(a, a+".swapped"), os.Rename(b, a), os.Rename(a+".swapped", b)); err != nil {
		t.Fatal(err)
	}
}

// swapShard restarts a shard on the volume of another installation, which must be stopped.
func (i installation) swapShard(t *testing.T, other installation, shard string) {
	t.Helper()
	up := down(t, i.storage, shard)
	swap(t, i.storage.Of(shard)[0].DataDir, other.storage.Of(shard)[0].DataDir)
	up()
}

// checksums returns the CRC of each file in a directory.
func checksums(t *testing.T, dir string) map[string]uint32 {
	t.Helper()
	entries, err := withoutSockets{os.DirFS(dir)}.ReadDir(".")
	sums := make(map[string]uint32)
	for _, e := range entries {
		b, readErr := os.ReadFile(filepath.Join(dir, e.Name()))
		sums[e.Name()], err = crc32.ChecksumIEEE(b), errors.Join(err, readErr)
	}
	if err != nil {
		t.Fatal(err)
	}
	return sums
}

func TestAForeignShardCostsWhatADeadOneCosts(t *testing.T) {
	long.Scenario(t)
	for name, requests := range map[string]int{"shorter": 20, "longer": 1000} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			other, own := install(t, requests), install(t, 100)
			other.storage.Kill()
			own.swapShard(t, other, "s2")
			x := open(t, own.config)
			until(t, "the sender names both histories", func() bool {
				said := fmt.Sprint(x.Stats().Senders[1].LastError)
				return strings.Contains(said, own.name.ID()) && strings.Contains(said, other.name.ID())
			})
			tradeDurably(t, x, 50)
			want, passive := state(t, x), testConfig(t, own.storage.Map())
			closeAtOnce(x)
			y, err := follow(t, passive).TakeOver(bounded(t), passive)
			if err != nil {
				t.Fatal(err)
			}
			defer y.Close()
			mustEqual(t, "the successor's state", want, state(t, y))
			tradeDurably(t, y, 50)

			own.swapShard(t, other, "s2")
			drained(t, y)
			mustRebuild(t, own.storage.Map(), closeDrained(t, y))
			down(t, other.storage, "s1")()
			down(t, other.storage, "s2")()
			mustRebuild(t, other.storage.Map(), other.last)
		})
	}
}

func TestAForeignOutboxIsNeverChanged(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	other, own := install(t, 300), install(t, 100)
	config := other.config
	config.Shards = own.storage.Map()
	before := checksums(t, config.OutboxDir)
	for _, config.AcceptLoss = range []bool{true, false} {
		mustRefuse(t, config, lineage.ErrForeign, own.name.ID(), other.name.ID())
	}
	if yes, err := recorder.Succeeded(bounded(t), config.Config); yes || err != nil {
		t.Errorf("succeeded: %t, %v", yes, err)
	}
	if _, err := recorder.Retire(bounded(t), config.Config); err != nil {
		t.Fatal(err)
	}
	aside, _ := filepath.Glob(config.OutboxDir + ".foreign-*[0-9]")
	if len(aside) != 1 || !maps.Equal(before, checksums(t, aside[0])) {
		t.Errorf("the outbox was changed, or not set aside: %v", aside)
	}
	s := follow(t, config)
	defer s.Close()
	mustEqual(t, "the standby beside foreign checkpoints", own.last, caughtUp(t, s, own.last.GlobalSeq))
}

func TestAForeignCheckpointIsSetAside(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	other, own := install(t, 50), install(t, 100)
	foreign, _, err := CheckpointDir(other.config).Newest()
	if err != nil {
		t.Fatal(err)
	}
	for _, foreign.History = range []string{foreign.History, ""} { // an earlier release's has no name
		dir := CheckpointDir(own.config)
		if err := errors.Join(dir.Remove(), dir.Save(foreign)); err != nil {
			t.Fatal(err)
		}
		alone := storageless(own.config)
		alone.Shards = noStorage()
		mustRefuse(t, alone, recorder.ErrShards, "the checkpoint is of history")
		mustEqual(t, "the state", own.last, closeDrained(t, open(t, own.config)))
		if aside, _ := filepath.Glob(dir.Path + ".foreign-*"); len(aside) != 1 || os.Remove(aside[0]) != nil {
			t.Errorf("set aside: %v", aside)
		}
	}
	passive := testConfig(t, own.storage.Map())
	passive.FetchCheckpoint = func(_ context.Context, after uint64) (io.ReadCloser, error) {
		return CheckpointDir(other.config).Open(after)
	}
	s := follow(t, passive)
	defer s.Close()
	mustEqual(t, "a standby with a foreign partner", own.last, caughtUp(t, s, own.last.GlobalSeq))
}

// The other shard shows that it is the journal's volume that is wrong, so no exchange gives up its files.
func TestAForeignJournalDisplacesNothing(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	other, own := install(t, 300), install(t, 100)
	other.storage.Kill()
	passive := testConfig(t, own.storage.Map())
	s := follow(t, passive)
	until(t, "the standby notes its history", func() bool { return s.Stats().Checkpoint.Newest > 0 })
	s.Close()
	own.swapShard(t, other, "s1")
	mustRefuse(t, own.config, lineage.ErrForeign, "the journal is foreign")
	if _, err := Follow(bounded(t), passive); !errors.Is(err, lineage.ErrForeign) {
		t.Errorf("a standby: %v", err)
	}
	if _, err := recorder.Retire(bounded(t), own.config.Config); !errors.Is(err, lineage.ErrForeign) {
		t.Errorf("retired: %v", err)
	}
	own.swapShard(t, other, "s1")
	mustEqual(t, "the state with the right volume", own.last, state(t, open(t, own.config)))
}

func TestTwoShardsOutvoteAForeignJournal(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	other, own := install(t, 50), install(t, 50, localcluster.Shard{Name: "s3", Instruments: []string{"X"}, Replicas: 1})
	other.storage.Kill()
	own.swapShard(t, other, "s1")
	mustRefuse(t, testConfig(t, own.storage.Map()), lineage.ErrForeign, "the journal is foreign", own.name.ID(), other.name.ID())
	if _, err := Follow(bounded(t), testConfig(t, own.storage.Map())); !errors.Is(err, lineage.ErrForeign) {
		t.Errorf("a standby without files: %v", err)
	}
}

func TestAnAcknowledgedOutboxStaysUnlessStorageHasIt(t *testing.T) {
	t.Parallel()
	own := install(t, 100)
	wipe(t, own.storage, "s1")
	if lost, err := recorder.Retire(bounded(t), own.config.Config); err != nil || !outbox.Is(lost.Kept) {
		t.Errorf("%+v, %v", lost, err)
	}
}

func TestAnAcceptedLossBranchesAndARepairDoesNot(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	own := install(t, 100)
	putBack := copyShard(t, own.storage, "s1")
	traded(t, own.config, 2)
	putBack()()
	x := open(t, own.config)
	if closeDrained(t, x); x.History() != own.name {
		t.Errorf("a repair has renamed %s to %s", own.name, x.History())
	}
	putBack()()
	config := testConfig(t, own.storage.Map())
	config.AcceptLoss = true
	y := open(t, config)
	if name := y.History(); !name.Continues(own.name) || name.Shared(own.name) != y.Recovery().Cut.From {
		t.Errorf("%s follows %s, with the cut %+v", name, own.name, y.Recovery().Cut)
	}
	mustRefuse(t, own.config, lineage.ErrForeign, "part after record")
	tradeDurably(t, y, 10)
}
