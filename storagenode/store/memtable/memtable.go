// Package memtable holds an instrument's records that are in no sorted table yet. Batches collect in an open part,
// which is then closed into a run. A large batch stays packed, and each of its parts is a run.
//
// Errors of reads wrap record.ErrCorrupt and mean that a packed batch has changed in memory.
package memtable

import (
	"slices"
	"sort"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
)

// RunRecords is the number of records at which open batches are closed into a run.
const RunRecords = sstable.BlockRecords

// batchOverhead is about what a batch needs in memory besides its bytes.
const batchOverhead = 64

// packedMin is the least number of records for which a batch gets a run of its own.
const packedMin = 16

// ParsePacked checks a packed batch for a memtable. It stays packed, in the memory that the log
// holds anyway. Only a small one is unpacked, because every search looks at all runs. Errors wrap record.ErrCorrupt
// or record.ErrVersion.
func ParsePacked(packed []byte) (record.Batch, error) {
	if record.PackedLen(packed) < packedMin {
		return record.UnpackBatch(packed)
	}
	return record.CheckPacked(packed)
}

// Memtable is an immutable value that any goroutine may read; the zero value is empty. Versions share memory, so only
// the newest one may be given to With or Sealed, by one goroutine at a time.
type Memtable struct {
	runs        []*Run
	open        [][]record.Record // batches that are in no run yet
	openEnds    []uint32          // see Run.ends
	openRecords int
	bytes       int64
}

// Bytes returns the size of the batches, counted unpacked. It is 0 only if there are none.
func (m *Memtable) Bytes() int64 { return m.bytes }

// With returns m followed by b, whose memory it keeps.
func (m Memtable) With(b *record.Batch) Memtable {
	m.bytes += int64(b.Size()) + batchOverhead
	if b.Packed() {
		m = m.Sealed()
		packed := *b
		for at := uint64(0); at < uint64(b.Len()); at += record.PartRecords {
			first := b.FirstSeq + at
			m.runs = append(m.runs, &Run{first: first, last: min(first+record.PartRecords-1, b.LastSeq()), packed: &packed})
		}
		return m
	}
	m.open = append(m.open, b.Records) // the spare capacity is invisible to earlier versions
	m.openRecords += len(b.Records)
	m.openEnds = append(m.openEnds, uint32(m.openRecords))
	if m.openRecords >= RunRecords {
		return m.Sealed()
	}
	return m
}

// Sealed returns m with its open batches closed into a run.
func (m Memtable) Sealed() Memtable {
	if len(m.open) > 0 {
		m.runs = append(m.runs, &Run{first: m.open[0][0].Seq, last: lastSeqOf(m.open[len(m.open)-1]), batches: m.open, ends: m.openEnds})
		m.open, m.openEnds, m.openRecords = nil, nil, 0
	}
	return m
}

// After returns m without the runs that end at sequence number last or before.
func (m Memtable) After(last uint64) Memtable {
	done := m.position(last + 1)
	for _, r := range m.runs[:done] {
		m.bytes -= r.bytes()
	}
	m.runs = slices.Clone(m.runs[done:]) // a copy, so that the dropped runs can be freed
	return m
}

// position returns the index of the first run that ends at seq or later.
func (m *Memtable) position(seq uint64) int {
	return sort.Search(len(m.runs), func(i int) bool { return m.runs[i].last >= seq })
}

// RunOf returns the run that holds seq, or nil if seq is in an open batch. seq must be in the memtable.
func (m *Memtable) RunOf(seq uint64) *Run {
	if i := m.position(seq); i < len(m.runs) {
		return m.runs[i]
	}
	return nil
}

// OpenBatchOf returns the open batch that holds seq. There must be one.
func (m *Memtable) OpenBatchOf(seq uint64) []record.Record {
	return batchAt(m.open, m.openEnds, seq-m.open[0][0].Seq)
}

// A Visitor takes consecutive records, which are valid only during the call. packed is their bytes in a packed batch,
// see record.Repack, or nil.
type Visitor func(rs []record.Record, packed []byte) error

// Each calls yield with the records of m.After(last) in order, until yield fails. It cuts packed batches at the pages
// of a table that begins after last.
func (m *Memtable) Each(last uint64, yield Visitor) error {
	for _, r := range m.runs[m.position(last+1):] {
		if err := r.each(last+1, yield); err != nil {
			return err
		}
	}
	return eachBatch(m.open, yield)
}

func eachBatch(batches [][]record.Record, yield Visitor) error {
	for _, rs := range batches {
		if err := yield(rs, nil); err != nil {
			return err
		}
	}
	return nil
}

// batchAt returns the batch that has the record at an offset. It touches no other batch, each of which would be a cache miss.
func batchAt(batches [][]record.Record, ends []uint32, offset uint64) []record.Record {
	i, _ := slices.BinarySearch(ends, uint32(offset+1))
	return batches[i]
}

func lastSeqOf(rs []record.Record) uint64 { return rs[len(rs)-1].Seq }
