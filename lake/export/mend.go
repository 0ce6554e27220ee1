package export

// This file mends what the checks have found. Package warehouse keeps all that is sound, and the shards give the other rows.

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
	"uuid"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lake/history"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	shardhistory "github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// After a failure, the same damage is tried again after mendRetryMin, and then after pauses that double up to mendRetryMax.
const mendRetryMin, mendRetryMax = 10 * time.Second, time.Hour

var (
	errNoShards = errors.New("only the shards have its records: give the exporter --shards or --data-dir")
	errEnough   = errors.New("enough was read")
)

// retry says when to try again what has failed.
type retry struct {
	at    time.Time
	pause time.Duration
	cause error
}

// mender mends damage, and remembers its failures. It is not goroutine-safe.
type mender struct {
	x      *Exporter
	failed map[string]retry // by a data file's path, or by a table's name for its metadata
}

// keepMended mends damage until ctx ends.
func (x *Exporter) keepMended(ctx context.Context) {
	m := mender{x: x}
	for sleep.For(ctx, min(x.Interval, mendRetryMin)) {
		if x.isFailing.Load() {
			x.checkHeads(ctx)
		}
		_ = m.round(ctx) // it is logged, and the status has it
	}
}

// round tries all damage that is due. It returns why some is not mended.
func (m *mender) round(ctx context.Context) (unmended error) {
	x, before := m.x, m.failed
	m.failed = make(map[string]retry)
	try := func(key string, mend func() error) (isMended bool) {
		last := before[key]
		if time.Now().After(last.at) {
			began := time.Now()
			last.cause = mend()
			last.pause = min(max(2*last.pause, mendRetryMin), mendRetryMax)
			last.at = time.Now().Add(max(last.pause, time.Since(began)))
			if last.cause != nil && ctx.Err() == nil {
				x.metrics.upkeepFailures.Inc()
				x.Log.Error("damage of the lake is not mended", "in", x.Lake.WithOwnPaths(key), "error", last.cause)
			}
		}
		if last.cause != nil {
			m.failed[key], unmended = last, cmp.Or(unmended, last.cause)
		}
		return last.cause == nil
	}
	for _, t := range slices.Backward(tables.All) { // the last table says what the others must have
		hasChanged := false
		if x.obstacles.isBroken(t) {
			hasChanged = try(t.Name, func() error { return x.repairMetadata(ctx, t) })
		}
		for _, f := range x.obstacles.damagedFiles() {
			if f.Table() == t && try(f.Path, func() error { return x.repairFile(ctx, f.File) }) {
				x.obstacles.forget(f.Path)
				hasChanged = true
			}
		}
		if hasChanged {
			x.cursors.change(t, func(at *cursor) { at.merged, at.joined = 0, 0 })
			_ = x.checkTable(ctx, t, func() {}) // it notes what is left
		}
		if hasChanged && t == tables.TermsTable {
			x.checkHeads(ctx)
		}
	}
	if x.obstacles.hasDamagedCheckpoint() {
		try("checkpoints", func() error { return cmp.Or(x.Checkpoints.Mend(ctx), x.checkCheckpoints(ctx)) })
	}
	x.obstacles.noteUnmended(unmended)
	x.showObstacles()
	return unmended
}

// repairMetadata fails if the table's metadata is still damaged afterwards, so that it is not tried again at once.
func (x *Exporter) repairMetadata(ctx context.Context, t *tables.Table) error {
	if err := x.repair(ctx, t, nil); err != nil {
		return err
	}
	err := x.checkTable(ctx, t, func() {})
	if x.obstacles.isBroken(t) {
		return err
	}
	return nil
}

// repairFile repairs a data file, unless it has been put back.
func (x *Exporter) repairFile(ctx context.Context, f warehouse.File) error {
	err := x.checkFile(ctx, f)
	if !errors.As(err, new(warehouse.Damage)) {
		return err
	}
	return x.repair(ctx, f.Table(), []warehouse.File{f})
}

// repair replaces a table's damaged metadata, and some of its data files.
func (x *Exporter) repair(ctx context.Context, t *tables.Table, damaged []warehouse.File) error {
	for attempt := 1; ; {
		err := x.repairOnce(ctx, t, damaged)
		if d, is := errors.AsType[warehouse.FileDamage](err); is {
			damaged = append(damaged, d.File)
			continue
		}
		if errors.Is(err, warehouse.ErrNoVersion) {
			err = x.remake(ctx, t)
		}
		isPassing := slices.ContainsFunc([]error{errRemade, errSpans, warehouse.ErrWidened, warehouse.ErrReplaced, table.ErrCommitFailed},
			func(target error) bool { return errors.Is(err, target) })
		if !isPassing || attempt == attemptsMax {
			return err
		}
		attempt++
	}
}

func (x *Exporter) repairOnce(ctx context.Context, t *tables.Table, damaged []warehouse.File) error {
	var r *warehouse.Repair
	err := x.bounded(ctx, func(ctx context.Context) (err error) {
		r, err = x.Lake.BeginRepair(ctx, t, damaged)
		return err
	})
	if err != nil {
		return err
	}
	defer r.Close()
	if !r.IsNeeded() {
		return nil
	}
	f := &refill{x: x, t: t, repair: r}
	defer x.discard(ctx, &f.made)
	reached, err := f.run(ctx)
	if err != nil {
		return err
	}
	x.committing.Lock()
	err = x.bounded(ctx, func(ctx context.Context) error { return r.Commit(ctx, reached) })
	x.committing.Unlock()
	f.made.taken = !errors.Is(err, warehouse.ErrNotCommitted)
	if err != nil {
		return err
	}
	x.metrics.repairs.Inc()
	x.unfinishable.Store(nil) // the damage may have been the cause, and the next try tells
	x.Log.Warn("mended damage of the lake: check its storage", "table", t.Name, "data_files", len(damaged), "from_shards", len(f.made.files))
	_ = x.retried(ctx, tables.TermsTable, x.Lake.NoteRepair) // or else a reader fails once more, and then looks again
	return nil
}

var errRemade = errors.New("the table was created again: try again")

// remake creates a table that has no version. The next export does that for the last table.
func (x *Exporter) remake(ctx context.Context, t *tables.Table) error {
	last, err := x.loadNow(ctx, tables.TermsTable)
	if err != nil {
		return err
	}
	if last == nil && x.Client == nil {
		return errNoShards
	}
	if last == nil {
		return nil
	}
	if warehouse.CheckComplete(last, t, nil) != nil {
		if _, err := x.followFrom(ctx, last, 0, 0); err != nil {
			return err
		}
	}
	money, err := warehouse.Money(last)
	if err != nil {
		return err
	}
	return x.bounded(ctx, func(ctx context.Context) error {
		_, err := x.Lake.Make(ctx, t, money)
		return cmp.Or(err, errRemade)
	})
}

// followFrom returns a follower of the lake's history. It begins after the earliest position from low to high after which the
// shards have all records.
func (x *Exporter) followFrom(ctx context.Context, last *table.Table, low, high uint64) (*history.Follower, error) {
	if x.Client == nil {
		return nil, errNoShards
	}
	head, err := warehouse.TableState(last)
	if err != nil {
		return nil, err
	}
	checked, err := history.Resume(ctx, x.Client, head.History, head.Through, head.Last, nil)
	if err != nil {
		return nil, err
	}
	follow := func(after uint64) (*history.Follower, error) {
		return history.Resume(ctx, x.Client, checked.History(), after, "", x.namedTerms)
	}
	probe := func(after uint64) error {
		f, err := follow(after)
		if err == nil {
			_, err = f.Read(ctx, func(shardhistory.Transactions) error { return errEnough })
		}
		if _, isVoid := shardhistory.LastValid(err); isVoid || errors.Is(err, errEnough) {
			return nil
		}
		return err
	}
	if err := probe(high); err != nil {
		return nil, err
	}
	for at := low; low < high; at = low + (high-low)/2 {
		err := probe(at)
		switch {
		case errors.Is(err, rpcerr.ErrTrimmed):
			low = at + 1
		case err != nil:
			return nil, err
		default:
			high = at
		}
	}
	return follow(high)
}

// refill writes the rows that a repair lacks. They are not finished; see rows.go.
type refill struct {
	x      *Exporter
	t      *tables.Table
	repair *warehouse.Repair
	made   written
}

// run returns the state that the table reaches, if it has lost a commit.
func (f *refill) run(ctx context.Context) (reached warehouse.State, err error) {
	r, last := f.repair, f.repair.Table
	hasLostCommit := r.Needs > r.Has.Through
	if r.Lacks <= 0 && !hasLostCommit {
		return reached, nil
	}
	if f.t != tables.TermsTable {
		if last, err = f.x.loadNow(ctx, tables.TermsTable); last == nil || err != nil {
			return reached, cmp.Or(err, errReplaced)
		}
	}
	if r.Lacks > 0 {
		if err := f.fillHoles(ctx, last); err != nil {
			return reached, err
		}
	}
	if !hasLostCommit {
		return reached, nil
	}
	follower, err := f.x.followFrom(ctx, last, r.Has.Through, r.Has.Through)
	if err != nil || f.t == tables.TermsTable { // the export goes on from there
		return reached, err
	}
	end, err := f.fill(ctx, follower, r.Has.Through+1, r.Needs)
	if err != nil {
		return reached, err
	}
	return warehouse.State{Last: end, History: follower.History()}, nil
}

// fillHoles begins early enough to read the whole transaction of the first row, whose other records that row may need.
func (f *refill) fillHoles(ctx context.Context, last *table.Table) error {
	r := f.repair
	before := r.First - 1
	latest := before
	if before == 0 { // the holes may be anywhere, and so after what was trimmed
		latest = r.Last - 1
	}
	follower, err := f.x.followFrom(ctx, last, before-min(before, tables.TransactionRecordsMax), latest)
	if err != nil {
		return err
	}
	first := max(r.First, follower.Through()+1)
	if _, err = f.fill(ctx, follower, first, r.Last); err != nil {
		valid, isVoid := shardhistory.LastValid(err)
		if !isVoid || len(f.made.files) > 0 {
			return err
		}
		if follower, err = f.x.followFrom(ctx, last, valid, valid); err != nil { // it had begun among void records
			return err
		}
		_, err = f.fill(ctx, follower, first, r.Last)
	}
	if err == nil && r.Lacks > 0 {
		err = fmt.Errorf("the shards no longer have %d of its rows", r.Lacks)
	}
	return err
}

// fill writes the lacking rows from first to last. It returns the name of the record with which it has ended.
func (f *refill) fill(ctx context.Context, follower *history.Follower, first, last uint64) (end string, err error) {
	var batch tables.Batch
	batch.Reset(follower.Through())
	pause := func() {}
	if f.x.continuous {
		pacer := sleep.NewPacer(ctx)
		pacer.Urgency = func() float64 { return finishingUrgency }
		pause = pacer.Pause
	}
	_, err = follower.Read(ctx, func(t shardhistory.Transactions) error {
		batch.Add(t.Records, t.Voids)
		if batch.Through < last && batch.Records < batchRecordsMax {
			return nil
		}
		if err := f.write(ctx, follower, &batch, max(first, batch.After+1), min(last, batch.Through), pause); err != nil {
			return err
		}
		if batch.Through >= last {
			end = history.NameOf(batch.Last)
			return errEnough
		}
		batch.Reset(batch.Through)
		return nil
	})
	if errors.Is(err, errEnough) {
		return end, nil
	}
	return "", cmp.Or(err, fmt.Errorf("the shards do not have record %d yet", follower.Through()+1))
}

// write writes a batch's lacking rows from first to last.
func (f *refill) write(ctx context.Context, follower *history.Follower, batch *tables.Batch, first, last uint64, pause func()) error {
	groups, err := batch.Groups(f.t, first-1, func(sym record.Symbol) (tables.Scale, error) { return follower.Scale(ctx, sym) })
	if err != nil || len(groups) == 0 {
		return err
	}
	var has warehouse.Rows
	err = f.x.bounded(ctx, func(ctx context.Context) (err error) {
		has, err = f.repair.Rows(ctx, first, last)
		return err
	})
	if err != nil {
		return err
	}
	for i := range groups {
		groups[i].Records = slices.DeleteFunc(slices.Clone(groups[i].Records), func(r *record.Record) bool { return r.GlobalSeq > last || has.Has(r.GlobalSeq) })
	}
	loaded := f.repair.Table
	if lacksColumns(f.t, loaded, true) && tables.HasOwnValues(groups) {
		return f.x.bounded(ctx, func(ctx context.Context) error { return cmp.Or(f.x.addDerived(ctx, f.t, loaded), errRemade) })
	}
	money, err := warehouse.Money(loaded)
	if err != nil {
		return err
	}
	for _, p := range split(slices.DeleteFunc(groups, func(g tables.Group) bool { return len(g.Records) == 0 })) {
		var content bytes.Buffer
		if _, err := f.t.WritePaced(&content, p.groups, money, pause); err != nil {
			return err
		}
		err := f.x.bounded(ctx, func(ctx context.Context) error {
			if p.isSpan() && !warehouse.AllowsSpans(loaded) {
				return cmp.Or(f.x.Lake.AllowSpans(ctx, loaded), errSpans)
			}
			file, err := f.x.Lake.WriteRows(ctx, f.t, loaded, p.path(loaded, "mended-"+uuid.New().String()), content.Bytes())
			if err == nil {
				f.made.add(file)
				f.repair.Add(file)
			}
			return err
		})
		if err != nil {
			return err
		}
		f.x.metrics.bytes.Add(float64(content.Len()))
	}
	return nil
}
