package warehouse

import (
	"context"
	"math"
	"strconv"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
)

const (
	// namesCheckedProperty is the global sequence number up to which the rows have their instruments' names; see package migrate.
	namesCheckedProperty = "countinghouse.names-checked"
	// AllNames is that number for a new table, and for one that is migrated.
	AllNames = math.MaxUint64
)

// NamesChecked returns up to which global sequence number a table's rows are known to have their instruments' names.
func NamesChecked(t *table.Table) uint64 {
	checked, err := strconv.ParseUint(t.Properties()[namesCheckedProperty], 10, 64)
	if err != nil {
		return 0
	}
	return checked
}

// HasAllNames reports whether a table's rows need no migration.
func HasAllNames(t *table.Table) bool { return NamesChecked(t) == AllNames }

// NoteNamesChecked commits that all rows up to a global sequence number have their names.
func (l *Lake) NoteNamesChecked(ctx context.Context, t *table.Table, through uint64) error {
	if through <= NamesChecked(t) {
		return nil
	}
	_, err := l.commit(ctx, t, &change{properties: iceberg.Properties{namesCheckedProperty: strconv.FormatUint(through, 10)}})
	return err
}
