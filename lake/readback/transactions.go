package readback

import (
	"context"
	"fmt"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// stepRecords is how many records Transactions sorts at once: 64 MiB.
const stepRecords = 1 << 19

// Transactions yields the transactions after the end of one, in order, up to the lake's end. It leaves out void records, but not
// the history cuts. The records are valid only during the call.
func (c *Contents) Transactions(ctx context.Context, after uint64, yield func([]*record.Record) error) error {
	voided, err := c.voided(ctx, after)
	if err != nil {
		return err
	}
	var step []record.Record // it begins with the part of a transaction that the last step has left
	var transaction []*record.Record
	for last := after; after < c.Through; {
		through, left := min(after+stepRecords, c.Through), len(step)
		err := c.Read(ctx, after, through, record.Symbol{}, func(rs []record.Record) error {
			step = append(step, rs...)
			return ctx.Err()
		})
		if err != nil {
			return err
		}
		sortByGlobalSeq(step[left:])
		transaction = transaction[:0]
		for i := range step {
			r := &step[i]
			if i >= left {
				last = max(last, voided[last])
				if r.GlobalSeq <= last {
					continue
				}
				if r.GlobalSeq != last+1 {
					return fmt.Errorf("%w: record %d", ErrMissingRecords, last+1)
				}
				last++
			}
			transaction = append(transaction, r)
			if r.Flags&record.FlagLast == 0 {
				continue
			}
			if err := yield(transaction); err != nil {
				return err
			}
			transaction = transaction[:0]
		}
		if max(last, voided[last]) < through {
			return fmt.Errorf("%w: record %d", ErrMissingRecords, last+1)
		}
		step, after = step[len(step)-len(transaction):], through
	}
	return nil
}

// voided returns the last void record of each history cut after a position, by the last valid record before it.
func (c *Contents) voided(ctx context.Context, after uint64) (map[uint64]uint64, error) {
	voided := make(map[uint64]uint64)
	wanted := func(f *warehouse.File) bool { return f.Table() == tables.Voids && f.Last > after }
	err := c.openEach(ctx, c.Through, wanted, func(t *tables.Table, in *warehouse.Opened) error {
		return t.Read(in, in.Bytes, func(r *record.Record) error {
			if cut := r.HistoryCut(); r.Type == record.TypeHistoryCut && r.GlobalSeq <= c.Through {
				voided[cut.From] = max(voided[cut.From], cut.To)
			}
			return nil
		})
	})
	return voided, err
}
