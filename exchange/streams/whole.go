package streams

import (
	"fmt"

	"github.com/countinghouse/countinghouse/record"
)

// collector takes records in the order of their global sequence number and returns them
// in whole transactions.
//
// Invariant: pending is all that was taken after through.
type collector struct {
	through uint64 // last record of the last whole transaction
	last    uint64 // last record taken
	pending []*record.Record
	// broken is set when a record is missing, or a history cut has no end. No later
	// transaction is whole until a history cut voids the records in between.
	broken bool
	// cut is the index in pending of the first record of a history cut, -1 for none.
	cut int
}

func newCollector(through uint64) collector {
	return collector{through: through, last: through, cut: -1}
}

// add takes a record. When the record completes a transaction, add returns all records
// since the last whole transaction. The first voids of them do not count. The slice is
// valid until the next call; it holds the pointers that were added.
func (c *collector) add(r *record.Record) (whole []*record.Record, voids int, err error) {
	if r.GlobalSeq <= c.last {
		return nil, 0, fmt.Errorf("%s seq %d: global sequence number %d after %d: %w", r.Instrument, r.Seq, r.GlobalSeq, c.last, record.ErrCorrupt)
	}
	if c.through == c.last {
		c.pending, c.broken, c.cut = c.pending[:0], false, -1
	}
	follows := r.GlobalSeq == c.last+1
	c.last = r.GlobalSeq
	if r.Type == record.TypeHistoryCut {
		return c.addCut(r)
	}
	c.broken = c.broken || !follows
	c.pending = append(c.pending, r)
	if c.broken || r.Flags&record.FlagLast == 0 {
		return nil, 0, nil
	}
	c.through = c.last
	return c.pending, 0, nil
}

func (c *collector) addCut(r *record.Record) ([]*record.Record, int, error) {
	body := r.HistoryCut()
	if body.From != c.through {
		return nil, 0, fmt.Errorf("%s seq %d: a history cut after record %d, but the last whole transaction ends with record %d: %w",
			r.Instrument, r.Seq, body.From, c.through, record.ErrCorrupt)
	}
	if c.cut >= 0 && c.pending[c.cut].HistoryCut().To != body.To {
		c.cut = -1 // the earlier cut was not stored as a whole
	}
	if c.cut < 0 && r.GlobalSeq == body.To+1 {
		c.cut = len(c.pending)
	}
	goesOn := c.cut >= 0 && r.GlobalSeq == body.To+1+uint64(len(c.pending)-c.cut)
	c.pending = append(c.pending, r)
	if !goesOn || r.Flags&record.FlagLast == 0 {
		c.broken = true
		return nil, 0, nil
	}
	c.through = c.last
	return c.pending, c.cut, nil
}
