package export

// This file has the work that looks at every file of the lake. It streams, and rests so much that it takes about a hundredth
// of a processor.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

const (
	// checkEvery is how often the exporter begins to check the lake's metadata, and that its files exist. A small lake is
	// checked sooner: after checkPausePerFile for each file, or checkPauseFactor times as long as the check has taken.
	checkEvery        = 10 * time.Minute
	checkPausePerFile = 100 * time.Millisecond
	checkPauseFactor  = 200
	// damagesNamed bounds how many damaged files of a table a check names.
	damagesNamed = 10
	// After restFiles files, a check or a sweep rests for restPerFile each.
	restFiles   = 256
	restPerFile = 3 * time.Millisecond
)

// keepWhole checks the lake and removes its unreferenced files, until ctx ends.
func (x *Exporter) keepWhole(ctx context.Context) {
	var swept, due time.Time
	for {
		if time.Now().After(due) || x.obstacles.damage() != "" { // the status should soon show a file that was put back
			began, rests, files := time.Now(), x.rests(ctx), 0
			err := x.check(ctx, func() {
				files++
				rests()
			})
			if err != nil && ctx.Err() == nil {
				x.metrics.upkeepFailures.Inc()
				x.Log.Error("the lake has failed its check", "error", err)
			}
			due = began.Add(min(max(time.Duration(files)*checkPausePerFile, checkPauseFactor*time.Since(began)), checkEvery))
		}
		if !sleep.For(ctx, compactEvery) {
			return
		}
		if time.Since(swept) < x.Keep/4 || errors.Is(x.Lake.CheckLive(ctx), warehouse.ErrMoved) { // the export reports it
			continue
		}
		swept = time.Now()
		for _, t := range tables.All {
			if err := x.sweep(ctx, t, time.Now()); err != nil && ctx.Err() == nil {
				x.metrics.upkeepFailures.Inc()
				x.Log.Warn("a table's unreferenced files were not removed", "table", t.Name, "error", err)
			}
		}
	}
}

// rests returns the function to call for each file.
func (x *Exporter) rests(ctx context.Context) func() {
	files := 0
	return func() {
		files++
		if files%restFiles == 0 {
			sleep.For(ctx, restFiles*restPerFile)
		}
	}
}

// Check verifies the lake's metadata and checkpoints, and the existence and size of each data file. The error names the damaged
// ones and wraps warehouse.ErrDamaged.
func (x *Exporter) Check(ctx context.Context) error { return x.check(ctx, func() {}) }

func (x *Exporter) check(ctx context.Context, pause func()) (failed error) {
	for _, t := range tables.All {
		failed = errors.Join(failed, x.checkTable(ctx, t, pause))
	}
	return warehouse.WithRemedy(errors.Join(failed, x.checkCheckpoints(ctx)))
}

// finding is the damage that a check has found in a table.
type finding struct {
	files    []warehouse.FileDamage // the newest damagedFilesMax
	count    int                    // of all damaged data files
	named    error                  // the first of them
	metadata error
}

// checkTable notes a table's damage, and names it in its error. After another error the earlier finding stands.
func (x *Exporter) checkTable(ctx context.Context, t *tables.Table, pause func()) error {
	began := time.Now()
	found, err := x.examine(ctx, t, pause)
	mayBeSwept := time.Since(began) >= orphanAge
	if mayBeSwept && (found.count > 0 || found.metadata != nil) { // another exporter may have removed files that were replaced meanwhile
		found, err = x.examine(ctx, t, func() {})
	}
	if err != nil {
		return fmt.Errorf("look for the files of table %s: %w", t.Name, err)
	}
	x.obstacles.noteFinding(t, found)
	x.showObstacles()
	if found.count > damagesNamed {
		return errors.Join(found.metadata, found.named, fmt.Errorf("%d more files of table %s are damaged", found.count-damagesNamed, t.Name))
	}
	return errors.Join(found.metadata, found.named)
}

func (x *Exporter) examine(ctx context.Context, t *tables.Table, pause func()) (found finding, err error) {
	err = x.bounded(ctx, func(ctx context.Context) error {
		loaded, err := x.Lake.CheckHead(ctx, t)
		if err != nil {
			return err
		}
		lacksLast := t == tables.TermsTable && loaded == nil
		if lacksLast && x.Client == nil { // with shards, the next export makes it
			return x.Lake.CheckEnd(ctx, nil)
		}
		return x.Lake.EachDamaged(ctx, loaded, pause, func(f warehouse.File, d warehouse.Damage) {
			found.named = addFailure(found.named, found.count, d)
			found.count++
			found.files = append(found.files, warehouse.FileDamage{Damage: d, File: f})
			if len(found.files) > damagedFilesMax {
				slices.SortFunc(found.files, func(a, b warehouse.FileDamage) int { return cmp.Compare(b.File.First, a.File.First) })
				found.files = found.files[:damagedFilesMax]
			}
		})
	})
	if errors.Is(err, warehouse.ErrDamaged) {
		found.metadata, err = err, nil
	}
	return found, err
}

// checkHeads notes the damage that keeps a table from taking commits.
func (x *Exporter) checkHeads(ctx context.Context) {
	for _, t := range tables.All {
		err := x.bounded(ctx, func(ctx context.Context) error {
			_, err := x.Lake.CheckHead(ctx, t)
			return err
		})
		if errors.Is(err, warehouse.ErrDamaged) {
			x.obstacles.noteFinding(t, finding{metadata: err})
		} else if err != nil { // the export reports it
			return
		}
	}
}

func (x *Exporter) checkCheckpoints(ctx context.Context) error {
	if x.Checkpoints == nil {
		return nil
	}
	err := x.bounded(ctx, x.Checkpoints.Check)
	if err == nil || errors.As(err, new(warehouse.Damage)) {
		x.obstacles.noteCheckpoint(err)
		x.showObstacles()
	}
	return err
}

// orphans are the unreferenced files of each table, with the time when each was first
// found.
type orphans map[*tables.Table]map[string]time.Time

// sweep removes files that it has seen unreferenced for Keep, and at least for orphanAge. A file's own date protects
// no commit in flight, because the wall clock may jump ahead.
func (x *Exporter) sweep(ctx context.Context, t *tables.Table, now time.Time) error {
	if x.obstacles.hasDamageIn(t) { // an orphan may have the only copy of some rows
		return nil
	}
	loaded, err := x.Lake.CheckHead(ctx, t)
	if loaded == nil || err != nil {
		return err
	}
	began, pause := time.Now(), x.rests(ctx)
	if x.obstacles.waiting() != nil {
		pause = func() {}
	}
	found, err := warehouse.OrphansPaced(ctx, loaded, min(orphanAge, x.Keep), pause)
	if err != nil {
		return err
	}
	before, since := x.orphans[t], make(map[string]time.Time, len(found))
	var due []string
	for _, name := range found {
		first, known := before[name]
		if !known {
			first = now.Add(time.Since(began).Truncate(time.Second)) // it may have appeared during the search
		}
		if known && now.Sub(first) >= max(x.Keep, orphanAge) {
			due = append(due, name)
			continue
		}
		since[name] = first
	}
	if err := x.removeOrphans(ctx, t, loaded, due); err != nil {
		return err
	}
	if x.orphans == nil {
		x.orphans = make(orphans)
	}
	x.orphans[t] = since
	if len(due) > 0 {
		x.Log.Info("removed files that nothing refers to", "table", t.Name, "files", len(due))
	}
	return nil
}

// orphansAtOnce is how many files are removed after one look at the table.
const orphansAtOnce = 256

// removeOrphans stops if the table has been damaged or repaired since searched was loaded: a repair may take orphans back.
func (x *Exporter) removeOrphans(ctx context.Context, t *tables.Table, searched *table.Table, names []string) error {
	for some := range slices.Chunk(names, orphansAtOnce) {
		loaded, err := x.Lake.Table(ctx, t)
		if err != nil {
			return err
		}
		if loaded == nil || x.obstacles.hasDamageIn(t) || warehouse.LastRepair(loaded) != warehouse.LastRepair(searched) {
			return errors.New("the table has needed a repair meanwhile")
		}
		for _, name := range some {
			if err := x.Lake.Remove(ctx, name); err != nil {
				return err
			}
		}
	}
	return nil
}
