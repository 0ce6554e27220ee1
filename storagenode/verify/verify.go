// Package verify checks the data directory of a stopped member.
package verify

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/migrate/boltlog"
	"github.com/countinghouse/countinghouse/storagenode/raftlog"
	"github.com/countinghouse/countinghouse/storagenode/snapshots"
	"github.com/countinghouse/countinghouse/storagenode/stablestore"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
	"github.com/countinghouse/countinghouse/storagenode/wal"
)

// Finding is one result of DataDir.
type Finding struct {
	File   string // path
	Offset int64  // bytes from the start of the file
	What   string // what is damaged or lost, and what to do
	// Harmless marks leftovers of a crash that a start cleans up.
	Harmless bool
}

// Summary counts what DataDir read.
type Summary struct {
	Cluster, Shard, ID string
	Files, Bytes       uint64
	Records            uint64 // in tables
	LogEntries         uint64
	LogFirst, LogLast  uint64
	Snapshots          int
	Damaged            int // number of findings that are not harmless
}

// verification is one run of DataDir.
type verification struct {
	fs     vfs.FS
	dir    string
	report func(Finding)
	sum    Summary
	// The input of raftlog.Extent.Check. unknown is set if a part of it is damaged.
	extent  raftlog.Extent
	applied uint64
	unknown bool
}

// DataDir checks the data directory of a stopped node: its identity, its recoveries, the
// live store's tables and manifests, term and vote, the Raft log and the snapshots. It
// changes nothing. It reports damage as findings; an error means that the check itself
// failed, for example because dir is not the data directory of a storage node.
func DataDir(fs vfs.FS, dir string, report func(Finding)) (Summary, error) {
	v := &verification{fs: fs, dir: dir, report: report}
	unlock, err := v.lock()
	if err != nil {
		return v.sum, err
	}
	defer unlock()
	for _, check := range []func() error{v.identity, v.recoveries, v.store, v.stable, v.log, v.snapshots, v.lost} {
		if err := check(); err != nil {
			return v.sum, fmt.Errorf("verify %s: %w", dir, err)
		}
	}
	return v.sum, nil
}

// lock fails while a node runs, and keeps a node from starting. It creates no lock file
// in a directory that was never a node's.
func (v *verification) lock() (unlock func(), err error) {
	path := v.fs.PathJoin(v.dir, datadir.LockFile)
	if _, err := v.fs.Stat(path); err != nil {
		return nil, fmt.Errorf("%s is not the data directory of a storage node: %w", v.dir, err)
	}
	// Other programs have a LOCK file too, and locking empties it.
	if !slices.ContainsFunc([]string{datadir.IdentityFile, datadir.StableFile, datadir.WalDir}, func(name string) bool {
		_, err := v.fs.Stat(v.path(name))
		return err == nil
	}) {
		return nil, fmt.Errorf("%s is not the data directory of a storage node: it has no %s", v.dir, datadir.IdentityFile)
	}
	closer, err := v.fs.Lock(path)
	if err != nil {
		return nil, fmt.Errorf("%s is in use by a running node; verify it through the node: %w", v.dir, err)
	}
	return func() { _ = closer.Close() }, nil
}

func (v *verification) found(f Finding) {
	if !f.Harmless {
		v.sum.Damaged++
	}
	v.report(f)
}

// unreadable reports err as damage of the named file. An unknown version is no damage: it ends the check.
func (v *verification) unreadable(name string, err error) error {
	if errors.Is(err, record.ErrVersion) {
		return err
	}
	v.found(Finding{File: v.path(name), What: err.Error()})
	return nil
}

func (v *verification) path(name string) string { return v.fs.PathJoin(v.dir, name) }

func (v *verification) identity() error {
	id, err := datadir.ReadIdentity(v.fs, v.dir)
	if err != nil {
		return v.unreadable(datadir.IdentityFile, err)
	}
	v.sum.Cluster, v.sum.Shard, v.sum.ID = id.Cluster, id.Shard, id.ID
	return nil
}

func (v *verification) recoveries() error {
	all, err := datadir.ReadRecoveries(v.fs, v.dir)
	if err != nil {
		return v.unreadable(datadir.RecoveryFile, err)
	}
	if n := len(all); n > 0 && !all[n-1].Done {
		v.found(Finding{File: v.path(datadir.RecoveryFile), What: fmt.Sprintf("recovery %s was decided; the next start carries it out", all[n-1].Token), Harmless: true})
	}
	return nil
}

func (v *verification) store() error {
	name, err := datadir.LiveStore(v.fs, v.dir)
	if err != nil {
		v.found(Finding{File: v.path(datadir.CurrentFile), What: err.Error()})
		return nil
	}
	if name == "" {
		f := Finding{File: v.path(datadir.CurrentFile), What: "missing: no store was made yet; a start makes an empty one", Harmless: true}
		if err := datadir.CheckNoStore(v.fs, v.dir); err != nil {
			f = Finding{File: f.File, What: err.Error()}
		}
		v.found(f)
		return nil
	}
	sum, err := sharddir.Verify(v.fs, v.path(name), func(f sharddir.Finding) {
		v.found(Finding{File: f.File, Offset: f.Offset, What: f.What})
	})
	v.sum.Files += sum.Files
	v.sum.Bytes += sum.Bytes
	v.sum.Records += sum.Records
	v.applied = sum.Index
	return err
}

// lost checks whether the log has lost entries that the store holds; see raftlog.Extent.
func (v *verification) lost() error {
	if v.unknown {
		return nil
	}
	if err := v.extent.Check(v.applied); err != nil {
		v.found(Finding{File: v.dir, What: err.Error()})
	}
	return nil
}

// boltLog checks a log of the first release that the next start moves to the WAL.
func (v *verification) boltLog() (err error) {
	v.extent, err = boltlog.Read(v.path(boltlog.File), func(e *raft.Log) error {
		v.sum.LogEntries++
		v.sum.Bytes += uint64(len(e.Data))
		return nil
	})
	v.sum.Files++
	v.sum.LogFirst, v.sum.LogLast = v.extent.First, v.extent.Last
	if !errors.Is(err, record.ErrCorrupt) {
		return err
	}
	v.unknown = true
	return v.unreadable(boltlog.File, err)
}

func (v *verification) log() error {
	if found, err := boltlog.Exists(v.fs, v.dir); err != nil {
		return err
	} else if found {
		return v.boltLog()
	}
	if _, err := v.fs.Stat(v.path(datadir.WalDir)); errors.Is(err, os.ErrNotExist) {
		return nil // v.lost distinguishes a new node from one that has lost its log
	}
	sum, err := wal.Verify(v.fs, v.path(datadir.WalDir), func(f wal.Finding) {
		v.found(Finding{File: f.File, Offset: f.Offset, What: f.Reason, Harmless: f.Torn})
	})
	v.sum.Files += uint64(sum.Segments)
	v.sum.Bytes += uint64(sum.Bytes)
	v.sum.LogEntries, v.sum.LogFirst, v.sum.LogLast = sum.Entries, sum.FirstIndex, sum.LastIndex
	v.extent.First, v.extent.Last, v.unknown = sum.FirstIndex, sum.LastIndex, v.unknown || sum.Damaged > 0
	return err
}

// stable checks the term and vote. bbolt opens only files of the operating system, so
// stable ignores other file systems.
func (v *verification) stable() error {
	if v.fs != vfs.Default {
		return nil
	}
	v.sum.Files++
	if err := stablestore.Check(v.path(datadir.StableFile)); err != nil {
		return v.unreadable(datadir.StableFile, err)
	}
	return nil
}

func (v *verification) snapshots() error {
	sum, err := snapshots.Verify(v.fs, v.path(datadir.SnapshotsDir), func(f snapshots.Finding) {
		v.found(Finding{File: f.File, What: f.What, Harmless: f.Harmless})
	})
	v.sum.Snapshots, v.extent.Snapshot = sum.Snapshots, sum.LastIndex
	v.sum.Files += sum.Files
	v.sum.Bytes += sum.Bytes
	v.unknown = v.unknown || sum.Incomplete
	return err
}
