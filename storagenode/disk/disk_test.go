package disk

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/lab/diskfault"
)

// newDisk returns a Disk in memory and the errors that end the node.
func newDisk(t *testing.T, change func(*Options)) (*Disk, chan error) {
	t.Helper()
	fatal := make(chan error, 16)
	o := Options{FS: vfs.NewMem(), Dir: "data", HungTimeout: time.Minute, OnFatal: func(err error) { fatal <- err }, Logger: slog.New(slog.DiscardHandler)}
	change(&o)
	d := New(o)
	t.Cleanup(d.Close)
	return d, fatal
}

func isFull(err error) bool { return errors.Is(err, unix.ENOSPC) }

func TestAHungDiskEndsTheNode(t *testing.T) {
	d, fatal := newDisk(t, func(o *Options) { o.HungTimeout = 50 * time.Millisecond })
	release := make(chan struct{})
	done := make(chan error, 1)
	go func() { done <- d.Write("append", isFull, func() error { <-release; return nil }) }()
	if err := <-fatal; !strings.Contains(err.Error(), "disk hangs") {
		t.Errorf("got %v", err)
	}
	close(release)
	if err := <-done; err != nil {
		t.Errorf("the write itself: %v", err)
	}
}

func TestAPauseOfTheProcessIsNoHungDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, fatal := newDisk(t, func(o *Options) { o.HungTimeout = 10 * time.Second })
		write := func(takes, pause time.Duration) {
			d.Write("append", isFull, func() error {
				d.mu.Lock()
				for serial, c := range d.calls { // the clock goes on during a pause, and nothing runs
					c.start = c.start.Add(-pause)
					d.calls[serial] = c
				}
				d.mu.Unlock()
				time.Sleep(takes)
				return nil
			})
		}
		write(9*time.Second, time.Hour)
		if len(fatal) > 0 {
			t.Fatal(<-fatal)
		}
		write(12*time.Second, 0)
		if len(fatal) == 0 {
			t.Error("a write of 12 s passes")
		}
	})
}

func TestAFailedWriteEndsTheNode(t *testing.T) {
	d, fatal := newDisk(t, func(*Options) {})
	if err := d.Write("append", isFull, func() error { return unix.EIO }); !errors.Is(err, unix.EIO) {
		t.Errorf("got %v", err)
	}
	if err := <-fatal; !errors.Is(err, unix.EIO) {
		t.Errorf("got %v", err)
	}
}

// A write that does not fit marks the disk as full, but does not stop the node.
func TestAWriteThatDoesNotFit(t *testing.T) {
	d, fatal := newDisk(t, func(*Options) {})
	if err := d.Write("append", isFull, func() error { return unix.ENOSPC }); !errors.Is(err, unix.ENOSPC) || !d.Full() {
		t.Errorf("got %v, full %t", err, d.Full())
	}
	select {
	case err := <-fatal:
		t.Errorf("the node ended: %v", err)
	default:
	}
}

// A heartbeat waits for the write before it. So writes that approach the heartbeat timeout are counted, and
// logged at a limited rate.
func TestSlowWritesAreCountedAndReported(t *testing.T) {
	var said bytes.Buffer
	d, _ := newDisk(t, func(o *Options) {
		o.SlowWrite, o.Logger = 500*time.Millisecond, slog.New(slog.NewTextHandler(&said, nil))
	})
	for _, took := range []time.Duration{0, 500 * time.Millisecond, 501 * time.Millisecond, time.Second, time.Minute} {
		d.noteSlow("append to the log", took)
	}
	if got := testutil.ToFloat64(d.slowWrites); got != 3 {
		t.Errorf("%v writes were counted, want 3", got)
	}
	if n := strings.Count(said.String(), "nearly too slow"); n != 1 || !strings.Contains(said.String(), "took=501ms") || !strings.Contains(said.String(), "heartbeatTimeout=1s") {
		t.Errorf("said %d times: %s", n, said.String())
	}
	d.warned = d.warned.Add(-slowWarningInterval)
	d.noteSlow("append to the log", time.Second)
	if n := strings.Count(said.String(), "nearly too slow"); n != 2 {
		t.Errorf("said %d times", n)
	}
}

// After a failed sync nothing more is written, and no later sync can report success.
func TestNothingIsWrittenAfterAFailedSync(t *testing.T) {
	fails, touched := true, 0
	d, _ := newDisk(t, func(o *Options) {
		o.FS = diskfault.Wrap(vfs.NewMem(), func(op diskfault.Op) diskfault.Fault {
			touched++
			if fails && op.Kind == diskfault.Sync {
				return diskfault.Fault{Err: unix.EIO}
			}
			return diskfault.Fault{}
		})
	})
	fs := d.FS()
	f, err := fs.Create("a", vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Sync(); !errors.Is(err, unix.EIO) {
		t.Fatal(err)
	}
	fails, touched = false, 0
	_, write := f.Write([]byte("x"))
	for what, err := range map[string]error{
		"write": write, "sync": f.Sync(), "sync of data": f.SyncData(), "rename": fs.Rename("a", "b"), "directory": fs.MkdirAll("d", 0o755), "remove": fs.Remove("a"),
	} {
		if !errors.Is(err, unix.EIO) || !strings.Contains(err.Error(), "nothing is written any more") {
			t.Errorf("%s: %v", what, err)
		}
	}
	if touched != 0 {
		t.Errorf("the disk was touched %d times", touched)
	}
}
