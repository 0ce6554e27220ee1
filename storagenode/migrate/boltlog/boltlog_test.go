package boltlog

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/countinghouse/countinghouse/lab/diskfault"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/statemachine"
	"github.com/countinghouse/countinghouse/storagenode/wal"
)

var small = wal.Options{SegmentBytes: 16 << 10, OnFatal: func(error) {}}

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func entries(indexes ...uint64) (all []*raft.Log) {
	for _, index := range indexes {
		e := statemachine.OpenStreamEntry(record.MustSymbol("A"), index)
		e.Index, e.Term = index, 2
		all = append(all, &e)
	}
	return all
}

func member(t *testing.T, log []*raft.Log) (dir string) {
	dir = t.TempDir()
	b, err := raftboltdb.New(raftboltdb.Options{Path: filepath.Join(dir, File), NoSync: true})
	check(t, err)
	identity := durable.Seal([]byte(`{"format": 1, "cluster": "c", "shard": "s", "id": "m", "log_store": "boltdb"}`))
	check(t, b.StoreLogs(log), b.Close(), os.WriteFile(filepath.Join(dir, datadir.IdentityFile), identity, 0o644))
	return dir
}

func migrated(t *testing.T, dir string, want []*raft.Log) {
	t.Helper()
	identity, err := os.ReadFile(filepath.Join(dir, datadir.IdentityFile))
	if left, _ := Exists(vfs.Default, dir); left || err != nil || bytes.Contains(identity, []byte("boltdb")) {
		t.Fatalf("%s is left: %t; identity %s, %v", File, left, identity, err)
	}
	w, err := wal.Open(vfs.Default, filepath.Join(dir, datadir.WalDir), small)
	check(t, err)
	defer w.Close()
	var got []*raft.Log
	for index := range uint64(20) {
		if e := new(raft.Log); w.GetLog(index, e) == nil {
			got = append(got, e)
		}
	}
	if !slices.EqualFunc(got, want, func(a, b *raft.Log) bool {
		return a.Index == b.Index && a.Term == b.Term && bytes.Equal(a.Data, b.Data) && bytes.Equal(a.Extensions, b.Extensions)
	}) {
		t.Fatalf("the WAL has %d entries, which are not the log's %d", len(got), len(want))
	}
}

func TestInterruptedMigrationIsRepeated(t *testing.T) {
	log := entries(1, 2, 3)
	for at := int64(1); ; at++ {
		dir := member(t, log)
		var changes atomic.Int64
		err := Migrate(diskfault.Wrap(vfs.Default, diskfault.Failing(func(op diskfault.Op) error {
			if op.Kind.Changes() && changes.Add(1) >= at {
				return errors.New("the process has died")
			}
			return nil
		})), dir, 0, small)
		check(t, Migrate(vfs.Default, dir, 0, small))
		migrated(t, dir, log)
		if changes.Load() < at {
			check(t, err)
			return
		}
	}
}

func TestGapThatASnapshotCovers(t *testing.T) {
	dir := member(t, entries(1, 2, 9, 10))
	check(t, Migrate(vfs.Default, dir, 8, small))
	migrated(t, dir, entries(9, 10))
}

func TestEmptyLog(t *testing.T) {
	dir := member(t, nil)
	check(t, Migrate(vfs.Default, dir, 0, small))
	migrated(t, dir, nil)
}

func TestDamagedLogStays(t *testing.T) {
	short, older := entries(1, 2), entries(1, 2)
	short[1].Data, older[1].Term = short[1].Data[:5], 1
	for name, log := range map[string][]*raft.Log{"gap": entries(1, 2, 9), "payload": short, "term": older} {
		dir := member(t, log)
		err := Migrate(vfs.Default, dir, 7, small)
		if left, _ := Exists(vfs.Default, dir); !left || !errors.Is(err, record.ErrCorrupt) {
			t.Errorf("%s: %v; the log is left: %t", name, err, left)
		}
	}
}
