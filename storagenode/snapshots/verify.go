package snapshots

import (
	"errors"
	"fmt"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// Finding is one result of Verify.
type Finding struct {
	File string // path
	What string // what is damaged, and what to do
	// Harmless marks leftovers of a crash that a start cleans up.
	Harmless bool
}

// Summary counts what Verify read.
type Summary struct {
	Snapshots    int
	Files, Bytes uint64
	LastIndex    uint64 // of the newest snapshot; 0 for none
	// Incomplete is set if LastIndex may be wrong because a META file is damaged.
	Incomplete bool
}

// Verify checks the snapshots in dir. Their node must be stopped. Verify changes nothing.
// It reports damage as findings; an error means that the check itself failed.
func Verify(fs vfs.FS, dir string, report func(Finding)) (Summary, error) {
	var sum Summary
	names, err := fs.List(dir)
	if errors.Is(err, os.ErrNotExist) {
		return sum, nil
	}
	if err != nil {
		return sum, err
	}
	for _, name := range names {
		path := fs.PathJoin(dir, name)
		switch {
		case name == stagingName:
			report(Finding{File: path, What: "a part of a snapshot that was being received; the next transfer resumes from it", Harmless: true})
		case unfinishedName(name):
			report(Finding{File: path, What: "an unfinished snapshot; a start removes it", Harmless: true})
		default:
			if err := sum.add(fs, dir, name, report); err != nil {
				return sum, err
			}
		}
	}
	return sum, nil
}

// add checks one snapshot. It returns an error for an unknown version, which is no damage.
func (sum *Summary) add(fs vfs.FS, dir, name string, report func(Finding)) error {
	sum.Snapshots++
	path := fs.PathJoin(dir, name)
	meta, err := readMeta(fs, dir, name)
	if errors.Is(err, record.ErrVersion) {
		return err
	}
	if err != nil {
		sum.Incomplete = true
		report(Finding{File: fs.PathJoin(path, metaFile), What: fmt.Sprintf("%v; take another snapshot", err)})
		return nil
	}
	sum.LastIndex = max(sum.LastIndex, meta.Raft.Index)
	listing, err := sharddir.VerifyDir(fs, fs.PathJoin(path, dataDir))
	if errors.Is(err, record.ErrVersion) {
		return err
	}
	if err != nil {
		report(Finding{File: path, What: fmt.Sprintf("%v; take another snapshot", err)})
		return nil
	}
	sum.Files += uint64(len(listing.Files))
	sum.Bytes += uint64(listing.Bytes())
	return nil
}
