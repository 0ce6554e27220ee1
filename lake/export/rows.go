package export

// The rows of a user's engine are finished: they have the derived columns of package tables. An export writes them so.
// This file also finishes the files that are not: those of earlier releases, and those from before a late lot.

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/apache/iceberg-go/table"
	"github.com/google/uuid"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lake/internal/derive"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

const (
	// A commit replaces at most finishedFilesMax files, and takes no further one after commitEvery.
	finishedFilesMax = 64
	commitEvery      = 10 * time.Second
	// finishedWithin is the time after which the rest of a file is left for the next commit. See commitWithin.
	finishedWithin = time.Minute
	// finishingUrgency gives the work about half a processor, because queries are slow until it ends.
	finishingUrgency = 2.0 / 3
	// lotsRetry is the pause after the lake's lots could not be read.
	lotsRetry = time.Minute
)

// finishBatch gives the batch of a user's engine its details. Without the lake's lots it leaves the rows unfinished,
// because the backup must not wait for them.
func (x *Exporter) finishBatch(ctx context.Context) error {
	var currency string
	err := x.bounded(ctx, func(ctx context.Context) (err error) {
		currency, x.foreign, err = x.follower.Currency(ctx)
		return err
	})
	if err != nil || !x.foreign {
		return err
	}
	if x.lots == nil && time.Since(x.lotsFailed) >= lotsRetry {
		err := x.bounded(ctx, x.readLots)
		if err != nil {
			x.lotsFailed = time.Now()
			x.Log.Warn("the lake's lots were not read, so new rows are finished later", "error", err)
		}
	}
	if x.lots != nil {
		x.batch.Finish(currency, x.lots)
	}
	return nil
}

func (x *Exporter) readLots(ctx context.Context) error {
	last, err := x.loadLast(ctx)
	if err != nil {
		return err
	}
	complete, err := warehouse.Through(last)
	if err != nil {
		return err
	}
	terms, err := warehouse.FilesOf(ctx, last)
	if err != nil {
		return err
	}
	names, err := x.Lake.Files(ctx, tables.OrderNames)
	if err != nil {
		return err
	}
	var r warehouse.LotsReader
	if err := r.Read(ctx, complete, terms, names, x.Lake.ReadFile); err != nil {
		return err
	}
	x.lots = &r.Lots
	return nil
}

// withDerived adds the derived columns to a table of a user's engine. If the catalog refuses, the export goes on without
// them, and finishRows reports the cause.
func (x *Exporter) withDerived(ctx context.Context, t *tables.Table, loaded *table.Table) (*table.Table, error) {
	if !x.foreign {
		return loaded, nil
	}
	changed, err := x.Lake.AddDerived(ctx, t, loaded)
	switch {
	case err == nil:
		return changed, nil
	case errors.Is(err, table.ErrCommitFailed):
		return nil, err
	}
	x.Log.Debug("the table has not got its derived columns", "table", t.Name, "error", err)
	return loaded, nil
}

// FinishRows finishes all rows that the lake of a user's engine has. It needs no shards. A file that cannot be finished
// does not hold up the others, and the error names it. It must not be called concurrently with Run or Once.
func (x *Exporter) FinishRows(ctx context.Context) error {
	x.mendNames(ctx)
	return x.finishRows(ctx, &x.view, math.MaxInt64)
}

// RepairRows is FinishRows. It also computes the derived columns of finished rows again, and rewrites the files in which one differs.
func (x *Exporter) RepairRows(ctx context.Context) error {
	x.mendNames(ctx)
	return x.finishRows(ctx, &derive.View{Lake: x.Lake, FromNotes: true}, math.MaxInt64)
}

// keepFinished finishes rows for some time. It logs errors: the records are whole in any case, and the next call goes on.
func (x *Exporter) keepFinished(ctx context.Context, limit time.Duration) {
	if x.IsStandby() { // the active exporter may be of an earlier release, whose compactions drop the derived columns
		return
	}
	err := x.finishRows(ctx, &x.view, limit)
	if ctx.Err() != nil {
		return
	}
	x.unfinishable.Store(err != nil && x.unfinished.Load() > 0)
	if err != nil {
		x.metrics.upkeepFailures.Inc()
		x.Log.Warn("some rows were not finished: queries are slower, and other engines see nulls in them", "error", err)
	}
}

// finishRows begins no commit's work after limit.
func (x *Exporter) finishRows(ctx context.Context, view *derive.View, limit time.Duration) error {
	defer view.Close()
	began := time.Now()
	var failed error
	skipped := make(map[string]bool) // the files that have failed
	for isFirst := true; ; isFirst = false {
		due, err := x.dueFiles(ctx, view, isFirst && view.FromNotes)
		if err != nil {
			return errors.Join(failed, err)
		}
		tried := false
		for _, t := range slices.Backward(tables.All) { // terms first: the lots are read from there
			files := slices.DeleteFunc(due[t], func(f warehouse.File) bool { return skipped[f.Path] })
			for len(files) > 0 {
				if time.Since(began) >= limit || ctx.Err() != nil {
					return errors.Join(failed, ctx.Err())
				}
				taken, err := x.finishSome(ctx, view, t, files)
				if err != nil && x.stillHas(ctx, t, files[:taken]) {
					failed = addFailure(failed, len(skipped), fmt.Errorf("table %s: %w", t.Name, err))
					for _, f := range files[:taken] {
						skipped[f.Path] = true
					}
				}
				files, tried = files[taken:], true
			}
		}
		if !tried {
			return failed
		}
	}
}

// addFailure joins errors, but only the first damagesNamed.
func addFailure(failed error, before int, err error) error {
	if before >= damagesNamed {
		return failed
	}
	return errors.Join(failed, err)
}

// stillHas is false if another writer is known to have replaced one of some files.
func (x *Exporter) stillHas(ctx context.Context, t *tables.Table, group []warehouse.File) bool {
	var files []warehouse.File
	err := x.bounded(ctx, func(ctx context.Context) (err error) {
		files, err = x.Lake.Files(ctx, t)
		return err
	})
	return err != nil || hasAll(files, group)
}

// dueFiles refreshes the view, gives all tables their derived columns, and returns the unfinished files. With checks, it
// also returns those with a wrong derived column.
func (x *Exporter) dueFiles(ctx context.Context, view *derive.View, checks bool) (map[*tables.Table][]warehouse.File, error) {
	foreign := false
	err := x.bounded(ctx, func(ctx context.Context) (err error) {
		foreign, err = view.Refresh(ctx)
		return err
	})
	if err != nil || !foreign {
		return nil, err
	}
	due, rows := make(map[*tables.Table][]warehouse.File), int64(0)
	logged := time.Now()
	for _, t := range tables.All {
		files := view.Files(t)
		for i, f := range files {
			isDue := !view.IsFinished(f)
			if checks && !isDue {
				if time.Since(logged) >= commitEvery {
					logged = time.Now()
					x.Log.Info("checking finished rows", "table", t.Name, "files", i, "of", len(files))
				}
				err := view.Check(ctx, t, f)
				isDue = errors.Is(err, tables.ErrDerived)
				if err != nil && !isDue {
					return nil, err
				}
			}
			if isDue {
				due[t], rows = append(due[t], f), rows+f.Rows
			}
		}
	}
	x.setUnfinished(rows)
	return due, x.addDerived(ctx, view)
}

func (x *Exporter) addDerived(ctx context.Context, view *derive.View) error {
	for _, t := range tables.All {
		if t.Derived() == nil || view.Table(t) == nil || warehouse.HasDerived(view.Table(t)) {
			continue
		}
		err := x.retried(ctx, t, func(ctx context.Context, loaded *table.Table) error {
			_, err := x.Lake.AddDerived(ctx, t, loaded)
			return err
		})
		if err != nil {
			return fmt.Errorf("add the derived columns to table %s: %w", t.Name, err)
		}
	}
	return nil
}

func (x *Exporter) setUnfinished(rows int64) {
	x.unfinished.Store(rows)
	x.metrics.unfinished.Set(float64(rows))
}

// finishSome replaces the first of some files by finished ones, in one commit. It returns how many it has tried, at least one.
func (x *Exporter) finishSome(ctx context.Context, view *derive.View, t *tables.Table, files []warehouse.File) (taken int, err error) {
	loaded, err := x.loadNow(ctx, t)
	if err != nil {
		return len(files), err
	}
	if loaded == nil || !isSameTable(loaded, view.Table(t)) {
		return len(files), errReplaced
	}
	began, pause := time.Now(), func() {}
	if x.continuous {
		pacer := sleep.NewPacer(ctx)
		pacer.Urgency = func() float64 { return finishingUrgency }
		pause = pacer.Pause
	}
	isTimeUp := func() bool { return time.Since(began) >= x.finishedWithin }
	var made written
	defer x.discard(ctx, &made)
	for _, f := range files[:min(len(files), finishedFilesMax)] {
		var own written
		err := view.Finish(ctx, t, f, pause, isTimeUp, func(content []byte) error {
			part, err := x.writeFinished(ctx, t, loaded, daysOf(f), content)
			if err == nil {
				own.add(part)
			}
			return err
		})
		if err != nil {
			x.discard(ctx, &own)
			if taken == 0 {
				return 1, err
			}
			break // the next call begins with this file
		}
		made.join(own)
		taken++
		if time.Since(began) >= commitEvery || isTimeUp() {
			break
		}
	}
	return taken, x.commitFinished(ctx, view, t, files[:taken], &made)
}

func isSameTable(a, b *table.Table) bool { return a.Metadata().TableUUID() == b.Metadata().TableUUID() }

func (x *Exporter) writeFinished(ctx context.Context, t *tables.Table, loaded *table.Table, covered days, content []byte) (f warehouse.File, err error) {
	err = x.bounded(ctx, func(ctx context.Context) (err error) {
		f, err = x.Lake.WriteRows(ctx, t, loaded, covered.path(loaded, "finished-"+uuid.NewString()), content)
		return err
	})
	x.metrics.bytes.Add(float64(len(content)))
	return f, err
}

// join adds the files of a later write.
func (w *written) join(later written) {
	if len(w.files) == 0 {
		w.since = later.since
	}
	w.files = append(w.files, later.files...)
}

func (x *Exporter) commitFinished(ctx context.Context, view *derive.View, t *tables.Table, old []warehouse.File, made *written) error {
	err := x.retried(ctx, t, func(ctx context.Context, loaded *table.Table) error {
		if !isSameTable(loaded, view.Table(t)) {
			return errReplaced
		}
		return made.offer(ctx, func(ctx context.Context) error {
			_, err := warehouse.Replace(ctx, loaded, old, made.files)
			return err
		})
	})
	if err != nil {
		return err
	}
	rows := int64(0)
	for _, f := range made.files {
		if view.IsFinished(f) {
			rows += f.Rows
		}
	}
	if rows == 0 { // another round would do the same
		return errors.New("the manifests do not show which files are finished: remove the table's properties write.metadata.metrics.*")
	}
	x.setUnfinished(x.unfinished.Load() - rows)
	x.Log.Info("finished rows", "table", t.Name, "rows", rows, "left", x.unfinished.Load())
	return nil
}

// byFinish splits files into those with the derived columns, and the others. A merge of both kinds would drop the columns.
func byFinish(files []warehouse.File) (finished, others []warehouse.File) {
	var noLots tables.Lots
	for _, f := range files {
		if f.IsFinished(&noLots) {
			finished = append(finished, f)
		} else {
			others = append(others, f)
		}
	}
	return finished, others
}
