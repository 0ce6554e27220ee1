package warehouse

// Each data file says whether its rows are finished, through what its manifest has of tables.FinishedColumn. That stays
// true whoever compacts it: a release that drops the column, or an engine that merges finished rows with others.

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
)

// HasDerived reports whether a table has the columns of finished rows.
func HasDerived(t *table.Table) bool {
	_, has := t.Schema().FindFieldByName(tables.FinishedColumn)
	return has
}

// AddDerived returns the table with the columns of finished rows. It adds them unless it has them, or t has none.
func (l *Lake) AddDerived(ctx context.Context, t *tables.Table, loaded *table.Table) (*table.Table, error) {
	derived := len(t.Derived())
	if derived == 0 || HasDerived(loaded) {
		return loaded, nil
	}
	if err := CheckLive(ctx, loaded); err != nil {
		return nil, err
	}
	fields := t.FinishedSchema(0).Fields()
	added := fields[len(fields)-derived:]
	if loaded.Metadata().LastColumnID() >= added[0].ID {
		return nil, fmt.Errorf("another engine has added a column to table %s, whose field id the derived columns need: export to a new lake", t.Name)
	}
	schema := iceberg.NewSchema(0, slices.Concat(loaded.Schema().Fields(), added)...)
	if err := l.setSchema(ctx, loaded, schema); err != nil {
		return nil, err
	}
	changed, err := l.LoadTable(ctx, ID(t))
	if err != nil {
		return nil, err
	}
	if changed.Metadata().TableUUID() != loaded.Metadata().TableUUID() {
		return nil, fmt.Errorf("table %s was replaced: %w", t.Name, table.ErrCommitFailed)
	}
	return changed, nil
}

// hasNulls reports whether a column may be null in some row. It is false if the table has no such column.
func (f *File) hasNulls(column string) bool {
	field, exists := f.fields.FindFieldByName(column)
	nulls, known := f.stats.nulls[field.ID]
	return exists && (!known || nulls > 0)
}

// IsFinished reports whether all rows of a file have their derived columns, with all that lots knows.
func (f *File) IsFinished(lots *tables.Lots) bool {
	through, _, known := f.Range(tables.FinishedColumn)
	if !known || f.hasNulls(tables.FinishedColumn) {
		return false
	}
	_, hasLots := f.fields.FindFieldByName("quantity")
	mayLack := hasLots && slices.ContainsFunc([]string{"base", "quote", "quantity"}, f.hasNulls)
	return !mayLack || !lots.Outdates(uint64(through), f.Last)
}

// FileReader returns the content of a data file, as Lake.ReadFile does.
type FileReader = func(context.Context, File) ([]byte, error)

// LotsReader keeps Lots up to date with the lake of a user's engine. The zero value is ready. Read is not goroutine-safe.
type LotsReader struct {
	Lots tables.Lots
	// FromNotes makes Read ignore the derived columns of tables.TermsTable.
	FromNotes bool

	read map[string]bool // the files of terms, by path
}

// Read learns the statements up to the global sequence number complete. terms and names are the files of tables.TermsTable
// and tables.OrderNames. It reads the new files of terms. Unless those are finished, it also reads the files of names that
// have the same transactions.
func (r *LotsReader) Read(ctx context.Context, complete uint64, terms, names []File, read FileReader) error {
	read = withProgress(read)
	var listings []uint64
	done := make(map[string]bool, len(terms))
	for _, f := range terms {
		done[f.Path] = f.Last <= complete
		if r.read[f.Path] {
			continue
		}
		content, err := read(ctx, f)
		if err != nil {
			return err
		}
		unfinished, err := r.Lots.ReadTerms(bytes.NewReader(content), int64(len(content)), !r.FromNotes)
		if err != nil {
			return fmt.Errorf("%s: %w", f.Path, err)
		}
		listings = append(listings, unfinished...)
	}
	slices.Sort(listings)
	if err := r.readNotes(ctx, complete, listings, names, read); err != nil {
		return err
	}
	r.read = done
	return nil
}

// withProgress makes reads from a directory count as progress, and end with their context, as those from a bucket do.
func withProgress(read FileReader) FileReader {
	return func(ctx context.Context, f File) ([]byte, error) {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		defer progressOf(ctx)()
		return read(ctx, f)
	}
}

func (r *LotsReader) readNotes(ctx context.Context, complete uint64, listings []uint64, names []File, read FileReader) error {
	var notes []record.Record
	for _, f := range names {
		if f.First > complete || !f.mayHaveStatements(listings) {
			continue
		}
		content, err := read(ctx, f)
		if err != nil {
			return err
		}
		err = tables.ReadStatements(bytes.NewReader(content), int64(len(content)), func(note *record.Record) {
			if note.GlobalSeq <= complete {
				notes = append(notes, *note)
			}
		})
		if err != nil {
			return fmt.Errorf("%s: %w", f.Path, err)
		}
	}
	slices.SortFunc(notes, func(a, b record.Record) int { return cmp.Compare(a.GlobalSeq, b.GlobalSeq) })
	for i := range notes {
		r.Lots.Learn(&notes[i])
	}
	return nil
}

// mayHaveStatements reports whether a file may have notes of the account stream in the transactions of some listings.
func (f *File) mayHaveStatements(listings []uint64) bool {
	low, high, known := f.TextRange("instrument")
	lacksStream := known && (record.AccountStream < low || record.AccountStream > high)
	i, _ := slices.BinarySearch(listings, f.First-min(f.First, tables.TransactionRecordsMax))
	return !lacksStream && i < len(listings) && listings[i] < f.Last
}
