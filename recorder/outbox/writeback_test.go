package outbox

import (
	"bytes"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// dirtyBytes returns how much of a segment the kernel has still to write.
func dirtyBytes(t *testing.T, dir string, number uint64) int64 {
	f, err := os.Open(segmentPath(dir, number))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var fs unix.Statfs_t
	var pages unix.Cachestat_t
	if unix.Statfs(dir, &fs) != nil || fs.Type != unix.EXT4_SUPER_MAGIC && fs.Type != unix.XFS_SUPER_MAGIC ||
		unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{}, &pages, 0) != nil {
		t.Skip("counting dirty pages needs Linux 6.5, and ext4 or XFS")
	}
	return int64(pages.Dirty) * int64(os.Getpagesize())
}

// diskDir is t.TempDir for a test that watches the kernel write pages back, which it never does in memory.
func diskDir(t *testing.T) string {
	var fs unix.Statfs_t
	if dir := t.TempDir(); unix.Statfs(dir, &fs) == nil && fs.Type != unix.TMPFS_MAGIC {
		return dir
	}
	dir, err := os.MkdirTemp("/var/tmp", "outbox")
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// Zeros are not written, and a filled segment leaves nothing for the kernel to write in a burst.
func TestOnlyRecordsGoToTheDisk(t *testing.T) {
	dir := diskDir(t)
	w, err := openWriter(dir, Options{Cluster: "test", AheadSegments: 3, QuotaBytes: 1 << 30, BootID: "boot"})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	defer w.start()
	k, size := w.preallocator, w.options.segmentBytes()
	if !k.prepare() {
		t.Fatal(k.lastError())
	}
	s := k.live[3]
	check := func(state string) {
		t.Helper()
		if dirty := dirtyBytes(t, dir, s.number); dirty > size/4 { // the header's page may be a huge one
			t.Errorf("%d bytes of a %s segment are dirty", dirty, state)
		}
	}
	check("new")
	copy(s.data[segmentHeader:], bytes.Repeat([]byte{1}, len(s.data)))
	k.writeSegment(s.number)
	check("filled")
	if s, err = s.recycle(dir, k.h, 9, true); err != nil {
		t.Fatal(err)
	}
	check("recycled")
	if bytes.Contains(s.data[segmentHeader:], []byte{1}) || checkSegmentHeader(s.data, k.h, 9) != nil {
		t.Error("the recycled segment has old records, or no header")
	}
}

func TestAHurriedWriterIsLeftToTheKernel(t *testing.T) {
	k := &preallocator{h: &header{segmentRecords: 65536}, filled: make(chan uint64, writebackQueue)}
	for _, c := range []struct {
		took    time.Duration
		queued  int
		distant bool
	}{{time.Second, 1, true}, {100 * time.Millisecond, 1, false}, {time.Second, 2, true}, {time.Second, writebackQueue, true}} {
		writing := k.writing.Add(1)
		k.noteTurn(k.turnedAt.Add(c.took))
		if len(k.filled) != c.queued || k.isDistant(writing+2) != c.distant || k.isDistant(writing+1) {
			t.Errorf("%+v: %d segments queued, hurried: %t", c, len(k.filled), k.hurried)
		}
	}
}
