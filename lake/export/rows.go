package export

// The rows of a user's engine are finished: they have the derived columns of package tables. An export writes them so.
// This file also finishes the files that are not: those of earlier releases, and those from before a late lot.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/apache/iceberg-go/table"
	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lake/internal/derive"
	"github.com/countinghouse/countinghouse/lake/internal/space"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

const (
	// A commit replaces at most finishedFilesMax files, and takes no further one after commitEvery.
	finishedFilesMax = 64
	commitEvery      = 10 * time.Second
	// A file of aloneBytes or more gets a commit of its own, because the others must be committed soon. See commitWithin.
	aloneBytes = 2 * compactedBytesMax
	// derivedRowBytes is about what finishing adds to a row.
	derivedRowBytes = 128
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
	terms, err := x.listers[tables.TermsTable].Index(ctx, last)
	if err != nil {
		return err
	}
	names, err := x.Lake.Index(ctx, tables.OrderNames, x.listers[tables.OrderNames])
	if err != nil {
		return err
	}
	var r warehouse.LotsReader
	if err := r.Update(ctx, complete, terms.Manifests, names.Manifests, x.Lake.OpenFile); err != nil {
		return err
	}
	x.lots = &r.Lots
	return nil
}

// FinishRows finishes all rows that the lake of a user's engine has. It needs no shards. A file that cannot be finished
// does not hold up the others, and the error names it. It must not be called concurrently with Run or Once.
func (x *Exporter) FinishRows(ctx context.Context) error {
	x.migrate(ctx)
	return x.finishRows(ctx, &x.view, forever)
}

// RepairRows is FinishRows. It also computes the derived columns of finished rows again, and rewrites the files in which one differs.
func (x *Exporter) RepairRows(ctx context.Context) error {
	x.migrate(ctx)
	view := &derive.View{Lake: x.Lake, Listers: x.listers, FromNotes: true}
	defer view.Close()
	failed := x.markWrong(ctx, view)
	for _, t := range tables.All { // no exporter runs beside such a lake
		failed = errors.Join(failed, x.splitManifests(ctx, t))
	}
	if failed != nil {
		return failed
	}
	return x.finishRows(ctx, view, forever)
}

// markWrong makes the files with a wrong derived column due.
func (x *Exporter) markWrong(ctx context.Context, view *derive.View) error {
	foreign, err := x.refresh(ctx, view)
	if err != nil || !foreign {
		return err
	}
	logged := time.Now()
	for _, t := range tables.All {
		checked := 0
		for f, err := range view.Files(ctx, t) {
			if err == nil && view.IsFinished(&f) {
				err = view.Check(ctx, t, f)
			}
			if errors.Is(err, tables.ErrDerived) {
				view.MarkWrong(f)
			} else if err != nil {
				return err
			}
			checked++
			if time.Since(logged) >= commitEvery {
				logged = time.Now()
				x.Log.Info("checking finished rows", "table", t.Name, "files", checked, "of", view.Count(t))
			}
		}
	}
	return nil
}

// keepFinished finishes rows for some time. It logs errors: the records are whole in any case, and the next call goes on.
func (x *Exporter) keepFinished(ctx context.Context, limit time.Duration) {
	if x.IsStandby() { // two would rewrite the same files
		return
	}
	err := x.finishRows(ctx, &x.view, limit)
	if ctx.Err() != nil {
		return
	}
	x.unfinishable.Store(nil)
	if err == nil {
		return
	}
	_, isDamage := errors.AsType[warehouse.Damage](err)
	if isDamage || x.unfinished.Load() > 0 {
		x.unfinishable.Store(&err)
	}
	x.metrics.upkeepFailures.Inc()
	x.Log.Warn("some rows were not finished: queries are slower, and other engines see nulls in them", "error", err)
}

// finishRows begins no commit's work after limit.
func (x *Exporter) finishRows(ctx context.Context, view *derive.View, limit time.Duration) error {
	defer view.Close()
	began := time.Now()
	var failed error
	skipped := make(map[string]bool) // the files that have failed
	for {
		foreign, err := x.refresh(ctx, view)
		if err != nil || !foreign {
			return errors.Join(failed, err)
		}
		tried := false
		for _, t := range slices.Backward(tables.All) { // terms first: the lots are read from there
			files, err := view.Due(ctx, t, skipped, plannedFilesMax)
			if err == nil && len(files) == 0 {
				err = x.noteLotsChecked(ctx, view, t)
			}
			if err != nil {
				return errors.Join(failed, err)
			}
			for len(files) > 0 {
				if time.Since(began) >= limit || ctx.Err() != nil {
					return errors.Join(failed, ctx.Err())
				}
				taken, err := x.finishSome(ctx, view, t, files)
				if errors.Is(err, space.ErrNoRoom) {
					return errors.Join(err, failed)
				}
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

// refresh refreshes the view, gives all tables their columns, and counts the unfinished rows. It reports whether a user's
// engine has written the records.
func (x *Exporter) refresh(ctx context.Context, view *derive.View) (foreign bool, err error) {
	viewErr := x.bounded(ctx, func(ctx context.Context) (err error) {
		foreign, err = view.Refresh(ctx)
		return err
	})
	if foreign { // also without the lots
		rows, err := view.Unfinished(ctx)
		if err != nil {
			return false, errors.Join(viewErr, err)
		}
		x.setUnfinished(rows)
	}
	if viewErr != nil {
		return false, viewErr
	}
	for _, t := range tables.All {
		if err := x.addColumns(ctx, t, foreign); err != nil {
			return false, err
		}
	}
	return foreign, nil
}

// noteLotsChecked tells all readers that the files which the view has examined need no late lot.
func (x *Exporter) noteLotsChecked(ctx context.Context, view *derive.View, t *tables.Table) error {
	if !view.HasExamined(t) {
		return nil
	}
	return x.retried(ctx, t, func(ctx context.Context, loaded *table.Table) error { return view.NoteExamined(ctx, t, loaded) })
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
	var old []warehouse.File
	var made written
	defer x.discard(ctx, &made)
	for _, f := range files[:min(len(files), finishedFilesMax)] {
		if len(old) > 0 && f.Bytes >= aloneBytes {
			break
		}
		var own written
		err := x.finishFile(ctx, view, &assembly{x: x, t: t, loaded: loaded, pause: pause}, f, &own)
		if err != nil {
			x.discard(ctx, &own)
			if taken == 0 {
				return 1, err
			}
			break // the next call begins with this file
		}
		if len(own.files) > 0 {
			old = append(old, f)
			made.join(own)
		}
		taken++
		if time.Since(began) >= commitEvery {
			break
		}
	}
	if len(old) == 0 {
		return taken, nil
	}
	return taken, x.commitFinished(ctx, view, t, old, &made)
}

var errNewer = errors.New("it has a column that this release does not know, which a rewrite would drop: upgrade the exporter")

// finishFile writes a file's rows again, finished. It writes nothing if the file turns out to have no row that lacks a lot.
func (x *Exporter) finishFile(ctx context.Context, view *derive.View, out *assembly, f warehouse.File, made *written) error {
	defer out.close()
	needed, err := view.Examine(ctx, f)
	out.pause()
	if err != nil || !needed {
		return err
	}
	if f.IsNewer() {
		return fmt.Errorf("%s: %w", f.Path, errNewer)
	}
	if err := x.askRoom(f.Bytes + f.Rows*derivedRowBytes); err != nil {
		return err
	}
	if err := view.Finish(ctx, out.t, f, out.pause, func(part *parquet.File) error { return out.add(ctx, part) }); err != nil {
		return err
	}
	return out.store(ctx, daysOf(f), "finished-", made)
}

func isSameTable(a, b *table.Table) bool { return a.Metadata().TableUUID() == b.Metadata().TableUUID() }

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
		if view.IsBehindLots(loaded) {
			return errors.New("another exporter knows later lots: the rows are finished again")
		}
		return made.offer(ctx, func(ctx context.Context) error {
			_, err := x.Lake.Overwrite(ctx, loaded, old, made.files)
			return err
		})
	})
	if err != nil {
		return err
	}
	rows := int64(0)
	for _, f := range made.files {
		x.cursors.rewind(f)
		if view.IsFinished(&f) {
			rows += f.Rows
		}
	}
	if rows == 0 { // another round would do the same
		return errors.New("the manifests do not show which files are finished: remove the table's properties write.metadata.metrics.*")
	}
	x.setUnfinished(max(x.unfinished.Load()-rows, 0))
	x.Log.Info("finished rows", "table", t.Name, "rows", rows, "left", x.unfinished.Load())
	return nil
}

// byFinish splits files into those with the derived columns, and the others. A merge of both kinds would drop the columns.
func byFinish(files []warehouse.File) (finished, others []warehouse.File) {
	for _, f := range files {
		if f.HasDerived() {
			finished = append(finished, f)
		} else {
			others = append(others, f)
		}
	}
	return finished, others
}
