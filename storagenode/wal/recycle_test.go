package wal

import (
	"runtime"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/lab/diskfault"
)

// An append that needs a segment must not wait until the segment is filled with zeroes,
// which takes days here. The segment must still have its full size.
func TestAnAppendDoesNotWaitForZeroes(t *testing.T) {
	fs, opts := vfs.NewMem(), Options{SegmentBytes: 1 << 20, RecycleFiles: -1, zeroRate: 1}
	w := mustOpen(t, fs, opts)
	run := makeRun(1, 40, 1, 200<<10)
	for _, e := range run {
		mustStore(t, w, e)
	}
	rolls := float64(len(w.segs) - 1)
	if rolls < 5 {
		t.Fatalf("%g segments were rolled to", rolls)
	}
	if n := counterValue(t, w.metrics.unfilled); n < rolls {
		t.Errorf("%g of %g segments were taken before they were filled", n, rolls)
	}
	for _, s := range w.segs {
		if info, err := fs.Stat(s.path); err != nil || info.Size() != opts.SegmentBytes {
			t.Errorf("%s: %v, %v", s.path, info, err)
		}
	}
	checkContents(t, w, run)
	mustClose(t, w) // does not wait for the zeroes either
	checkContents(t, mustOpen(t, fs, opts), run)
}

// If blocks can not be reserved, all zeroes must be written. Otherwise an append could
// find the disk full.
func TestWithoutReservationAllZeroesAreWritten(t *testing.T) {
	fs := diskfault.Wrap(vfs.NewMem(), diskfault.Failing(func(op diskfault.Op) error {
		if op.Kind == diskfault.Preallocate {
			return unix.EOPNOTSUPP
		}
		return nil
	}))
	w := mustOpen(t, fs, Options{SegmentBytes: 1 << 20, RecycleFiles: -1, zeroRate: 1})
	for _, e := range makeRun(1, 40, 1, 200<<10) {
		mustStore(t, w, e)
	}
	if n := counterValue(t, w.metrics.unfilled); n != 0 {
		t.Errorf("%g segments were taken before they were filled", n)
	}
}

// Dead segments are deleted even while the next segment is being filled, which takes
// days here. The disk may need their space.
func TestDeadSegmentsGoWhileZeroesAreWritten(t *testing.T) {
	fs, opts := vfs.NewMem(), Options{SegmentBytes: 1 << 20, RecycleFiles: -1, zeroRate: 1}
	w := mustOpen(t, fs, opts)
	for _, e := range makeRun(1, 40, 1, 200<<10) {
		mustStore(t, w, e)
	}
	var dead []string
	for _, s := range w.segs[:len(w.segs)-1] {
		dead = append(dead, s.path)
	}
	mustDelete(t, w, 1, w.active().header.firstIndex)
	deadline := time.Now().Add(10 * time.Second)
	for _, path := range dead {
		for _, err := fs.Stat(path); err == nil; _, err = fs.Stat(path) {
			if time.Now().After(deadline) {
				t.Fatalf("%s is still there", path)
			}
			runtime.Gosched()
		}
	}
}

func TestZeroesAreWrittenAsFastAsTheLogGrows(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		name          string
		filled, grown int64
		after, want   time.Duration
	}{
		{"a log that rests: a sixteenth of the bound", 4 * mib, 0, time.Second, 0},
		{"a log that rests: a little more", 4*mib + 4096, 0, time.Second, time.Second / 1024},
		{"a log that rests: looked at soon", 64 * mib, 0, 2 * time.Second, zeroLookInterval},
		{"twice as fast as it grows", 24 * mib, 10 * mib, time.Second, 0},
		{"faster than that", 26 * mib, 10 * mib, time.Second, zeroLookInterval},
		{"the bound, however fast it grows", 64 * mib, 1000 * mib, time.Second / 2, time.Second / 2},
	} {
		if got := zeroPause(64*mib, c.filled, c.grown, c.after); got != c.want {
			t.Errorf("%s: %s, expected %s", c.name, got, c.want)
		}
	}
}
