package disk

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Need says how the node depends on a file or directory.
type Need int

const (
	// Unneeded files may come and go.
	Unneeded Need = iota
	// ByName files must exist. Directories of this kind are checked in turn.
	ByName
	// Open files must stay the same file, because writes through an open descriptor do not reach a replacement.
	// Directories of this kind are checked every time.
	Open
)

// turnDirsMax bounds the ByName directories that one check reads.
const turnDirsMax = 64

// inventory notices needed files that somebody else has removed. Writes to a deleted file still succeed, so nothing
// else would. Its paths are relative to dir.
type inventory struct {
	fs   vfs.FS
	dir  string
	need func(path string, isDir bool) Need

	checking sync.Mutex
	turn     []string // directories left in this round; guarded by checking

	mu sync.Mutex
	// Invariant: the tree has no path that the node is removing or has removed. So a confirmed item that is in the tree
	// before and after a failed Stat was removed by somebody else.
	root     item           // guarded by mu
	removing map[string]int // the node's own removals under way; guarded by mu
}

// item is a file or directory. Its need is Unneeded until a Stat has confirmed it, and constant afterwards.
type item struct {
	need     Need
	inode    uint64           // 0 if the file system has none
	children map[string]*item // nil for a file
}

func newInventory(o Options) *inventory {
	return &inventory{fs: o.FS, dir: o.Dir, need: o.Need, root: item{children: map[string]*item{}}, removing: map[string]int{}}
}

// CheckFiles stops the node if a needed file has vanished. It knows the files that earlier calls have seen, and those
// that the node has renamed into their directories since. Watch calls it at every interval.
func (d *Disk) CheckFiles() {
	if d.o.Need == nil || d.usable() != nil {
		return
	}
	path := d.files.check()
	if path == "" {
		return
	}
	err := fmt.Errorf("%s was deleted, moved or replaced while the node ran: put it back, or replace the member", filepath.Join(d.o.Dir, path))
	d.failed.CompareAndSwap(nil, &err)
	if d.o.OnVanished != nil {
		d.o.OnVanished(path)
	}
	d.o.OnFatal(err)
}

// check returns a path that has vanished, or "".
func (v *inventory) check() (vanished string) {
	v.checking.Lock()
	defer v.checking.Unlock()
	dirs, vanished := v.checkDir(".")
	if len(v.turn) == 0 {
		v.turn = dirs
	}
	for n := 0; n < turnDirsMax && len(v.turn) > 0 && vanished == ""; n++ {
		dirs, vanished = v.checkDir(v.turn[0])
		v.turn = append(v.turn[1:], dirs...)
	}
	return vanished
}

// checkDir checks a directory and its Open subdirectories, and learns their new files. It returns the other
// subdirectories.
func (v *inventory) checkDir(dir string) (dirs []string, vanished string) {
	names, err := v.fs.List(filepath.Join(v.dir, dir))
	if err != nil && dir != "." && v.isGone(dir) {
		return nil, dir
	}
	slices.Sort(names)
	for _, name := range names {
		v.learn(filepath.Join(dir, name))
	}
	for name, it := range v.confirmed(dir) {
		path := filepath.Join(dir, name)
		_, listed := slices.BinarySearch(names, name)
		switch {
		case (!listed || it.need == Open) && v.isGone(path):
			return nil, path
		case it.children != nil && it.need == Open:
			below, vanished := v.checkDir(path)
			if vanished != "" {
				return nil, vanished
			}
			dirs = append(dirs, below...)
		case it.children != nil:
			dirs = append(dirs, path)
		}
	}
	return dirs, ""
}

// confirmed returns the needed items of a directory.
func (v *inventory) confirmed(dir string) map[string]*item {
	v.mu.Lock()
	defer v.mu.Unlock()
	items := maps.Clone(v.children(dir))
	maps.DeleteFunc(items, func(_ string, it *item) bool { return it.need == Unneeded })
	return items
}

// children returns the items of a directory, nil if it is not in the tree. The caller holds mu.
func (v *inventory) children(dir string) map[string]*item {
	it := &v.root
	if dir == "." {
		return it.children
	}
	for name := range strings.SplitSeq(dir, string(filepath.Separator)) {
		if it = it.children[name]; it == nil {
			return nil
		}
	}
	return it.children
}

// find returns the confirmed item at path, or nil.
func (v *inventory) find(path string) *item {
	v.mu.Lock()
	defer v.mu.Unlock()
	if it := v.children(filepath.Dir(path))[filepath.Base(path)]; it != nil && it.need != Unneeded {
		return it
	}
	return nil
}

// isGone reports whether somebody else has removed or replaced path. Errors such as a lack of descriptors prove nothing.
func (v *inventory) isGone(path string) bool {
	it := v.find(path)
	if it == nil {
		return false
	}
	info, err := v.fs.Stat(filepath.Join(v.dir, path))
	missing := errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ESTALE)
	replaced := err == nil && it.need == Open && it.children == nil && inodeOf(info) != it.inode
	return (missing || replaced) && v.find(path) == it
}

func inodeOf(info os.FileInfo) uint64 {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return st.Ino
	}
	return 0
}

// learn adds path if it exists and is needed. The item enters the tree before the Stat, so that a removal that begins
// meanwhile takes it out again.
func (v *inventory) learn(path string) {
	if v.need == nil {
		return
	}
	v.mu.Lock()
	siblings, name := v.children(filepath.Dir(path)), filepath.Base(path)
	if siblings == nil || siblings[name] != nil || v.removing[path] > 0 {
		v.mu.Unlock()
		return
	}
	it := new(item)
	siblings[name] = it
	v.mu.Unlock()

	info, err := v.fs.Stat(filepath.Join(v.dir, path))

	v.mu.Lock()
	defer v.mu.Unlock()
	if err == nil {
		it.need, it.inode = v.need(path, info.IsDir()), inodeOf(info)
	}
	if it.need != Unneeded && info.IsDir() {
		it.children = map[string]*item{}
	} else if it.need == Unneeded && siblings[name] == it {
		delete(siblings, name)
	}
}

// relative returns the path of the file that the node calls name. A file outside dir gets one that is never in the tree.
func (v *inventory) relative(name string) string {
	path, err := filepath.Rel(v.dir, name)
	if err != nil {
		return filepath.Join("..", name)
	}
	return path
}

// forget announces that the node removes or replaces a file or directory. Call done afterwards.
func (v *inventory) forget(name string) (done func()) {
	path := v.relative(name)
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.children(filepath.Dir(path)), filepath.Base(path))
	v.removing[path]++
	return func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		if v.removing[path]--; v.removing[path] == 0 {
			delete(v.removing, path)
		}
	}
}

// move announces that the node renames a file or directory. Call done afterwards.
func (v *inventory) move(from, to string) (done func()) {
	left, arrived := v.forget(from), v.forget(to)
	return func() {
		left()
		arrived()
		v.learn(v.relative(to))
	}
}
