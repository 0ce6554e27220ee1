package diskfault

import (
	"os"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// BlockBytes is the unit of allocation of a Bounded file system.
const BlockBytes = 4096

// Bounded is a file system with a limited capacity. Files take whole blocks; hard links take none. Each directory takes
// one block. Overwriting allocates nothing. A write that does not fit is done in part and fails with ENOSPC. Files that
// existed before do not count.
type Bounded struct {
	vfs.FS

	mu       sync.Mutex
	capacity int64 // bytes
	used     int64 // bytes
	refused  int64 // operations that failed with ENOSPC
	nodes    map[string]*node
}

type node struct {
	bytes int64
	names int
}

// NewBounded returns fs with a capacity in bytes.
func NewBounded(fs vfs.FS, capacity int64) *Bounded {
	return &Bounded{FS: fs, capacity: capacity, nodes: make(map[string]*node)}
}

// SetFree changes the capacity so that n bytes are free.
func (b *Bounded) SetFree(n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.capacity = b.used + n
}

// Free returns the number of free bytes.
func (b *Bounded) Free() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(b.capacity-b.used, 0)
}

// Refused returns the number of operations that failed with ENOSPC.
func (b *Bounded) Refused() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.refused
}

// GetDiskUsage implements vfs.FS.
func (b *Bounded) GetDiskUsage(string) (vfs.DiskUsage, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return vfs.DiskUsage{AvailBytes: uint64(max(b.capacity-b.used, 0)), TotalBytes: uint64(b.capacity), UsedBytes: uint64(b.used)}, nil
}

// full counts a failed operation and returns ENOSPC. REQUIRES: mu held.
func (b *Bounded) full(op, name string) error {
	b.refused++
	return &os.PathError{Op: op, Path: name, Err: unix.ENOSPC}
}

// grow allocates blocks for a node of size bytes, as far as there is room, and returns
// its allocated size. REQUIRES: mu held.
func (b *Bounded) grow(n *node, size int64) int64 {
	want := (size + BlockBytes - 1) / BlockBytes * BlockBytes
	if want <= n.bytes {
		return n.bytes
	}
	room := max(b.capacity-b.used, 0) / BlockBytes * BlockBytes
	add := min(want-n.bytes, room)
	n.bytes += add
	b.used += add
	return n.bytes
}

// drop removes a name, and frees the node with its last one. REQUIRES: mu held.
func (b *Bounded) drop(name string) {
	n := b.nodes[name]
	if n == nil {
		return
	}
	delete(b.nodes, name)
	if n.names--; n.names == 0 {
		b.used -= n.bytes
		n.bytes = 0
	}
}

// add creates a node with one block. REQUIRES: mu held.
func (b *Bounded) add(op, name string) (*node, error) {
	n := &node{names: 1}
	if b.grow(n, 1) == 0 {
		return nil, b.full(op, name)
	}
	b.nodes[name] = n
	return n, nil
}

// Create implements vfs.FS.
func (b *Bounded) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.drop(name)
	n, err := b.add("create", name)
	if err != nil {
		return nil, err
	}
	f, err := b.FS.Create(name, c)
	if err != nil {
		b.drop(name)
		return nil, err
	}
	return &boundedFile{File: f, fs: b, node: n, name: name}, nil
}

// OpenReadWrite implements vfs.FS.
func (b *Bounded) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := b.FS.OpenReadWrite(name, c, opts...)
	if err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	n := b.nodes[name]
	if n == nil {
		n = &node{names: 1}
		b.nodes[name] = n
	}
	return &boundedFile{File: f, fs: b, node: n, name: name}, nil
}

// ReuseForWrite implements vfs.FS.
func (b *Bounded) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if err := b.Rename(from, to); err != nil {
		return nil, err
	}
	return b.OpenReadWrite(to, c)
}

// Link implements vfs.FS.
func (b *Bounded) Link(from, to string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.FS.Link(from, to); err != nil {
		return err
	}
	if n := b.nodes[from]; n != nil {
		n.names++
		b.nodes[to] = n
	}
	return nil
}

// Rename implements vfs.FS.
func (b *Bounded) Rename(from, to string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.FS.Rename(from, to); err != nil {
		return err
	}
	b.drop(to)
	below := from + "/"
	for name, n := range b.nodes {
		if name == from {
			delete(b.nodes, name)
			b.nodes[to] = n
		} else if rest, ok := strings.CutPrefix(name, below); ok {
			delete(b.nodes, name)
			b.nodes[to+"/"+rest] = n
		}
	}
	return nil
}

// Remove implements vfs.FS.
func (b *Bounded) Remove(name string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.FS.Remove(name); err != nil {
		return err
	}
	b.drop(name)
	return nil
}

// RemoveAll implements vfs.FS.
func (b *Bounded) RemoveAll(name string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.FS.RemoveAll(name); err != nil {
		return err
	}
	for path := range b.nodes {
		if path == name || strings.HasPrefix(path, name+"/") {
			b.drop(path)
		}
	}
	return nil
}

// MkdirAll implements vfs.FS.
func (b *Bounded) MkdirAll(name string, perm os.FileMode) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, err := b.FS.Stat(name); err != nil {
		if _, err := b.add("mkdir", name); err != nil {
			return err
		}
	}
	return b.FS.MkdirAll(name, perm)
}

// Unwrap implements vfs.FS.
func (b *Bounded) Unwrap() vfs.FS { return b.FS }

type boundedFile struct {
	vfs.File
	fs   *Bounded
	node *node
	name string
	at   int64 // offset of the next Write
}

// fit allocates room for n bytes at an offset, and returns how many of them fit.
func (f *boundedFile) fit(at, n int64) (int64, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	have := f.fs.grow(f.node, at+n)
	if have >= at+n {
		return n, nil
	}
	return max(have-at, 0), f.fs.full("write", f.name)
}

// Write implements io.Writer.
func (f *boundedFile) Write(p []byte) (int, error) {
	fits, full := f.fit(f.at, int64(len(p)))
	n, err := f.File.Write(p[:fits])
	f.at += int64(n)
	if err == nil {
		err = full
	}
	return n, err
}

// WriteAt implements io.WriterAt.
func (f *boundedFile) WriteAt(p []byte, at int64) (int, error) {
	fits, full := f.fit(at, int64(len(p)))
	n, err := f.File.WriteAt(p[:fits], at)
	if err == nil {
		err = full
	}
	return n, err
}

// Preallocate implements vfs.File. It extends the file with zeroes.
func (f *boundedFile) Preallocate(at, n int64) error {
	f.fs.mu.Lock()
	before := f.node.bytes
	have := f.fs.grow(f.node, at+n)
	if have < at+n { // all or nothing
		f.fs.used -= have - before
		f.node.bytes = before
		err := f.fs.full("preallocate", f.name)
		f.fs.mu.Unlock()
		return err
	}
	f.fs.mu.Unlock()
	info, err := f.File.Stat()
	if err != nil || info.Size() >= at+n {
		return err
	}
	_, err = f.File.WriteAt(make([]byte, at+n-info.Size()), info.Size())
	return err
}
