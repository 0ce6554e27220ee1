package query

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/parquet-go/parquet-go"
	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/exchange/streams"
	"github.com/countinghouse/countinghouse/internal/recovery/history/lineage"
	"github.com/countinghouse/countinghouse/lake/history"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

const (
	// liveBatchRecords bounds how many records from the shards go to one file.
	liveBatchRecords = 1 << 20
	// lakeFor is how long the engine uses the lake's files before it checks whether a
	// compaction has replaced some. Replaced files stay much longer.
	lakeFor = 5 * time.Minute
	// remoteFor is how long the engine caches the state of a remote lake. Newer records come from
	// the shards.
	remoteFor = 5 * time.Second
)

// cut is a consistent view of all tables at one global sequence number. It does not
// change.
type cut struct {
	complete uint64 // rows up to this number come from the lake, later ones from the shards
	through  uint64
	loaded   time.Time // when the list of the lake's files was loaded
	lake     map[*tables.Table][]warehouse.File
	live     []*ownFile
	money    map[*tables.Table]int // decimals of the stored sums of money
	wide     map[*tables.Table]bool
	facts    *facts
	days     settledDays
	users    int // connections, sessions and the engine itself; guarded by the engine's mutex
}

// lakeState is what was last loaded from the lake.
type lakeState struct {
	metadata string // metadata of the table that is committed last; changes with every export
	loaded   time.Time
	checked  time.Time // when metadata was last confirmed as the newest
	complete uint64
	last     string // identifies the last record up to which the lake is complete
	id       string
	history  lineage.Name
	files    map[*tables.Table][]warehouse.File // oldest first
	money    map[*tables.Table]int              // of the tables that have files
	wide     map[*tables.Table]bool             // see warehouse.IsWide
	facts    *facts
	read     map[string]*facts // of the files that learn had to read, by URL
}

// live holds what was read from the shards.
type live struct {
	follower *history.Follower
	after    uint64 // the lake's end at the last refresh; files hold all later records
	lake     string // the id of the lake that the follower has checked
	batch    tables.Batch
	files    []*ownFile
	made     int
	money    int
	facts    *facts // of all that the follower has yielded
}

// ownFile is a file that the engine has written, with rows of one table from the shards.
// The engine's mutex guards users and old.
type ownFile struct {
	table *tables.Table
	path  string
	bytes int64
	last  uint64 // global sequence number of the last row that it may have
	users int    // number of cuts that include it
	old   bool   // no new cut will include it
}

// take returns the newest cut, which the caller must release. If another caller is
// already looking for new records, take waits for it, or until ctx ends. If that caller
// fails, take fails with the same error: an attempt at a shard that is down takes long,
// and callers would otherwise make theirs one after another.
func (e *Engine) take(ctx context.Context) (*cut, error) {
	earlier := e.failure.Load()
	select {
	case e.refreshing <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	defer func() { <-e.refreshing }()
	if failure := e.failure.Load(); failure != earlier {
		return nil, *failure
	}
	if err := e.refresh(ctx); err != nil {
		if ctx.Err() == nil { // a caller that gives up must not fail the others
			e.failure.Store(&err)
		}
		return nil, err
	}
	next := &cut{complete: e.lake.complete, through: e.lake.complete, loaded: e.lake.loaded, lake: e.lake.files, wide: e.lake.wide,
		live: slices.Clone(e.live.files)}
	if e.live.follower != nil {
		next.through = e.live.follower.Through()
	}
	e.mu.Lock()
	now := e.now
	if now != nil && now.through == next.through && now.loaded.Equal(next.loaded) {
		now.users++
		e.mu.Unlock()
		return now, nil
	}
	e.mu.Unlock()
	e.describe(next)
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, f := range next.live {
		f.users++
	}
	if now != nil {
		e.drop(now)
	}
	next.users = 2 // the engine and the caller
	e.now = next
	return next, nil
}

// describe gives a new cut what is known of the lake and of the records after it.
func (e *Engine) describe(c *cut) {
	c.facts, c.money = newFacts(), make(map[*tables.Table]int)
	c.facts.add(e.lake.facts)
	c.facts.add(e.live.facts)
	c.days = c.facts.settledThrough(c.through)
	for _, t := range tables.All {
		money, stored := e.lake.money[t]
		if !stored {
			money = max(e.live.money, e.lake.money[tables.CashMovements])
		}
		c.money[t] = money
	}
}

func (e *Engine) release(c *cut) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.drop(c)
}

// drop ends one use of a cut, and removes files without users. The caller holds mu.
func (e *Engine) drop(c *cut) {
	if c.users--; c.users > 0 {
		return
	}
	for _, f := range c.live {
		f.users--
		e.removeUnused(f)
	}
}

// removeUnused removes a file if no cut needs it and none will. The caller holds mu.
func (e *Engine) removeUnused(f *ownFile) {
	if f.old && f.users == 0 {
		_ = os.Remove(f.path)
		e.files.Sub(float64(f.bytes))
	}
}

// retire excludes files from new cuts.
func (e *Engine) retire(old func(*ownFile) bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.live.files = slices.DeleteFunc(e.live.files, func(f *ownFile) bool {
		if f.old = old(f); f.old {
			e.removeUnused(f)
		}
		return f.old
	})
}

func (e *Engine) refresh(ctx context.Context) error {
	if err := e.refreshLake(ctx); err != nil {
		return fmt.Errorf("read the lake %s: %w", e.Lake.Root(), err)
	}
	if err := e.refreshLive(ctx); err != nil {
		return fmt.Errorf("read the shards: %w", err)
	}
	return nil
}

func (e *Engine) refreshLake(ctx context.Context) error {
	if e.Lake == nil {
		return nil
	}
	if e.remote && e.Client != nil && time.Since(e.lake.checked) < remoteFor {
		return nil
	}
	began := time.Now()
	last := tables.All[len(tables.All)-1]
	t, err := e.Lake.Table(ctx, last)
	if err != nil {
		return err
	}
	if t == nil { // the lake does not exist yet, or no longer
		e.lake = lakeState{}
		return nil
	}
	if t.MetadataLocation() == e.lake.metadata && warehouse.LakeID(t) == e.lake.id && time.Since(e.lake.loaded) < lakeFor {
		e.lake.checked = began
		return nil
	}
	state := lakeState{metadata: t.MetadataLocation(), loaded: time.Now(), checked: began}
	state.files, state.money = make(map[*tables.Table][]warehouse.File), make(map[*tables.Table]int)
	state.wide = make(map[*tables.Table]bool)
	now, loaded, err := e.Lake.Contents(ctx, t)
	if err != nil {
		return err
	}
	state.complete, state.last, state.id, state.history = now.Through, now.Last, now.ID, now.History
	files := make([][]warehouse.File, len(loaded))
	var listing errgroup.Group
	for i, table := range loaded {
		if table != nil {
			listing.Go(func() (err error) {
				files[i], err = warehouse.FilesOf(ctx, table)
				return err
			})
		}
	}
	if err := listing.Wait(); err != nil {
		return err
	}
	for i, table := range tables.All {
		if len(files[i]) == 0 {
			continue
		}
		slices.SortStableFunc(files[i], func(a, b warehouse.File) int { return cmp.Compare(a.First, b.First) })
		state.files[table], state.wide[table] = files[i], warehouse.IsWide(loaded[i])
		if state.money[table], err = warehouse.Money(loaded[i]); err != nil {
			return err
		}
	}
	if err := e.learn(ctx, &state); err != nil {
		return err
	}
	e.lake = state
	e.dropCopies()
	return nil
}

// localPath returns the path of a lake's root or file that DuckDB can read in place. It would take a '*', '?' or '[' for a pattern.
func localPath(location string) (string, bool) {
	path, local := warehouse.LocalPath(location)
	return path, local && !strings.ContainsAny(path, "*?[")
}

// terms is the lake's history.Terms.
func (e *Engine) terms(ctx context.Context, yield func(*record.Record) error) error {
	for _, f := range e.lake.files[tables.TermsTable] {
		if err := e.readRecords(ctx, tables.ReadTerms, &f, yield); err != nil {
			return err
		}
	}
	return nil
}

// refreshLive reads the records from the shards that are neither in the lake nor read
// yet.
func (e *Engine) refreshLive(ctx context.Context) error {
	if e.Client == nil {
		return nil
	}
	l := &e.live
	// After a rollback, the lake lacks records whose local copies were retired.
	if l.follower == nil || l.follower.Through() < e.lake.complete || e.lake.complete < l.after || e.lake.id != l.lake {
		follower, err := history.Resume(ctx, e.Client, e.lake.history, e.lake.complete, e.lake.last, e.terms)
		if err != nil {
			return err
		}
		l.follower, l.facts, l.lake = follower, newFacts(), e.lake.id
		e.retire(func(*ownFile) bool { return true })
	}
	e.retire(func(f *ownFile) bool { return f.last <= e.lake.complete })
	l.after = e.lake.complete
	began := time.Now()
	l.batch.Reset(l.follower.Through())
	var writing error
	_, err := l.follower.Read(ctx, func(t streams.Transactions) error {
		l.batch.Add(t.Records, t.Voids)
		for _, r := range t.Records[t.Voids:] {
			l.facts.addRecord(r)
		}
		if l.batch.Records < liveBatchRecords {
			return nil
		}
		e.Progress("reading the shards: %d records in %.0f s", l.batch.Through-e.lake.complete, time.Since(began).Seconds())
		writing = e.writeLive(ctx)
		return writing
	})
	if err != nil && writing == nil && ctx.Err() != nil {
		// The caller has given up. The next query goes on from here, or a long backlog would never be read.
		keeping, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		if l.batch.Records == 0 || e.writeLive(keeping) == nil {
			return err
		}
	}
	if err == nil {
		err = e.writeLive(ctx)
	}
	if err == nil {
		err = e.compactLive(ctx)
	}
	if err != nil {
		// Records that were yielded but not written would be missing. Begin again after
		// the lake.
		l.follower = nil
		e.retire(func(*ownFile) bool { return true })
	}
	return err
}

const (
	// Each query may add a small file to a table. Once a table has liveFilesMax of them,
	// they are compacted.
	liveFilesMax  = 32
	liveBytesMany = 16 << 20 // files of this size are no longer compacted
)

// compactLive compacts the small files of tables that have many.
func (e *Engine) compactLive(ctx context.Context) error {
	for _, t := range tables.All {
		var small []*ownFile
		for _, f := range e.live.files {
			if f.table == t && f.bytes < liveBytesMany {
				small = append(small, f)
			}
		}
		if len(small) < liveFilesMax {
			continue
		}
		if err := e.compactFiles(ctx, t, small); err != nil {
			return err
		}
	}
	return nil
}

func (e *Engine) compactFiles(ctx context.Context, t *tables.Table, small []*ownFile) error {
	money, err := e.live.follower.MoneyDecimals(ctx)
	if err != nil {
		return err
	}
	var inputs []*parquet.File
	last := uint64(0)
	for _, f := range small {
		b, err := os.ReadFile(f.path)
		if err != nil {
			return err
		}
		in, err := parquet.OpenFile(bytes.NewReader(b), int64(len(b)))
		if err != nil {
			return err
		}
		inputs, last = append(inputs, in), max(last, f.last)
	}
	err = e.addLive(t, last, func(w io.Writer) error {
		_, err := t.Merge(w, inputs, money)
		return err
	})
	if err == nil {
		e.retire(func(f *ownFile) bool { return slices.Contains(small, f) })
	}
	return err
}

// addLive writes a file with rows from the shards.
func (e *Engine) addLive(t *tables.Table, last uint64, write func(io.Writer) error) error {
	e.live.made++
	path := filepath.Join(e.dir, fmt.Sprintf("%s-%d.parquet", t.Name, e.live.made))
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	err = write(f)
	size, sizeErr := f.Seek(0, io.SeekEnd)
	if err := errors.Join(err, sizeErr, f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	e.live.files = append(e.live.files, &ownFile{table: t, path: path, bytes: size, last: last})
	e.files.Add(float64(size))
	return nil
}

// writeLive writes the batch, one file for each table that has rows in it.
func (e *Engine) writeLive(ctx context.Context) error {
	l := &e.live
	money, err := l.follower.MoneyDecimals(ctx)
	if err != nil {
		return err
	}
	l.money = money
	for _, t := range tables.All {
		if !l.batch.Has(t) {
			continue
		}
		groups, err := l.batch.Groups(t, 0, func(sym record.Symbol) (tables.Scale, error) { return l.follower.Scale(ctx, sym) })
		if err != nil {
			return err
		}
		err = e.addLive(t, l.batch.Through, func(w io.Writer) error {
			_, err := t.Write(w, groups, money)
			return err
		})
		if err != nil {
			return err
		}
	}
	l.batch.Reset(l.batch.Through)
	return nil
}
