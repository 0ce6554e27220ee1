package migrate

// An exporter of v0.4 stored an instrument's symbol if the name had characters that it did not know. This file rewrites such rows.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// namedProperty is "AFTER THROUGH": the last unbroken range of global sequence numbers that v0.6 to v0.8 have appended.
const namedProperty = "countinghouse.named"

// suspects returns a filter for the files of a table that may have a symbol in place of a name. A property that cannot be
// read clears no file.
func suspects(t *table.Table) func(*warehouse.File) bool {
	var after, through uint64
	if _, err := fmt.Sscan(t.Properties()[namedProperty], &after, &through); err != nil {
		after, through = 0, 0
	}
	checked := warehouse.NamesChecked(t)
	return func(f *warehouse.File) bool {
		isNamed := after < f.First && f.Last <= through
		return f.Last > checked && !isNamed
	}
}

// mendNames leaves the rows of an unfinished export for the next run, because the lake may lack their listings.
func (m *Migration) mendNames(ctx context.Context) (isDone bool, failed error) {
	last, err := m.Load(ctx, tables.TermsTable)
	if err != nil {
		return false, err
	}
	complete, err := warehouse.Through(last)
	if err != nil {
		return false, err
	}
	names := sync.OnceValues(func() (map[string]string, error) { return m.freeNames(ctx) })
	isDone = true
	for _, t := range slices.Backward(tables.All) { // terms first: the SQL server takes its names from there
		isMended, err := m.mendNamesOf(ctx, t, complete, names)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("the instruments' names in table %s: %w", t.Name, err))
		}
		isDone = isDone && isMended
	}
	return isDone, failed
}

// freeNames returns the lake's names that v0.4 did not know, by their symbols.
func (m *Migration) freeNames(ctx context.Context) (map[string]string, error) {
	var all record.Names
	free := make(map[string]string)
	err := m.Terms(ctx, func(r *record.Record) error {
		all.Learn(r)
		name, known := all.Of(r.Instrument)
		if known && record.CheckName(name) != nil {
			free[r.Instrument.String()] = name
		}
		return nil
	})
	return free, err
}

func (m *Migration) mendNamesOf(ctx context.Context, t *tables.Table, complete uint64, freeNames func() (map[string]string, error)) (isDone bool, err error) {
	found, err := m.Load(ctx, t)
	if err != nil {
		return false, err
	}
	if found == nil || warehouse.HasAllNames(found) {
		return true, nil
	}
	end, err := warehouse.Through(found)
	if err != nil || complete == 0 {
		return false, err
	}
	names, err := freeNames()
	if err == nil && len(names) > 0 {
		isSuspect := suspects(found)
		err = m.nameFiles(ctx, t, names, func(f *warehouse.File) bool { return f.First <= complete && isSuspect(f) })
	}
	if err != nil {
		return false, err
	}
	checked := uint64(warehouse.AllNames)
	if end > complete {
		checked = complete
	}
	err = m.Commit(ctx, t, func(ctx context.Context, loaded *table.Table) error {
		if loaded.Metadata().TableUUID() != found.Metadata().TableUUID() {
			return errors.New("the table was replaced meanwhile")
		}
		return m.Lake.NoteNamesChecked(ctx, loaded, checked)
	})
	return err == nil && checked == warehouse.AllNames, err
}

// nameFiles mends the chosen files. A damaged one does not hold up the others.
func (m *Migration) nameFiles(ctx context.Context, t *tables.Table, names map[string]string, chosen func(*warehouse.File) bool) error {
	_, index, err := m.List(ctx, t)
	if err != nil {
		return err
	}
	var damage error
	checked := 0
	for f, err := range index.Each(ctx, chosen) {
		if err != nil {
			return err
		}
		if checked%100 == 0 {
			m.Log.Info("checking the instruments' names in the rows of an earlier release", "table", t.Name, "files", checked)
		}
		checked++
		err := m.nameFile(ctx, t, f, names)
		if _, damaged := errors.AsType[warehouse.Damage](err); damaged {
			damage = err
		} else if err != nil {
			return err
		}
	}
	return damage
}

func (m *Migration) nameFile(ctx context.Context, t *tables.Table, f warehouse.File, names map[string]string) error {
	in, err := m.Lake.OpenFile(ctx, f)
	if err != nil {
		return err
	}
	defer in.Close()
	lacks, err := tables.LacksNames(in, in.Bytes, names)
	if err != nil || !lacks || f.IsNewer() {
		return err
	}
	return m.Rename(ctx, t, f, names)
}
