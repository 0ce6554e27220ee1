package history

import (
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history/whole"
)

// collector takes records in the order of their global sequence number and returns them
// in whole transactions.
//
// Invariant: pending is all that was taken after Through.
type collector struct {
	whole.Tracker
	pending []*record.Record
}

func newCollector(through uint64) collector { return collector{Tracker: whole.After(through)} }

// add takes a record. When the record completes a transaction, add returns all records
// since the last whole transaction. The first voids of them do not count. The slice is
// valid until the next call; it holds the pointers that were added.
func (c *collector) add(r *record.Record) (since []*record.Record, voids int, err error) {
	if r.GlobalSeq <= c.Last {
		return nil, 0, fmt.Errorf("%s seq %d: global sequence number %d after %d: %w", r.Instrument, r.Seq, r.GlobalSeq, c.Last, record.ErrCorrupt)
	}
	if c.Through == c.Last {
		c.pending = c.pending[:0]
	}
	length, err := c.Add(r)
	if err != nil {
		err = fmt.Errorf("%s seq %d: %w: %w", r.Instrument, r.Seq, err, record.ErrCorrupt)
		if cut, is := errors.AsType[*whole.CutError](err); is && cut.From < cut.Through {
			err = &Retraction{LastValid: cut.From, Exact: true, cause: err}
		}
		return nil, 0, err
	}
	if c.pending = append(c.pending, r); length == 0 {
		return nil, 0, nil
	}
	return c.pending, len(c.pending) - length, nil
}
