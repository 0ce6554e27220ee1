package frame

import "github.com/countinghouse/countinghouse/record"

// Carriers are the stored carriers of a journal, from the first one of its oldest frame.
type Carriers struct {
	First, Last uint64 // seq
	At          func(seq uint64) (record.Record, error)
}

// Seek returns the seq from which a Decoder gets the records after a position: the first carrier of the frame that
// brought the journal's end closest to that position without passing it. If there is none, it returns First.
func (c Carriers) Seek(after uint64) (uint64, error) {
	return c.SeekBefore(func(carrier *record.Record) bool { return EndOf(carrier) > after })
}

// SeekBefore is Seek for the position before the first wanted carrier. All later carriers must be wanted too.
func (c Carriers) SeekBefore(wanted func(*record.Record) bool) (uint64, error) {
	seq, err := c.search(wanted)
	if err != nil || seq == c.First {
		return seq, err
	}
	c.Last = seq - 1
	before, err := c.At(c.Last)
	if err != nil {
		return 0, err
	}
	return c.search(func(carrier *record.Record) bool { return carrier.GlobalSeq >= before.GlobalSeq })
}

// Reaching returns the seq up to which a Decoder needs carriers for all records up to a position, or Last.
func (c Carriers) Reaching(position uint64) (uint64, error) {
	seq, err := c.search(func(carrier *record.Record) bool { return EndOf(carrier) >= position })
	if err != nil || seq > c.Last {
		return c.Last, err
	}
	first, err := c.At(seq)
	if err != nil {
		return 0, err
	}
	c.First, c.Last = seq, min(c.Last, seq+record.MaxBatchRecords) // a frame is one batch
	next, err := c.search(func(carrier *record.Record) bool { return carrier.GlobalSeq > first.GlobalSeq })
	return next - 1, err
}

// search returns the first wanted carrier, or Last+1. It begins at the end, where most readers are.
func (c Carriers) search(wanted func(*record.Record) bool) (uint64, error) {
	low, high := c.First, c.Last+1
	for step := uint64(1); low < high; step *= 2 {
		step = min(step, (high-low+1)/2)
		carrier, err := c.At(high - step)
		switch {
		case err != nil:
			return 0, err
		case wanted(&carrier):
			high -= step
		default:
			low = high - step + 1
		}
	}
	return low, nil
}
