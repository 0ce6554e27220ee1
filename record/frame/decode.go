package frame

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/record"
)

// ErrRewritten means that the journal has another record at a reader's position than the reader has seen.
var ErrRewritten = errors.New("the history was rewritten")

// Decoder turns carriers into the records of whole transactions. The first carrier must be the one that Seek has found
// for After. One goroutine may use it.
type Decoder struct {
	// After is the last record that was yielded, or that the caller has.
	After uint64
	// Last, unless it is zero, is that record. The journal's is compared with it.
	Last record.Record

	begun   bool
	end     uint64
	bytes   []byte          // of the unfinished frame
	pending []record.Record // of the unfinished transaction
}

// Restart prepares for carriers from a new Seek.
func (d *Decoder) Restart() { *d = Decoder{After: d.After, Last: d.Last} }

// Add takes the next carriers. It calls yield with records that follow After and end with a transaction; yield may keep
// them. Its own errors wrap ErrRewritten, record.ErrCorrupt or record.ErrVersion.
func (d *Decoder) Add(carriers []record.Record, yield func([]record.Record) error) error {
	for i := range carriers {
		c := &carriers[i]
		if d.bytes = append(d.bytes, c.Body[:]...); !isLast(c) {
			continue
		}
		rs, err := d.whole(c)
		if err == nil {
			err = d.pass(rs, yield)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// whole ends a frame, and returns the records of the transactions that it completes.
func (d *Decoder) whole(last *record.Record) ([]record.Record, error) {
	t, err := trailerOf(last)
	if err != nil {
		return nil, err
	}
	rs, err := t.unpack(d.bytes[:len(d.bytes)-trailerBytes])
	if err != nil {
		return nil, fmt.Errorf("journal seq %d: %w", last.Seq, err)
	}
	d.bytes = d.bytes[:0]
	switch {
	case !d.begun && t.End <= d.After:
		d.begun, d.end = true, t.End
		return rs, nil
	case d.begun && t.first == d.end+1:
		d.pending = rs
	case d.begun && t.first == d.end+1+uint64(len(d.pending)):
		d.pending = append(d.pending, rs...)
	default:
		return nil, fmt.Errorf("journal seq %d: %w: record %d follows record %d", last.Seq, record.ErrCorrupt, t.first, max(d.end, d.After))
	}
	if t.End == d.end {
		return nil, nil
	}
	if t.End != d.end+uint64(len(d.pending)) || !isLast(&d.pending[len(d.pending)-1]) {
		return nil, fmt.Errorf("journal seq %d: %w: %d records lead from %d to %d", last.Seq, record.ErrCorrupt, len(d.pending), d.end, t.End)
	}
	rs, d.pending, d.end = d.pending, nil, t.End
	return rs, nil
}

func (d *Decoder) pass(rs []record.Record, yield func([]record.Record) error) error {
	for ; len(rs) > 0 && rs[0].GlobalSeq <= d.After; rs = rs[1:] {
		if rs[0].GlobalSeq == d.Last.GlobalSeq && rs[0] != d.Last {
			return fmt.Errorf("%w: the journal has %s in place of %s", ErrRewritten, &rs[0], &d.Last)
		}
	}
	if len(rs) == 0 {
		return nil
	}
	d.After, d.Last = rs[len(rs)-1].GlobalSeq, rs[len(rs)-1]
	return yield(rs)
}

var errMalformed = fmt.Errorf("%w: malformed frame", record.ErrCorrupt)

func (t *trailer) unpack(b []byte) ([]record.Record, error) {
	if t.length > len(b) || t.records > RecordsMax {
		return nil, errMalformed
	}
	if t.records == 0 {
		return nil, nil
	}
	numbers, runs, b, err := readRuns(b[:t.length], t.records)
	if err != nil {
		return nil, err
	}
	rs, page := make([]record.Record, t.records), record.Page{FirstSeq: 1, CRC: t.crc, Records: t.records, Bytes: b}
	if err := page.Unpack(rs, Stream); err != nil {
		return nil, err
	}
	if err := record.CheckRun(rs, Stream, 1); err != nil {
		return nil, err
	}
	for i, n := range numbers {
		if rs[i].GlobalSeq != t.first+uint64(i) {
			return nil, errMalformed
		}
		rs[i].Instrument, rs[i].Seq = runs[n].instrument, runs[n].seq
		runs[n].seq++
	}
	return rs, nil
}

// readRuns returns the number of each record's run.
func readRuns(b []byte, records int) (numbers []uint16, runs []run, rest []byte, err error) {
	numbers = make([]uint16, records)
	for i := range numbers {
		n, size := binary.Uvarint(b)
		if size <= 0 || n > uint64(len(runs)) {
			return nil, nil, nil, errMalformed
		}
		if numbers[i], b = uint16(n), b[size:]; n < uint64(len(runs)) {
			continue
		}
		if len(b) == 0 || b[0] > record.SymbolSize || len(b) <= int(b[0]) {
			return nil, nil, nil, errMalformed
		}
		var r run
		b = b[1+copy(r.instrument[:], b[1:1+b[0]]):]
		if r.seq, size = binary.Uvarint(b); size <= 0 || r.instrument.Check() != nil {
			return nil, nil, nil, errMalformed
		}
		runs, b = append(runs, r), b[size:]
	}
	return numbers, runs, b, nil
}
