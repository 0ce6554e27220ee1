package statemachine

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/snapshots"
	"github.com/countinghouse/countinghouse/storagenode/store"
)

func testBatch(t *testing.T, epoch, first uint64, n int) []byte {
	t.Helper()
	rs := make([]record.Record, n)
	for i := range rs {
		r := &rs[i]
		r.Version, r.Type, r.Seq, r.GlobalSeq = record.Version, record.TypeDeposit, first+uint64(i), first+uint64(i)
		r.Instrument = record.MustSymbol("A")
	}
	b, err := record.AppendBatch(nil, epoch, rs)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func damaged(batch []byte) []byte {
	batch = bytes.Clone(batch)
	batch[len(batch)-1] ^= 1
	return batch
}

// asBatch returns the entry of an unpacked batch.
func asBatch(batch []byte) raft.Log { return raft.Log{Data: batch, Extensions: batchExtensions} }

// asPacked returns the entry of a packed batch. The batch may be damaged.
func asPacked(t *testing.T, batch []byte) raft.Log {
	t.Helper()
	b, err := record.TrustBatch(batch)
	if err != nil {
		t.Fatal(err)
	}
	data := pack(&b)
	if data == nil || len(data) >= len(batch)/2 {
		t.Fatalf("%d bytes are packed to %d", len(batch), len(data))
	}
	return raft.Log{Data: data, Extensions: packedExtensions}
}

func TestBatchesAreParsedAhead(t *testing.T) {
	good := testBatch(t, 1, 1, 10)
	var logs []*raft.Log
	var want []bool
	add := func(l raft.Log, kept bool) {
		logs, want = append(logs, &l), append(want, kept)
	}
	add(asBatch(good), true)
	add(asPacked(t, good), true)
	add(asBatch(damaged(good)), false)
	add(asPacked(t, damaged(good)), false)
	add(raft.Log{Data: good, Extensions: []byte{1, 2}}, false)
	add(OpenStreamEntry(record.MustSymbol("A"), 1), false)
	add(raft.Log{Data: bytes.Clone(good), Extensions: batchExtensions, Type: raft.LogConfiguration}, false)
	add(raft.Log{}, false)
	var c checkedBatches
	c.parseAhead(logs)
	for i, l := range logs {
		b := c.take(l.Data)
		if (b != nil) != want[i] || b != nil && !bytes.Equal(b.Bytes, good) {
			t.Errorf("entry %d: kept %t, expected %t", i, b != nil, want[i])
		}
		if c.take(l.Data) != nil {
			t.Errorf("entry %d is taken twice", i)
		}
	}
}

// No snapshot's data may be ahead of its index: another member would get a log that ends
// before its store.
func TestNoSnapshotWhileTheLogIsReplayed(t *testing.T) {
	shard, err := store.Open(vfs.NewMem(), "store", store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer shard.Close()
	a := record.MustSymbol("A")
	if err := shard.SetOwned(7, []record.Symbol{a}); err != nil {
		t.Fatal(err)
	}
	m := &Machine{o: Options{AwaitDurable: func(context.Context, uint64) error { return nil }}, metrics: newMetrics(new(checkedBatches)), changed: make(chan struct{})}
	m.live.Store(newLiveStore(vfs.Default, "store", shard))
	owned := SetOwnedEntry([]record.Symbol{a})
	owned.Type = raft.LogCommand
	for _, c := range []struct {
		index uint64
		want  error
	}{{6, errReplaying}, {7, nil}} {
		entry := owned
		entry.Index = c.index
		m.ApplyBatch([]*raft.Log{&entry})
		cut, err := m.Snapshot()
		if !errors.Is(err, c.want) {
			t.Errorf("after entry %d: %v", c.index, err)
		}
		if err == nil {
			cut.Release()
		}
	}
}

// openInMemory returns an empty machine with the callbacks of o, and its snapshots. Both end with the test.
func openInMemory(t *testing.T, o Options) (*Machine, *snapshots.Store) {
	t.Helper()
	fs, log := vfs.NewMem(), slog.New(slog.DiscardHandler)
	kept, err := snapshots.Open(snapshots.Options{
		FS: fs, Dir: "snapshots", Now: time.Now, Damaged: func() bool { return false }, OnNewest: func(*raft.SnapshotMeta) {}, Logger: log,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { kept.Close() })
	o.FS, o.Snapshots, o.Logger, o.AwaitDurable = fs, kept, log, func(context.Context, uint64) error { return nil }
	m, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.Close() })
	return m, kept
}

// A snapshot from a leader can bring a membership whose log entry this member never gets.
func TestASnapshotBringsTheMembers(t *testing.T) {
	var members []raft.Server
	m, kept := openInMemory(t, Options{OnMembers: func(all []raft.Server) { members = all }, OnFatal: func(err error) { t.Error(err) }})
	want := []raft.Server{{ID: "m3", Address: "m3.test:7100"}}
	sink, err := kept.Create(1, 9, 1, raft.Configuration{Servers: want}, 8, nil)
	if err != nil {
		t.Fatal(err)
	}
	cut, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(cut.Persist(sink), sink.Close())
	cut.Release()
	if err != nil {
		t.Fatal(err)
	}
	_, r, err := kept.Open(sink.ID())
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if err := m.Restore(r); err != nil || !slices.Equal(members, want) {
		t.Errorf("the members are %v, want %v; %v", members, want, err)
	}
}

// The entry on which a member fails is committed, so its caller is told to ask again elsewhere.
func TestAFailedMemberIsUnavailable(t *testing.T) {
	var fatal error
	m, _ := openInMemory(t, Options{OnFatal: func(err error) { fatal = err }})
	answer, _ := m.Apply(&raft.Log{Index: 1, Type: raft.LogCommand, Extensions: []byte("unknown")}).(error)
	if fatal == nil || !errors.Is(answer, rpcerr.ErrUnavailable) {
		t.Errorf("it answers %v and ends with %v", answer, fatal)
	}
}

func TestOnlyATrimOfTheJournalOrABusyShardMayWaitForItsSnapshot(t *testing.T) {
	wanted, mayWait, index := 0, true, uint64(0)
	m, _ := openInMemory(t, Options{SnapshotBytes: 1 << 30, WantSnapshot: func() { wanted++ }, TrimMayWait: func() bool { return mayWait }})
	apply := func(entry raft.Log, want int) {
		t.Helper()
		index++
		entry.Index, entry.Type = index, raft.LogCommand
		if m.ApplyBatch([]*raft.Log{&entry}); wanted != want {
			t.Errorf("after entry %d: %d snapshots are wanted, not %d", index, wanted, want)
		}
	}
	trimOf := func(name string) raft.Log {
		trim := store.StreamTrim{Instrument: record.MustSymbol(name)}
		trim.Seq, trim.Where = 1, "the lake"
		return TrimEntry([]store.StreamTrim{trim})
	}
	owned := SetOwnedEntry([]record.Symbol{record.MustSymbol("A")})
	apply(trimOf(record.JournalStream), 0)
	apply(trimOf(record.JournalStream), 0)
	mayWait = false
	apply(owned, 1)
	apply(owned, 1)
	mayWait = true
	apply(trimOf("A"), 2)
	for range busyEntries {
		apply(owned, 2)
	}
	apply(trimOf("A"), 2)
	apply(trimOf("A"), 3)
}
