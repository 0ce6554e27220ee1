package export

// A day that has ended is joined into a few large files. Their row groups are copied, not decoded.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
	"uuid"

	"github.com/apache/iceberg-go/table"
	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

const (
	// joinedBytesMax bounds the inputs of a joined file. A reader of a bucket fetches whole files.
	joinedBytesMax = 256 << 20
	// fullBytes is the size from which a file is not joined again.
	fullBytes = joinedBytesMax * 3 / 4
	// A file is written again only if that makes it grow by 1/growthDivisor. Otherwise each late row would cost a large file.
	growthDivisor = 4
)

// JoinDays joins the files of a table's days that have ended. The rows do not change. It leaves out the days that have a
// damaged file, and names these files in its error. It must not be called concurrently with Run or Once.
func (x *Exporter) JoinDays(ctx context.Context, t *tables.Table) error {
	return x.joinDays(ctx, t, forever)
}

// joinDays is JoinDays for the days that have got files since its last call. It begins no join after limit.
func (x *Exporter) joinDays(ctx context.Context, t *tables.Table, limit time.Duration) error {
	j := &dayJoiner{x: x, t: t, began: time.Now(), limit: limit}
	if err := j.reload(ctx); err != nil || j.loaded == nil {
		return err
	}
	last, err := x.loadNow(ctx, tables.TermsTable)
	if err != nil {
		return err
	}
	if j.complete, err = warehouse.Through(last); err != nil {
		return err
	}
	if !warehouse.HasAllNames(j.loaded) { // the migration rewrites files in memory
		return nil
	}
	return j.fromCursor(ctx)
}

// dayJoiner is one call of joinDays.
type dayJoiner struct {
	x        *Exporter
	t        *tables.Table
	began    time.Time
	limit    time.Duration
	complete uint64 // later rows belong to an export that is under way
	loaded   *table.Table
	index    warehouse.Index
}

func (j *dayJoiner) reload(ctx context.Context) (err error) {
	j.loaded, j.index, err = j.x.list(ctx, j.t)
	return err
}

var errTimeUp = errors.New("the time is up")

// fromCursor visits the days in the order of their records, and stops at today.
func (j *dayJoiner) fromCursor(ctx context.Context) (damage error) {
	at := j.x.cursors.get(j.t)
	defer func() { j.x.cursors.set(j.t, at) }()
	today, from := j.x.today(), at.joined
	done := make(map[days]bool)
	for f, err := range j.index.Ascending(ctx, func(f *warehouse.File) bool { return f.Last >= from && !done[daysOf(*f)] }) {
		if err != nil {
			return errors.Join(damage, err)
		}
		at.joined = max(at.joined, f.First)
		day := daysOf(f)
		if day == (days{today, today}) || f.First > j.complete || f.Last > j.complete && f.HasSum() {
			return damage
		}
		if day.isSpan() || day.first > today || !j.takes(&f) {
			continue
		}
		err := j.joinDay(ctx, day)
		_, isDamage := errors.AsType[warehouse.Damage](err)
		switch {
		case errors.Is(err, errTimeUp):
			return damage
		case isDamage:
			damage = addFailure(damage, len(done), err)
		case err != nil:
			return errors.Join(damage, err)
		}
		done[day] = true
	}
	at.joined = max(at.joined, j.complete+1)
	return damage
}

// takes reports whether a file of a closed day may be joined. One that is not finished is, once it has been rewritten.
func (j *dayJoiner) takes(f *warehouse.File) bool {
	isUnfinished := warehouse.HasDerived(j.loaded) && !f.HasDerived()
	return f.Bytes < fullBytes && f.Last <= j.complete && f.HasSum() && !isUnfinished && !f.IsNewer()
}

func (j *dayJoiner) joinDay(ctx context.Context, day days) error {
	apart := make(map[string]bool) // files that have no like among their neighbours
	for {
		files, err := j.filesOf(ctx, day, apart)
		if err != nil {
			return err
		}
		group := nextJoin(files)
		if group == nil {
			return nil
		}
		if time.Since(j.began) >= j.limit {
			return errTimeUp
		}
		err = j.x.joinGroup(ctx, j.t, j.loaded, group)
		if errors.Is(err, errUnlike) {
			for _, f := range group {
				apart[f.Path] = true
			}
		} else if err != nil && !errors.Is(err, warehouse.ErrReplaced) {
			return err
		}
		if err := j.reload(ctx); err != nil {
			return err
		}
	}
}

// filesOf returns the first files of a day that may be joined, in the order of their records.
func (j *dayJoiner) filesOf(ctx context.Context, day days, apart map[string]bool) (files []warehouse.File, err error) {
	mayHaveDay := func(f *warehouse.File) bool {
		low, high, known := f.Range("time_ns")
		return !known || tables.DayOf(low) <= day.first && day.first <= tables.DayOf(high)
	}
	for f, err := range j.index.Ascending(ctx, mayHaveDay) {
		if err != nil {
			return nil, err
		}
		if daysOf(f) == day && j.takes(&f) && !apart[f.Path] {
			files = append(files, f)
		}
		if len(files) == plannedFilesMax {
			break
		}
	}
	return files, nil
}

// nextJoin picks the files to join next among those of one day, which are in the order of their records. It returns nil if
// two begin with the same record: a join would hide that the table is damaged.
func nextJoin(files []warehouse.File) []warehouse.File {
	for i := 1; i < len(files); i++ {
		if files[i].First == files[i-1].First {
			return nil
		}
	}
	for len(files) > 1 {
		n, total := 1, files[0].Bytes
		for ; n < len(files) && total+files[n].Bytes <= joinedBytesMax && files[n].HasColumnsOf(&files[0]); n++ {
			total += files[n].Bytes
		}
		if group := worthJoining(files[:n]); group != nil {
			return group
		}
		files = files[n:]
	}
	return nil
}

// worthJoining leaves out the files that would grow too little. It returns nil unless two remain.
func worthJoining(files []warehouse.File) []warehouse.File {
	files = slices.Clone(files)
	for len(files) > 1 {
		largest, total := 0, bytesOf(files)
		for i := range files {
			if files[i].Bytes > files[largest].Bytes {
				largest = i
			}
		}
		size := files[largest].Bytes
		if size < settledBytes || total-size >= size/growthDivisor {
			return files
		}
		files = slices.Delete(files, largest, largest+1)
	}
	return nil
}

func bytesOf(files []warehouse.File) (total int64) {
	for i := range files {
		total += files[i].Bytes
	}
	return total
}

var errUnlike = errors.New("the files' columns have different types")

// joinGroup replaces files by fewer. Small ones are merged row by row, because small row groups slow queries down.
func (x *Exporter) joinGroup(ctx context.Context, t *tables.Table, loaded *table.Table, group []warehouse.File) error {
	if bytesOf(group) <= x.mergedBytesMax {
		group, _ = nextMerge(group, group)
		return x.counted(group, x.compactGroup(ctx, t, group, nil, x.continuous))
	}
	if err := x.askRoom(bytesOf(group)); err != nil {
		return err
	}
	pause := func() {}
	if x.continuous {
		pause = sleep.NewPacer(ctx).Pause
	}
	out := &assembly{x: x, t: t, loaded: loaded, pause: pause}
	defer out.close()
	for _, f := range group {
		in, opened, err := x.openInput(ctx, f)
		if err != nil {
			return err
		}
		if err := errors.Join(out.add(ctx, in), opened.Close()); err != nil {
			return fmt.Errorf("%s: %w", f.Path, err)
		}
	}
	if len(out.files) == len(group) {
		return errUnlike
	}
	var made written
	defer x.discard(ctx, &made)
	if err := out.store(ctx, daysOf(group...), "joined-", &made); err != nil {
		return err
	}
	return x.counted(group, x.replace(ctx, t, group, &made))
}

// assembly writes the row groups of files to new ones: to one, unless their columns differ in type. They belong to
// nobody until they are stored, so this may take any time. The caller must close it.
type assembly struct {
	x      *Exporter
	t      *tables.Table
	loaded *table.Table
	pause  func()
	files  []assembled
}

type assembled struct {
	*tables.Joiner
	draft  *warehouse.Draft
	isWide bool
}

func (a *assembly) add(ctx context.Context, in *parquet.File) error {
	if err := a.x.askRoom(in.Size()); err != nil {
		return err
	}
	i := slices.IndexFunc(a.files, func(f assembled) bool { return f.Takes(in) })
	if i < 0 {
		draft, err := a.x.Lake.NewDraft(ctx, a.loaded)
		if err != nil {
			return err
		}
		i, a.files = len(a.files), append(a.files, assembled{a.t.NewJoiner(draft, in), draft, a.t.IsWide(in)})
	}
	return errors.Join(a.files[i].Add(in, a.pause), ctx.Err())
}

// store stores the files, and adds them to made.
func (a *assembly) store(ctx context.Context, covered days, prefix string, made *written) error {
	for _, f := range a.files {
		if err := f.Close(); err != nil {
			return err
		}
		err := a.x.bounded(ctx, func(ctx context.Context) error {
			stored, err := f.draft.Store(ctx, a.loaded, covered.path(a.loaded, prefix+uuid.New().String()), f.isWide)
			if err == nil {
				made.add(stored)
				a.x.metrics.bytes.Add(float64(stored.Bytes))
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *assembly) close() {
	for _, f := range a.files {
		f.draft.Close()
	}
}
