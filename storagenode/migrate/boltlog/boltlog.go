// Package boltlog reads the Raft log that release 715613b kept in raft-boltdb under --log-store=boltdb, and moves it to
// the WAL.
package boltlog

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/raftlog"
	"github.com/countinghouse/countinghouse/storagenode/statemachine"
	"github.com/countinghouse/countinghouse/storagenode/wal"
)

// File is the log's name in a data directory. While it exists, it is the member's log, and a WAL beside it is an
// unfinished copy.
const File = "log.db"

// A copy syncs after so many entries or bytes.
const (
	chunkEntries = 1024
	chunkBytes   = 4 << 20
)

// Exists reports whether the member in dataDir has its log in File.
func Exists(fs vfs.FS, dataDir string) (bool, error) {
	_, err := fs.Stat(fs.PathJoin(dataDir, File))
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// Migrate moves the log to the WAL, if it is in File. It can be interrupted anywhere and repeated. snapshot is the index
// of the member's newest snapshot.
func Migrate(fs vfs.FS, dataDir string, snapshot uint64, o wal.Options) error {
	if found, err := Exists(fs, dataDir); !found {
		return err
	}
	// The new identity names no log store, so the first release refuses the directory instead of starting with an empty log.
	path, dir := fs.PathJoin(dataDir, File), fs.PathJoin(dataDir, datadir.WalDir)
	for _, step := range []func() error{
		func() error { return fs.RemoveAll(dir) },
		func() error { return copyTo(fs, dir, path, snapshot, o) },
		func() error { return datadir.RewriteIdentity(fs, dataDir) },
		func() error { return fs.Remove(path) },
		func() error { return durable.SyncDir(fs, dataDir) },
	} {
		if err := step(); err != nil {
			return fmt.Errorf("move the Raft log to %s: %w", dir, err)
		}
	}
	return nil
}

func copyTo(fs vfs.FS, dir, path string, snapshot uint64, o wal.Options) (err error) {
	w, err := wal.Open(fs, dir, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	var chunk []*raft.Log
	size := 0
	flush := func() error {
		full := chunk
		chunk, size = nil, 0
		return w.StoreLogs(full)
	}
	extent, err := Read(path, func(e *raft.Log) error {
		if chunk, size = append(chunk, e), size+len(e.Data); len(chunk) < chunkEntries && size < chunkBytes {
			return nil
		}
		return flush()
	})
	if err != nil {
		return err
	}
	extent.Snapshot = snapshot
	return errors.Join(extent.Check(0), flush())
}

// Read checks the entries and passes them to each, in order. A received snapshot leaves a gap in such a log: Read begins
// after the last gap. Damage matches record.ErrCorrupt.
func Read(path string, each func(*raft.Log) error) (extent raftlog.Extent, err error) {
	if info, err := os.Stat(path); err != nil || info.Size() == 0 {
		return extent, err
	}
	// On a damaged page, bbolt panics or reads outside the file.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = unreadable(path, fmt.Errorf("%v", p))
		}
	}()
	b, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{ReadOnly: true, Timeout: time.Second}})
	if err != nil {
		return extent, unreadable(path, err)
	}
	defer b.Close()
	if extent, err = lastRun(b); err != nil {
		return extent, unreadable(path, err)
	}
	for index, term := max(extent.First, 1), uint64(0); index <= extent.Last; index++ {
		e, err := entry(b, index, term)
		if err != nil {
			return extent, unreadable(path, fmt.Errorf("entry %d: %w", index, err))
		}
		if err := each(e); err != nil {
			return extent, err
		}
		term = e.Term
	}
	return extent, nil
}

// lastRun returns the consecutive entries at the end of the log.
func lastRun(b *raftboltdb.BoltStore) (extent raftlog.Extent, err error) {
	if extent.Last, err = b.LastIndex(); err != nil {
		return extent, err
	}
	for extent.First = extent.Last; extent.First > 1; extent.First-- {
		if errors.Is(b.GetLog(extent.First-1, new(raft.Log)), raft.ErrLogNotFound) {
			break
		}
	}
	return extent, nil
}

// entry reads and checks one entry, because bbolt keeps no checksums of its values. term is that of the entry before.
func entry(b *raftboltdb.BoltStore, index, term uint64) (*raft.Log, error) {
	e := new(raft.Log)
	if err := b.GetLog(index, e); err != nil {
		return nil, err
	}
	if e.Index != index || e.Term < term {
		return nil, fmt.Errorf("it has index %d and term %d, after term %d", e.Index, e.Term, term)
	}
	switch e.Type {
	case raft.LogCommand:
		return e, statemachine.CheckCommand(e)
	case raft.LogConfiguration:
		raft.DecodeConfiguration(e.Data) // panics if it is damaged
	case raft.LogNoop, raft.LogBarrier:
	default:
		return nil, fmt.Errorf("it has type %d", e.Type)
	}
	return e, nil
}

func unreadable(path string, err error) error {
	if _, io := errors.AsType[*os.PathError](err); io || errors.Is(err, bolterrors.ErrTimeout) {
		return fmt.Errorf("%s: %w", path, err)
	}
	// Only one release wrote such logs, so an unknown version in one is damage too.
	return fmt.Errorf("%s: %w: %s: replace the member", path, record.ErrCorrupt, err.Error())
}
