package clusters

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// pollInterval is how often a Follower reads the file by itself.
const pollInterval = time.Second

// Main is the name of a cluster that no file names.
const Main = "main"

// List says where a venue's clusters are named.
type List struct {
	Path string
	// Implied, unless it is zero, comes first while no entry has its shards or its lake. The file may then be missing. This is
	// how a lone engine gains other clusters while its readers run.
	Implied Cluster
}

// Unnamed returns the cluster Main, for List.Implied. Relative paths begin in the working directory.
func Unnamed(shards, lake string) (Cluster, error) {
	dir, err := os.Getwd()
	return Cluster{Name: Main, Shards: resolve(dir, shards), Lake: resolve(dir, lake)}, err
}

// Load is the function of that name, with the implied cluster.
func (l List) Load() ([]Cluster, error) {
	all, err := Load(l.Path)
	switch {
	case l.Implied == Cluster{}:
		return all, err
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return nil, err
	case slices.ContainsFunc(all, func(c Cluster) bool { return sharedPlace(c, l.Implied) != "" }):
		return all, nil
	}
	all = slices.Insert(all, 0, l.Implied)
	return all, check(all)
}

// Members says what a program keeps for each entry, such as connections or a running engine.
type Members[T any] struct {
	Open  func(Cluster) T
	Close func(T)
	// Serves reports whether a member goes on for an entry of a list that was just written. If it is nil, a member goes on
	// while its entry is unchanged.
	Serves func(T, Cluster) bool
}

// Listed is an entry with its member.
type Listed[T any] struct {
	Cluster
	Member T
}

// Follower keeps a member for each entry of a list. A file that cannot be read changes nothing, and is logged once.
// It is safe for concurrent use.
type Follower[T any] struct {
	list    List
	members Members[T]
	log     *slog.Logger
	listed  atomic.Pointer[[]Listed[T]]
	looks   atomic.Uint64 // at the file, counted as they begin
	stop    context.CancelFunc
	polling sync.WaitGroup

	mu       sync.Mutex  // guards what follows, and the calls of members
	file     fs.FileInfo // when it was last read; nil if it was missing
	logged   string
	isClosed bool
}

// Follow reads a list, and follows it until Close.
func Follow[T any](list List, members Members[T], log *slog.Logger) (*Follower[T], error) {
	f := &Follower[T]{list: list, members: members, log: log}
	f.listed.Store(new([]Listed[T]))
	f.noteFile()
	entries, err := list.Load()
	if err != nil {
		return nil, err
	}
	f.adopt(entries)
	ctx, stop := context.WithCancel(context.Background())
	f.stop = stop
	f.polling.Go(func() {
		for sleep.Together(ctx, pollInterval) {
			f.read(true)
		}
	})
	return f, nil
}

// Close closes all members. Last goes on returning them.
func (f *Follower[T]) Close() {
	f.stop()
	f.polling.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.isClosed {
		return
	}
	f.isClosed = true
	for _, l := range f.Last() {
		f.members.Close(l.Member)
	}
}

// Last returns the list as it was last read, in the file's order. The caller must not change it.
func (f *Follower[T]) Last() []Listed[T] { return *f.listed.Load() }

// Now is Last, but first looks whether the file was written. So a request sees each change that was complete before it began.
func (f *Follower[T]) Now() []Listed[T] {
	f.read(false)
	return f.Last()
}

// read with always reads even a file that looks unchanged, because the times of files are coarse.
func (f *Follower[T]) read(always bool) {
	looks := f.looks.Load()
	f.mu.Lock()
	defer f.mu.Unlock()
	isShared := !always && f.looks.Load() != looks // another look has begun since this call
	if f.isClosed || isShared {
		return
	}
	f.looks.Add(1)
	wasWritten := f.noteFile()
	if !wasWritten && !always {
		return
	}
	entries, err := f.list.Load()
	if err != nil {
		if err.Error() != f.logged {
			f.log.Error("the list of clusters is ignored until it is mended", "error", err)
		}
		f.logged = err.Error()
		return
	}
	f.logged = ""
	isSame := slices.EqualFunc(f.Last(), entries, func(l Listed[T], c Cluster) bool { return l.Cluster == c })
	if wasWritten || !isSame {
		f.adopt(entries)
	}
	if !isSame {
		f.log.Info("the list of clusters has changed", "clusters", len(entries))
	}
}

// noteFile reports whether the file was written since the last call.
func (f *Follower[T]) noteFile() bool {
	before := f.file
	f.file, _ = os.Stat(f.list.Path) // Load reports the error
	if before == nil || f.file == nil {
		return before != f.file
	}
	return !os.SameFile(before, f.file) || !before.ModTime().Equal(f.file.ModTime()) || before.Size() != f.file.Size()
}

func (f *Follower[T]) adopt(entries []Cluster) {
	left, next := slices.Clone(f.Last()), make([]Listed[T], len(entries))
	for i, entry := range entries {
		at := slices.IndexFunc(left, func(old Listed[T]) bool { return f.serves(old, entry) })
		if at < 0 {
			next[i] = Listed[T]{entry, f.members.Open(entry)}
			continue
		}
		next[i] = Listed[T]{entry, left[at].Member}
		left = slices.Delete(left, at, at+1)
	}
	f.listed.Store(&next)
	for _, old := range left {
		f.members.Close(old.Member)
	}
}

func (f *Follower[T]) serves(old Listed[T], entry Cluster) bool {
	if f.members.Serves == nil {
		return old.Cluster == entry
	}
	return f.members.Serves(old.Member, entry)
}
