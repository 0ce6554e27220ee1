// Package index leads from keys to the records of one shard, in the order of their global sequence numbers. It has sorted runs,
// which are merged four to one. Small runs are in memory, and large ones are files.
//
// An entry is only a hint: the record may be trimmed, or its stream gone, so the caller reads and checks it. But no entry is ever
// missing without an error. The index is derived from the records, so the answer to any damage is to build it again.
package index

import (
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/storagenode/finding"
)

const (
	// fanIn is how many runs of one tier are merged.
	fanIn = 4
	// The lowest tier in memory has the runs with up to about tinyEntries.
	tinyEntries = 128
	// mergedFileBytesMax is the size from which a file is merged with no other. A merge needs that much free space four times.
	mergedFileBytesMax = 4 << 30
	// If no file can be written, memory takes this many times Options.SpillBytes.
	spillsInMemoryMax = 4
)

// Options configure an Index.
type Options struct {
	FS  vfs.FS
	Dir string // it is made when the first file is written
	// SpillBytes is the size at which the runs in memory become a file.
	SpillBytes int64
	// Streams is called whenever files are written.
	Streams func() Streams
	// HasRoom reports whether a file of about that size may be written.
	HasRoom func(bytes int64) bool
}

// Index is safe for concurrent use, but Spill and Compact must each be called by one goroutine at a time.
type Index struct {
	Options

	// memoryMu is held while runs in memory are merged, or chosen for a file. Lock order: memoryMu, filesMu, mu.
	memoryMu sync.Mutex
	// filesMu is held while the manifest and the list of files change.
	filesMu  sync.Mutex
	filed    map[uint32]uint64 // by stream, the seq up to which the files have its records; guarded by filesMu
	lastFile atomic.Uint64     // the number in its name

	mu      sync.Mutex
	current *Snapshot // guarded by mu
}

// Snapshot is the runs at one moment. It must be released.
type Snapshot struct {
	lists
	runs    []*Run // those of all lists
	kinds   [finding.Kinds]bool
	holders atomic.Int32
}

// lists are never changed in place.
//
// Invariant: of each stream, the files have the oldest records, and spilling the next.
type lists struct {
	files    []*Run
	spilling []*Run // in memory, and on their way into a file
	memory   []*Run
}

// Snapshot returns the runs that were added so far.
func (x *Index) Snapshot() *Snapshot {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.current.holders.Add(1)
	return x.current
}

// Release ends the use of the snapshot, and of the cursors on it.
func (s *Snapshot) Release() {
	if s.holders.Add(-1) > 0 {
		return
	}
	for _, r := range s.files {
		if r.holders.Add(-1) == 0 {
			r.unmap()
		}
	}
}

// Has reports whether any run has entries of a kind.
func (s *Snapshot) Has(kind finding.Kind) bool { return s.kinds[kind] }

// FileBytes returns the size of the files.
func (x *Index) FileBytes() int64 { return sizeOf(x.lists().files) }

func sizeOf(runs []*Run) (bytes int64) {
	for _, r := range runs {
		bytes += r.size()
	}
	return bytes
}

// change publishes an edited copy of the lists.
func (x *Index) change(edit func(*lists)) {
	x.mu.Lock()
	old, next := x.current, new(Snapshot)
	next.lists = old.lists
	edit(&next.lists)
	next.runs = slices.Concat(next.files, next.spilling, next.memory)
	for _, r := range next.runs {
		for kind := range r.Sections {
			next.kinds[kind] = next.kinds[kind] || r.Sections[kind].Pages > 0
		}
	}
	next.holders.Store(1)
	for _, r := range next.files {
		r.holders.Add(1)
	}
	x.current = next
	x.mu.Unlock()
	old.Release()
}

// lists returns the present lists. Only a Snapshot may read the pages of files.
func (x *Index) lists() lists {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.current.lists
}

// Add adds a run from a Builder. For each stream it must continue the runs before it.
func (x *Index) Add(r *Run) {
	x.memoryMu.Lock()
	defer x.memoryMu.Unlock()
	memory := append(slices.Clone(x.lists().memory), r)
	for {
		parts := fullTier(memory, x.tierInMemory)
		if parts == nil {
			break
		}
		merged, _ := merge(parts, nil, nil) // only a file can fail
		memory = append(without(memory, parts), merged)
	}
	x.change(func(l *lists) { l.memory = memory })
}

// tierInMemory leaves out the runs that will soon be a file: merging them before would cost as much again.
func (x *Index) tierInMemory(r *Run) (tier int, isMerged bool) {
	return tierOf(r.Entries / tinyEntries), r.size() < x.SpillBytes/(fanIn*fanIn) || r.Entries < tinyEntries
}

func (x *Index) tierOfFile(r *Run) (tier int, isMerged bool) {
	return tierOf(uint64(r.size() / x.SpillBytes)), r.size() < mergedFileBytesMax
}

// tierOf rises by one for four times the size. The powers of four lie in the middle of their tiers.
func tierOf(size uint64) int { return bits.Len64(size) / 2 }

// fullTier returns the first fanIn runs of one tier, or nil.
func fullTier(runs []*Run, tierOf func(*Run) (int, bool)) []*Run {
	var counts [64]uint8
	for i, r := range runs {
		tier, isMerged := tierOf(r)
		if !isMerged {
			continue
		}
		counts[tier]++
		if counts[tier] == fanIn {
			return slices.DeleteFunc(slices.Clone(runs[:i+1]), func(r *Run) bool {
				other, isMerged := tierOf(r)
				return other != tier || !isMerged
			})
		}
	}
	return nil
}

func without(runs, parts []*Run) []*Run {
	return slices.DeleteFunc(slices.Clone(runs), func(r *Run) bool { return slices.Contains(parts, r) })
}

func (x *Index) memoryBytes() int64 {
	l := x.lists()
	return sizeOf(l.spilling) + sizeOf(l.memory)
}

// NeedsSpill reports whether Spill would write a file.
func (x *Index) NeedsSpill() bool { return x.memoryBytes() >= x.SpillBytes }

// IsFull reports whether no run should be added before a Spill has succeeded.
func (x *Index) IsFull() bool { return x.memoryBytes() >= spillsInMemoryMax*x.SpillBytes }
