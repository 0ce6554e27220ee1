package query

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/apache/iceberg-go/table"
	"github.com/parquet-go/parquet-go"
	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/lake/history"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/imports"
	"github.com/countinghouse/countinghouse/record/lineage"
	shardhistory "github.com/countinghouse/countinghouse/recorder/history"
)

const (
	// liveBatchRecords bounds how many records from the shards wait in memory for their file. The clusters share it.
	liveBatchRecords = 1 << 20
	// lakeFor is how long the engine uses the lake's files before it checks whether a
	// compaction has replaced some. Replaced files stay much longer.
	lakeFor = 5 * time.Minute
	// remoteFor is how long the engine caches the state of a remote lake. Newer records come from
	// the shards.
	remoteFor = 5 * time.Second
)

// cut is a consistent view of a cluster's tables at one global sequence number. It does not
// change.
type cut struct {
	of          *cluster
	history     lineage.Name
	lakeID      string
	complete    uint64 // rows up to this number come from the lake, later ones from the shards
	through     uint64
	hidesImport bool                               // its files have later rows, of an import that has not ended
	loaded      time.Time                          // when the list of the lake's files was loaded
	lake        map[*tables.Table]warehouse.Index  // of the tables that have files
	isLarge     bool                               // some table has more than fewFiles or fewRows
	few         map[*tables.Table][]warehouse.File // all files of the others
	live        []*ownFile
	money       map[*tables.Table]int // decimals of the stored sums of money
	wide        map[*tables.Table]bool
	facts       *facts
	lots        *lots
	ids         idShape
	memos       *memos
	days        settledDays
	form        string // equal in cuts whose views have the same columns and types
	script      script
	users       int // connections, sessions and the engine itself; guarded by the cluster's mutex
}

// lakeState is what was last loaded from the lake.
type lakeState struct {
	metadata string // metadata of the table that is committed last; changes with every export
	loaded   time.Time
	checked  time.Time // when metadata was last confirmed as the newest
	complete uint64
	imports  imports.Runs
	last     string // identifies the last record up to which the lake is complete
	id       string
	history  lineage.Name
	files    map[*tables.Table]warehouse.Index  // of the tables that have any
	isLarge  bool                               // see cut
	few      map[*tables.Table][]warehouse.File // oldest first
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
	facts    *facts       // of all that the follower has yielded
	imports  imports.Runs // of all records up to the follower's
}

// ownFile is a file that the engine has written, with rows of one table from the shards.
// The cluster's mutex guards users and old.
type ownFile struct {
	table *tables.Table
	path  string
	bytes int64
	sum   uint32 // its CRC32C
	// Its rows have global sequence numbers above after and up to last, and times from earliest to latest, in microseconds.
	after, last      uint64
	earliest, latest int64

	finished uint64 // its rows have the lots that were stated up to this global sequence number
	users    int    // number of cuts that include it
	old      bool   // no new cut will include it
}

// take returns the newest cut, which the caller must release. If another caller is
// already looking for new records, take waits for it, or until ctx ends. If that caller
// fails, take fails with the same error: an attempt at a shard that is down takes long,
// and callers would otherwise make theirs one after another.
func (cl *cluster) take(ctx context.Context) (*cut, error) {
	earlier := cl.failure.Load()
	select {
	case cl.refreshing <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	defer func() { <-cl.refreshing }()
	if failure := cl.failure.Load(); failure != earlier {
		return nil, *failure
	}
	if err := cl.refresh(ctx); err != nil {
		if ctx.Err() == nil { // a caller that gives up must not fail the others
			cl.failure.Store(&err)
		}
		return nil, err
	}
	next := &cut{of: cl, history: cl.history(), lakeID: cl.lake.id,
		complete: cl.lake.complete, through: cl.lake.complete, loaded: cl.lake.loaded, lake: cl.lake.files, wide: cl.lake.wide,
		isLarge: cl.lake.isLarge, few: cl.lake.few, live: slices.Clone(cl.live.files)}
	imports := cl.lake.imports
	if cl.live.follower != nil {
		next.through, imports = cl.live.follower.Through(), cl.live.imports
	}
	if imports.OpenAfter != 0 && !cl.engine.ShowsUnfinishedImports {
		next.endAt(imports.OpenAfter)
	}
	cl.mu.Lock()
	now := cl.now
	isSameEnd := now != nil && now.through == next.through && now.hidesImport == next.hidesImport && now.history == next.history
	if isSameEnd && now.loaded.Equal(next.loaded) && slices.Equal(now.live, next.live) {
		now.users++
		cl.mu.Unlock()
		return now, nil
	}
	cl.mu.Unlock()
	cl.describe(next)
	if err := cl.takeCensus(ctx, next); err != nil {
		return nil, fmt.Errorf("read the lake %s: %w", cl.Lake.Root(), err)
	}
	next.settleForm(now)
	next.inheritMemos(now)
	cl.mu.Lock()
	defer cl.mu.Unlock()
	for _, f := range next.live {
		f.users++
	}
	if now != nil {
		cl.drop(now)
	}
	next.users = 2 // the engine and the caller
	cl.now = next
	return next, nil
}

// endAt takes the records after a global sequence number out of a new cut.
func (c *cut) endAt(last uint64) {
	c.complete, c.through, c.hidesImport = min(c.complete, last), last, true
	c.live = slices.DeleteFunc(c.live, func(f *ownFile) bool { return c.complete == last || f.after >= last })
}

// describe gives a new cut what is known of the lake and of the records after it.
func (cl *cluster) describe(c *cut) {
	c.facts, c.money, c.lots = newFacts(), make(map[*tables.Table]int), cl.currentLots()
	cl.live.facts.forgetMilestones(cl.lake.complete)
	c.facts.add(cl.lake.facts)
	c.facts.add(cl.live.facts)
	if cl.entry != nil { // a cluster without instruments must not add decimals to the prices of the others
		c.facts.decimals = max(c.facts.decimals, 0)
	}
	c.days = c.facts.settledThrough(c.through)
	for _, t := range tables.All {
		money, stored := cl.lake.money[t]
		if !stored {
			money = max(cl.live.money, cl.lake.money[tables.CashMovements])
		}
		c.money[t] = money
	}
}

// hold adds a use to a cut that is in use.
func (c *cut) hold() {
	c.of.mu.Lock()
	defer c.of.mu.Unlock()
	c.users++
}

func (c *cut) release() {
	c.of.mu.Lock()
	defer c.of.mu.Unlock()
	c.of.drop(c)
}

// drop ends one use of a cut, and removes files without users. The caller holds mu.
func (cl *cluster) drop(c *cut) {
	if c.users--; c.users > 0 {
		return
	}
	for _, f := range c.live {
		f.users--
		cl.removeUnused(f)
	}
}

// removeUnused removes a file if no cut needs it and none will. The caller holds mu.
func (cl *cluster) removeUnused(f *ownFile) {
	if f.old && f.users == 0 {
		_ = os.Remove(f.path)
		cl.engine.files.Sub(float64(f.bytes))
	}
}

// retire excludes files from new cuts.
func (cl *cluster) retire(old func(*ownFile) bool) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	cl.live.files = slices.DeleteFunc(cl.live.files, func(f *ownFile) bool {
		if f.old = old(f); f.old {
			cl.removeUnused(f)
		}
		return f.old
	})
}

func (cl *cluster) refresh(ctx context.Context) error {
	if err := cl.open(ctx); err != nil {
		return err
	}
	cl.forgetDamaged()
	if err := cl.refreshLake(ctx); err != nil {
		return fmt.Errorf("read the lake %s: %w", cl.Lake.Root(), cl.noteDamage(err))
	}
	for {
		if err := cl.refreshLots(ctx); err != nil {
			return fmt.Errorf("read the lake %s: %w", cl.Lake.Root(), err)
		}
		if err := cl.refreshLive(ctx); err != nil {
			return fmt.Errorf("read the shards: %w", err)
		}
		if cl.confirmLots() {
			return nil
		}
	}
}

func (cl *cluster) refreshLake(ctx context.Context) error {
	if cl.Lake == nil {
		return nil
	}
	if cl.remote && cl.Client != nil && time.Since(cl.lake.checked) < remoteFor {
		return nil
	}
	began := time.Now()
	last := tables.All[len(tables.All)-1]
	t, err := cl.Lake.Table(ctx, last)
	if err != nil {
		return err
	}
	isKnown := t != nil && t.MetadataLocation() == cl.lake.metadata && warehouse.LakeID(t) == cl.lake.id
	if isKnown && time.Since(cl.lake.loaded) < lakeFor {
		cl.lake.checked = began
		return nil
	}
	if cl.Client == nil { // or else the shards have what the lake has lost, or refuse
		if err := cl.Lake.CheckEnd(ctx, t); err != nil {
			return err
		}
	}
	if t == nil { // the lake does not exist yet, or no longer
		cl.lake = lakeState{}
		return nil
	}
	state := lakeState{metadata: t.MetadataLocation(), loaded: time.Now(), checked: began}
	now, loaded, err := cl.Lake.Contents(ctx, t)
	if err != nil {
		return err
	}
	state.complete, state.last, state.id, state.history = now.Through, now.Last, now.ID, now.History
	state.imports = now.Imports
	if err := cl.list(ctx, &state, loaded); err != nil {
		return err
	}
	if err := cl.learn(ctx, &state, now); err != nil {
		return err
	}
	cl.dropCopies(ctx, &state)
	cl.lake = state
	return nil
}

// list sets what a state knows of the files of some tables, which are in the order of tables.All.
func (cl *cluster) list(ctx context.Context, state *lakeState, loaded []*table.Table) (err error) {
	indexes := make([]warehouse.Index, len(loaded))
	var listing errgroup.Group
	for i := range loaded {
		listing.Go(func() (err error) {
			indexes[i], err = cl.listers[i].Index(ctx, loaded[i])
			return err
		})
	}
	if err := listing.Wait(); err != nil {
		return err
	}
	state.files, state.few = make(map[*tables.Table]warehouse.Index), make(map[*tables.Table][]warehouse.File)
	state.money, state.wide = make(map[*tables.Table]int), make(map[*tables.Table]bool)
	for i, t := range tables.All {
		if len(indexes[i].Manifests) == 0 {
			continue
		}
		state.files[t], state.wide[t] = indexes[i], warehouse.IsWide(loaded[i])
		if state.money[t], err = warehouse.Money(loaded[i]); err != nil {
			return err
		}
		if cl.engine.isLarge(indexes[i]) {
			state.isLarge = true
		} else if state.few[t], err = indexes[i].Collect(ctx, nil); err != nil {
			return err
		}
	}
	return nil
}

// localPath returns the path of a lake's root or file that DuckDB can read in place. It would take a '*', '?' or '[' for a pattern.
func localPath(location string) (string, bool) {
	path, local := warehouse.LocalPath(location)
	return path, local && !strings.ContainsAny(path, "*?[")
}

// terms is the lake's history.Terms.
func (cl *cluster) terms(ctx context.Context, yield func(*record.Record) error) error {
	for f, err := range cl.lake.files[tables.TermsTable].Ascending(ctx, nil) {
		if err == nil {
			err = cl.readRecords(ctx, tables.ReadTerms, &f, yield)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// refreshLive reads the records from the shards that are neither in the lake nor read
// yet.
func (cl *cluster) refreshLive(ctx context.Context) error {
	if cl.Client == nil {
		return nil
	}
	l := &cl.live
	// After a rollback, the lake lacks records whose local copies were retired.
	if l.follower == nil || l.follower.Through() < cl.lake.complete || cl.lake.complete < l.after || cl.lake.id != l.lake {
		follower, err := history.Resume(ctx, cl.Client, cl.lake.history, cl.lake.complete, cl.lake.last, cl.terms)
		if err != nil {
			return err
		}
		l.follower, l.facts, l.lake, l.imports = follower, newFacts(), cl.lake.id, cl.lake.imports
		cl.retire(func(*ownFile) bool { return true })
	}
	cl.retire(func(f *ownFile) bool { return f.last <= cl.lake.complete })
	l.after = cl.lake.complete
	began := time.Now()
	l.batch.Reset(l.follower.Through())
	batchRecords := liveBatchRecords / max(1, len(cl.engine.clusters()))
	var writing error
	_, err := l.follower.Read(ctx, func(t shardhistory.Transactions) error {
		l.batch.Add(t.Records, t.Voids)
		if err := l.facts.addTransactions(t.Records[t.Voids:]); err != nil {
			return err
		}
		for _, r := range t.Records[t.Voids:] {
			l.facts.addRecord(r)
			l.imports.Learn(r)
			if r.IsNote() && r.Note().Topic == record.TopicTerms {
				cl.lots.now = nil
			}
		}
		if l.batch.Records < batchRecords {
			return nil
		}
		cl.engine.Progress("reading the shards: %d records in %.0f s", l.batch.Through-cl.lake.complete, time.Since(began).Seconds())
		writing = cl.writeLive(ctx)
		return writing
	})
	if err != nil && writing == nil && ctx.Err() != nil {
		// The caller has given up. The next query goes on from here, or a long backlog would never be read.
		keeping, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		if l.batch.Records == 0 || cl.writeLive(keeping) == nil {
			return err
		}
	}
	if err == nil {
		err = cl.writeLive(ctx)
	}
	if err == nil {
		err = cl.compactLive(ctx)
	}
	if err != nil {
		cl.dropLive() // records that were yielded but not written would be missing
	}
	return err
}

// dropLive makes the next refresh begin again after the lake.
func (cl *cluster) dropLive() {
	cl.live.follower = nil
	cl.retire(func(*ownFile) bool { return true })
}

const (
	// Each query may add a small file to a table. Once a table has liveFilesMax of them,
	// they are compacted.
	liveFilesMax  = 32
	liveBytesMany = 16 << 20 // files of this size are no longer compacted
)

// compactLive compacts the small files of tables that have many.
func (cl *cluster) compactLive(ctx context.Context) error {
	for _, t := range tables.All {
		var small []*ownFile
		for _, f := range cl.live.files {
			if f.table == t && f.bytes < liveBytesMany {
				small = append(small, f)
			}
		}
		if len(small) < liveFilesMax {
			continue
		}
		if err := cl.compactFiles(ctx, t, small); err != nil {
			return err
		}
	}
	return nil
}

func (cl *cluster) compactFiles(ctx context.Context, t *tables.Table, small []*ownFile) error {
	money, err := cl.live.follower.MoneyDecimals(ctx)
	if err != nil {
		return err
	}
	var inputs []*parquet.File
	merged := &ownFile{table: t, after: math.MaxUint64, earliest: math.MaxInt64, latest: math.MinInt64, finished: math.MaxUint64}
	for _, f := range small {
		b, err := f.read()
		if err != nil {
			return err
		}
		in, err := parquet.OpenFile(bytes.NewReader(b), int64(len(b)))
		if err != nil {
			return err
		}
		inputs = append(inputs, in)
		merged.after, merged.last, merged.finished = min(merged.after, f.after), max(merged.last, f.last), min(merged.finished, f.finished)
		merged.earliest, merged.latest = min(merged.earliest, f.earliest), max(merged.latest, f.latest)
	}
	err = cl.addLive(merged, func(w io.Writer) error {
		_, err := t.Merge(w, inputs, money)
		return err
	})
	if err == nil {
		cl.retire(func(f *ownFile) bool { return slices.Contains(small, f) })
	}
	return err
}

// addLive writes a file with rows from the shards, and sets its path and size.
func (cl *cluster) addLive(own *ownFile, write func(io.Writer) error) error {
	cl.live.made++
	path := fmt.Sprintf("%s%s-%d.parquet", cl.stem, own.table.Name, cl.live.made)
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	sum := crc32.New(record.Castagnoli)
	err = write(io.MultiWriter(f, sum))
	size, sizeErr := f.Seek(0, io.SeekEnd)
	if err := errors.Join(err, sizeErr, f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	own.path, own.bytes, own.sum = path, size, sum.Sum32()
	cl.engine.checked.Add(path)
	cl.live.files = append(cl.live.files, own)
	cl.engine.files.Add(float64(size))
	return nil
}

// writeLive writes the batch, one file for each table that has rows in it.
func (cl *cluster) writeLive(ctx context.Context) error {
	l := &cl.live
	money, err := l.follower.MoneyDecimals(ctx)
	if err != nil {
		return err
	}
	l.money = money
	finished := cl.finishLive()
	for _, t := range tables.All {
		if !l.batch.Has(t) {
			continue
		}
		groups, err := l.batch.Groups(t, 0, func(sym record.Symbol) (tables.Scale, error) { return l.follower.Scale(ctx, sym) })
		if err != nil {
			return err
		}
		own := &ownFile{table: t, after: l.batch.After, last: l.batch.Through, finished: finished}
		own.earliest, own.latest = timesOf(groups)
		err = cl.addLive(own, func(w io.Writer) error {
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

// timesOf bounds the column time of some rows.
func timesOf(groups []tables.Group) (earliest, latest int64) {
	earliest, latest = math.MaxInt64, math.MinInt64
	for _, g := range groups {
		for _, r := range g.Records {
			earliest, latest = min(earliest, r.Time), max(latest, r.Time)
		}
	}
	return time.Unix(0, earliest).UnixMicro(), time.Unix(0, latest).UnixMicro()
}
