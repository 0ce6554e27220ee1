package readback

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/ordered"
)

// Ordered yields records in the order of their global sequence numbers. The caller must
// close it.
type Ordered struct {
	ordered.Source
	runs []*cursor
}

// Ordered sorts what Read yields by global sequence number, using temporary files of 128 bytes per record. It calls
// check with each run of a stream as it reads.
func (c *Contents) Ordered(ctx context.Context, after, through uint64, check func([]record.Record) error) (*Ordered, error) {
	o := new(Ordered)
	records := make([]record.Record, 0, min(through-after, sortRecords+runRecordsMax))
	flush := func() error {
		sortByGlobalSeq(records)
		h, err := spill("", records)
		if err == nil {
			o.runs = append(o.runs, h)
		}
		records = records[:0]
		return err
	}
	err := c.Read(ctx, after, through, record.Symbol{}, func(rs []record.Record) error {
		if err := check(rs); err != nil {
			return err
		}
		if records = append(records, rs...); len(records) < sortRecords {
			return nil
		}
		return flush()
	})
	if err == nil && len(records) > 0 {
		err = flush()
	}
	if err != nil {
		return nil, errors.Join(err, o.Close())
	}
	sources := make([]ordered.Source, len(o.runs))
	for i, h := range o.runs {
		sources[i] = source{h}
	}
	o.Source = ordered.Merge(sources...)
	return o, nil
}

// sortByGlobalSeq sorts small keys, and then moves each record once.
func sortByGlobalSeq(records []record.Record) {
	type key struct {
		globalSeq uint64
		from      int
	}
	keys := make([]key, len(records))
	for i := range records {
		keys[i] = key{records[i].GlobalSeq, i}
	}
	slices.SortFunc(keys, func(a, b key) int { return cmp.Compare(a.globalSeq, b.globalSeq) })
	for start := range keys {
		displaced, to := records[start], start
		for keys[to].from != start {
			from := keys[to].from
			records[to], keys[to].from = records[from], to
			to = from
		}
		records[to], keys[to].from = displaced, to
	}
}

// Close removes the temporary files.
func (o *Ordered) Close() (err error) {
	for _, h := range o.runs {
		err = errors.Join(err, h.close())
	}
	return err
}

type source struct{ *cursor }

// Next implements ordered.Source.
func (s source) Next() (*record.Record, error) {
	more, err := s.next()
	if err != nil {
		return nil, err
	}
	if !more {
		return nil, io.EOF
	}
	return &s.records[0], nil
}
