package disk

import (
	"fmt"
	"io"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// UnsyncedBytesMax is how many bytes of a file are written between two syncs. A single
// sync of a large file could take so long that the disk seems to hang.
const UnsyncedBytesMax = 16 << 20

// FS returns the disk's file system for the log, the store and the snapshots. It
// watches every write and sync. It does not watch reads, nor RemoveAll, whose duration
// depends on the number of files.
func (d *Disk) FS() vfs.FS { return &watchedFS{FS: d.o.FS, disk: d} }

type watchedFS struct {
	vfs.FS
	disk *Disk
}

func (w *watchedFS) open(op, name string, open func() (vfs.File, error)) (vfs.File, error) {
	var f vfs.File
	err := w.disk.change(op, name, 1, func() (err error) {
		f, err = open()
		return err
	})
	if err != nil {
		return nil, err
	}
	return &watchedFile{File: f, disk: w.disk, name: name}, nil
}

// Create implements vfs.FS.
func (w *watchedFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	defer w.disk.files.forget(name)()
	return w.open("create", name, func() (vfs.File, error) { return w.FS.Create(name, c) })
}

// OpenReadWrite implements vfs.FS.
func (w *watchedFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return w.open("open", name, func() (vfs.File, error) { return w.FS.OpenReadWrite(name, c, opts...) })
}

// ReuseForWrite implements vfs.FS.
func (w *watchedFS) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	defer w.disk.files.move(from, to)()
	return w.open("reuse", to, func() (vfs.File, error) { return w.FS.ReuseForWrite(from, to, c) })
}

// OpenDir implements vfs.FS. A directory is opened to be synced.
func (w *watchedFS) OpenDir(name string) (vfs.File, error) {
	f, err := w.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return &watchedFile{File: f, disk: w.disk, name: name}, nil
}

// Link implements vfs.FS.
func (w *watchedFS) Link(from, to string) error {
	return w.disk.change("link", to, 1, func() error { return w.FS.Link(from, to) })
}

// Rename implements vfs.FS.
func (w *watchedFS) Rename(from, to string) error {
	defer w.disk.files.move(from, to)()
	return w.disk.change("rename", to, 1, func() error { return w.FS.Rename(from, to) })
}

// Remove implements vfs.FS.
func (w *watchedFS) Remove(name string) error {
	defer w.disk.files.forget(name)()
	return w.disk.change("remove", name, 1, func() error { return w.FS.Remove(name) })
}

// RemoveAll implements vfs.FS.
func (w *watchedFS) RemoveAll(name string) error {
	if err := w.disk.usable(); err != nil {
		return err
	}
	defer w.disk.files.forget(name)()
	return w.FS.RemoveAll(name)
}

// MkdirAll implements vfs.FS.
func (w *watchedFS) MkdirAll(name string, perm os.FileMode) error {
	return w.disk.change("make directory", name, 1, func() error { return w.FS.MkdirAll(name, perm) })
}

// Unwrap implements vfs.FS.
func (w *watchedFS) Unwrap() vfs.FS { return w.FS }

// watchedFile is a file that was opened for writing, or a directory.
type watchedFile struct {
	vfs.File
	disk     *Disk
	name     string
	unsynced int64 // bytes; used only by the goroutine that calls Write
}

// write writes p. If the disk fills up and room can be made, it writes the rest in a second call.
func (f *watchedFile) write(p []byte, write func(p []byte, done int) (int, error)) (n int, err error) {
	err = f.disk.change("write", f.name, int64(len(p)), func() error {
		k, err := write(p[n:], n)
		n += k
		if err == nil && n < len(p) {
			return fmt.Errorf("%s: %w: %d bytes of %d", f.name, io.ErrShortWrite, n, len(p))
		}
		return err
	})
	return n, err
}

// Write implements io.Writer.
func (f *watchedFile) Write(p []byte) (int, error) {
	n, err := f.write(p, func(p []byte, _ int) (int, error) { return f.File.Write(p) })
	f.unsynced += int64(n)
	if err == nil && f.unsynced >= UnsyncedBytesMax {
		err = f.SyncData()
	}
	return n, err
}

// WriteAt implements io.WriterAt.
func (f *watchedFile) WriteAt(p []byte, at int64) (int, error) {
	return f.write(p, func(p []byte, done int) (int, error) { return f.File.WriteAt(p, at+int64(done)) })
}

// Preallocate implements vfs.File.
func (f *watchedFile) Preallocate(at, n int64) error {
	return f.disk.change("reserve", f.name, n, func() error { return f.File.Preallocate(at, n) })
}

// Sync implements vfs.File.
func (f *watchedFile) Sync() error {
	f.unsynced = 0
	return f.disk.sync(f.name, f.File.Sync)
}

// SyncData implements vfs.File.
func (f *watchedFile) SyncData() error {
	f.unsynced = 0
	return f.disk.sync(f.name, f.File.SyncData)
}

// SyncTo implements vfs.File.
func (f *watchedFile) SyncTo(length int64) (full bool, err error) {
	err = f.disk.sync(f.name, func() (err error) {
		full, err = f.File.SyncTo(length)
		return err
	})
	return full, err
}
