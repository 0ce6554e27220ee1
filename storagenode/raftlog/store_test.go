package raftlog

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/lab/diskfault"
	"github.com/countinghouse/countinghouse/storagenode/disk"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/wal"
)

// faultyLog is a log store in memory whose writes may fail or wait.
type faultyLog struct {
	*raft.InmemStore
	storeLogs func([]*raft.Log) error
}

func (f *faultyLog) StoreLogs(logs []*raft.Log) error { return f.storeLogs(logs) }

// testDisk is a disk without ballast until lay is called.
type testDisk struct {
	*disk.Disk
	lay func(onRemoval func())
}

// newTestDisk returns a disk and a channel with its fatal errors. The test fails if it leaves one of them unread.
func newTestDisk(t *testing.T) (d testDisk, fatal chan error) {
	t.Helper()
	fatal = make(chan error, 16)
	removed := func() {}
	fs := diskfault.Wrap(vfs.NewMem(), func(op diskfault.Op) diskfault.Fault {
		if op.Kind == diskfault.Remove {
			removed()
			removed = func() {}
		}
		return diskfault.Fault{}
	})
	d.Disk = disk.New(disk.Options{
		FS: fs, HungTimeout: time.Minute, OnFatal: func(err error) { fatal <- err }, Logger: slog.New(slog.DiscardHandler),
	})
	d.lay = func(onRemoval func()) {
		removed = onRemoval
		if err := durable.WriteFile(fs, "BALLAST", []byte("x")); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() {
		d.Close()
		select {
		case err := <-fatal:
			t.Errorf("the node ended: %v", err)
		default:
		}
	})
	return d, fatal
}

func newStore(t *testing.T, storeLogs func(*raft.InmemStore, []*raft.Log) error) (*store, testDisk, chan error) {
	t.Helper()
	d, fatal := newTestDisk(t)
	under := raft.NewInmemStore()
	f := &faultyLog{InmemStore: under, storeLogs: func(l []*raft.Log) error { return storeLogs(under, l) }}
	return &store{LogStore: f, disk: d.Disk}, d, fatal
}

func TestBallastGetsALogOverAFullDisk(t *testing.T) {
	full := true
	log, d, _ := newStore(t, func(s *raft.InmemStore, logs []*raft.Log) error {
		if full { // the first two entries still fit
			if err := s.StoreLogs(logs[:2]); err != nil {
				return err
			}
			return fmt.Errorf("new segment: %w", unix.ENOSPC)
		}
		if logs[0].Index != 3 {
			t.Errorf("the second attempt begins at %d", logs[0].Index)
		}
		return s.StoreLogs(logs)
	})
	d.lay(func() { full = false })
	if err := log.StoreLogs([]*raft.Log{{Index: 1}, {Index: 2}, {Index: 3}, {Index: 4}}); err != nil {
		t.Fatal(err)
	}
	if last, _ := log.LastIndex(); last != 4 {
		t.Errorf("last index %d, want 4", last)
	}
}

// On a full disk, the ballast is released to make room for truncating the log or writing the term.
func TestBallastHelpsTruncationAndVotes(t *testing.T) {
	full := &os.PathError{Op: "write", Path: "stable.db", Err: unix.ENOSPC}
	log, d, fatal := newStore(t, (*raft.InmemStore).StoreLogs)
	if err := log.StoreLogs([]*raft.Log{{Index: 1}, {Index: 2}}); err != nil {
		t.Fatal(err)
	}
	var refuse error = full
	d.lay(func() { refuse = nil })
	stable := NewStable(refusingStable{raft.NewInmemStore(), &refuse}, d.Disk)
	if err := stable.SetUint64([]byte("CurrentTerm"), 7); err != nil {
		t.Errorf("term: %v", err)
	}
	refuse = full
	d.lay(func() { refuse = nil })
	log.LogStore = &refusingLog{log.LogStore.(*faultyLog).InmemStore, &refuse}
	if err := log.DeleteRange(1, 1); err != nil {
		t.Errorf("truncation: %v", err)
	}
	if first, _ := log.FirstIndex(); first != 2 {
		t.Errorf("the log begins at %d", first)
	}
	// Without a ballast, the log is not truncated and the node continues. Failing to write the term is fatal.
	refuse = full
	if err := log.DeleteRange(2, 2); !errors.Is(err, unix.ENOSPC) {
		t.Errorf("truncation: %v", err)
	}
	if len(fatal) > 0 {
		t.Errorf("the node ended: %v", <-fatal)
	}
	if err := stable.Set([]byte("LastVoteCand"), []byte("m1")); !errors.Is(err, unix.ENOSPC) {
		t.Errorf("vote: %v", err)
	}
	if err := <-fatal; !errors.Is(err, unix.ENOSPC) {
		t.Errorf("the node ended with %v", err)
	}
}

type refusingLog struct {
	*raft.InmemStore
	err *error
}

func (r refusingLog) DeleteRange(first, last uint64) error {
	if *r.err != nil {
		return *r.err
	}
	return r.InmemStore.DeleteRange(first, last)
}

type refusingStable struct {
	*raft.InmemStore
	err *error
}

func (r refusingStable) Set(key, value []byte) error {
	if *r.err != nil {
		return *r.err
	}
	return r.InmemStore.Set(key, value)
}

func (r refusingStable) SetUint64(key []byte, value uint64) error {
	if *r.err != nil {
		return *r.err
	}
	return r.InmemStore.SetUint64(key, value)
}

// A bbolt sync that fails with ENOSPC counts as a failed sync, not as a full disk.
func TestAFailedSyncOfBoltIsNotAFullDisk(t *testing.T) {
	if boltIsFull(unix.ENOSPC) || !boltIsFull(&os.PathError{Op: "write", Err: unix.ENOSPC}) {
		t.Error("the error of fdatasync and that of a write are not told apart")
	}
	if IsFull(fmt.Errorf("%w: %w", durable.ErrSyncFailed, unix.ENOSPC)) || IsFull(fmt.Errorf("%w: %w", wal.ErrPoisoned, unix.ENOSPC)) {
		t.Error("a log out of service counts as one on a full disk")
	}
}
