package export

// The scrub reads every data file of the lake, pass after pass. It keeps its place and its findings in the lake, so a restart
// loses neither. The metadata is read by check.go.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"syscall"
	"time"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
)

const (
	// A file costs the time of its bytes at scrubBytesPerSecond, and at least scrubFileTime.
	scrubBytesPerSecond = 8 << 20
	scrubFileTime       = 200 * time.Millisecond
	// A pass rests for what its files cost beyond scrubHeadStart, so a small lake is read at once.
	scrubHeadStart = time.Minute
	// After a pass, the scrub rests scrubRestFactor times as long as its files have cost, within these bounds.
	scrubRestFactor            = 10
	scrubRestMin, scrubRestMax = 30 * time.Second, 24 * time.Hour
	// A step takes its files from one snapshot. It ends after scrubStepTime, long before a sweep could remove one.
	scrubStepTime = 30 * time.Second
	// After scrubFailuresMax failures in a row, the status says that the lake cannot be read.
	scrubFailuresMax = 3
)

// scrubber is not goroutine-safe.
type scrubber struct {
	x           *Exporter
	next        lakehead.Place
	cost        time.Duration // of this pass
	stored      lakehead.Scrub
	rest        func(context.Context, time.Duration) bool
	isTransient bool // it stores nothing
}

// resumeScrub takes up the place and the findings of an earlier exporter.
func (x *Exporter) resumeScrub(ctx context.Context) *scrubber {
	s := &scrubber{x: x, rest: sleep.For}
	_ = x.bounded(ctx, func(ctx context.Context) (err error) { // without them, the next pass finds the same
		s.stored, err = x.Lake.Scrub(ctx)
		return err
	})
	s.next = s.stored.Next
	x.obstacles.noteEarlier(s.stored.Problem)
	x.showObstacles()
	return s
}

// recheck reads the files that an earlier exporter has found damaged.
func (s *scrubber) recheck(ctx context.Context) {
	if s.stored.Problem == "" {
		return
	}
	for _, at := range s.stored.Damaged {
		files, _ := s.x.filesOf(ctx, tables.All[tableAt(at)], func(f *warehouse.File) bool { return f.Overlaps(at.First, at.First) }) // check reports it
		for _, f := range files {
			s.note(ctx, f, s.x.checkFile(ctx, f))
		}
	}
	_ = s.x.Check(ctx) // it notes what it finds
	if ctx.Err() == nil {
		s.x.obstacles.noteEarlier("")
	}
}

// tableAt returns the index of a place's table in tables.All. The zero place is at the first.
func tableAt(p lakehead.Place) int {
	return max(0, slices.IndexFunc(tables.All, func(t *tables.Table) bool { return t.Name == p.Table }))
}

// run scrubs until ctx ends.
func (s *scrubber) run(ctx context.Context) {
	s.recheck(ctx)
	for failures := 0; ctx.Err() == nil; {
		err := s.pass(ctx)
		rest := min(max(scrubRestFactor*s.cost, scrubRestMin), scrubRestMax)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			failures, rest = failures+1, scrubRestMin
			s.x.metrics.upkeepFailures.Inc()
			s.x.Log.Warn("the scrub of the lake is held up", "error", err)
			if failures >= scrubFailuresMax {
				s.x.obstacles.noteUnreadable(err)
			}
		default:
			failures, s.cost = 0, 0
		}
		for ; rest > 0 && sleep.For(ctx, min(rest, scrubStepTime)); rest -= scrubStepTime {
			s.store(ctx)
		}
	}
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), noteTimeout)
	defer cancel()
	s.store(stopping)
}

// pass reads the files from the scrub's place to the lake's end. It skips a table whose metadata is damaged.
func (s *scrubber) pass(ctx context.Context) error {
	if s.x.IsStandby() {
		return nil
	}
	for _, t := range tables.All[tableAt(s.next):] {
		if s.next.Table != t.Name {
			s.next = lakehead.Place{Table: t.Name}
		}
		for {
			isDone, err := s.step(ctx, t)
			if errors.Is(warehouse.WithRemedy(err), warehouse.ErrDamaged) {
				isDone, err = true, nil
				_ = s.x.checkTable(ctx, t, func() {}) // it notes the damage
			}
			if err != nil {
				return fmt.Errorf("table %s: %w", t.Name, err)
			}
			if isDone {
				break
			}
			s.store(ctx)
		}
	}
	s.next = lakehead.Place{}
	s.store(ctx)
	s.x.obstacles.noteUnreadable(nil)
	s.x.metrics.scrubbed.SetToCurrentTime()
	return nil
}

// step seals one manifest, or reads the next files of a table.
func (s *scrubber) step(ctx context.Context, t *tables.Table) (isDone bool, err error) {
	loaded, index, err := s.x.list(ctx, t)
	if loaded == nil || err != nil {
		return true, err
	}
	isLive := warehouse.CheckLive(ctx, loaded) == nil && !s.x.Lake.IsRedirected()
	if m := index.Unsealed(); m != nil && isLive {
		err := s.seal(ctx, t, loaded, m)
		if err == nil || errors.Is(err, warehouse.ErrReplaced) {
			return false, nil
		}
		if ctx.Err() == nil { // such as on a full disk; the next pass tries again
			s.x.Log.Warn("a manifest has not got its checksum", "table", t.Name, "error", err)
		}
	}
	began, from := time.Now(), s.next.First
	for f, err := range index.Ascending(ctx, func(f *warehouse.File) bool { return f.Last >= from }) {
		if err != nil {
			return false, err
		}
		if f.First < from {
			continue
		}
		s.next.First = f.First
		if f.First > from && time.Since(began) >= scrubStepTime {
			return false, nil
		}
		err := s.x.checkFile(ctx, f)
		if err != nil && !errors.As(err, new(warehouse.Damage)) && s.x.stillHas(ctx, t, []warehouse.File{f}) {
			return false, err
		}
		s.note(ctx, f, err)
		if !s.pace(ctx, f) {
			return false, context.Canceled
		}
	}
	return true, ctx.Err()
}

func (s *scrubber) seal(ctx context.Context, t *tables.Table, loaded *table.Table, m *warehouse.Manifest) error {
	sealing, err := s.x.Lake.BeginSealing(ctx, loaded, m, func(f warehouse.File, err error) {
		s.note(ctx, f, err)
		s.pace(ctx, f)
	})
	if err != nil {
		return err
	}
	return s.x.retried(ctx, t, sealing.Commit)
}

// note takes the result of a file's check.
func (s *scrubber) note(ctx context.Context, f warehouse.File, err error) {
	if !errors.As(err, new(warehouse.Damage)) {
		s.x.obstacles.noteUnreadable(nil)
		return
	}
	if s.x.stillHas(ctx, f.Table(), []warehouse.File{f}) {
		s.x.obstacles.noteDamage(f, err)
		s.x.showObstacles()
		s.x.Log.Error("a file of the lake is damaged", "error", s.x.Lake.WithOwnPaths(err.Error()))
	}
}

// pace rests for a file. It returns false if ctx has ended.
func (s *scrubber) pace(ctx context.Context, f warehouse.File) bool {
	cost := max(time.Duration(f.Bytes)*(time.Second/scrubBytesPerSecond), scrubFileTime)
	s.cost += cost
	if s.cost <= scrubHeadStart {
		return ctx.Err() == nil
	}
	return s.rest(ctx, cost)
}

// store writes the scrub's place and findings to the lake, if they have changed.
func (s *scrubber) store(ctx context.Context) {
	now := lakehead.Scrub{Next: s.next, Problem: s.x.Lake.WithOwnPaths(s.x.obstacles.damage())}
	for _, f := range s.x.obstacles.damagedFiles() {
		now.Damaged = append(now.Damaged, lakehead.Place{Table: f.Table().Name, First: f.First})
	}
	isRechecked := now.Problem == "" || now.Problem != s.stored.Problem || len(now.Damaged) > 0
	if !isRechecked {
		now.Damaged = s.stored.Damaged
	}
	if reflect.DeepEqual(now, s.stored) || s.x.IsStandby() || s.isTransient {
		return
	}
	err := s.x.bounded(ctx, func(ctx context.Context) error {
		if err := s.x.Lake.CheckLive(ctx); errors.Is(err, warehouse.ErrMoved) {
			return err
		}
		return s.x.Lake.PutScrub(ctx, now)
	})
	if err != nil {
		s.x.Log.Warn("the scrub's place was not stored, so a restart repeats some of its work", "error", err)
		return
	}
	s.stored = now
}

// checkFile is Lake.CheckFile. A file that the disk cannot read counts as damaged: a repair removes nothing.
func (x *Exporter) checkFile(ctx context.Context, f warehouse.File) error {
	err := x.bounded(ctx, func(ctx context.Context) error { return x.Lake.CheckFile(ctx, f) })
	if errors.Is(err, syscall.EIO) {
		return warehouse.Damage{Path: f.Path, Bytes: f.Bytes, Found: f.Bytes, Changed: true}
	}
	return err
}

// Scrub reads the lake to the end of a pass, at the scrub's rate, and mends what it can. Its error names the damage that is
// left. It must not be called concurrently with Run or Once. For a copy, see warehouse.Lake.Repairable.
func (x *Exporter) Scrub(ctx context.Context) error { return x.resumeScrub(ctx).scrub(ctx) }

// Salvage is Scrub for the whole lake, at full speed. It leaves no findings in the lake.
func (x *Exporter) Salvage(ctx context.Context) error {
	s := &scrubber{x: x, isTransient: true, rest: func(ctx context.Context, _ time.Duration) bool { return ctx.Err() == nil }}
	return s.scrub(ctx)
}

func (s *scrubber) scrub(ctx context.Context) error {
	if err := s.mendKnown(ctx); ctx.Err() != nil {
		return err
	}
	passErr := s.pass(ctx)
	if err := cmp.Or(s.mend(ctx), passErr); err != nil {
		return err
	}
	if torn := s.x.Lake.TornCopy(); torn != nil { // it was read only as far as it is whole
		return fmt.Errorf("%w: the copy is torn, and cannot be mended: %w", record.ErrCorrupt, torn.Torn)
	}
	return nil
}

// Mend is Scrub for what is known to be damaged, and for what can be found without reading a data file.
func (x *Exporter) Mend(ctx context.Context) error { return x.resumeScrub(ctx).mendKnown(ctx) }

func (s *scrubber) mendKnown(ctx context.Context) error {
	if s.stored.Problem == "" {
		_ = s.x.Check(ctx) // it notes what it finds
	}
	s.recheck(ctx)
	return s.mend(ctx)
}

// mend goes on while there is progress: one repair may reveal more damage, and only some damaged files are remembered.
func (s *scrubber) mend(ctx context.Context) error {
	defer s.store(context.WithoutCancel(ctx))
	for before := ""; ; {
		damage := s.x.obstacles.damage()
		if damage == "" {
			return nil
		}
		if damage == before || ctx.Err() != nil {
			return fmt.Errorf("%w: %s", record.ErrCorrupt, s.x.Lake.WithOwnPaths(damage))
		}
		before = damage
		_ = (&mender{x: s.x}).round(ctx) // damage has the cause
	}
}
