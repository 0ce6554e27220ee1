package memtable

import (
	"fmt"
	"math"
	"sync/atomic"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
)

// Run is a closed part of a memtable: either unpacked batches, or one part of a packed batch. Any goroutine may use it.
type Run struct {
	first, last uint64
	batches     [][]record.Record
	ends        []uint32 // for each batch, the records up to its end
	packed      *record.Batch
	times       atomic.Pointer[[2]int64] // nil until the first call of Times
}

// bytes returns the run's share of Memtable.Bytes.
func (r *Run) bytes() int64 {
	batches := len(r.batches)
	if r.packed != nil && r.first == r.packed.FirstSeq {
		batches = 1
	}
	return int64(r.last-r.first+1)*record.Size + int64(batches)*(record.BatchHeaderSize+batchOverhead)
}

// Last returns the sequence number of the run's last record.
func (r *Run) Last() uint64 { return r.last }

// Times returns the minimum and the maximum time of the run's records, in Unix nanoseconds.
func (r *Run) Times() (lo, hi int64, err error) {
	if known := r.times.Load(); known != nil {
		return known[0], known[1], nil
	}
	lo, hi = math.MaxInt64, math.MinInt64
	err = r.each(r.first, func(rs []record.Record, _ []byte) error {
		for i := range rs {
			lo, hi = min(lo, rs[i].Time), max(hi, rs[i].Time)
		}
		return nil
	})
	if err == nil {
		r.times.Store(&[2]int64{lo, hi})
	}
	return lo, hi, err
}

// each yields the run's records. It cuts packed ones into pages, counted from sequence number origin.
func (r *Run) each(origin uint64, yield Visitor) error {
	if r.packed == nil {
		return eachBatch(r.batches, yield)
	}
	c := r.Cursor()
	defer c.Close()
	for seq := r.first; seq <= r.last; {
		rs, packed, err := c.reader.Take(int(sstable.PageRecords - (seq-origin)%sstable.PageRecords))
		if err != nil {
			return r.changed(err)
		}
		if err := yield(rs, packed); err != nil {
			return err
		}
		seq += uint64(len(rs))
	}
	return nil
}

func (r *Run) changed(err error) error {
	return fmt.Errorf("instrument %s: records of seq %d to %d changed in memory: restart the process, the log has them: %w", r.packed.Instrument, r.first, r.last, err)
}

// Cursor moves forward through a run. Only one goroutine may use it. The zero value has no run.
type Cursor struct {
	run    *Run
	reader *record.PackedReader // nil unless the run is packed
}

// Cursor returns a cursor before the run's first record. The caller must close it.
func (r *Run) Cursor() Cursor {
	if r.packed == nil {
		return Cursor{run: r}
	}
	return Cursor{run: r, reader: r.packed.ReadPart(int(r.first-r.packed.FirstSeq) / record.PartRecords)}
}

// Reaches reports whether the cursor has a run that ends at seq or later.
func (c *Cursor) Reaches(seq uint64) bool { return c.run != nil && seq <= c.run.last }

// At returns consecutive records that include seq, which must be in the run, after all records returned so far. They
// are valid until At or Close is called.
func (c *Cursor) At(seq uint64) ([]record.Record, error) {
	r := c.run
	if r.packed == nil {
		return batchAt(r.batches, r.ends, seq-r.first), nil
	}
	for {
		rs, err := c.reader.Next()
		if err != nil {
			return nil, r.changed(err)
		}
		if lastSeqOf(rs) >= seq {
			return rs, nil
		}
	}
}

// Around is At for a new cursor, whose reader wants only seq and a few records after it.
func (c *Cursor) Around(seq uint64) ([]record.Record, error) {
	const few = 8
	r := c.run
	if r.packed == nil {
		return batchAt(r.batches, r.ends, seq-r.first), nil
	}
	for next := r.first; ; {
		rs, _, err := c.reader.Take(int(seq + few - next))
		if err != nil {
			return nil, r.changed(err)
		}
		next += uint64(len(rs))
		if next > seq {
			return rs, nil
		}
	}
}

// Close makes c the zero value.
func (c *Cursor) Close() {
	if c.reader != nil {
		c.reader.Close()
	}
	*c = Cursor{}
}
