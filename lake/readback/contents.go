package readback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
)

var (
	// ErrEmpty means that the lake holds no records.
	ErrEmpty = errors.New("the lake holds no records")
	// ErrOutside means that a point in the history is outside the lake.
	ErrOutside = errors.New("the lake does not cover that point")
	// ErrMissingRecords means that records are missing although all files exist.
	ErrMissingRecords = errors.New("the lake lacks records")
)

// Contents are the files that a lake had at one moment. Its methods are not goroutine-safe.
type Contents struct {
	// Through is the global sequence number up to which the lake is complete.
	Through uint64
	// Last names the record with that number; see history.NameOf.
	Last string
	// History and ID are those of warehouse.State.
	History lineage.Name
	ID      string
	// Shown is Through without the records of an import that has not ended.
	Shown   uint64
	foreign *bool // once known
	lake    *warehouse.Lake
	tables  []*table.Table      // in the order of tables.All; nil if one does not exist
	all     warehouse.Manifests // of all tables
}

// Load reads the manifests of a lake.
func Load(ctx context.Context, l *warehouse.Lake) (*Contents, error) {
	return new(Loader).Load(ctx, l)
}

// Loader loads one lake again and again, and reads each manifest once. The zero value is ready. It is not goroutine-safe.
type Loader struct{ listers []warehouse.Lister }

// Load is the function of that name.
func (o *Loader) Load(ctx context.Context, l *warehouse.Lake) (*Contents, error) {
	if o.listers == nil {
		o.listers = make([]warehouse.Lister, len(tables.All))
	}
	state, err := l.State(ctx)
	if err != nil {
		return nil, err
	}
	if state.Through == 0 {
		return nil, fmt.Errorf("%w: %s", ErrEmpty, l.Root())
	}
	c := &Contents{Through: state.Through, Last: state.Last, History: state.History, ID: state.ID, Shown: cmp.Or(state.Imports.OpenAfter, state.Through), lake: l}
	for i, t := range tables.All {
		var index warehouse.Index
		loaded, err := l.Table(ctx, t)
		if err == nil {
			index, err = o.listers[i].Index(ctx, loaded)
		}
		if err != nil {
			return nil, fmt.Errorf("list the files of table %s: %w", t.Name, err)
		}
		c.tables, c.all = append(c.tables, loaded), append(c.all, index.Manifests...)
	}
	return c, nil
}

// having narrows what is wanted to the files that have records up to a global sequence number.
func (c *Contents) having(through uint64, wanted warehouse.Wanted) warehouse.Wanted {
	return func(f *warehouse.File) bool { return f.Rows > 0 && f.First <= min(through, c.Through) && wanted(f) }
}

func anyFile(*warehouse.File) bool { return true }

func of(some ...*tables.Table) warehouse.Wanted {
	return func(f *warehouse.File) bool { return slices.Contains(some, f.Table()) }
}

// openEach calls do with each wanted file that has records up to a global sequence number, the oldest first.
func (c *Contents) openEach(ctx context.Context, through uint64, wanted warehouse.Wanted, do func(*tables.Table, *warehouse.Opened) error) error {
	for f, err := range c.all.Ascending(ctx, c.having(through, wanted)) {
		if err == nil {
			err = c.open(ctx, f, func(in *warehouse.Opened) error { return do(f.Table(), in) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Files returns the number of the lake's files.
func (c *Contents) Files() int {
	files, _, _ := c.all.Totals()
	return files
}

// Has reports whether a file belongs to the lake. It is also true if a manifest cannot be read.
func (c *Contents) Has(path string) bool {
	for f, err := range c.all.Each(context.Background(), c.having(c.Through, anyFile)) {
		if err != nil || f.Path == path {
			return true
		}
	}
	return false
}

// HasRows reports whether a table has any rows.
func (c *Contents) HasRows(t *tables.Table) bool {
	wanted := c.having(c.Through, of(t))
	return slices.ContainsFunc(c.all, func(m *warehouse.Manifest) bool { return wanted(&m.File) })
}

// Check returns a DamagedError if a file that has records up to a global sequence number is
// missing or has another size. It reads no file.
func (c *Contents) Check(ctx context.Context, through uint64) error {
	var first *DamagedError
	isNeeded := c.having(through, anyFile)
	for _, t := range c.tables {
		err := c.lake.EachDamaged(ctx, t, func() {}, func(f warehouse.File, d warehouse.Damage) {
			if !isNeeded(&f) {
				return
			}
			e := &DamagedError{Damage: d, Before: max(f.First, 1) - 1}
			if first == nil || e.Before < first.Before {
				first, e = e, first
			}
			if e != nil {
				first.More += e.More + 1
			}
		})
		if err != nil {
			return err
		}
	}
	if first == nil {
		return nil
	}
	return first
}

// CheckFiles reads the files with records after one global sequence number and up to another, and the manifests that list them.
func (c *Contents) CheckFiles(ctx context.Context, after, through uint64) error {
	wanted := c.having(through, func(f *warehouse.File) bool { return f.Last > after })
	for f, err := range c.all.Reread(ctx, wanted) {
		if err != nil {
			return err
		}
		if err := c.lake.CheckFile(ctx, f); err != nil {
			return c.damaged(f, err)
		}
	}
	return nil
}

// Point is a point in the history: a global sequence number, or a time in Unix
// nanoseconds. The zero value is the end.
type Point struct {
	GlobalSeq uint64
	Time      int64
}

// Cut is the end of a whole transaction, where the history can be cut.
type Cut struct {
	GlobalSeq uint64        // global sequence number of the transaction's last record
	Time      int64         // when it was written, in Unix nanoseconds
	Stream    record.Symbol // the stream of that record
	Records   uint64        // the number of records up to the cut
}

// Cut returns the last whole transaction up to a point. For a time, it stops before the first record that is later; see Stop.
func (c *Contents) Cut(ctx context.Context, at Point) (Cut, error) {
	through := c.Through
	if at.GlobalSeq != 0 {
		if at.GlobalSeq > through {
			return Cut{}, fmt.Errorf("%w: it is complete up to record %d", ErrOutside, through)
		}
		through = at.GlobalSeq
	}
	if at.Time == 0 {
		return c.lastCut(ctx, through, 0)
	}
	later, err := c.laterThan(ctx, at.Time, through)
	if err != nil {
		return Cut{}, err
	}
	return c.cutBefore(ctx, at.Time, later)
}

// cutBefore returns the last transaction that ends by a time, within a query's numbers and before its first record.
func (c *Contents) cutBefore(ctx context.Context, by int64, q query) (Cut, error) {
	stop, at, err := c.first(ctx, q)
	if err != nil {
		return Cut{}, err
	}
	if stop == 0 {
		return c.lastCut(ctx, q.through, by)
	}
	cut, err := c.lastCut(ctx, stop-1, by)
	if errors.Is(err, ErrOutside) {
		err = fmt.Errorf("%w: record %d is of %s", err, stop, time.Unix(0, at).UTC().Format(time.RFC3339Nano))
	}
	return cut, err
}

// lastCut returns the last transaction that ends at or before through and, if by is not 0, at or before that time.
func (c *Contents) lastCut(ctx context.Context, through uint64, by int64) (Cut, error) {
	cut, err := c.closestCut(ctx, through, by)
	if err != nil {
		return Cut{}, err
	}
	if cut.GlobalSeq == 0 {
		return Cut{}, fmt.Errorf("%w: its first transaction ends later", ErrOutside)
	}
	if cut.Records, err = c.count(ctx, cut.GlobalSeq); err != nil {
		return Cut{}, err
	}
	lost, err := c.lost(ctx, cut.GlobalSeq)
	if err == nil && cut.Records+lost != cut.GlobalSeq {
		err = fmt.Errorf("%w: it should have %d up to record %d, and has %d; somebody has changed its tables: go back to an earlier snapshot of them, or use a copy",
			ErrMissingRecords, cut.GlobalSeq-lost, cut.GlobalSeq, cut.Records)
	}
	return cut, err
}

// closestCut is lastCut without the number of records. Cut.GlobalSeq is 0 if there is none.
func (c *Contents) closestCut(ctx context.Context, through uint64, by int64) (cut Cut, err error) {
	stream := ""
	isCloser := func(globalSeq uint64) bool { return globalSeq > cut.GlobalSeq && globalSeq <= through }
	take := func(globalSeq uint64, instrument string, time int64) {
		inTime := by == 0 || time <= by
		if inTime && isCloser(globalSeq) {
			cut.GlobalSeq, cut.Time, stream = globalSeq, time, instrument
		}
	}
	mayBeCloser := func(f *warehouse.File) bool {
		low, _, known := f.Range("time_ns")
		isTooLate := known && by != 0 && low > by
		return min(f.Last, through) > cut.GlobalSeq && !isTooLate
	}
	for f, err := range c.all.NewestFirst(ctx, c.having(through, mayBeCloser)) {
		if err != nil {
			return Cut{}, err
		}
		err := c.open(ctx, f, func(in *warehouse.Opened) error {
			if f.Table() == tables.Voids { // in this table, only history cuts end a transaction
				return tables.Voids.Read(in, in.Bytes, func(r *record.Record) error {
					if r.Type == record.TypeHistoryCut && r.Flags&record.FlagLast != 0 {
						take(r.GlobalSeq, r.Instrument.String(), r.Time)
					}
					return nil
				})
			}
			return tables.SearchPlaces(in, in.Bytes, isCloser, func(p *tables.Place) {
				if p.TransactionEnd {
					take(p.Last(), p.Instrument, p.TimeNS)
				}
			})
		})
		if err != nil {
			return Cut{}, err
		}
	}
	if cut.GlobalSeq != 0 {
		cut.Stream, err = record.MakeSymbol(stream)
	}
	return cut, err
}

// count returns the number of records up to a global sequence number.
func (c *Contents) count(ctx context.Context, through uint64) (n uint64, err error) {
	var straddling warehouse.Manifests
	for _, m := range c.all {
		if m.Last <= through {
			n += uint64(m.Records)
		} else {
			straddling = append(straddling, m)
		}
	}
	for f, err := range straddling.Each(ctx, c.having(through, anyFile)) {
		if err != nil {
			return 0, err
		}
		if f.Last <= through {
			n += uint64(f.Records)
			continue
		}
		if err := c.open(ctx, f, func(in *warehouse.Opened) error {
			records, err := tables.CountThrough(in, in.Bytes, through)
			n += records
			return err
		}); err != nil {
			return 0, err
		}
	}
	return n, nil
}

// lost returns how many global sequence numbers belong to records that were lost before they reached the shards. It
// computes the count from the history cuts.
func (c *Contents) lost(ctx context.Context, through uint64) (n uint64, err error) {
	type span struct{ from, to uint64 }
	seen := make(map[span]bool)
	err = c.openEach(ctx, through, of(tables.Voids), func(t *tables.Table, in *warehouse.Opened) error {
		return t.Read(in, in.Bytes, func(r *record.Record) error {
			if r.Type != record.TypeHistoryCut || r.GlobalSeq > through {
				return nil
			}
			b := r.HistoryCut()
			if s := (span{b.From, b.To}); !seen[s] {
				seen[s] = true
				n += b.To - b.From
			}
			n -= b.Records
			return nil
		})
	})
	return n, err
}

// Streams returns the streams that have records up to a global sequence number, by name.
func (c *Contents) Streams(ctx context.Context, through uint64) ([]record.Symbol, error) {
	seen := make(map[string]bool)
	err := c.openEach(ctx, through, beginning, func(_ *tables.Table, in *warehouse.Opened) error {
		return tables.ReadPlaces(in, in.Bytes, func(p *tables.Place) {
			if uint64(p.GlobalSeq) <= through && !seen[p.Instrument] {
				seen[strings.Clone(p.Instrument)] = true
			}
		})
	})
	if err != nil {
		return nil, err
	}
	streams := make([]record.Symbol, 0, len(seen))
	for name := range seen {
		sym, err := record.MakeSymbol(name)
		if err != nil {
			return nil, err
		}
		streams = append(streams, sym)
	}
	slices.SortFunc(streams, record.Symbol.Compare)
	return streams, nil
}

// beginning wants the tables that can hold the first record of a stream. That record is an instrument's terms, an
// account's opening, or a void record.
var beginning = of(tables.TermsTable, tables.CashMovements, tables.Voids)

// LastOrderID returns the highest order id in the whole lake, including records after any cut. It goes by the summary
// of a manifest that cannot be read.
func (c *Contents) LastOrderID() (id uint64) {
	wanted := c.having(c.Through, of(tables.OrderEvents))
	for _, m := range c.all {
		if _, _, known := m.Range("order_id"); known && m.Last <= c.Through && wanted(&m.File) {
			id = max(id, m.Highest("order_id"))
			continue
		}
		for f, err := range (warehouse.Manifests{m}).Each(context.Background(), wanted) {
			if err != nil {
				f = m.File
			}
			id = max(id, f.Highest("order_id"))
		}
	}
	return id
}

// Firsts returns the first record of each stream that begins at or before a global sequence number. It reads each file at
// most once.
func (c *Contents) Firsts(ctx context.Context, through uint64) (map[record.Symbol]record.Record, error) {
	firsts, accounts := make(map[record.Symbol]record.Record), record.MustSymbol(record.AccountStream)
	wanted := func(f *warehouse.File) bool {
		_, found := firsts[accounts]
		isSpent := found && f.Table() == tables.CashMovements // they are many, and only the accounts' stream begins with one
		return beginning(f) && !isSpent
	}
	err := c.openEach(ctx, through, wanted, func(t *tables.Table, in *warehouse.Opened) error {
		return t.Read(in, in.Bytes, func(r *record.Record) error {
			if r.Seq == 1 && r.GlobalSeq <= through {
				firsts[r.Instrument] = *r
			}
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	return firsts, nil
}

// open calls do with an open file. Errors name the file and, if it is damaged, how far the history is intact.
func (c *Contents) open(ctx context.Context, f warehouse.File, do func(*warehouse.Opened) error) error {
	in, err := c.lake.OpenFile(ctx, f)
	if err != nil {
		return c.damaged(f, err)
	}
	defer in.Close()
	if err := do(in); err != nil {
		return fmt.Errorf("%s: %w", f.Path, err)
	}
	return nil
}

func (c *Contents) damaged(f warehouse.File, err error) error {
	var d warehouse.Damage
	if !errors.As(err, &d) {
		return fmt.Errorf("%s: %w", f.Path, err)
	}
	return &DamagedError{Damage: d, Before: max(f.First, 1) - 1}
}

// DamagedError reports a data file that is missing or corrupt.
type DamagedError struct {
	warehouse.Damage
	Before uint64 // the history up to this global sequence number does not need the file
	More   int    // further files that are damaged
}

// Error implements error.
func (e *DamagedError) Error() string {
	damage, remedy := e.Damage.Error(), "put it back from a copy of the lake"
	if e.More > 0 {
		damage += fmt.Sprintf("; %d more files are damaged", e.More)
		remedy = "put them back from a copy of the lake"
	}
	return damage + `: unless "exporter --scrub" mends that, ` + remedy
}

// Unwrap returns the damage and warehouse.ErrDamaged.
func (e *DamagedError) Unwrap() []error { return []error{e.Damage, warehouse.ErrDamaged} }

// Manifests returns those of all tables. Unlike the Contents, they are safe for concurrent use.
func (c *Contents) Manifests() warehouse.Manifests { return c.all }
