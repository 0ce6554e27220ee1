package warehouse

import (
	"context"
	"errors"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// IsWide reports whether a table's money columns have tables.WideDigits. Its files may have fewer, as Iceberg allows.
func IsWide(t *table.Table) bool {
	return slices.ContainsFunc(t.Schema().Fields(), func(f iceberg.NestedField) bool {
		d, ok := f.Type.(iceberg.DecimalType)
		return ok && d.Precision() == tables.WideDigits
	})
}

// ErrWidened means that the table must be loaded again; see WriteRows.
var ErrWidened = errors.New("the table's money columns have got a 19th digit for a large amount: try again")

// WriteRows is Write for a file from package tables. If an amount needs more digits than the table has, it widens the
// table and fails. The caller then loads the table again.
func (l *Lake) WriteRows(ctx context.Context, t *tables.Table, loaded *table.Table, name string, content []byte) (File, error) {
	needsWide, err := t.NeedsWide(content)
	if err != nil {
		return File{}, err
	}
	if needsWide && !IsWide(loaded) {
		return File{}, errors.Join(l.widen(ctx, loaded), ErrWidened)
	}
	return l.writeFitted(ctx, t, loaded, name, content, needsWide)
}

func (l *Lake) writeFitted(ctx context.Context, t *tables.Table, loaded *table.Table, name string, content []byte, wide bool) (File, error) {
	if !wide {
		return l.Write(ctx, loaded, name, content)
	}
	money, err := Money(loaded)
	if err == nil {
		content, err = t.Widened(content, money)
	}
	if err != nil {
		return File{}, err
	}
	return l.write(ctx, loaded, loaded.Schema(), name, content)
}

func (l *Lake) widen(ctx context.Context, t *table.Table) error {
	if err := CheckLive(ctx, t); err != nil {
		return err
	}
	return l.setSchema(ctx, t, tables.MoneyAs(tables.WideDigits, t.Schema()))
}

// setSchema gives a schema the next id, and makes it the current one.
func (l *Lake) setSchema(ctx context.Context, t *table.Table, next *iceberg.Schema) error {
	previous := t.Schema().ID
	for _, s := range t.Schemas() {
		next.ID = max(next.ID, s.ID+1)
	}
	requirements := []table.Requirement{table.AssertTableUUID(t.Metadata().TableUUID()), table.AssertCurrentSchemaID(previous)}
	updates := []table.Update{table.NewAddSchemaUpdate(next), table.NewSetCurrentSchemaUpdate(-1)}
	if l.own && len(t.Metadata().Snapshots()) == 0 { // nothing refers to the previous one
		requirements = append(requirements, table.AssertRefSnapshotID(table.MainBranch, nil))
		updates = append(updates, table.NewRemoveSchemasUpdate([]int{previous}))
	}
	_, _, err := l.CommitTable(ctx, t.Identifier(), requirements, updates)
	return err
}

// lacksSchemaOfSnapshot reports whether the current snapshot was made for a schema that setSchema has removed since.
func lacksSchemaOfSnapshot(m table.Metadata) bool {
	s := m.CurrentSnapshot()
	return s != nil && s.SchemaID != nil && !slices.ContainsFunc(m.Schemas(), func(has *iceberg.Schema) bool { return has.ID == *s.SchemaID })
}
