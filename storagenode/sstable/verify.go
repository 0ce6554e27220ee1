package sstable

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/countinghouse/countinghouse/record"
)

// Verify reads the whole table, which must have just been opened: every block, record
// and page of ids, and the checksums in the footer. It calls report for each damage and
// continues. After each block it calls progress with the number of records. An error
// from progress, an I/O error, or a record of a later release ends the check.
func (t *Table) Verify(report func(*CorruptError), progress func(records int) error) error {
	whole := true
	damage := func(err error) error {
		var c *CorruptError
		if !errors.As(err, &c) {
			return err
		}
		whole = false
		report(c)
		return nil
	}
	sum, buf := footer{}, new(Buffer)
	for i := range t.Blocks() {
		rs, err := t.Read(t.BlockFirstSeq(i), t.foot.LastSeq, buf)
		if err == nil {
			err = t.verifyBlock(i, rs, &sum)
		}
		if err != nil {
			if err := damage(err); err != nil {
				return err
			}
		}
		if err := progress(len(rs)); err != nil {
			return err
		}
	}
	for page := range uint64(t.foot.pages) {
		if err := t.verifyIDs(page); err != nil {
			if err := damage(err); err != nil {
				return err
			}
		}
	}
	if whole {
		return damage(t.verifySums(&sum))
	}
	return nil
}

func (t *Table) verifyBlock(i int, rs []record.Record, sum *footer) error {
	crc, count, lo, hi := t.blockEntry(i)
	if got := crc32.Checksum(record.SliceBytes(rs), record.Castagnoli); got != crc {
		return t.blockError(i, t.corrupt(t.blockOffset(i), "CRC32C is %08x, stored is %08x", got, crc))
	}
	sum.dataCRC = CombineCRC(sum.dataCRC, crc, int64(count)*record.Size)
	for j := range rs {
		r, seq := &rs[j], t.BlockFirstSeq(i)+uint64(j)
		var what string
		switch err := r.Check(); {
		case errors.Is(err, record.ErrVersion):
			return fmt.Errorf("table %s: %w", t.path, err)
		case err != nil:
			what = err.Error()
		case r.Seq != seq || r.Instrument != t.foot.Instrument:
			what = "record " + r.Instrument.String() + " out of its place"
		case r.Time < lo || r.Time > hi:
			what = "a record's time is outside the index entry's"
		default:
			continue
		}
		c := t.corrupt(t.blockOffset(i), "%s", what)
		c.Block, c.FirstSeq, c.LastSeq = i, seq, seq
		return c
	}
	sum.LastGlobalSeq, sum.LastTime = rs[len(rs)-1].GlobalSeq, rs[len(rs)-1].Time
	return nil
}

// verifySums compares the footer with the totals of all blocks.
func (t *Table) verifySums(sum *footer) error {
	f := &t.foot
	chain := CombineCRC(f.ChainBefore, sum.dataCRC, int64(f.Records())*record.Size)
	if sum.dataCRC != f.dataCRC || chain != f.ChainAfter || sum.LastGlobalSeq != f.LastGlobalSeq || sum.LastTime != f.LastTime {
		return t.corrupt(f.Size-FooterSize, "the footer's sums do not fit the records")
	}
	return nil
}

// verifyIDs verifies a page of the section of ids.
func (t *Table) verifyIDs(page uint64) error {
	off := t.foot.idsOff + page*pageSize
	size := min(pageSize, t.foot.idsLen-page*pageSize)
	var b []byte
	if t.mapped != nil {
		b = t.mapped[off:][:size]
	} else {
		b = make([]byte, size)
		if err := t.readAt(b, int64(off)); err != nil {
			return err
		}
	}
	got, err := t.checksum(b)
	if err != nil {
		return err
	}
	if want := binary.LittleEndian.Uint32(t.index[t.foot.idSumsAt()+int(page)*sumSize:]); got != want {
		c := t.corrupt(int64(off), "page %d of ids: CRC32C is %08x, stored is %08x; the table's records are not affected", page, got, want)
		c.FirstSeq, c.LastSeq = 0, 0
		return c
	}
	return nil
}
