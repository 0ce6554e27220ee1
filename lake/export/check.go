package export

// This file has the work that looks at every file of the lake. It streams, and rests so much that it takes about a hundredth
// of a processor.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

const (
	// checkEvery is how often the exporter begins to check that the lake's files exist.
	checkEvery = 10 * time.Minute
	// damagesNamed bounds how many damaged files of a table a check names.
	damagesNamed = 10
	// After restFiles files, a check or a sweep rests for restPerFile each.
	restFiles   = 256
	restPerFile = 3 * time.Millisecond
)

// keepWhole checks the lake and removes its unreferenced files, until ctx ends.
func (x *Exporter) keepWhole(ctx context.Context) {
	var swept, checked time.Time
	for {
		if time.Since(checked) >= checkEvery || x.damaged.Load() > 0 { // the status should soon show a repair
			checked = time.Now()
			if err := x.check(ctx, x.rests(ctx)); err != nil && ctx.Err() == nil {
				x.metrics.upkeepFailures.Inc()
				x.Log.Error("queries fail or lack rows", "error", err)
			}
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

// Check verifies the existence and size of each data file. The error names the damaged ones
// and wraps warehouse.ErrDamaged.
func (x *Exporter) Check(ctx context.Context) error { return x.check(ctx, func() {}) }

func (x *Exporter) check(ctx context.Context, pause func()) error {
	total, damaged := 0, error(nil)
	for _, t := range tables.All {
		began := time.Now()
		found, named, err := x.checkTable(ctx, t, pause)
		mayBeSwept := time.Since(began) >= orphanAge
		if mayBeSwept && (found > 0 || err != nil) { // another exporter may have removed files that were replaced meanwhile
			found, named, err = x.checkTable(ctx, t, func() {})
		}
		if err != nil && !errors.Is(err, warehouse.ErrDamaged) {
			return errors.Join(damaged, fmt.Errorf("look for the files of table %s: %w", t.Name, err))
		}
		if err != nil { // a manifest
			found, named = found+1, errors.Join(named, err)
		}
		total, damaged = total+found, errors.Join(damaged, named)
	}
	x.damage.Store(new(firstLine(damaged)))
	x.damaged.Store(int64(total))
	x.showObstacles()
	if damaged != nil {
		damaged = fmt.Errorf("%w:\n%w", warehouse.ErrDamaged, damaged)
	}
	return damaged
}

// checkTable returns the number of a table's damaged files, and names the first of them.
func (x *Exporter) checkTable(ctx context.Context, t *tables.Table, pause func()) (found int, named, err error) {
	err = x.bounded(ctx, func(ctx context.Context) error {
		loaded, err := x.Lake.Table(ctx, t)
		if err != nil {
			return err
		}
		return x.Lake.EachDamaged(ctx, loaded, pause, func(_ warehouse.File, d warehouse.Damage) {
			named = addFailure(named, found, d)
			found++
		})
	})
	if found > damagesNamed {
		named = errors.Join(named, fmt.Errorf("%d more files of table %s are damaged", found-damagesNamed, t.Name))
	}
	return found, named, err
}

// orphans are the unreferenced files of each table, with the time when each was first
// found.
type orphans map[*tables.Table]map[string]time.Time

// sweep removes files that it has seen unreferenced for Keep, and at least for orphanAge. A file's own date protects
// no commit in flight, because the wall clock may jump ahead.
func (x *Exporter) sweep(ctx context.Context, t *tables.Table, now time.Time) error {
	loaded, err := x.Lake.Table(ctx, t)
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
	before, since, removed := x.orphans[t], make(map[string]time.Time, len(found)), 0
	for _, name := range found {
		first, known := before[name]
		if !known {
			first = now.Add(time.Since(began).Truncate(time.Second)) // it may have appeared during the search
		}
		if known && now.Sub(first) >= max(x.Keep, orphanAge) {
			if err := x.Lake.Remove(ctx, name); err != nil {
				return err
			}
			removed++
			continue
		}
		since[name] = first
	}
	if x.orphans == nil {
		x.orphans = make(orphans)
	}
	x.orphans[t] = since
	if removed > 0 {
		x.Log.Info("removed files that nothing refers to", "table", t.Name, "files", removed)
	}
	return nil
}
