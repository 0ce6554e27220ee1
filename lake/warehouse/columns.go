package warehouse

import (
	"context"
	"fmt"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// firstColumns returns the columns with which a table is created. A catalog numbers them from 1, so they end before the
// first gap in the field ids. AddColumns adds the others.
func firstColumns(s *iceberg.Schema) *iceberg.Schema {
	fields := s.Fields()
	n := 0
	for n < len(fields) && fields[n].ID == n+1 {
		n++
	}
	return iceberg.NewSchema(s.ID, fields[:n]...)
}

// LacksColumns reports whether AddColumns would change a table.
func LacksColumns(loaded *table.Table, wanted *iceberg.Schema) bool {
	return len(missingColumns(loaded, wanted)) > 0
}

func missingColumns(loaded *table.Table, wanted *iceberg.Schema) []iceberg.NestedField {
	schema := asInFiles(loaded.Schema())
	return slices.DeleteFunc(wanted.Fields(), func(f iceberg.NestedField) bool {
		has, exists := schema.FindFieldByID(f.ID)
		return exists && has.Name == f.Name
	})
}

// AddColumns returns the table with all columns of wanted. It adds those that the table lacks, in one commit, and keeps
// those that it does not know.
func (l *Lake) AddColumns(ctx context.Context, t *tables.Table, loaded *table.Table, wanted *iceberg.Schema) (*table.Table, error) {
	added := missingColumns(loaded, wanted)
	if len(added) == 0 {
		return loaded, nil
	}
	if err := CheckLive(ctx, loaded); err != nil {
		return nil, err
	}
	for _, f := range added {
		if !isFree(loaded, f) {
			return nil, fmt.Errorf("another engine has added a column to table %s, whose field id or name the column %s needs: export to a new lake", t.Name, f.Name)
		}
	}
	schema := iceberg.NewSchema(0, slices.Concat(loaded.Schema().Fields(), added)...)
	if IsWide(loaded) {
		schema = tables.MoneyAs(tables.WideDigits, schema)
	}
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

// isFree reports whether a column can be added: no other has its name, and none has ever had its id.
func isFree(t *table.Table, column iceberg.NestedField) bool {
	if _, isTaken := t.Schema().FindFieldByName(column.Name); isTaken {
		return false
	}
	highest := 0
	for _, s := range t.Schemas() {
		if has, exists := s.FindFieldByID(column.ID); exists && has.Name != column.Name {
			return false
		}
		highest = max(highest, s.HighestFieldID())
	}
	mayBeForgotten := highest < column.ID && column.ID <= t.Metadata().LastColumnID() // its schema was removed
	return !mayBeForgotten
}
