package exchange

import (
	"context"
	"errors"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// trim trims all records up to the given last seqs from the shards.
func trim(t *testing.T, m *client.Map, last map[record.Symbol]uint64) {
	t.Helper()
	c, err := client.New(m, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for sym, seq := range last {
		chain := uint32(0)
		err := c.Scan(t.Context(), sym, client.Range{ToSeq: seq}, client.Replica{}, func(rs []record.Record) error {
			chain = crc32.Update(chain, record.Castagnoli, record.SliceBytes(rs))
			return nil
		})
		if err == nil {
			err = c.Trim(t.Context(), m.ShardOf(sym.String()).Name, []*storagepb.StreamTrim{
				{Instrument: sym.String(), ThroughSeq: seq, Chain: chain, Where: "the test's lake"},
			})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// After old records were trimmed, an exchange and a standby start from a checkpoint: their own, or one from an archive.
// Without any, they do not start.
func TestStartAfterRecordsHaveLeft(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	config.CheckpointEvery = -1
	rng := rand.New(rand.NewPCG(6, 1))
	x := open(t, config)
	fund(t, x)
	trade(x, rng, 2000)
	closeDrained(t, x)
	old, _, err := CheckpointDir(config).Newest()
	if err != nil || old == nil {
		t.Fatal(old, err)
	}
	archive := testConfig(t, storage.Map())
	if err := CheckpointDir(archive).Save(old); err != nil {
		t.Fatal(err)
	}
	archives := []checkpoint.Source{
		func(context.Context, uint64) (io.ReadCloser, error) { return nil, errors.New("nobody answers") },
		func(_ context.Context, after uint64) (io.ReadCloser, error) {
			return CheckpointDir(archive).Open(after)
		},
	}
	x = open(t, config)
	trade(x, rng, 2000)
	last := closeDrained(t, x)
	trim(t, storage.Map(), old.LastSeqs())

	after := func(what string, c Config, checkpoint uint64) {
		t.Helper()
		x := open(t, c)
		if r := x.Recovery(); r.Checkpoint != checkpoint || r.Records != last.GlobalSeq-checkpoint {
			t.Errorf("%s: %+v", what, r)
		}
		mustEqual(t, what, last, state(t, x))
		closeDrained(t, x)
	}
	after("with its own checkpoint", copyOf(t, config), last.GlobalSeq)
	loses := copyOf(t, config)
	loses.AcceptLoss = true
	after("with its own checkpoint, and accepting losses", loses, last.GlobalSeq)

	without := copyOf(t, config)
	// The outbox still has every record. With its state file, a start could replay it instead of reading the shards.
	if err := errors.Join(os.RemoveAll(without.OutboxDir+".checkpoints"), os.Remove(without.OutboxDir+".state")); err != nil {
		t.Fatal(err)
	}
	mustRefuse(t, without, recorder.ErrNoCheckpoint, "the test's lake")
	mustRefuse(t, without, recorder.ErrNoCheckpoint, "--checkpoints-from")
	without.Archives = archives
	after("with an archive", without, old.GlobalSeq)
	elsewhere := testConfig(t, storage.Map())
	elsewhere.CheckpointEvery, elsewhere.Archives = -1, archives
	after("elsewhere, with an archive", elsewhere, old.GlobalSeq)

	standby := testConfig(t, storage.Map())
	if _, err := Follow(t.Context(), standby); !errors.Is(err, recorder.ErrNoCheckpoint) || !strings.Contains(err.Error(), "--checkpoints-from") {
		t.Errorf("a standby without a checkpoint: %v", err)
	}
	standby.Archives = archives
	s := follow(t, standby)
	mustEqual(t, "the standby", last, caughtUp(t, s, last.GlobalSeq))
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// A killed exchange does not know that some records in its outbox are stored. It can still restart after they were
// trimmed.
func TestComesBackAfterItsLastRecordsHaveLeft(t *testing.T) {
	long.Scenario(t)
	storage := startStorage(t, 1)
	config := testConfig(t, storage.Map())
	config.CheckpointEvery = -1
	x := open(t, config)
	fund(t, x)
	if err := x.WaitDrained(bounded(t)); err != nil {
		t.Fatal(err)
	}
	for _, m := range storage.Members() { // so that there is a backlog
		storage.PauseNode(m.ID)
	}
	trade(x, rand.New(rand.NewPCG(8, 1)), 20)
	if x.Stats().Subscriber.LagRecords == 0 {
		t.Fatal("nothing waits for its delivery")
	}
	killed := config
	killed.OutboxDir = filepath.Join(t.TempDir(), "outbox")
	for ctx, err := bounded(t), errors.New("not copied"); err != nil; { // again if the outbox's preallocator has just renamed a file
		if err = os.RemoveAll(killed.OutboxDir); err == nil {
			err = copyFiles(killed.OutboxDir, config.OutboxDir)
		}
		if err != nil && ctx.Err() != nil {
			t.Fatal(err)
		}
	}
	for _, m := range storage.Members() {
		storage.ResumeNode(m.ID)
	}
	closeDrained(t, x)
	config.AcceptLoss = true // the journal begins again, without these records
	last := closeDrained(t, open(t, config))
	s, _, err := CheckpointDir(config).Newest()
	if err != nil || s == nil || s.GlobalSeq != last.GlobalSeq {
		t.Fatal(s, err)
	}
	trim(t, storage.Map(), s.LastSeqs())

	retired := killed
	retired.OutboxDir = filepath.Join(t.TempDir(), "outbox")
	if err := copyFiles(retired.OutboxDir, killed.OutboxDir); err != nil {
		t.Fatal(err)
	}
	killed.Archives = []checkpoint.Source{
		func(_ context.Context, after uint64) (io.ReadCloser, error) { return CheckpointDir(config).Open(after) },
	}
	x = open(t, killed)
	mustEqual(t, "the state", last, state(t, x))
	trade(x, rand.New(rand.NewPCG(9, 1)), 100)
	closeDrained(t, x)

	// Now another exchange has continued. Nobody can tell whether the trimmed records were the same, so the outbox is
	// kept.
	if yes, err := recorder.Succeeded(t.Context(), retired.Config); !yes || err != nil {
		t.Fatal(yes, err)
	}
	earlier := filepath.Join(retired.OutboxDir+".lost-20260101T", "segment")
	if err := errors.Join(os.Mkdir(filepath.Dir(earlier), 0o700), os.WriteFile(earlier, nil, 0o600), os.Truncate(earlier, recorder.LostBytesMax)); err != nil {
		t.Fatal(err)
	}
	if _, err := recorder.Retire(t.Context(), retired.Config); err == nil || !outbox.Is(retired.OutboxDir) {
		t.Errorf("at the bound of what is set aside: %v", err)
	}
	if err := os.Truncate(earlier, 1); err != nil {
		t.Fatal(err)
	}
	lost, err := recorder.Retire(t.Context(), retired.Config)
	if err != nil || lost.Records == 0 || lost.Kept == "" {
		t.Errorf("%+v, %v", lost, err)
	}
}
