package export

// An exporter of v0.4 stores an instrument's symbol if the name has characters that it does not know. This file rewrites such rows.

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

// mendNames checks the rows that earlier releases have exported since the last check. It logs errors: the records are whole
// in any case, and the next call goes on.
func (x *Exporter) mendNames(ctx context.Context) {
	if x.IsStandby() { // the active exporter may be of v0.4, which would compact the mended rows in a wrong order
		return
	}
	if err := x.mendAllNames(ctx); err != nil && ctx.Err() == nil {
		x.metrics.upkeepFailures.Inc()
		x.Log.Warn("the instruments' names in the rows of an earlier release were not checked", "error", err)
	}
}

// mendAllNames leaves out the rows of an unfinished export, whose listings the lake may lack.
func (x *Exporter) mendAllNames(ctx context.Context) error {
	last, err := x.loadNow(ctx, tables.TermsTable)
	if last == nil || err != nil {
		return err
	}
	complete, err := warehouse.Through(last)
	if err != nil {
		return err
	}
	names := sync.OnceValues(func() (map[string]string, error) { return x.freeNames(ctx) })
	var failed error
	for _, t := range slices.Backward(tables.All) { // terms first: the SQL server takes its names from there
		if !warehouse.WasExported(last, t) {
			continue
		}
		if err := x.mendNamesOf(ctx, t, complete, names); err != nil {
			failed = errors.Join(failed, fmt.Errorf("table %s: %w", t.Name, err))
		}
	}
	return failed
}

// loadNow loads a table, unless the storage stalls.
func (x *Exporter) loadNow(ctx context.Context, t *tables.Table) (loaded *table.Table, err error) {
	err = x.bounded(ctx, func(ctx context.Context) (err error) {
		loaded, err = x.Lake.Table(ctx, t)
		return err
	})
	return loaded, err
}

// freeNames returns the lake's names that v0.4 does not know, by their symbols.
func (x *Exporter) freeNames(ctx context.Context) (map[string]string, error) {
	var all record.Names
	free := make(map[string]string)
	err := x.namedTerms(ctx, func(r *record.Record) error {
		all.Learn(r)
		name, known := all.Of(r.Instrument)
		if known && record.CheckName(name) != nil {
			free[r.Instrument.String()] = name
		}
		return nil
	})
	return free, err
}

func (x *Exporter) mendNamesOf(ctx context.Context, t *tables.Table, complete uint64, freeNames func() (map[string]string, error)) error {
	checked, err := x.loadNow(ctx, t)
	if checked == nil || err != nil {
		return err
	}
	after, through, err := warehouse.UncheckedNames(checked)
	through = min(through, complete)
	if err != nil || through <= after {
		return err
	}
	names, err := freeNames()
	if err == nil && len(names) > 0 {
		err = x.nameFiles(ctx, t, after, through, names)
	}
	if err != nil {
		return err
	}
	return x.retried(ctx, t, func(ctx context.Context, loaded *table.Table) error {
		if loaded.Metadata().TableUUID() != checked.Metadata().TableUUID() {
			return errReplaced
		}
		return x.Lake.NoteNamesChecked(ctx, loaded, through)
	})
}

// nameFiles mends the files that have rows in a range. A damaged one does not hold up the others.
func (x *Exporter) nameFiles(ctx context.Context, t *tables.Table, after, through uint64, names map[string]string) error {
	_, index, err := x.list(ctx, t)
	if err != nil {
		return err
	}
	var damage error
	checked := 0
	for f, err := range index.Each(ctx, func(f *warehouse.File) bool { return f.Overlaps(after+1, through) }) {
		if err != nil {
			return err
		}
		if checked%100 == 0 {
			x.Log.Info("checking the instruments' names in the rows of an earlier release", "table", t.Name, "files", checked)
		}
		checked++
		err := x.nameFile(ctx, t, f, names)
		if _, damaged := errors.AsType[warehouse.Damage](err); damaged {
			damage = err
		} else if err != nil {
			return err
		}
	}
	return damage
}

func (x *Exporter) nameFile(ctx context.Context, t *tables.Table, f warehouse.File, names map[string]string) error {
	in, err := x.Lake.OpenFile(ctx, f)
	if err != nil {
		return err
	}
	defer in.Close()
	lacks, err := tables.LacksNames(in, in.Bytes, names)
	if err != nil || !lacks || f.IsNewer() {
		return err
	}
	return x.compactGroup(ctx, t, []warehouse.File{f}, names, x.continuous)
}
