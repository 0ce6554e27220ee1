package warehouse

// Up to v0.8, asset_entries had a row for each fee that named its asset. Now most fees lie only in the rows of their trades, and
// another engine's sum over asset_entries would silently shrink. Every such query names the column event. So the table calls that
// column entry before the lake gets its first such trade. The files, and our programs, keep the name.

import (
	"context"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
)

const eventColumn, renamedEventColumn = "event", "entry"

var eventField = tables.AssetEntries.FieldID(eventColumn)

// RenameEvent renames that column of the table asset_entries, unless it was.
func (l *Lake) RenameEvent(ctx context.Context, entries *table.Table) error {
	if _, hasIt := entries.Schema().FindFieldByName(eventColumn); !hasIt {
		return nil
	}
	if err := CheckLive(ctx, entries); err != nil {
		return err
	}
	return l.setSchema(ctx, entries, withName(entries.Schema(), eventColumn, renamedEventColumn))
}

// asInFiles returns the schema of any table with the names that its files have.
func asInFiles(s *iceberg.Schema) *iceberg.Schema {
	if _, isRenamed := s.FindFieldByName(renamedEventColumn); !isRenamed {
		return s
	}
	return withName(s, renamedEventColumn, eventColumn)
}

func withName(s *iceberg.Schema, from, to string) *iceberg.Schema {
	fields := s.Fields()
	for i, f := range fields {
		if f.ID == eventField && f.Name == from {
			fields[i].Name = to
		}
	}
	return iceberg.NewSchema(s.ID, fields...)
}
