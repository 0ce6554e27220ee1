package disk

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

const (
	ballastFile = "BALLAST"
	// A full disk counts as having room again once the free space exceeds the reserve by reserve/resumeDivisor. The
	// margin keeps Full from flapping.
	resumeDivisor = 4
)

// Full reports whether the free space is below the reserve, or a write did not fit and
// there has been no room since.
func (d *Disk) Full() bool { return d.full.Load() }

// FreeBytes returns the free space at the last check.
func (d *Disk) FreeBytes() uint64 { return d.free.Load() }

// Watch checks the files and the free space at every interval until Close. While the disk is full it calls whileFull at every
// interval, unless that is nil or the previous call is still running.
func (d *Disk) Watch(interval time.Duration, whileFull func()) {
	d.background.Go(func() {
		var busy atomic.Bool
		for {
			if whileFull != nil && d.Full() && !busy.Swap(true) {
				d.background.Go(func() {
					defer busy.Store(false)
					whileFull()
				})
			}
			select {
			case <-time.After(sleep.Left(interval)):
				d.CheckFiles()
				d.Check()
			case <-d.stop:
				return
			}
		}
	})
}

func (d *Disk) readFree() (int64, error) {
	usage, err := d.o.FS.GetDiskUsage(d.o.Dir)
	return int64(min(usage.AvailBytes, math.MaxInt64)), err
}

// Check reads the free space now.
func (d *Disk) Check() {
	free, err := d.readFree()
	if err != nil {
		d.o.Logger.Warn("free disk space is unknown", "dir", d.o.Dir, "error", err)
		d.full.Store(false) // the next write tells whether there is room
		return
	}
	if d.o.ReserveBytes > 0 || d.Full() {
		d.judge(free)
	}
	d.free.Store(uint64(free))
	d.trimBallast(free)
}

func (d *Disk) judge(free int64) {
	reserve := max(d.o.ReserveBytes, 0)
	resume := reserve + reserve/resumeDivisor
	if d.didNotFit.Load() {
		resume = max(resume, d.o.RoomBytes)
	}
	full := free < d.o.ReserveBytes || d.Full() && free < resume
	if full == d.full.Swap(full) {
		return
	}
	d.didNotFit.CompareAndSwap(true, full)
	if full {
		d.o.Logger.Error("disk is full: appends are refused until there is room", "free_bytes", free, "reserve_bytes", d.o.ReserveBytes)
		return
	}
	d.o.Logger.Info("disk has room again: appends are accepted", "free_bytes", free)
}

func (d *Disk) noteFull(err error) {
	d.didNotFit.Store(true)
	if !d.full.Swap(true) {
		d.o.Logger.Error("disk is full: appends are refused until there is room", "error", err)
	}
}

// MakeRoom deletes the ballast, unless a write of the given size would not fit even then. It reports whether the write
// is worth retrying.
func (d *Disk) MakeRoom(bytes int64) bool {
	if free, err := d.readFree(); err == nil && free < bytes-max(d.o.BallastBytes, 0) {
		return false
	}
	return d.removeBallast()
}

// trimBallast deletes the ballast when the free space is below half its size, and recreates it when there is plenty.
func (d *Disk) trimBallast(free int64) {
	if d.o.BallastBytes <= 0 {
		return
	}
	switch {
	case free < d.o.BallastBytes/2:
		d.removeBallast()
	case free > max(d.o.ReserveBytes, 0)+2*d.o.BallastBytes:
		d.writeBallast()
	}
}

func (d *Disk) ballastPath() string { return d.o.FS.PathJoin(d.o.Dir, ballastFile) }

// removeBallast deletes the ballast file and reports whether it did.
func (d *Disk) removeBallast() bool {
	d.ballastMu.Lock()
	defer d.ballastMu.Unlock()
	if err := d.o.FS.Remove(d.ballastPath()); err != nil {
		return false
	}
	d.o.Logger.Warn("disk is full: deleted the ballast file", "bytes", d.o.BallastBytes)
	return true
}

func (d *Disk) writeBallast() {
	d.ballastMu.Lock()
	defer d.ballastMu.Unlock()
	name := d.ballastPath()
	if info, err := d.o.FS.Stat(name); err == nil && info.Size() == d.o.BallastBytes {
		return
	}
	if err := allocate(d.o.FS, name, d.o.BallastBytes); err != nil {
		d.o.Logger.Warn("cannot create the ballast file", "file", name, "error", err)
		_ = d.o.FS.Remove(name) // half a ballast is worse than none
	}
}

// allocate makes a file that occupies size bytes of disk.
func allocate(fs vfs.FS, name string, size int64) error {
	f, err := fs.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	defer f.Close()
	if fd := f.Fd(); fd != vfs.InvalidFd {
		return unix.Fallocate(int(fd), 0, 0, size)
	}
	return f.Preallocate(0, size)
}
