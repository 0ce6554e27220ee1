package derive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

const (
	partRecords = 1 << 19
	// usualDetailsMax is the most details that an event counts for. The records after it may also be other events.
	usualDetailsMax = 8
	// openedMax is how many files of details stay open. One of them often serves several parts.
	openedMax = 4
)

// Finish writes a file's rows to new, finished files, each with a range of global sequence numbers. Once isTimeUp
// reports true, it writes the remaining rows to one unfinished file. It calls pause often.
func (v *View) Finish(ctx context.Context, t *tables.Table, f warehouse.File, pause func(), isTimeUp func() bool, write func(content []byte) error) error {
	in, events, money, err := v.openEvents(ctx, t, f)
	if err != nil {
		return err
	}
	defer in.Close()
	for isFirst := true; len(events) > 0; isFirst = false {
		part := events
		var details *tables.Details
		if isFirst || !isTimeUp() {
			part = v.firstPart(events)
			if details, err = v.details(ctx, t, part, pause); err != nil {
				return err
			}
		}
		var b bytes.Buffer
		rows, err := t.Rewrite(&b, in, in.Bytes, selectionOf(part), details, money, pause)
		if err != nil {
			return fmt.Errorf("%s: %w", f.Path, err)
		}
		if rows != len(part) {
			return fmt.Errorf("%s has a record twice: run \"countinghouse lake verify\"", f.Path)
		}
		if err := write(b.Bytes()); err != nil {
			return err
		}
		events = events[len(part):]
	}
	return nil
}

// Check computes the derived columns of a file's finished rows again. If one differs, the error wraps tables.ErrDerived.
func (v *View) Check(ctx context.Context, t *tables.Table, f warehouse.File) error {
	if _, _, hasFinishedRows := f.Range(tables.FinishedColumn); !hasFinishedRows {
		return nil
	}
	in, events, money, err := v.openEvents(ctx, t, f)
	if err != nil {
		return err
	}
	defer in.Close()
	for len(events) > 0 {
		part := v.firstPart(events)
		details, err := v.details(ctx, t, part, func() {})
		if err != nil {
			return err
		}
		if err := t.CheckDerived(in, in.Bytes, selectionOf(part), details, money); err != nil {
			return fmt.Errorf("%s: %w", f.Path, err)
		}
		events = events[len(part):]
	}
	return nil
}

// openEvents returns an open file, its global sequence numbers in ascending order, and the decimals of its money.
func (v *View) openEvents(ctx context.Context, t *tables.Table, f warehouse.File) (in *warehouse.Opened, events []uint64, money int, err error) {
	if money, err = warehouse.Money(v.Table(t)); err != nil {
		return nil, nil, 0, err
	}
	if in, err = v.Lake.OpenFile(ctx, f); err != nil {
		return nil, nil, 0, err
	}
	events, err = tables.GlobalSeqs(in, in.Bytes)
	if err == nil && int64(len(events)) != f.Rows {
		err = fmt.Errorf("it has %d rows, and its manifest says %d", len(events), f.Rows)
	}
	if err != nil {
		return nil, nil, 0, errors.Join(fmt.Errorf("%s: %w", f.Path, err), in.Close())
	}
	return in, events, money, nil
}

// firstPart returns the first events, as many as fit into memory with the details that may follow them.
func (v *View) firstPart(events []uint64) []uint64 {
	records := uint64(0)
	for i := 1; i < len(events); i++ {
		records += min(events[i]-events[i-1], 1+usualDetailsMax)
		if records >= cmp.Or(v.PartRecords, partRecords) {
			return events[:i]
		}
	}
	return events
}

func selectionOf(events []uint64) tables.Selection {
	return tables.Selection{After: events[0] - 1, Through: events[len(events)-1]}
}

func (v *View) details(ctx context.Context, t *tables.Table, events []uint64, pause func()) (*tables.Details, error) {
	d := tables.NewDetails(tables.CurrencyOf(v.opening), &v.lots.Lots, v.complete)
	for _, source := range t.DetailTables() {
		for _, f := range v.tables[source].files {
			if !source.MayHaveDetails(f.First, f.Last, events) {
				continue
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
