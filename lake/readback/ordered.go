package readback

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/record"
)

// Ordered yields records in the order of their global sequence numbers. The caller must
// close it.
type Ordered struct {
	rebuild.Source
	runs []*cursor
}

// Ordered sorts what Read yields by global sequence number, using temporary files of 128 bytes per record. It calls
// check with each run of a stream as it reads.
func (c *Contents) Ordered(ctx context.Context, after, through uint64, check func([]record.Record) error) (*Ordered, error) {
	o := new(Ordered)
	var records []record.Record
	flush := func() error {
		slices.SortFunc(records, func(a, b record.Record) int { return int(int64(a.GlobalSeq - b.GlobalSeq)) })
		h, err := spill(file{}, records)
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
	sources := make([]rebuild.Source, len(o.runs))
	for i, h := range o.runs {
		sources[i] = source{h}
	}
	o.Source = rebuild.Merge(sources...)
	return o, nil
}

// Close removes the temporary files.
func (o *Ordered) Close() (err error) {
	for _, h := range o.runs {
		err = errors.Join(err, h.close())
	}
	return err
}

type source struct{ *cursor }

// Next implements rebuild.Source.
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
