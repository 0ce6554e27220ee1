// Package disk watches the disk that a data directory is on.
//
//   - A failed sync stops the node. The disk's content is then unknown, and the kernel
//     may report success for the next sync.
//   - A write that hangs stops the node too. Otherwise a leader could stay in office
//     without answering anybody.
//   - So does a needed file that somebody else deletes, moves or replaces.
//   - A full disk does not. Disk deletes its ballast file and repeats the write. If that
//     does not help, the write fails, and Full reports true until there is room again.
//
// Pebble's vfs.WithDiskHealthChecks is no substitute: it does not watch files opened for both reading and writing, such
// as the log's segments.
package disk

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/durable"
)

// slowWarningInterval is the minimum time between two warnings about slow writes.
const slowWarningInterval = 10 * time.Second

// Options configure a Disk. FS, Dir, HungTimeout, OnFatal and Logger are required.
type Options struct {
	FS  vfs.FS
	Dir string
	// HungTimeout is how long one write or sync may take before OnFatal is called.
	HungTimeout time.Duration
	// SlowWrite is the duration above which a call of Write counts as slow; 0 for none.
	SlowWrite time.Duration
	// ReserveBytes is the free space below which the disk counts as full; 0 or less disables the check.
	ReserveBytes int64
	// BallastBytes is the size of the file that is removed when the disk is full; 0 or less for none.
	BallastBytes int64
	// RoomBytes is the free space needed to leave the full state after a write has failed with ENOSPC.
	RoomBytes int64
	// Need classifies a path, relative to Dir, for CheckFiles; nil for no checks. The node must remove and replace needed
	// files only through Disk.FS.
	Need func(path string, isDir bool) Need
	// OnVanished, if set, is called with the relative path of a vanished file, before OnFatal.
	OnVanished func(path string)
	// OnFatal is called with an error after which the node must stop, from any goroutine, perhaps more than once.
	OnFatal func(error)
	Logger  *slog.Logger
}

// Disk watches one disk. All methods may be called from any goroutine.
type Disk struct {
	o     Options
	files *inventory

	writeSeconds prometheus.Histogram
	slowWrites   prometheus.Counter

	failed atomic.Pointer[error] // the first failed sync or vanished file: nothing more is written

	full       atomic.Bool
	didNotFit  atomic.Bool   // a write did not fit, and there has been no room since
	free       atomic.Uint64 // bytes at the last check
	ballastMu  sync.Mutex    // held while the ballast file changes
	background sync.WaitGroup
	stop       chan struct{}

	mu     sync.Mutex
	calls  map[uint64]call // under way, by serial number; guarded by mu
	next   uint64          // guarded by mu
	warned time.Time       // time of the last slow-write warning; guarded by mu

	writing []time.Time   // when each running call of Write began; guarded by mu
	writes  uint64        // finished calls of Write; guarded by mu
	wrote   time.Duration // their total duration; guarded by mu
}

// call is a write or sync that has not returned.
type call struct {
	what  string
	start time.Time
	looks int // how often watchForHangs has seen it
}

// New returns a Disk that watches for hung writes. Call Check to read the free space once, and Watch to keep it up to
// date.
func New(o Options) *Disk {
	d := &Disk{
		o: o, files: newInventory(o), calls: make(map[uint64]call), stop: make(chan struct{}),
		writeSeconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: "countinghouse", Subsystem: "replica", Name: "disk_write_seconds",
			Help:    "Duration of the writes of the log and of term and vote, fsync included.",
			Buckets: prometheus.ExponentialBuckets(50e-6, 2, 18),
		}),
		slowWrites: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "countinghouse", Subsystem: "replica", Name: "slow_disk_writes_total",
			Help: "Writes of the log and of term and vote that took more than half the heartbeat timeout.",
		}),
	}
	d.background.Go(d.watchForHangs)
	return d
}

// Close ends the goroutines of New and Watch.
func (d *Disk) Close() {
	close(d.stop)
	d.background.Wait()
}

// Describe implements prometheus.Collector.
func (d *Disk) Describe(ch chan<- *prometheus.Desc) {
	d.writeSeconds.Describe(ch)
	d.slowWrites.Describe(ch)
}

// Collect implements prometheus.Collector.
func (d *Disk) Collect(ch chan<- prometheus.Metric) {
	d.writeSeconds.Collect(ch)
	d.slowWrites.Collect(ch)
}

// hungLooks is how often watchForHangs looks within HungTimeout. It counts its looks, not the time, so that a pause of the
// whole process is not taken for a disk that hangs.
const hungLooks = 10

func (d *Disk) watchForHangs() {
	interval := max(d.o.HungTimeout/hungLooks, time.Millisecond)
	for {
		select {
		case <-time.After(sleep.Left(interval)):
			if c, hangs := d.look(); hangs {
				d.o.OnFatal(fmt.Errorf("%s has taken %s: the disk hangs", c.what, time.Since(c.start).Round(time.Millisecond)))
				return
			}
		case <-d.stop:
			return
		}
	}
}

// look returns a call that has been under way for more than hungLooks looks.
func (d *Disk) look() (_ call, hangs bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for serial, c := range d.calls {
		c.looks++
		if c.looks > hungLooks {
			return c, true
		}
		d.calls[serial] = c
	}
	return call{}, false
}

// timed runs write and lets watchForHangs see how long it takes.
func (d *Disk) timed(what string, write func() error) error {
	d.mu.Lock()
	serial := d.next
	d.next++
	d.calls[serial] = call{what: what, start: time.Now()}
	d.mu.Unlock()
	defer func() {
		d.mu.Lock()
		delete(d.calls, serial)
		d.mu.Unlock()
	}()
	return write()
}

// Write runs a write of the log or of term and vote, including its syncs. An error stops the node, unless isFull
// attributes it to a full disk.
func (d *Disk) Write(what string, isFull func(error) bool, write func() error) error {
	start := d.beginWrite()
	err := d.timed(what, write)
	took := d.endWrite(start)
	d.writeSeconds.Observe(took.Seconds())
	d.noteSlow(what, took)
	switch {
	case err == nil:
	case isFull(err):
		d.noteFull(fmt.Errorf("%s: %w", what, err))
	default:
		d.o.OnFatal(fmt.Errorf("%s: %w", what, err))
	}
	return err
}

func (d *Disk) beginWrite() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	start := time.Now()
	d.writing = append(d.writing, start)
	return start
}

func (d *Disk) endWrite(start time.Time) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	i, took := slices.Index(d.writing, start), time.Since(start)
	d.writing, d.writes, d.wrote = slices.Delete(d.writing, i, i+1), d.writes+1, d.wrote+took
	return took
}

// Written returns how many calls of Write have returned, and how long they and those under way have taken.
func (d *Disk) Written() (writes uint64, took time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, start := range d.writing {
		took += time.Since(start)
	}
	return d.writes, d.wrote + took
}

// noteSlow counts slow writes and logs a rate-limited warning. A heartbeat waits for the write before it, so even
// slower writes would make the member call an election although its leader is healthy.
func (d *Disk) noteSlow(what string, took time.Duration) {
	if d.o.SlowWrite == 0 || took <= d.o.SlowWrite {
		return
	}
	d.slowWrites.Inc()
	d.mu.Lock()
	due := d.warned.IsZero() || time.Since(d.warned) >= slowWarningInterval
	if due {
		d.warned = time.Now()
	}
	d.mu.Unlock()
	if due {
		d.o.Logger.Warn("the disk is nearly too slow for the heartbeat timeout: raise it, or use a faster disk",
			"write", what, "took", took, "heartbeatTimeout", 2*d.o.SlowWrite)
	}
}

// usable returns the error of a failed sync or a vanished file, if there was one.
func (d *Disk) usable() error {
	if p := d.failed.Load(); p != nil {
		return fmt.Errorf("nothing is written any more: %w", *p)
	}
	return nil
}

// change runs a write of the given size through the file system. On a full disk it
// makes room and runs write once more, which must continue where it stopped.
func (d *Disk) change(op, name string, bytes int64, write func() error) error {
	if err := d.usable(); err != nil {
		return err
	}
	err := d.timed(op+" "+name, func() error {
		err := write()
		if errors.Is(err, unix.ENOSPC) && d.MakeRoom(bytes) {
			err = write()
		}
		return err
	})
	if errors.Is(err, unix.ENOSPC) {
		d.noteFull(fmt.Errorf("%s %s: %w", op, name, err))
	}
	return err
}

// sync syncs a file or directory. A failure stops the node.
func (d *Disk) sync(name string, sync func() error) error {
	if err := d.usable(); err != nil {
		return err
	}
	err := d.timed("sync of "+name, sync)
	if err != nil {
		err = fmt.Errorf("sync of %s: %w: %w", name, durable.ErrSyncFailed, err)
		d.failed.CompareAndSwap(nil, &err)
		d.o.OnFatal(err)
	}
	return err
}
