package export

import (
	"bytes"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"
	"github.com/parquet-go/parquet-go"
	"github.com/prometheus/client_golang/prometheus/testutil"

	ch "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/internal/oldlake"
	"github.com/countinghouse/countinghouse/lake/internal/space"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

func (e *engine) paths(t *tables.Table) (paths []string) {
	for _, f := range e.files(t) {
		paths = append(paths, f.Path)
	}
	return paths
}

// problem returns what the status says after a round of upkeep.
func (e *engine) problem(x *Exporter) string {
	x.continuous = true
	x.recheckDamaged(e.Context())
	for _, t := range tables.All {
		_ = x.tidy(e.Context(), t) // the status must tell
	}
	x.keepFinished(e.Context(), forever)
	x.obstacles.endRound()
	x.showObstacles()
	must(x.Export(e.Context()))
	return must(e.writer.Backup(e.Context())).Problem
}

func TestUpkeepWaitsForRoomWhileTheBackupGoesOn(t *testing.T) {
	long.Scenario(t)
	e := newEngine(t)
	e.listBare("A")
	want := slices.Concat(e.exportTrades(closedDay, "A"), e.exportTrades(closedDay, "A"))
	oldlake.Unfinish(t, e.lake, nil, tables.Trades)
	before := slices.Concat(e.paths(tables.Trades), e.paths(tables.PackedTexts))
	x, disk := e.exporter(), space.Disk{Size: 1 << 30, Free: 200 << 20}
	x.disk = func(string) (space.Disk, bool) { return disk, true }
	if problem := e.problem(x); !strings.Contains(problem, "waits for room: its disk has 200 MiB free") || testutil.ToFloat64(x.metrics.waitsForRoom) != 1 {
		t.Errorf("the problem is %q", problem)
	}
	if err := x.FinishRows(t.Context()); !errors.Is(err, space.ErrNoRoom) || !slices.Equal(before, slices.Concat(e.paths(tables.Trades), e.paths(tables.PackedTexts))) {
		t.Errorf("files were written again: %v", err)
	}
	want = append(want, e.publishTexts(1)...)
	if e.problem(x); len(e.files(tables.Trades)) != 3 {
		t.Error("a new trade has not reached the lake")
	}
	disk.Free = 300 << 20
	if problem := e.problem(x); problem != "" || testutil.ToFloat64(x.metrics.waitsForRoom) != 0 {
		t.Errorf("with room, the problem is %q", problem)
	}
	e.expect("with room", map[*tables.Table][]string{tables.Trades: want})
}

// flip flips a bit of a file, which keeps its size.
func flip(f warehouse.File) {
	path, _ := warehouse.LocalPath(f.Path)
	content := must(os.ReadFile(path))
	content[len(content)/2] ^= 1
	must(0, os.WriteFile(path, content, 0o600))
}

func TestTheStatusNamesADamagedFileThatHoldsUpkeepUp(t *testing.T) {
	long.Scenario(t)
	for _, of := range []*tables.Table{tables.OrderNames, tables.TermsTable, tables.PackedTexts} {
		t.Run(of.Name, func(t *testing.T) {
			e := newEngine(t)
			e.list(ch.Pair{Instrument: "A", Tick: number("5"), Base: "B"})
			e.exportTrades(closedDay, "A")
			e.exportTrades(closedDay, "A")
			if of != tables.PackedTexts { // which holds up only the join of its day
				oldlake.Unfinish(t, e.lake, nil, tables.All...)
			}
			damaged, x := e.files(of)[0], e.exporter()
			flip(damaged)
			if problem := e.problem(x); !strings.Contains(problem, damaged.Path) || testutil.ToFloat64(x.metrics.damaged) != 1 {
				t.Errorf("the problem is %q", problem)
			}
			flip(damaged)
			if problem := e.problem(x); problem != "" || testutil.ToFloat64(x.metrics.damaged) != 0 || len(e.files(tables.PackedTexts)) != 1 {
				t.Errorf("once the file is back, the problem is %q", problem)
			}
			e.expectUnfinished(0)
		})
	}
}

// M lies between the other names, so the bounds of every file allow for it.
func TestALateLotRewritesOnlyTheFilesWithItsInstrument(t *testing.T) {
	long.Scenario(t)
	e := newEngine(t)
	e.listBare("A", "M", "Z")
	want := slices.Concat(e.exportTrades(closedDay, "A", "Z"), e.exportTrades(closedDay, "A", "M"), e.exportTrades(closedDay, "A"))
	before := e.paths(tables.Trades)
	e.list(ch.Pair{Instrument: "M", Tick: number("5"), Lot: number("2")})
	e.export()
	e.expectUnfinished(2)
	x := e.exporter()
	must(0, x.FinishRows(t.Context()))
	if after := e.paths(tables.Trades); after[0] != before[0] || after[1] == before[1] || after[2] != before[2] || x.unfinished.Load() != 0 {
		t.Errorf("%d rows are left; the files were %v, and are %v", x.unfinished.Load(), before, after)
	}
	want[3] = "quantity=14 " + want[3]
	e.expect("after the first lot", map[*tables.Table][]string{tables.Trades: want})
	e.expectUnfinished(0) // by a view that has examined nothing

	e.list(ch.Pair{Instrument: "Z", Tick: number("5"), Lot: number("3")})
	must(x.Once(t.Context()))
	want[1] = "quantity=21 " + want[1]
	e.expect("after the second lot", map[*tables.Table][]string{tables.Trades: want})
	e.expectUnfinished(0)
}

func TestUpkeepLeavesTheFilesOfALaterReleaseAlone(t *testing.T) {
	long.Scenario(t)
	e := newEngine(t)
	e.listBare("A")
	for range 3 {
		e.exportTrades(closedDay, "A")
	}
	loaded := must(e.lake.Table(t.Context(), tables.PackedTexts))
	schema := iceberg.NewSchema(0, append(loaded.Schema().Fields(), iceberg.NestedField{ID: 500, Name: "later", Type: iceberg.PrimitiveTypes.String})...)
	loaded = must(e.lake.AddColumns(t.Context(), tables.PackedTexts, loaded, schema))
	old := e.files(tables.PackedTexts)[0]
	newer := must(e.lake.Write(t.Context(), loaded, daysOf(old).path(loaded, "newer"), withLaterColumn(must(e.lake.ReadFile(t.Context(), old)))))
	must(e.lake.Replace(t.Context(), loaded, []warehouse.File{old}, []warehouse.File{newer}))
	if problem := e.problem(e.exporter()); problem != "" {
		t.Error(problem)
	}
	if paths := e.paths(tables.PackedTexts); len(paths) != 2 || paths[0] != newer.Path {
		t.Errorf("the files are %v", paths)
	}
	e.expectUnfinished(0) // which reads the newer file
}

// withLaterColumn returns a file with a text in a further column, which has the field id 500.
func withLaterColumn(content []byte) []byte {
	in := must(parquet.OpenFile(bytes.NewReader(content), int64(len(content))))
	columns := parquet.Group{"later": parquet.FieldID(parquet.Optional(parquet.String()), 500)}
	for _, f := range in.Schema().Fields() {
		columns[f.Name()] = f
	}
	var b bytes.Buffer
	schema := parquet.NewSchema("row", columns)
	out, rows := parquet.NewWriter(&b, schema), make([]parquet.Row, in.NumRows())
	if _, err := in.RowGroups()[0].Rows().ReadRows(rows); !errors.Is(err, io.EOF) {
		must(0, err)
	}
	for _, row := range rows {
		var wider parquet.Row
		for i, f := range schema.Fields() {
			v := parquet.ValueOf("x").Level(0, 1, i)
			if stored, has := in.Schema().Lookup(f.Name()); has {
				v = row[stored.ColumnIndex].Level(0, row[stored.ColumnIndex].DefinitionLevel(), i)
			}
			wider = append(wider, v)
		}
		must(out.WriteRows([]parquet.Row{wider}))
	}
	must(0, out.Close())
	return b.Bytes()
}

func TestMergesGoOnAfterTheFilesThatAreSettled(t *testing.T) {
	const today, through = 20, 10 * batchRecordsMax
	settled := []warehouse.File{{Day: 3, First: 5}, {Day: today + 300, First: 6}}
	for want, files := range map[uint64][]warehouse.File{
		through - batchRecordsMax: settled,
		70:                        append(settled, warehouse.File{Day: today, First: 70}),
		8:                         slices.Repeat([]warehouse.File{{Day: today, First: 7}}, plannedFilesMax),
	} {
		if got := mergedBefore(files, through, today); got != want {
			t.Errorf("%d files: from %d on, want %d", len(files), got, want)
		}
	}
}
