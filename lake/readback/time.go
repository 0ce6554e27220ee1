package readback

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// Stop says where a cut at a time has to stop. Times need not rise, and a cut cannot skip a record.
type Stop struct {
	// GlobalSeq and Time are those of the first record that is later than the time; 0 if there is none.
	GlobalSeq uint64
	Time      int64
	// Late is the number of records that follow it and are not later than the time. LastLate is the last one's global sequence number.
	Late, LastLate uint64
}

// StopAt returns where Cut stops for a time in Unix nanoseconds. Late leaves out the records of damaged files.
func (c *Contents) StopAt(ctx context.Context, by int64) (s Stop, err error) {
	q, err := c.laterThan(ctx, by, c.Through)
	if err == nil {
		s.GlobalSeq, s.Time, err = c.first(ctx, q)
	}
	if err != nil || s.GlobalSeq == 0 {
		return s, err
	}
	q.after, q.afterTime, q.untilTime = s.GlobalSeq, math.MinInt64, by
	for f, err := range c.all.Each(ctx, c.having(c.Through, q.wants)) {
		if err != nil {
			return Stop{}, err
		}
		err := c.search(ctx, f, q, func(globalSeq uint64, _ int64) { s.Late, s.LastLate = s.Late+1, max(s.LastLate, globalSeq) })
		if err != nil && !errors.Is(err, warehouse.ErrDamaged) {
			return Stop{}, err
		}
	}
	return s, nil
}

// CutOld is Cut for a trim. None of the records between after and the cut is later than at.Time, not even a listing or a sequence
// mark. The exception are records that are dated after wrongAfter: their clock was wrong, so the records that follow tell their age.
func (c *Contents) CutOld(ctx context.Context, after uint64, at Point, wrongAfter int64) (Cut, error) {
	return c.cutBefore(ctx, at.Time, query{after: after, through: min(at.GlobalSeq, c.Through), afterTime: at.Time, untilTime: wrongAfter})
}

const (
	// largeFileRows is the size from which a trim waits for a file's last record rather than read the file twice.
	largeFileRows = 1 << 16
	// Only a closed day has files of joinedBytes or more.
	joinedBytes = 32 << 20
)

// Ageing finds the first large file that has records on both sides of a time. They must lie within span of each other,
// or within a day if the file is a closed day's. It returns the global sequence number of the file's first record and
// the time of its latest, or zeros, also if a manifest cannot be read. It reads no data file.
func (c *Contents) Ageing(at int64, span time.Duration) (first uint64, latest int64) {
	straddles := func(f *warehouse.File) bool {
		low, high, known := f.Range("time_ns")
		return f.Rows >= largeFileRows && (!known || low <= at && at < high)
	}
	for f, err := range c.all.Ascending(context.Background(), c.having(c.Through, straddles)) {
		if err != nil {
			break
		}
		low, high, known := f.Range("time_ns")
		isJoined := f.Bytes >= joinedBytes && tables.DayOf(low) == tables.DayOf(high)
		if known && (high <= low+int64(span) || isJoined) {
			return f.First, high
		}
	}
	return 0, 0
}

// query selects the records with after < global sequence number ≤ through and afterTime < time ≤ untilTime.
type query struct {
	after, through       uint64
	afterTime, untilTime int64
	// events leaves out what the writer of a foreign engine has dated by its own clock. Otherwise a history that was published
	// with its old times would begin with a listing that is later than all of it.
	events bool
}

// eventless are the tables without events of a foreign engine. A text or price unit that comes with an event has the event's time.
var eventless = []*tables.Table{tables.TermsTable, tables.OrderNames, tables.Voids, tables.PriceUnits, tables.PackedTexts}

// laterThan returns the query for the records that a restore to a time must not have.
func (c *Contents) laterThan(ctx context.Context, by int64, through uint64) (query, error) {
	foreign, err := c.Foreign(ctx)
	return query{through: through, afterTime: by, untilTime: math.MaxInt64, events: foreign}, err
}

// Foreign reports whether another engine than the exchange has written the records.
func (c *Contents) Foreign(ctx context.Context) (foreign bool, err error) {
	if c.foreign != nil {
		return *c.foreign, nil
	}
	err = c.Read(ctx, 0, 1, record.Symbol{}, func(rs []record.Record) error {
		foreign = rs[0].IsSequenceMark()
		return nil
	})
	if err == nil {
		c.foreign = &foreign
	}
	return foreign, err
}

// first returns the first record of a query; 0 if there is none.
func (c *Contents) first(ctx context.Context, q query) (found uint64, at int64, err error) {
	for f, err := range c.all.Ascending(ctx, c.having(c.Through, q.wants)) {
		if err == nil {
			err = c.search(ctx, f, q, func(globalSeq uint64, time int64) {
				if globalSeq <= q.through {
					found, at, q.through = globalSeq, time, globalSeq-1
				}
			})
		}
		if err != nil {
			return 0, 0, err
		}
	}
	return found, at, nil
}

// wants reports whether the bounds of a file allow for records of the query.
func (q *query) wants(f *warehouse.File) bool {
	low, high, known := f.Range("time_ns")
	isOutside := known && (high <= q.afterTime || low > q.untilTime)
	lacksEvents := q.events && slices.Contains(eventless, f.Table())
	return f.Overlaps(q.after+1, q.through) && !isOutside && !lacksEvents
}

// search yields a file's records of a query, in any order.
func (c *Contents) search(ctx context.Context, f warehouse.File, q query, yield func(globalSeq uint64, time int64)) error {
	take := func(globalSeq uint64, time int64) {
		if globalSeq > q.after && globalSeq <= q.through && time > q.afterTime && time <= q.untilTime {
			yield(globalSeq, time)
		}
	}
	return c.open(ctx, f, func(in *warehouse.Opened) error {
		if !q.events || f.Table() != tables.CashMovements {
			return tables.ReadPlaces(in, in.Bytes, func(p *tables.Place) { take(uint64(p.GlobalSeq), p.TimeNS) })
		}
		return f.Table().Read(in, in.Bytes, func(r *record.Record) error {
			if !r.IsSequenceMark() {
				take(r.GlobalSeq, r.Time)
			}
			return nil
		})
	})
}
