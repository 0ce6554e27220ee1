package store

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/lab/diskfault"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// onBoundedDisk returns a shard on a disk of limited size. The shard has one
// instrument, with an open stream.
func onBoundedDisk(t *testing.T, o Options) (*Shard, *diskfault.Bounded) {
	t.Helper()
	disk := diskfault.NewBounded(vfs.NewMem(), 1<<20)
	o.FullDiskRetry = time.Millisecond
	s := mustOpen(t, disk, "shard", o)
	if err := s.SetOwned(1, symbols[:1]); err != nil {
		t.Fatal(err)
	}
	if _, err := s.OpenStream(2, symbols[0], 1); err != nil {
		t.Fatal(err)
	}
	return s, disk
}

// appendTo appends the batches from … n−1, each of ten records. Batch i has index 3+i.
func appendTo(t *testing.T, s *Shard, from, n uint64) {
	t.Helper()
	appendBatches(t, s, from, n, 10)
}

// appendBatches is appendTo with a given number of records per batch.
func appendBatches(t *testing.T, s *Shard, from, n uint64, records int) {
	t.Helper()
	for i := from; i < n; i++ {
		if _, err := s.Append(3+i, makeBatch(t, symbols[0], 1, 1+uint64(records)*i, records)); err != nil {
			t.Fatal(err)
		}
	}
}

func awaitDurable(t *testing.T, s *Shard, sym record.Symbol, seq uint64) {
	t.Helper()
	if !wait.Holds(20*time.Second, func() bool { return s.find0(sym).durableSeq.Load() >= seq }) {
		t.Fatalf("seq %d is not flushed, only %d", seq, s.find0(sym).durableSeq.Load())
	}
}

func (s *Shard) find0(sym record.Symbol) *instrument { return s.owned.Load().bySymbol.get(sym) }

// However little space is free, a flush, a snapshot or a compaction that does not fit
// changes nothing, and succeeds when there is space.
func TestAFullDiskDoesNotPoison(t *testing.T) {
	const records = 400 // per batch, so that tables have several blocks
	refused := 0
	for free := int64(0); ; free += diskfault.BlockBytes {
		o := smallOptions(t)
		o.MemtableBytesMax, o.MemtableTotalBytesMax = 1<<20, 4<<20
		s, disk := onBoundedDisk(t, o)
		for i := range uint64(compactionTables - 1) { // one flush short of a compaction
			appendBatches(t, s, i, i+1, records)
			if err := s.Flush(); err != nil {
				t.Fatal(err)
			}
		}
		disk.SetFree(free)
		n := uint64(compactionTables)
		appendBatches(t, s, n-1, n, records)
		flushErr := s.Flush()
		snapshot := s.Snapshot()
		_, snapErr := snapshot.Persist("snap")
		snapshot.Release()
		for _, err := range []error{flushErr, snapErr} {
			if err != nil && !errors.Is(err, syscall.ENOSPC) {
				t.Fatalf("%d bytes free: %v", free, err)
			}
		}
		if got := scan(t, s, symbols[0], ScanOptions{}); len(got) != int(records*n) {
			t.Fatalf("%d bytes free: %d records can be read", free, len(got))
		}
		if flushErr != nil || snapErr != nil {
			refused++
		}
		disk.SetFree(1 << 20)
		appendBatches(t, s, n, n+1, records)
		if err := s.Flush(); err != nil || s.DurableIndex() != 3+n {
			t.Fatalf("%d bytes free, then more: %v, durable index %d", free, err, s.DurableIndex())
		}
		mustClose(t, s)
		if _, err := sharddir.Verify(disk, "shard", func(f sharddir.Finding) { t.Errorf("%d bytes free: %+v", free, f) }); err != nil {
			t.Error(err)
		}
		s = mustOpen(t, disk, "shard", smallOptions(t))
		if got := scan(t, s, symbols[0], ScanOptions{}); len(got) != int(records*(n+1)) {
			t.Fatalf("%d bytes free: %d records after a start", free, len(got))
		}
		mustClose(t, s)
		if flushErr == nil && snapErr == nil {
			break
		}
	}
	t.Logf("%d amounts of room that were not enough", refused)
	if refused < 5 {
		t.Error("too few")
	}
}

// When a full disk has space again, background flushes continue. So do the appends that
// wait for them, and an entry that changes the list.
func TestAFullDiskIsWaitedFor(t *testing.T) {
	s, disk := onBoundedDisk(t, smallOptions(t))
	disk.SetFree(0)
	done := make(chan struct{})
	go func() {
		defer close(done)
		appendTo(t, s, 0, 100) // more than fits into the memtables
		if err := s.SetOwned(200, symbols[:2]); err != nil {
			t.Error(err)
		}
	}()
	awaitStall(t, s)
	disk.SetFree(4 << 20)
	<-done
	awaitDurable(t, s, symbols[0], 800) // up to 200 may stay in a memtable that is not full
	disk.SetFree(0)
	owned := make(chan error, 1)
	refused := disk.Refused()
	go func() { owned <- s.SetOwned(201, symbols[:3]) }()
	for disk.Refused() == refused {
		time.Sleep(time.Millisecond)
	}
	disk.SetFree(4 << 20)
	if err := <-owned; err != nil {
		t.Error(err)
	}
	mustClose(t, s)
}

func awaitStall(t *testing.T, s *Shard) {
	t.Helper()
	if !wait.Holds(20*time.Second, func() bool { return s.metrics.stalls.Load() != 0 }) {
		t.Fatal("no append waits")
	}
}

// Interrupt ends the wait for space. The entry that waited has no effect.
func TestInterruptEndsTheWaitForRoom(t *testing.T) {
	s, disk := onBoundedDisk(t, smallOptions(t))
	disk.SetFree(0)
	ended := make(chan error, 1)
	var acked uint64
	go func() {
		for i := uint64(0); ; i++ {
			if _, err := s.Append(3+i, makeBatch(t, symbols[0], 1, 1+10*i, 10)); err != nil {
				acked = 10 * i
				ended <- err
				return
			}
		}
	}()
	awaitStall(t, s)
	s.Interrupt()
	if err := <-ended; !errors.Is(err, ErrInterrupted) {
		t.Errorf("append: %v", err)
	}
	if got := scan(t, s, symbols[0], ScanOptions{}); len(got) != int(acked) {
		t.Errorf("%d records, %d were appended", len(got), acked)
	}
	if err := s.SetOwned(300, symbols[:2]); !errors.Is(err, ErrInterrupted) || len(s.Owned()) != 1 {
		t.Errorf("list: %v, %v", err, s.Owned())
	}
	mustClose(t, s)
}

// An fsync that fails with ENOSPC counts as a failed fsync: the state of the disk is
// unknown.
func TestASyncThatFailsForWantOfRoomPoisons(t *testing.T) {
	armed := false
	o := smallOptions(t)
	fatal := make(chan error, 1)
	o.OnFatal = func(err error) { fatal <- err }
	s := mustOpen(t, diskfault.Wrap(vfs.NewMem(), func(op diskfault.Op) diskfault.Fault {
		if armed && op.Kind == diskfault.Sync {
			return diskfault.Fault{Err: syscall.ENOSPC}
		}
		return diskfault.Fault{}
	}), "shard", o)
	if err := errors.Join(s.SetOwned(1, symbols[:1])); err != nil {
		t.Fatal(err)
	}
	if _, err := s.OpenStream(2, symbols[0], 1); err != nil {
		t.Fatal(err)
	}
	appendTo(t, s, 0, 1)
	armed = true
	if err := s.Flush(); !errors.Is(err, ErrPoisoned) {
		t.Errorf("flush: %v", err)
	}
	if err := <-fatal; !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("OnFatal was told %v", err)
	}
	mustClose(t, s)
}

type fixedDisk struct {
	free uint64
	full bool
}

func (d *fixedDisk) FreeBytes() uint64 { return d.free }
func (d *fixedDisk) Full() bool        { return d.full }

// A snapshot keeps the parts of a compaction on the disk, so compacting would use up the reserve.
func TestAFullDiskIsNotCompacted(t *testing.T) {
	space := new(fixedDisk)
	o := smallOptions(t)
	o.Disk = space
	s, disk := onBoundedDisk(t, o)
	defer mustClose(t, s)
	s.work.stop() // the test compacts by itself
	s.work.ended.Store(false)
	for i := range uint64(compactionTables) {
		appendTo(t, s, i, i+1)
		if err := s.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	snapshot := s.Snapshot()
	_, err := snapshot.Persist("snap")
	snapshot.Release()
	if err != nil {
		t.Fatal(err)
	}
	in, free := s.find0(symbols[0]), disk.Free()
	for _, *space = range []fixedDisk{{free: 1 << 20, full: true}, {free: 1 << 10}} {
		if s.compactInstrument(in); disk.Free() < free {
			t.Errorf("%+v: a compaction has taken %d bytes", *space, free-disk.Free())
		}
	}
	*space = fixedDisk{free: 1 << 20}
	if s.compactInstrument(in); len(in.view.Load().tables) != 1 {
		t.Errorf("%d tables on a disk with room, want 1", len(in.view.Load().tables))
	}
}
