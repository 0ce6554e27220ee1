package derive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record/feature"
)

const (
	partRecords = 1 << 19
	// usualDetailsMax is the most details that an event counts for, in a lake without fields. The records after it may also be other events.
	usualDetailsMax = 8
	// openedMax is how many files of details stay open. One of them often serves several parts.
	openedMax = 4
)

// Finish yields a file's rows as finished files in memory, each with some of them. It calls pause often.
func (v *View) Finish(ctx context.Context, t *tables.Table, f warehouse.File, pause func(), yield func(*parquet.File) error) error {
	var b bytes.Buffer
	return v.eachPart(ctx, t, f, pause, func(p part) error {
		b.Reset()
		rows, err := t.Rewrite(&b, p.in, p.in.Bytes, p.selection, p.details, p.money, pause)
		if err != nil {
			return err
		}
		if rows != p.rows {
			return errors.New(`it has a record twice: run "countinghouse lake verify"`)
		}
		content := b.Bytes()
		needsWide, err := t.NeedsWide(content)
		if needsWide {
			content, err = t.Widened(content, p.money)
		}
		if err != nil {
			return err
		}
		finished, err := parquet.OpenFile(bytes.NewReader(content), int64(len(content)), parquet.SkipBloomFilters(true))
		if err != nil {
			return err
		}
		return yield(finished)
	})
}

// Check computes the derived columns of a file's finished rows again. If one differs, the error wraps tables.ErrDerived.
func (v *View) Check(ctx context.Context, t *tables.Table, f warehouse.File) error {
	if !f.HasFinishedRows() {
		return nil
	}
	return v.eachPart(ctx, t, f, func() {}, func(p part) error {
		return t.CheckDerived(p.in, p.in.Bytes, p.selection, p.details, p.money)
	})
}

// part is some rows of an open file, with their details.
type part struct {
	in        *warehouse.Opened
	selection tables.Selection
	rows      int
	details   *tables.Details
	money     int // the decimals
}

// eachPart divides a file into parts that fit into memory. Each lies within one sorted run, if the file has any.
func (v *View) eachPart(ctx context.Context, t *tables.Table, f warehouse.File, pause func(), do func(part) error) error {
	money, err := warehouse.Money(v.Table(t))
	if err != nil {
		return err
	}
	in, err := v.Lake.OpenFile(ctx, f)
	if err != nil {
		return err
	}
	defer in.Close()
	runs, err := tables.Runs(in, in.Bytes)
	if err != nil {
		return fmt.Errorf("%s: %w", f.Path, err)
	}
	if runs == nil {
		runs = []tables.Run{{}}
	}
	rows := 0
	for _, run := range runs {
		events, err := run.GlobalSeqs(in, in.Bytes)
		if err != nil {
			return fmt.Errorf("%s: %w", f.Path, err)
		}
		rows += len(events)
		for len(events) > 0 {
			some := v.firstPart(events)
			p := part{in: in, selection: tables.Selection{Run: run, After: some[0] - 1, Through: some[len(some)-1]}, rows: len(some), money: money}
			if p.details, err = v.details(ctx, t, some, pause); err != nil {
				return err
			}
			if err := do(p); err != nil {
				return fmt.Errorf("%s: %w", f.Path, err)
			}
			events = events[len(some):]
		}
	}
	if int64(rows) != f.Rows {
		return fmt.Errorf("%s: it has %d rows, and its manifest says %d", f.Path, rows, f.Rows)
	}
	return nil
}

// firstPart returns the first events, as many as fit into memory with the details that may follow them.
func (v *View) firstPart(events []uint64) []uint64 {
	records, detailsMax := uint64(0), uint64(usualDetailsMax)
	if v.level >= feature.AsSent {
		detailsMax = tables.DetailsWithin
	}
	for i := 1; i < len(events); i++ {
		records += min(events[i]-events[i-1], 1+detailsMax)
		if records >= cmp.Or(v.PartRecords, partRecords) {
			return events[:i]
		}
	}
	return events
}

func (v *View) details(ctx context.Context, t *tables.Table, events []uint64, pause func()) (*tables.Details, error) {
	d := tables.NewDetails(tables.CurrencyOf(v.opening), &v.lots.Lots, v.complete)
	for _, source := range t.DetailTables() {
		mayHave := func(f *warehouse.File) bool { return source.MayHaveDetails(f.First, f.Last, events) }
		for f, err := range v.tables[source].index.Ascending(ctx, mayHave) {
			if err != nil {
				return nil, err
			}
			in, err := v.open(ctx, f)
			if err != nil {
				return nil, err
			}
			if err := d.Read(source, in, in.Bytes, events, pause); err != nil {
				return nil, fmt.Errorf("%s: %w", f.Path, err)
			}
		}
	}
	return d, ctx.Err()
}

type openedFile struct {
	*warehouse.Opened
	path string
}

// open returns a file that stays open until the next call at least.
func (v *View) open(ctx context.Context, f warehouse.File) (*warehouse.Opened, error) {
	if i := slices.IndexFunc(v.opened, func(o openedFile) bool { return o.path == f.Path }); i >= 0 {
		found := v.opened[i]
		v.opened = append(slices.Delete(v.opened, i, i+1), found)
		return found.Opened, nil
	}
	if len(v.opened) == openedMax {
		_ = v.opened[0].Close() // it was only read
		v.opened = slices.Delete(v.opened, 0, 1)
	}
	in, err := v.Lake.OpenFile(ctx, f)
	if err != nil {
		return nil, err
	}
	v.opened = append(v.opened, openedFile{in, f.Path})
	return in, nil
}

// Close closes the files that the view has kept open. It may be used again afterwards.
func (v *View) Close() {
	for _, o := range v.opened {
		_ = o.Close() // it was only read
	}
	v.opened = nil
}
