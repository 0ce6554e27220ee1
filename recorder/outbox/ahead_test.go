package outbox

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

// hang blocks every file system call while it is on.
type hang struct {
	on      atomic.Bool
	waiting atomic.Int64
	over    chan struct{}
}

func (h *hang) before(_ files.Step, path, _ string) error {
	if path != "" && h.on.Load() {
		h.waiting.Add(1)
		<-h.over
	}
	return nil
}

func (h *hang) end() {
	h.on.Store(false)
	close(h.over)
}

var await = wait.Limit(10 * time.Second).Until

// The preallocator's file system calls hang. Publishing continues for the prepared segments, a quarter of the quota, and to
// the end of the quota once the calls return.
func TestPublishGoesOnWhileTheFileSystemHangs(t *testing.T) {
	const segments, ahead, n = 40, 10, 32
	h := &hang{over: make(chan struct{})}
	stepping(func() {
		w, err := Open(filepath.Join(t.TempDir(), "outbox"), Options{
			Cluster: "test", SegmentRecords: n, QuotaBytes: segments * segmentBytes(n), BootID: testBoot, Cursors: []string{"r"},
		})
		must(t, err)
		await(t, "segments ahead", func() bool { return w.preallocator.segments.Load() == ahead+1 })
		h.on.Store(true)
		for w.Published() < (ahead+1)*n {
			if !w.Reserve(1) {
				h.end()
				t.Fatalf("refused after %d records of %d that fit into the quota: %+v", w.Published(), segments*n, w.Stats())
			}
			fill(w.Next())
			w.Commit()
			if w.Published() == n+1 {
				await(t, "the keeper hangs", func() bool { return h.waiting.Load() > 0 })
			}
		}
		if w.Reserve(1) || w.refusedRoom.Load() != 1 || w.refusedQuota.Load() != 0 {
			t.Errorf("%d published, refused %d times for want of room, %d for the quota", w.Published(), w.refusedRoom.Load(), w.refusedQuota.Load())
		}
		h.end()
		for w.Published() < segments*n {
			await(t, "room", func() bool { return w.Reserve(1) })
			fill(w.Next())
			w.Commit()
		}
		if s := w.Stats(); w.Reserve(1) || s.FreeRecords != 0 || s.Segments != segments {
			t.Errorf("the quota is used up: %+v", s)
		}
		must(t, w.Close())
	}, h.before)
}

func TestSegmentsAheadAreAQuarterOfTheQuota(t *testing.T) {
	for quota, want := range map[int]int{4: 2, 5: 2, 11: 2, 12: 3, 40: 10, 120: 30, 256: 64, 10_000: 64} {
		o := Options{SegmentRecords: 32, QuotaBytes: int64(quota) * segmentBytes(32)}
		if err := o.fit(0); err != nil || o.AheadSegments != want {
			t.Errorf("quota of %d segments: %d ahead, %v; want %d", quota, o.AheadSegments, err, want)
		}
	}
	o := Options{SegmentRecords: 32, QuotaBytes: 3 * segmentBytes(32)}
	if err := o.fit(0); !errors.Is(err, ErrOptions) {
		t.Errorf("three segments: %v", err)
	}
}

// The kernel write-protects pages when it writes them back. After the preallocator has refreshed the pages ahead of the
// writer, a store does not fault.
func TestPagesAheadOfTheWriterAreKept(t *testing.T) {
	const n = 2048
	w, err := openWriter(filepath.Join(diskDir(t), "outbox"), Options{
		Cluster: "test", SegmentRecords: n, QuotaBytes: 60 * segmentBytes(n), AheadSegments: 28, BootID: testBoot, Cursors: []string{"r"},
	})
	must(t, err)
	defer stop(t, w)
	k := w.preallocator
	for _, records := range []int{freshRecords/2 + 5, freshRecords / 2, freshRecords / 2} {
		if !k.prepare() {
			t.Fatal(k.lastError())
		}
		publish(t, w, records)
		// Another program's sync writes the pages back again, and spoils a try. A refresh that does nothing spoils all.
		pages := int64(freshRecords * record.Size / os.Getpagesize())
		faults, freshAt := pages, k.freshAt
		for try := 0; try < 10 && faults > pages/16; try++ {
			for _, s := range k.live {
				must(t, unix.Msync(s.data, unix.MS_SYNC))
			}
			k.freshAt = freshAt
			if !k.refresh() {
				t.Fatal(k.lastError())
			}
			faults = faultsOf(t, k, w.Published()+1, w.Published()+freshRecords)
		}
		if faults > pages/16 {
			t.Fatalf("published %d: %d faults in the slots behind", w.Published(), faults)
		}
		last := k.live[len(k.live)-1].number
		if faults := faultsOf(t, k, k.h.last(last)-n+1, k.h.last(last)); faults < int64(n*record.Size/os.Getpagesize()/2) {
			t.Skipf("%d faults where the pages were written back: this file system does not see stores", faults)
		}
	}
}

// faultsOf counts the page faults caused by storing to the slots first to last and to their check words.
func faultsOf(t *testing.T, k *preallocator, first, last uint64) int64 {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var before, after unix.Rusage
	must(t, unix.Getrusage(unix.RUSAGE_THREAD, &before))
	for g := first; g <= last; g++ {
		s, i := k.ready(k.h.number(g)), k.h.slot(g)
		s.slots[i].Time = 0 // does not change the value
		s.checks[i] = 0
	}
	must(t, unix.Getrusage(unix.RUSAGE_THREAD, &after))
	return after.Minflt - before.Minflt
}

// A failed prefault is reported, and retried on the next tick.
func TestAnErrorOfThePagesAheadIsNoted(t *testing.T) {
	o := scriptOptions(32)
	must(t, o.complete())
	w, err := openWriter(filepath.Join(t.TempDir(), "outbox"), o)
	must(t, err)
	defer stop(t, w)
	for _, at := range []int{1, 2} { // the records' pages, and those of the check words
		publish(t, w, 1)
		w.preallocator.freshSince = w.preallocator.freshSince.Add(-freshFor)
		f := &fault{at: at, err: unix.EIO}
		stepping(func() {
			if w.preallocator.refresh() || !errors.Is(w.Stats().LastError, unix.EIO) {
				t.Errorf("call %d fails, and what is noted is: %v", at, w.Stats().LastError)
			}
		}, f.before)
		if !w.preallocator.refresh() || w.Stats().LastError != nil {
			t.Errorf("call %d does not fail any more, and what is noted is: %v", at, w.Stats().LastError)
		}
	}
}

// Open fails if any file system call fails, including the first prefault.
func TestOpenFailsWithoutThePagesAhead(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "outbox")
	for at, met := 1, true; met; at++ {
		f := &fault{at: at, err: unix.EIO}
		stepping(func() {
			o := scriptOptions(32)
			must(t, o.complete())
			w, err := openWriter(dir, o)
			met = f.step != ""
			if err == nil {
				stop(t, w)
			}
			if met && err == nil {
				t.Errorf("%v, and Open succeeds", f)
			}
		}, f.before)
	}
}

// The preallocator polls about four times while the writer uses up the prepared slots, and never less often than when idle.
func TestTheKeeperLooksAsOftenAsTheWriterNeeds(t *testing.T) {
	for _, c := range []struct {
		tick      time.Duration
		published uint64 // during it
		want      time.Duration
	}{
		{preallocateTickMin, 0, preallocateTickMax},
		{preallocateTickMax, 50, preallocateTickMax},                   // 10,000 records a second
		{preallocateTickMax, freshRecords / 2, preallocateTickMax / 2}, // 3 million
		{preallocateTickMax / 2, freshRecords / 4, preallocateTickMax / 2},
		{preallocateTickMax, 20 * freshRecords, preallocateTickMin},
		{preallocateRetry, 50, preallocateTickMax}, // after an error
	} {
		k := &preallocator{h: &header{segmentRecords: 65536}, ahead: AheadMin, public: new(atomic.Uint64)}
		k.public.Store(100 + c.published)
		if got, last := k.nextTick(c.tick, 100, true); got != c.want || last != 100+c.published {
			t.Errorf("%d records in %v: looks again after %v, want %v; last %d", c.published, c.tick, got, c.want, last)
		}
	}
	k := &preallocator{h: &header{segmentRecords: 32}, ahead: AheadMin, public: new(atomic.Uint64)}
	k.public.Store(64)
	if got, _ := k.nextTick(preallocateTickMax, 0, true); got != preallocateTickMax/4 {
		t.Errorf("all of what lies ready in %v: looks again after %v", preallocateTickMax, got)
	}
}

func TestALeanOutboxGrowsWithItsRecords(t *testing.T) {
	const segments, n = 40, 32
	w, err := Open(filepath.Join(t.TempDir(), "outbox"), Options{
		Cluster: "test", SegmentRecords: n, QuotaBytes: segments * segmentBytes(n), BootID: testBoot, Cursors: []string{"r"}, Lean: true,
	})
	must(t, err)
	if got := w.Stats().Segments; got != AheadMin+1 || w.preallocator.wanted() != AheadMin {
		t.Errorf("%d segments without a record", got)
	}
	for w.Published() < segments/4*n {
		if !w.Reserve(1) && !w.AwaitRoom(1) {
			t.Fatalf("a burst is refused after %d records", w.Published())
		}
		fill(w.Next())
		w.Commit()
	}
	await(t, "a quarter of the quota is ready", func() bool { return w.Stats().Segments == segments/2 })
	must(t, w.Close())
}
