package export

// Upkeep costs what has changed, not what the lake has. Each table has cursors, before which nothing is left to do. They
// pass over the whole table once after a start.

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/internal/space"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

const (
	// plannedFilesMax bounds the files among which upkeep picks its next work.
	plannedFilesMax = 1 << 12
	forever         = time.Duration(math.MaxInt64)
)

// keepCompact finishes rows, merges files and removes old snapshots, until ctx ends.
func (x *Exporter) keepCompact(ctx context.Context) {
	tick := time.NewTicker(compactEvery)
	defer tick.Stop()
	for _, t := range tables.All { // a start believes the clock, or an exporter that restarts often would expire nothing
		x.noted[t] = time.Now().Add(-statesKept)
		_ = x.retried(ctx, t, x.guard) // or else the first expiry does it, and reports the error
	}
	for {
		if x.Lake.CheckLive(ctx) == nil { // otherwise the export reports it
			x.recheckDamaged(ctx)
			x.migrate(ctx)
			x.keepFinished(ctx, compactEvery)
		}
		x.obstacles.endRound()
		x.showObstacles()
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if errors.Is(x.Lake.CheckLive(ctx), warehouse.ErrMoved) { // the export reports it
			continue
		}
		for _, t := range tables.All {
			err := x.tidy(ctx, t)
			if err != nil && ctx.Err() == nil {
				x.metrics.upkeepFailures.Inc()
				x.Log.Warn("a table was not compacted", "table", t.Name, "error", err)
			}
		}
	}
}

func (x *Exporter) guard(ctx context.Context, loaded *table.Table) error {
	_, err := x.Lake.Guard(ctx, loaded)
	return err
}

// tidy compacts a table and expires its old snapshots. It expires them even if compaction fails, because a
// damaged file makes every compaction return an error. It begins no merge after compactEvery, or a table whose files
// keep coming would hold up all expiries and other tables.
func (x *Exporter) tidy(ctx context.Context, t *tables.Table) error {
	shapeErr := errors.Join(x.addColumns(ctx, t, false), x.splitManifests(ctx, t))
	_, err := x.compactFor(ctx, t, compactEvery)
	if !x.IsStandby() { // two would copy the same files
		err = errors.Join(err, x.joinDays(ctx, t, compactEvery))
	}
	return errors.Join(shapeErr, err, x.expire(ctx, t))
}

func (x *Exporter) splitManifests(ctx context.Context, t *tables.Table) error {
	_, index, err := x.list(ctx, t)
	if err != nil || !index.NeedsSplit() {
		return err
	}
	x.Log.Info("splitting large manifests", "table", t.Name)
	return x.retried(ctx, t, func(ctx context.Context, loaded *table.Table) error {
		_, err := x.Lake.SplitManifests(ctx, loaded)
		return err
	})
}

// loadNow loads a table, unless the storage stalls.
func (x *Exporter) loadNow(ctx context.Context, t *tables.Table) (loaded *table.Table, err error) {
	err = x.bounded(ctx, func(ctx context.Context) (err error) {
		loaded, err = x.Lake.Table(ctx, t)
		return err
	})
	return loaded, err
}

// list loads a table, and returns it with its index. The table is nil if it does not exist.
func (x *Exporter) list(ctx context.Context, t *tables.Table) (loaded *table.Table, index warehouse.Index, err error) {
	err = x.bounded(ctx, func(ctx context.Context) (err error) {
		if loaded, err = x.Lake.Table(ctx, t); loaded == nil || err != nil {
			return err
		}
		index, err = x.listers[t].Index(ctx, loaded)
		return err
	})
	if loaded != nil && err == nil {
		x.cursors.follow(t, loaded)
	}
	return loaded, index, err
}

// cursor says where the upkeep of a table goes on, by global sequence numbers.
type cursor struct {
	merged uint64 // no file that begins earlier will be merged; see compactFor
	joined uint64 // the days of all files that end earlier are joined; see joinDays

	table   string // the UUID and the end of the table that they are about
	through uint64
}

// cursors is safe for concurrent use.
type cursors struct {
	mu      sync.Mutex
	byTable map[*tables.Table]cursor
}

func (c *cursors) get(t *tables.Table) cursor {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byTable[t]
}

func (c *cursors) change(t *tables.Table, change func(*cursor)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byTable == nil {
		c.byTable = make(map[*tables.Table]cursor)
	}
	at := c.byTable[t]
	change(&at)
	c.byTable[t] = at
}

// set moves the cursors, unless the table has been replaced since get.
func (c *cursors) set(t *tables.Table, to cursor) {
	c.change(t, func(at *cursor) {
		if at.table == to.table && at.through >= to.through {
			at.merged, at.joined = to.merged, to.joined
		}
	})
}

// rewind makes upkeep look at a file again.
func (c *cursors) rewind(f warehouse.File) {
	c.change(f.Table(), func(at *cursor) { at.merged, at.joined = min(at.merged, f.First), min(at.joined, f.First) })
}

// follow begins anew if a table was replaced, or has lost rows.
func (c *cursors) follow(t *tables.Table, loaded *table.Table) {
	id := loaded.Metadata().TableUUID().String()
	through, _ := warehouse.Through(loaded) // the export reports the error
	c.change(t, func(at *cursor) {
		if at.table != id || through < at.through {
			*at = cursor{table: id}
		}
		at.through = through
	})
}

// askRoom returns an error unless upkeep may write so many bytes to the lake. A replaced file frees its room only after Keep.
func (x *Exporter) askRoom(bytes int64) error {
	disk, isLocal := x.disk(x.Lake.Root())
	if !isLocal {
		return nil
	}
	err := disk.Ask(bytes)
	if err != nil {
		x.obstacles.noteNoRoom(err)
		x.showObstacles()
	}
	return err
}

// damagedFilesMax bounds the damaged files that the exporter remembers. It keeps the newest, whose records the shards are most
// likely to have, and finds the others again.
const damagedFilesMax = 100

// obstacles is the lake's damage, and what else holds upkeep up. It is safe for concurrent use.
type obstacles struct {
	mu                sync.Mutex
	noRoom, lastRound error // a refusal in this round of upkeep, and in the one before
	damaged           map[string]damagedFile
	findings          map[*tables.Table]finding
	checkpoint        error  // a Damage
	earlier           string // what an earlier exporter has found, until that is checked again
	unmended          error  // why the last repair has failed
	unreadable        error  // why the scrub is held up
}

type damagedFile struct {
	warehouse.File
	damage warehouse.Damage
	next   time.Time // when it is read again
}

func (o *obstacles) noteNoRoom(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.noRoom = err
}

func (o *obstacles) endRound() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.noRoom, o.lastRound = nil, o.noRoom
}

// waiting returns why upkeep waits for room, or nil.
func (o *obstacles) waiting() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.noRoom != nil {
		return o.noRoom
	}
	return o.lastRound
}

// noteDamage remembers a file if an error says that it is damaged. The larger it is, the later it is read again.
func (o *obstacles) noteDamage(f warehouse.File, err error) {
	damage, isDamage := errors.AsType[warehouse.Damage](err)
	o.mu.Lock()
	defer o.mu.Unlock()
	if !isDamage {
		return
	}
	if o.damaged == nil {
		o.damaged = make(map[string]damagedFile)
	}
	o.damaged[f.Path] = damagedFile{f, damage, time.Now().Add(time.Duration(f.Bytes/compactedBytesMax) * compactEvery)}
	if len(o.damaged) > damagedFilesMax {
		delete(o.damaged, slices.MinFunc(slices.Collect(maps.Values(o.damaged)), func(a, b damagedFile) int { return cmp.Compare(a.First, b.First) }).Path)
	}
}

func (o *obstacles) forget(path string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.damaged, path)
}

// damagedFiles returns them in the order of their paths.
func (o *obstacles) damagedFiles() []damagedFile {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.SortedFunc(maps.Values(o.damaged), func(a, b damagedFile) int { return strings.Compare(a.Path, b.Path) })
}

// showObstacles sets the metrics.
func (x *Exporter) showObstacles() {
	damaged := x.obstacles.countDamaged()
	if cause := x.unfinishable.Load(); cause != nil && errors.As(*cause, new(warehouse.Damage)) {
		damaged = max(damaged, 1)
	}
	x.metrics.damaged.Set(float64(damaged))
	waits := 0.0
	if errors.Is(x.obstacles.waiting(), space.ErrNoRoom) {
		waits = 1
	}
	x.metrics.waitsForRoom.Set(waits)
}

// recheckDamaged forgets the damaged files that were put back, or have left the lake.
func (x *Exporter) recheckDamaged(ctx context.Context) {
	for _, f := range x.obstacles.damagedFiles() {
		if time.Now().Before(f.next) {
			continue
		}
		if x.stillHas(ctx, f.Table(), []warehouse.File{f.File}) {
			_, opened, err := x.openInput(ctx, f.File)
			if err != nil {
				continue
			}
			_ = opened.Close() // it was only read
		}
		x.obstacles.forget(f.Path)
		x.cursors.change(f.Table(), func(at *cursor) { at.merged, at.joined = 0, 0 })
	}
}

// stillHas is false if another writer is known to have replaced one of some files.
func (x *Exporter) stillHas(ctx context.Context, t *tables.Table, group []warehouse.File) bool {
	_, index, err := x.list(ctx, t)
	if err != nil {
		return true
	}
	for _, sought := range group {
		found := false
		for f, err := range index.Each(ctx, func(f *warehouse.File) bool { return !found && f.Overlaps(sought.First, sought.First) }) {
			found = err != nil || f.Path == sought.Path
		}
		if !found {
			return false
		}
	}
	return true
}
