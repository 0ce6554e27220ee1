package export

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/iceberg-go/table"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// harms return a file's new content, or nil to remove it. They get its content, and that of a similar file.
var harms = []struct {
	name string
	do   func(dice *rand.Rand, content, other []byte) []byte
}{
	{"flip", func(dice *rand.Rand, content, _ []byte) []byte {
		content[len(content)/8+dice.IntN(len(content)-len(content)/8)] ^= 1 << dice.IntN(8) // a flip in a version's first key changes nothing
		return content
	}},
	{"cut", func(dice *rand.Rand, content, _ []byte) []byte { return content[:dice.IntN(len(content))] }},
	{"remove", func(*rand.Rand, []byte, []byte) []byte { return nil }},
	{"mix up", func(_ *rand.Rand, _, other []byte) []byte { return other }},
}

// overwrite replaces a file in a directory or in the bucket of s3test, or removes it.
func overwrite(t *testing.T, l *warehouse.Lake, name string, content []byte) {
	local, isLocal := warehouse.LocalPath(name)
	switch {
	case content == nil:
		must(0, l.Remove(t.Context(), name))
	case isLocal:
		must(0, os.WriteFile(local, content, 0o600))
	default:
		url := l.StorageProperties()["s3.endpoint"] + strings.TrimPrefix(name, "s3:/")
		answer, err := http.DefaultClient.Do(must(http.NewRequestWithContext(t.Context(), http.MethodPut, url, strings.NewReader(string(content)))))
		if err != nil {
			t.Fatal(err)
		}
		must(0, answer.Body.Close())
	}
}

func pick[T any](dice *rand.Rand, from []T) T { return from[dice.IntN(len(from))] }

// kinds return a file of a table.
var kinds = []struct {
	name string
	find func(ctx context.Context, dice *rand.Rand, t *table.Table, index warehouse.Index) string
}{
	{"data", func(ctx context.Context, dice *rand.Rand, _ *table.Table, index warehouse.Index) string {
		return pick(dice, must(index.Collect(ctx, nil))).Path
	}},
	{"manifest", func(_ context.Context, dice *rand.Rand, _ *table.Table, index warehouse.Index) string {
		return pick(dice, index.Manifests).Path
	}},
	{"list", func(_ context.Context, _ *rand.Rand, t *table.Table, _ warehouse.Index) string {
		return t.CurrentSnapshot().ManifestList
	}},
	{"version", func(_ context.Context, _ *rand.Rand, t *table.Table, _ warehouse.Index) string {
		return t.MetadataLocation()
	}},
}

func harm(t *testing.T, dice *rand.Rand, l *warehouse.Lake, of *tables.Table, kind, how int) (name string) {
	loaded := must(l.Table(t.Context(), of))
	name = kinds[kind].find(t.Context(), dice, loaded, must(new(warehouse.Lister).Index(t.Context(), loaded)))
	other := laketest.Mistaken(t, dice, must(loaded.FS(t.Context())), name)
	overwrite(t, l, name, harms[how].do(dice, must(l.Get(t.Context(), name)), other))
	return name
}

func checkWhole(t *testing.T, l *warehouse.Lake, records []record.Record) {
	t.Helper()
	checkContent(t, l, records)
	contents := must(readback.Load(t.Context(), l))
	must(0, contents.CheckFiles(t.Context(), 0, contents.Through))
	if contents.Through != uint64(len(records)) {
		t.Errorf("the lake is complete up to %d of %d", contents.Through, len(records))
	}
	total := 0
	for _, of := range tables.All {
		_, rows, _, err := warehouse.Size(t.Context(), must(l.Table(t.Context(), of)))
		total += int(must(rows, err))
	}
	if total != len(records) {
		t.Errorf("the snapshots count %d rows, want %d", total, len(records))
	}
}

// sweepAll leaves only the files of the current snapshots.
func sweepAll(t *testing.T, l *warehouse.Lake) {
	for _, of := range tables.All {
		loaded := must(l.Guard(t.Context(), must(l.Table(t.Context(), of))))
		if loaded.CurrentSnapshot() != nil {
			loaded = must(warehouse.Expire(t.Context(), loaded, 0))
		}
		for _, name := range must(warehouse.Orphans(t.Context(), loaded, -time.Minute)) {
			must(0, l.Remove(t.Context(), name))
		}
	}
}

// The lake grows between the cases, so its newest commit is an export, a join or an expiry.
func TestEachKindOfDamageIsMended(t *testing.T) {
	long.Scenario(t)
	for seed, storage := range []string{"directory", "bucket"} {
		t.Run(storage, func(t *testing.T) {
			dice, s, l := rand.New(rand.NewPCG(uint64(seed), 1)), laketest.StartShards(t, 1), newLake(t, storage)()
			records, stored := laketest.Day(t, 7, 600), 0
			parts := laketest.Parts(records, len(kinds)*(len(harms)+2))
			grow := func() {
				s.Store(t, parts[0])
				stored, parts = stored+len(parts[0]), parts[1:]
				must(newExporter(s, l).Export(t.Context()))
			}
			for len(parts) > len(kinds)*len(harms) { // the first parts have no orders
				grow()
			}
			for how := range harms {
				for kind := range kinds {
					if storage == "bucket" && kind%len(harms) != how { // its requests are slow
						continue
					}
					grow()
					if dice.IntN(3) == 0 {
						must(0, joinAll(t, newExporter(s, l)))
						sweepAll(t, l)
					}
					of := pick(dice, []*tables.Table{tables.OrderEvents, tables.OrderEvents, tables.TermsTable})
					name, x := harm(t, dice, l, of, kind, how), newExporter(s, l)
					t.Log(harms[how].name, name)
					if err := x.Scrub(t.Context()); err != nil || testutil.ToFloat64(x.metrics.repairs) == 0 {
						t.Fatalf("%v repairs: %v", testutil.ToFloat64(x.metrics.repairs), err)
					}
					must(x.Export(t.Context()))
					checkWhole(t, l, records[:stored])
				}
			}
			must(0, must(l.Survey(t.Context())).Torn)
		})
	}
}

func TestWithoutShardsOnlyLostRowsStayLost(t *testing.T) {
	long.Scenario(t)
	dice, s, l := rand.New(rand.NewPCG(2, 1)), laketest.StartShards(t, 1), openLake(t, t.TempDir())
	records, x := laketest.Day(t, 7, 300), newExporter(s, l)
	exportEach(t, s, x, laketest.Parts(records, 3)...)
	must(0, joinAll(t, x))
	for kind := range kinds { // the inputs of the join are still there
		harm(t, dice, l, tables.OrderEvents, kind, 0)
		must(0, New(Config{Lake: l}).Scrub(t.Context()))
		checkWhole(t, l, records)
	}
	sweepAll(t, l)
	damaged := must(l.Files(t.Context(), tables.OrderEvents))[0]
	flip(damaged)
	if err := New(Config{Lake: l}).Scrub(t.Context()); !strings.Contains(fmt.Sprint(err), damaged.Path) {
		t.Errorf("the scrub says %v", err)
	}
	restarted := New(Config{Lake: l})
	restarted.resumeScrub(t.Context())
	if err := restarted.Damage(); !strings.Contains(fmt.Sprint(err), damaged.Path) || testutil.ToFloat64(restarted.metrics.damaged) != 1 {
		t.Errorf("after a restart the damage is %v", err)
	}
	flip(damaged)
	if err := New(Config{Lake: l}).Mend(t.Context()); err != nil || must(l.Scrub(t.Context())).Problem != "" {
		t.Errorf("once the file is back: %v", err)
	}
}

func TestSeveralFaultsAreMendedTogether(t *testing.T) {
	long.Scenario(t)
	dice, s, l := rand.New(rand.NewPCG(3, 1)), laketest.StartShards(t, 1), openLake(t, t.TempDir())
	records := laketest.Day(t, 7, 300)
	exportEach(t, s, newExporter(s, l), laketest.Parts(records, 3)...)
	for _, f := range must(l.Files(t.Context(), tables.OrderEvents)) {
		flip(f)
	}
	harm(t, dice, l, tables.OrderEvents, 2, 2)
	trades, _ := warehouse.LocalPath(must(l.Table(t.Context(), tables.Trades)).Location())
	must(0, os.RemoveAll(trades))
	harm(t, dice, l, tables.TermsTable, 3, 1)
	x := newExporter(s, l)
	must(0, x.Scrub(t.Context()))
	must(x.Export(t.Context()))
	checkWhole(t, l, records)
}

// An export that went on would declare the table complete, although the lost commit's rows are missing.
func TestARunningExporterMendsALostCommit(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t, t.TempDir())
	records, x := laketest.Day(t, 7, 300), newExporter(s, l)
	parts := laketest.Parts(records, 3)
	exportEach(t, s, x, parts[:2]...)
	lost := must(l.Table(t.Context(), tables.OrderEvents)).MetadataLocation()
	dir, _ := path.Split(lost)
	must(0, errors.Join(l.Remove(t.Context(), lost), l.Remove(t.Context(), dir+"version-hint.text")))
	s.Store(t, parts[2])
	x.Interval = 20 * time.Millisecond
	stop := start(t, x)
	await(t, l, records)
	stop()
	checkWhole(t, l, records)
}

func TestMendedRowsAreFinished(t *testing.T) {
	long.Scenario(t)
	e := newEngine(t)
	want := e.publishEveryDetail()
	e.export()
	for _, of := range tables.All {
		for _, f := range e.files(of) {
			flip(f)
		}
	}
	x := e.exporter()
	must(0, x.Scrub(t.Context()))
	must(0, x.FinishRows(t.Context()))
	e.expectUnfinished(0)
	e.expect("after the repair", want)
}

func TestTheScrubGoesOnAfterARestart(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t, t.TempDir())
	exportEach(t, s, newExporter(s, l), laketest.Parts(laketest.Day(t, 7, 300), 3)...)
	files := must(readback.Load(t.Context(), l)).Files()
	starts := 0
	for isDone := false; !isDone && starts <= files; starts++ { // each exporter is stopped during its second rest
		scrub, rests := newExporter(s, l).resumeScrub(t.Context()), 0
		scrub.cost = scrubHeadStart
		scrub.rest = func(_ context.Context, d time.Duration) bool {
			rests++
			return d >= scrubFileTime && rests < 2
		}
		isDone = scrub.pass(t.Context()) == nil
		scrub.store(t.Context())
	}
	if starts < files/3 || starts > files {
		t.Errorf("a pass over %d files has taken %d starts", files, starts)
	}
}

func TestAManifestOfAnotherWriterGetsAChecksum(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t, t.TempDir())
	records, x := laketest.Day(t, 7, 300), newExporter(s, l)
	exportEach(t, s, x, laketest.Parts(records, 3)...)
	compactExternally(t, l, tables.OrderEvents)
	hasUnsealed := func() bool {
		return must(l.Index(t.Context(), tables.OrderEvents, new(warehouse.Lister))).Unsealed() != nil
	}
	if !hasUnsealed() || x.Scrub(t.Context()) != nil || hasUnsealed() {
		t.Error("the manifest has not got a checksum")
	}
	for kind := range kinds[:2] { // the manifest first, so that the other engine's file is taken back
		sweepAll(t, l)
		harm(t, rand.New(rand.NewPCG(4, 1)), l, tables.OrderEvents, 1-kind, 1)
		must(0, x.Scrub(t.Context()))
		checkWhole(t, l, records)
	}
}

func TestNoSweepWhileAFileIsDamaged(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t, t.TempDir())
	x := newExporter(s, l)
	exportEach(t, s, x, laketest.Parts(laketest.Day(t, 7, 300), 2)...)
	inputs := must(l.Files(t.Context(), tables.OrderEvents))
	must(0, joinAll(t, x))
	must(warehouse.Expire(t.Context(), must(l.Table(t.Context(), tables.OrderEvents)), 0))
	x.Keep = time.Nanosecond
	must(0, x.sweep(t.Context(), tables.OrderEvents, time.Now()))
	flip(must(l.Files(t.Context(), tables.OrderEvents))[0])
	must(0, x.resumeScrub(t.Context()).pass(t.Context()))
	must(0, x.sweep(t.Context(), tables.OrderEvents, time.Now().Add(time.Hour)))
	if slices.ContainsFunc(inputs, func(f warehouse.File) bool {
		_, err := l.Get(t.Context(), f.Path)
		return errors.Is(err, fs.ErrNotExist)
	}) {
		t.Error("the inputs of a damaged file were removed")
	}
}

func TestTheLastTableIsMadeAgainForTheSameLake(t *testing.T) {
	long.Scenario(t)
	s, dir := laketest.StartShards(t, 1), t.TempDir()
	l, records := openLake(t, dir), laketest.Day(t, 7, 300)
	running := newExporter(s, l)
	exportEach(t, s, running, laketest.Parts(records, 2)...)
	id := must(l.Head(t.Context())).ID
	for _, x := range []*Exporter{running, newExporter(s, l)} {
		must(0, os.RemoveAll(dir+"/exchange/terms"))
		if err := New(Config{Lake: l}).Scrub(t.Context()); !strings.Contains(fmt.Sprint(err), "terms/metadata") {
			t.Errorf("without shards, the scrub says %v", err)
		}
		must(0, x.Scrub(t.Context()))
		must(x.Export(t.Context()))
		checkWhole(t, l, records)
		if now := must(l.Head(t.Context())).ID; now != id {
			t.Errorf("the lake %s has become %s", id, now)
		}
	}
}
