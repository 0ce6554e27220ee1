package store

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
	"github.com/countinghouse/countinghouse/storagenode/store/memtable"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// appendPacked appends records as a node does, and returns their batch.
func appendPacked(t *testing.T, s *Shard, first uint64, n int) record.Batch {
	t.Helper()
	b, err := memtable.ParsePacked(packed(t, plainBatch(t, sym, 5, first, n)).Bytes)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Append(s.AppliedIndex()+1, b); err != nil {
		t.Fatal(err)
	}
	return b
}

func TestLargeBatchesStayPacked(t *testing.T) {
	s := opened(t, vfs.NewMem(), "shard", Options{})
	defer mustClose(t, s)
	last := uint64(0)
	for _, n := range []int{3, 1000, memtable.RunRecords, 16, 15, record.MaxBatchRecords, 7} {
		if b := appendPacked(t, s, last+1, n); b.Packed() != (n >= 16) {
			t.Errorf("%d records: packed %t", n, b.Packed())
		}
		last += uint64(n)
	}
	all := makeRecords(sym, 1, int(last))
	for from := uint64(1); from <= last; from += 127 {
		want := all[from-1 : min(from+699, last)]
		it, err := s.Scan(sym, ScanOptions{FromSeq: from, Limit: 700})
		if err != nil {
			t.Fatal(err)
		}
		var got []record.Record
		for it.Next() {
			if got = append(got, it.Records()...); it.Ahead() != uint64(len(want)-len(got)) {
				t.Fatalf("from %d: %d records ahead after %d of %d", from, it.Ahead(), len(got), len(want))
			}
		}
		it.Close()
		if it.Err() != nil || !slices.Equal(got, want) {
			t.Fatalf("from %d: %d records, %v", from, len(got), it.Err())
		}
		trim := trimOf(sym, from)
		if got, err := s.PlanTrim(sym, from, trim.Trim.Chain, trim.Trim.Where); err != nil || got != trim {
			t.Fatalf("trim up to %d: %+v, %v", from, got, err)
		}
	}
	if err := s.Flush(); err != nil || s.memBytes.Load() != 0 {
		t.Errorf("%d bytes are left after a flush, %v", s.memBytes.Load(), err)
	}
}

// A difference with a leading zero byte unpacks to the same record. Packing would drop the byte, so it shows a copy.
func TestAFlushCopiesPackedRecords(t *testing.T) {
	const flushed, plain, total = 5, 3, 40 * sstable.PageRecords // pages and batches begin at different records
	tableBytes := func(pad bool) uint64 {
		s := opened(t, vfs.NewMem(), "shard", Options{})
		defer mustClose(t, s)
		appendPacked(t, s, 1, flushed)
		if err := s.Flush(); err != nil {
			t.Fatal(err)
		}
		appendPacked(t, s, flushed+1, plain)
		const first, n = flushed + plain + 1, total - plain
		raw := packed(t, plainBatch(t, sym, 5, first, n)).Bytes
		if pad {
			lastHead := len(packed(t, plainBatch(t, sym, 5, first, n-1)).Bytes)
			raw[lastHead+6] += 0x10 // the length of the last difference
			raw = append(raw, 0)
		}
		b, err := memtable.ParsePacked(raw)
		if err != nil {
			t.Fatal(err)
		}
		_, err = s.Append(s.AppliedIndex()+1, b)
		if err := errors.Join(err, s.Flush()); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Verify(t.Context(), func(f sharddir.Finding) { t.Errorf("%+v", f) }, nil); err != nil {
			t.Fatal(err)
		}
		return s.metrics.flushBytes.Load()
	}
	if short, padded := tableBytes(false), tableBytes(true); padded != short+1 {
		t.Errorf("tables of %d bytes, and of %d with one more in the batch", short, padded)
	}
}

// A flush detects a packed batch that was damaged in memory. A damaged difference unpacks to wrong records;
// a damaged head may not unpack at all.
func TestPackedBatchThatChangedInMemoryIsNotFlushed(t *testing.T) {
	for name, at := range map[string]int{"difference": record.PackedSizeMin, "head": record.PackedSizeMin - 1} {
		t.Run(name, func(t *testing.T) {
			fatal := make(chan error, 1)
			s := opened(t, vfs.NewMem(), "shard", Options{OnFatal: func(err error) { fatal <- err }})
			defer mustClose(t, s)
			appendPacked(t, s, 1, memtable.RunRecords).Bytes[record.BatchHeaderSize+at]++
			var found []sharddir.Finding
			if _, err := s.Verify(t.Context(), func(f sharddir.Finding) { found = append(found, f) }, nil); err != nil || len(found) != 1 || !strings.Contains(found[0].What, "in memory") {
				t.Errorf("%+v, %v", found, err)
			}
			if err := s.Flush(); !errors.Is(err, record.ErrCorrupt) {
				t.Fatalf("flush: %v", err)
			}
			if err := <-fatal; !strings.Contains(err.Error(), "changed in memory") {
				t.Errorf("OnFatal was told %v", err)
			}
		})
	}
}
