package frame

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/countinghouse/countinghouse/record"
)

// Encoder makes consecutive frames. Set Tip before the first. One goroutine may use it.
type Encoder struct {
	Tip

	numbers  map[record.Symbol]int // of each instrument's last run
	runs     []run
	recent   int // the run of the previous record
	page     []record.Record
	bytes    []byte
	carriers []record.Record
}

// Encode returns a frame as a batch in new memory, and how many of rs it holds. rs must follow Tip.End, or the records
// of the last frame. Without records, the frame only states Tip.
func (e *Encoder) Encode(epoch uint64, rs []record.Record) (batch []byte, taken int, err error) {
	rs = fitting(rs)
	t := trailer{first: e.End + 1, records: len(rs)}
	e.bytes = e.bytes[:0]
	if len(rs) > 0 {
		last := &rs[len(rs)-1]
		if err := e.pack(rs); err != nil {
			return nil, 0, err
		}
		t.first, t.crc = rs[0].GlobalSeq, crc32.Checksum(record.SliceBytes(e.page), record.Castagnoli)
		for i := range rs { // the journal is trimmed by this time, and the last record may be a late one
			e.Time = max(e.Time, rs[i].Time)
		}
		if isLast(last) {
			e.End = last.GlobalSeq
		}
	}
	t.Tip, t.length = e.Tip, len(e.bytes)
	zeros := record.BodySize - 1 - (t.length+trailerBytes-1)%record.BodySize
	e.bytes = t.append(append(e.bytes, make([]byte, zeros)...))
	e.carriers = e.carriers[:0]
	for piece := range slices.Chunk(e.bytes, record.BodySize) {
		e.Seq++
		e.carriers = append(e.carriers, record.Record{
			Header: record.Header{Version: record.Version, Type: record.TypeJournal, Seq: e.Seq, GlobalSeq: e.End + 1, Time: e.Time, Instrument: Stream},
			Body:   [record.BodySize]byte(piece),
		})
	}
	e.carriers[len(e.carriers)-1].SetLast()
	batch, err = record.AppendBatch(make([]byte, 0, record.BatchHeaderSize+len(e.carriers)*record.Size), epoch, e.carriers)
	return batch, len(rs), err
}

// fitting returns the records of the next frame.
func fitting(rs []record.Record) []record.Record {
	rs = rs[:min(len(rs), RecordsMax)]
	for n := len(rs); n > 0; n-- {
		if isLast(&rs[n-1]) {
			return rs[:n]
		}
	}
	return rs
}

func (e *Encoder) pack(rs []record.Record) error {
	if e.numbers == nil {
		e.numbers = make(map[record.Symbol]int)
	}
	clear(e.numbers)
	e.runs, e.page = e.runs[:0], append(e.page[:0], rs...)
	for i := range e.page {
		r := &e.page[i]
		if r.GlobalSeq != rs[0].GlobalSeq+uint64(i) {
			return fmt.Errorf("journal: %w: record %d follows record %d", record.ErrCorrupt, r.GlobalSeq, rs[i-1].GlobalSeq)
		}
		if err := e.number(r); err != nil {
			return err
		}
		r.Instrument, r.Seq = Stream, uint64(i+1)
	}
	if err := record.CheckRun(e.page, Stream, 1); err != nil {
		return err
	}
	var ok bool
	if e.bytes, ok = record.PackRecords(e.bytes, e.page); !ok {
		return fmt.Errorf("journal: %w: a record from %d on has unknown bits in its header", record.ErrCorrupt, rs[0].GlobalSeq)
	}
	return nil
}

// number writes which run r belongs to.
func (e *Encoder) number(r *record.Record) error {
	n, known := e.recent, e.recent < len(e.runs) && e.runs[e.recent].instrument == r.Instrument
	if !known {
		n, known = e.numbers[r.Instrument]
	}
	if known && e.runs[n].seq == r.Seq {
		e.recent = n
		e.runs[n].seq++
		e.bytes = binary.AppendUvarint(e.bytes, uint64(n))
		return nil
	}
	e.recent = len(e.runs)
	name := bytes.TrimRight(r.Instrument[:], "\x00")
	e.bytes = append(binary.AppendUvarint(e.bytes, uint64(len(e.runs))), byte(len(name)))
	e.bytes = binary.AppendUvarint(append(e.bytes, name...), r.Seq)
	e.numbers[r.Instrument], e.runs = len(e.runs), append(e.runs, run{r.Instrument, r.Seq + 1})
	return r.Check()
}
