package warehouse

// A table begins with one partition spec, by day. A span is a file with rows of several days. It needs a second spec,
// without fields; engines skip it by the bounds of its column time. That spec must be the default one, because earlier
// releases use the default for whatever they merge. Files of one day keep the first spec.

import (
	"context"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// Days returns the first and the last UTC day of a file's rows, counted from 1970.
func (f *File) Days() (first, last int64) {
	if low, high, known := f.Range("time_ns"); known {
		return tables.DayOf(low), tables.DayOf(high)
	}
	return int64(f.Day), int64(f.Day)
}

// AllowsSpans reports whether a table takes files with rows of several days.
func AllowsSpans(t *table.Table) bool { return t.Spec().IsUnpartitioned() }

// AllowSpans makes a table take such files. The caller then loads it again.
func (l *Lake) AllowSpans(ctx context.Context, t *table.Table) error {
	if AllowsSpans(t) {
		return nil
	}
	if err := CheckLive(ctx, t); err != nil {
		return err
	}
	m, id := t.Metadata(), 0
	for _, s := range m.PartitionSpecs() {
		id = max(id, s.ID()+1)
	}
	spec := iceberg.NewPartitionSpecID(id)
	requirements := []table.Requirement{table.AssertTableUUID(m.TableUUID()), table.AssertDefaultSpecID(m.DefaultPartitionSpec())}
	updates := []table.Update{table.NewAddPartitionSpecUpdate(&spec, false), table.NewSetDefaultSpecUpdate(-1)}
	_, _, err := l.CommitTable(ctx, t.Identifier(), requirements, updates)
	return err
}

// entryOf returns the manifest's entry for a new file, under the spec that fits its days.
func entryOf(t *table.Table, args table.DataFileArgs) (iceberg.DataFile, error) {
	args.Spec = t.Spec()
	data, err := table.DataFileFromMetadata(args)
	if err != nil || !AllowsSpans(t) {
		return data, err
	}
	f := fileOf(t, data)
	low, high, known := f.Range("time_ns")
	isOneDay := known && tables.DayOf(low) == tables.DayOf(high)
	byDay := t.Metadata().PartitionSpecByID(iceberg.InitialPartitionSpecID)
	if !isOneDay || byDay == nil { // another engine may remove a spec that no file uses
		return data, nil
	}
	args.Spec = *byDay
	return table.DataFileFromMetadata(args)
}
