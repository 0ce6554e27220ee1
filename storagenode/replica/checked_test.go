package replica

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
)

// The kinds of batches in an entry's Extensions; see package statemachine.
const (
	kindBatch       = 1
	kindPackedBatch = 4
)

// asBatch returns the entry of an unpacked batch.
func asBatch(batch []byte) raft.Log { return raft.Log{Data: batch, Extensions: []byte{kindBatch, 1}} }

// asPacked returns the entry of a packed batch. The batch may be damaged.
func asPacked(t *testing.T, batch []byte) raft.Log {
	t.Helper()
	b, err := record.TrustBatch(batch)
	if err != nil {
		t.Fatal(err)
	}
	data, ok := record.PackBatch(nil, &b)
	if !ok {
		t.Fatal("the batch can not be packed")
	}
	return raft.Log{Data: data, Extensions: []byte{kindPackedBatch, 1}}
}

// bothWays runs the test with unpacked and with packed batches.
func bothWays(t *testing.T, test func(t *testing.T, entry func(batch []byte) raft.Log)) {
	t.Run("as it is", func(t *testing.T) { test(t, asBatch) })
	t.Run("packed", func(t *testing.T) {
		test(t, func(batch []byte) raft.Log { return asPacked(t, batch) })
	})
}

func damaged(batch []byte) []byte {
	batch = bytes.Clone(batch)
	batch[len(batch)-1] ^= 1
	return batch
}

// A follower checks each batch again: the network may have damaged it.
func TestAFollowerChecksWhatItsLeaderHasChecked(t *testing.T) {
	bothWays(t, func(t *testing.T, entry func([]byte) raft.Log) {
		r, _, fatal := single(t, func(c *Config) {
			c.Peers = []datadir.Peer{{ID: "m0", Address: c.Address}, {ID: "m1", Address: "127.0.0.1:1"}, {ID: "m2", Address: "127.0.0.1:2"}}
			c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLease = time.Minute, time.Minute, time.Minute
		})
		leader := newFakeLeader(t, r, 5)
		leader.appendNoops(1, 1, 2, 2, 5, 0)
		if err := <-leader.sendCommand(2, 5, 3, entry(damaged(testBatch(t, 1, 1, 10)))); err != nil {
			t.Fatal(err)
		}
		leader.appendNoops(3, 5, 4, 4, 5, 4)
		if err := <-fatal; !errors.Is(err, record.ErrCorrupt) {
			t.Errorf("ended by %v", err)
		}
	})
}

// A batch that is damaged before the log writes it has an intact frame there. A restart
// does not apply it either.
func TestADamagedBatchInAGoodFrameIsNotReplayed(t *testing.T) {
	bothWays(t, func(t *testing.T, entry func([]byte) raft.Log) {
		r, cfg, fatal := single(t, nil)
		awaitOwner(t, r)
		last := fill(t, r, 1, 2)
		l := entry(damaged(testBatch(t, 1, last+1, 10)))
		l.Term = r.raft().CurrentTerm()
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		appendToLog(t, cfg, l)
		r = reopen(t, cfg)
		select {
		case err := <-fatal:
			if !errors.Is(err, record.ErrCorrupt) {
				t.Errorf("ended by %v", err)
			}
		case <-time.After(20 * time.Second):
			t.Fatal("the damaged batch was not noticed")
		}
		if seq := lastSeq(t, r); seq != last {
			t.Errorf("last seq %d, expected %d", seq, last)
		}
	})
}

// lastKind returns the kind of the last command in the log.
func lastKind(t *testing.T, r *Replica) byte {
	t.Helper()
	var l raft.Log
	for index := r.raft().LastIndex(); index > 0; index-- {
		if err := r.logs.GetLog(index, &l); err != nil {
			t.Fatal(err)
		}
		if l.Type == raft.LogCommand {
			return l.Extensions[0]
		}
	}
	t.Fatal("the log has no command")
	return 0
}

// The log holds packed batches.
func TestBatchesArePacked(t *testing.T) {
	r, _, _ := single(t, nil)
	awaitOwner(t, r)
	fill(t, r, 1, 1)
	if kind := lastKind(t, r); kind != kindPackedBatch {
		t.Errorf("kind %d", kind)
	}
}

// A batch that can not be packed is stored unpacked.
func TestWhatCanNotBePackedIsStored(t *testing.T) {
	r, cfg, _ := single(t, nil)
	awaitOwner(t, r)
	last := fill(t, r, 1, 1)
	parsed, err := record.ParseBatch(testBatch(t, 1, last+1, 3))
	if err != nil {
		t.Fatal(err)
	}
	parsed.Records[1].Bytes()[7] = 1
	odd, err := record.AppendBatch(nil, 1, parsed.Records)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.ProposeBatch(t.Context(), odd).Wait(); err != nil {
		t.Fatal(err)
	}
	if kind := lastKind(t, r); kind != kindBatch {
		t.Errorf("kind %d", kind)
	}
	for range 2 {
		rs, err := stored(t, r)
		if err != nil || len(rs) != 13 || rs[11].Bytes()[7] != 1 {
			t.Errorf("%d records, %v", len(rs), err)
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		r = reopen(t, cfg)
		awaitOwner(t, r)
	}
}

// A checked batch is forgotten whether its entry was applied or not.
func TestCheckedBatchesAreLetGo(t *testing.T) {
	r, _, _ := single(t, nil)
	awaitOwner(t, r)
	last := fill(t, r, 1, 20)
	if _, err := r.ProposeBatch(t.Context(), testBatch(t, 1, last+5, 1)).Wait(); err == nil {
		t.Error("a gap was taken")
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := r.ProposeBatch(t.Context(), testBatch(t, 1, last+1, 1)).Wait(); err == nil {
		t.Error("a closed replica took a batch")
	}
	if n := metric(t, r.machine, "countinghouse_replica_checked_batches"); n != 0 {
		t.Errorf("%v batches are kept", n)
	}
}
