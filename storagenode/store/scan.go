package store

import (
	"errors"
	"iter"
	"math"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
	"github.com/countinghouse/countinghouse/storagenode/store/memtable"
)

// ScanOptions select records. All bounds are inclusive, and a record must satisfy all
// of them.
type ScanOptions struct {
	FromSeq  uint64 // 0: from the first
	ToSeq    uint64 // 0: to the last one at the time of the call
	FromTime int64  // Unix nanoseconds; 0: no bound
	ToTime   int64  // Unix nanoseconds; 0: no bound
	Limit    uint64 // records; 0: no limit
}

// Scan returns an iterator over an instrument's records, ordered by sequence number. The caller must close it. Scan
// fails with CODE_NOT_OWNER, and with CODE_TRIMMED if the selection may include trimmed records. A scan of only the
// stream's first record, or only its last, works even then. The iterator fails with CODE_TRIMMED if records are trimmed
// before it reaches them.
func (s *Shard) Scan(sym record.Symbol, o ScanOptions) (*Iterator, error) {
	in, err := s.findReadable(sym)
	if err != nil {
		return nil, err
	}
	s.metrics.scans.Add(1)
	v := in.view.Load()
	it := &Iterator{
		shard: s, in: in, next: max(o.FromSeq, 1), to: v.lastSeq,
		timed: o.FromTime != 0 || o.ToTime != 0, fromTime: math.MinInt64, toTime: math.MaxInt64, left: math.MaxUint64,
	}
	if o.ToSeq != 0 {
		it.to = min(it.to, o.ToSeq)
	}
	if o.FromTime != 0 {
		it.fromTime = o.FromTime
	}
	if o.ToTime != 0 {
		it.toTime = o.ToTime
	}
	if in.movedTo.Load() != nil {
		return nil, in.trimmedError(v)
	}
	if it.next <= v.trimmed() {
		if r := v.copyOf(it.next); r != nil && it.to == it.next {
			it.loaded, it.next = []record.Record{*r}, it.next+1
			return it, nil
		}
		if o.FromTime == 0 || o.FromTime <= v.trim.MaxTime {
			err := in.trimmedError(v)
			s.metrics.refusedErr(err)
			return nil, err
		}
		it.next = v.trimmed() + 1
	}
	if o.Limit != 0 {
		it.left = o.Limit
	}
	return it, nil
}

// Iterator returns records in slices. Only one goroutine may use it. It holds at most one table
// and one run of batches at a time, so a slow reader does not keep other memory or files from being freed.
type Iterator struct {
	shard *Shard
	in    *instrument

	next, to         uint64 // the sequence numbers still to load
	timed            bool
	fromTime, toTime int64
	left             uint64 // records left until the limit

	// The table or run that holds next, if one is in use.
	table *table
	open  *sstable.Table
	run   memtable.Cursor

	healedAt uint64 // the value of next at the last repair
	heals    int    // repairs at that place

	unpacked sstable.Buffer
	loaded   []record.Record // not yet checked against the time bounds
	cur      []record.Record
	err      error
}

// Next moves to the next slice of records and reports whether there is one.
func (it *Iterator) Next() bool {
	it.cur = nil
	for it.err == nil && it.left > 0 {
		if it.take() {
			it.left -= uint64(len(it.cur))
			return true
		}
		if it.next > it.to {
			break
		}
		it.err = it.shard.read(it.load())
	}
	it.release()
	return false
}

// take moves the next records that match from loaded to cur.
func (it *Iterator) take() bool {
	rs := it.loaded
	if it.timed {
		for len(rs) > 0 && !it.inTime(&rs[0]) {
			rs = rs[1:]
		}
	}
	if len(rs) == 0 {
		it.loaded = nil
		return false
	}
	n := int(min(uint64(len(rs)), it.left))
	if it.timed {
		for i := range rs[:n] {
			if !it.inTime(&rs[i]) {
				n = i
				break
			}
		}
	}
	it.cur, it.loaded = rs[:n:n], rs[n:]
	return true
}

func (it *Iterator) inTime(r *record.Record) bool {
	return r.Time >= it.fromTime && r.Time <= it.toTime
}

// load fills loaded with the records from next on, and advances next. With time bounds
// it may skip records and load none.
func (it *Iterator) load() error {
	switch {
	case it.table != nil && it.next <= it.table.meta.Last:
		return it.heal(it.table, it.loadBlock())
	case it.run.Reaches(it.next):
		return it.loadRun()
	}
	it.release()
	v := it.in.view.Load()
	if it.next <= v.trimmed() {
		return it.in.trimmedError(v)
	}
	if it.next <= v.flushedSeq {
		t := v.tables[v.tableOf(it.next)]
		return it.heal(t, it.enterTable(t))
	}
	if r := v.mem.RunOf(it.next); r != nil {
		return it.enterRun(r)
	}
	it.clip(v.mem.OpenBatchOf(it.next))
	return nil
}

// heal returns err, the result of reading t, unless a repair lets load try again.
func (it *Iterator) heal(t *table, err error) error {
	if err == nil {
		return nil
	}
	if it.healedAt != it.next {
		it.healedAt, it.heals = it.next, 0
	}
	if it.release(); !it.shard.healed(it.in, t, err, it.heals) {
		return err
	}
	it.heals++
	return nil
}

func (it *Iterator) enterRun(r *memtable.Run) error {
	if it.timed {
		lo, hi, err := r.Times()
		if err != nil {
			return err
		}
		if hi < it.fromTime || lo > it.toTime {
			it.next = r.Last() + 1
			return nil
		}
	}
	it.run = r.Cursor()
	return nil
}

func (it *Iterator) loadRun() error {
	rs, err := it.run.At(it.next)
	if err == nil {
		it.clip(rs)
	}
	return err
}

func (it *Iterator) enterTable(t *table) error {
	if it.timed && (t.meta.MaxTime < it.fromTime || t.meta.MinTime > it.toTime) {
		it.next = t.meta.Last + 1
		return nil
	}
	open, err := t.pin()
	if errors.Is(err, errGone) {
		return nil // load tries again with the current view
	}
	if err == nil {
		it.table, it.open = t, open
	}
	return err
}

func (it *Iterator) loadBlock() error {
	block := it.open.BlockOf(it.next)
	if it.timed {
		if block = it.open.NextBlockInTime(block, it.fromTime, it.toTime); block == it.open.Blocks() {
			it.next = it.table.meta.Last + 1
			return nil
		}
		it.next = max(it.next, it.open.BlockFirstSeq(block))
		if it.next > it.to {
			return nil
		}
	}
	rs, err := it.open.Read(it.next, max(it.next, it.lastWanted()), &it.unpacked)
	if err != nil {
		return err
	}
	it.clip(rs)
	return nil
}

// lastWanted returns the last sequence number that the scan needs from the current
// table. With time bounds this is an upper limit, because the number of matches is
// unknown.
func (it *Iterator) lastWanted() uint64 {
	last := min(it.to, it.table.meta.Last)
	if !it.timed && it.left <= last-it.next {
		last = it.next + it.left - 1
	}
	return last
}

// clip sets loaded to the part of rs that the scan wants. rs must include the record it.next.
func (it *Iterator) clip(rs []record.Record) {
	first, last := rs[0].Seq, rs[len(rs)-1].Seq
	end := min(last, it.to)
	it.loaded = rs[it.next-first : end-first+1]
	it.next = end + 1
}

func (it *Iterator) release() {
	if it.table != nil {
		it.table.unpin()
		it.table, it.open = nil, nil
	}
	it.run.Close()
}

// Records returns the current slice, without copying it. It has at least one record.
// The records are valid until Next or Close is called, and must not be changed.
func (it *Iterator) Records() []record.Record { return it.cur }

// Pack adds rs, a part of the current slice, to l. It fails only if a table cannot be read.
func (it *Iterator) Pack(l *record.PageList, rs []record.Record) error {
	if it.open != nil {
		return it.shard.read(it.open.Pack(l, rs))
	}
	l.Add(rs)
	return nil
}

// Ahead returns how many records follow the current slice, as far as that is certain: 0 with time bounds.
func (it *Iterator) Ahead() uint64 {
	if it.timed || it.next > it.to {
		return 0
	}
	return min(it.to-it.next+1, it.left)
}

// Err returns the error that ended the iteration, or nil if it reached the end.
func (it *Iterator) Err() error { return it.err }

// Close releases what the iterator holds. It may be called twice.
func (it *Iterator) Close() {
	it.release()
	it.cur, it.loaded, it.left = nil, nil, 0
}

// All returns the records one by one, for range loops. Check Err after the loop. A
// record is valid only until the next iteration.
func (it *Iterator) All() iter.Seq[*record.Record] {
	return func(yield func(*record.Record) bool) {
		for it.Next() {
			for i := range it.cur {
				if !yield(&it.cur[i]) {
					return
				}
			}
		}
	}
}
