package warehouse

// Each data file says whether its rows are finished, through what its manifest has of tables.FinishedColumn. That stays
// true whoever compacts it: a release that drops the column, or an engine that merges finished rows with others.

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// HasDerived reports whether a table has the columns of finished rows.
func HasDerived(t *table.Table) bool {
	_, has := t.Schema().FindFieldByName(tables.FinishedColumn)
	return has
}

// IsFinished reports whether all rows of a file have their derived columns, with all that lots knows. It goes by the bounds
// of the column instrument, so a file may lack no lot although it is false.
func (f *File) IsFinished(lots *tables.Lots) bool { return Index{}.IsFinished(f, lots) }

// IsFinished is File.IsFinished for one of the table's files or manifests. It also knows which files the exporter has
// found to need no late lot.
func (x Index) IsFinished(f *File, lots *tables.Lots) bool {
	return f.HasDerived() && !x.LacksLots(f, lots, func(instrument string) bool { return f.MayHave("instrument", instrument) })
}

// HasDerived reports whether all rows of a file have their derived columns, perhaps without a late lot.
func (f *File) HasDerived() bool {
	if _, _, known := f.Range(tables.FinishedColumn); !known || f.HasNulls(tables.FinishedColumn) {
		return false
	}
	return !f.lacksRefilled()
}

// lacksRefilled reports whether a file was finished before its table got a derived column that all rows need.
func (f *File) lacksRefilled() bool {
	return slices.ContainsFunc(f.columns.refilled, func(column string) bool { return !f.Stores(column) })
}

// HasFinishedRows reports whether some rows of a file have all derived columns.
func (f *File) HasFinishedRows() bool {
	_, _, known := f.Range(tables.FinishedColumn)
	return known && !f.lacksRefilled()
}

// LacksLots reports whether a lot was stated, after a file was finished, for one of the instruments that it may have.
func (x Index) LacksLots(f *File, lots *tables.Lots, mayHave func(instrument string) bool) bool {
	through, _, _ := f.Range(tables.FinishedColumn)
	if !lots.OutdatesSome(max(uint64(through), x.lotsChecked), f.Last, mayHave) {
		return false
	}
	_, _, hasLots := f.extent("quantity")
	return hasLots && slices.ContainsFunc([]string{"base", "quote", "quantity"}, f.HasNulls)
}

// lotsProperty is "UUID THROUGH": no file of the table lacks a lot that was stated up to that global sequence number,
// whatever its tables.FinishedColumn says. An adoption changes the table's UUID, and may give those numbers to other records.
const lotsProperty = "countinghouse.lots-checked"

// LotsChecked returns the global sequence number of a table's last NoteLotsChecked, or 0.
func LotsChecked(t *table.Table) uint64 {
	id, text, _ := strings.Cut(t.Properties()[lotsProperty], " ")
	through, err := strconv.ParseUint(text, 10, 64)
	if err != nil || id != t.Metadata().TableUUID().String() {
		return 0
	}
	return through
}

// LotsChecked is the function of that name, as of the index.
func (x Index) LotsChecked() uint64 { return x.lotsChecked }

// NoteLotsChecked commits that no finished file of a table lacks a lot that was stated up to a global sequence number.
func (l *Lake) NoteLotsChecked(ctx context.Context, t *table.Table, through uint64) error {
	_, err := l.commit(ctx, t, &change{properties: iceberg.Properties{lotsProperty: fmt.Sprintf("%s %d", t.Metadata().TableUUID(), through)}})
	return err
}
