package restore_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/restore"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

var symbol = record.MustSymbol("IF2501")

func TestMain(m *testing.M) { laketest.Main(m) }

// lakeOf exports records in a number of batches to a new lake.
func lakeOf(t *testing.T, dir string, records []record.Record, batches int) *warehouse.Lake {
	t.Helper()
	l, err := warehouse.Open(t.Context(), dir, warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	shards := laketest.StartShards(t, 1)
	x := export.New(export.Config{Client: shards.Client, Lake: l})
	for from := 0; from < len(records); {
		to := min(from+len(records)/batches+1, len(records))
		for records[to-1].Flags&record.FlagLast == 0 {
			to++
		}
		shards.Store(t, records[from:to])
		if _, err := x.Once(t.Context()); err != nil {
			t.Fatal(err)
		}
		from = to
	}
	shards.Close()
	return l
}

func run(t *testing.T, l *warehouse.Lake, c *client.Client, at readback.Point) (readback.Cut, error) {
	t.Helper()
	contents, err := readback.Load(t.Context(), l)
	if err != nil {
		return readback.Cut{}, err
	}
	cut, err := contents.Cut(t.Context(), at)
	if err != nil {
		return cut, err
	}
	_, err = restore.Run(t.Context(), restore.Config{Client: c, Lake: l, Cut: cut})
	return cut, err
}

// stored returns the records of all shards by global sequence number.
func stored(t *testing.T, c *client.Client) map[uint64]record.Record {
	t.Helper()
	all := make(map[uint64]record.Record)
	for _, s := range c.Map().Shards {
		for _, name := range s.Instruments {
			if err := c.Scan(t.Context(), record.MustSymbol(name), client.Range{}, client.Replica{}, func(rs []record.Record) error {
				for _, r := range rs {
					all[r.GlobalSeq] = r
				}
				return nil
			}); err != nil {
				t.Fatal(err)
			}
		}
	}
	return all
}

func checkStored(t *testing.T, c *client.Client, want []record.Record) {
	t.Helper()
	got := stored(t, c)
	if len(got) != len(want) {
		t.Fatalf("%d records are in the shards, want %d", len(got), len(want))
	}
	for _, r := range want {
		if got[r.GlobalSeq] != r {
			t.Fatalf("record %d is not the same", r.GlobalSeq)
		}
	}
}

// The shards get the same bytes, and an exchange that starts on them has the same state, at
// the end and at any point before.
func TestRestoresTheExchangeAsItWas(t *testing.T) {
	records := laketest.Day(t, 1, 5000)
	l := lakeOf(t, t.TempDir(), records, 7)
	for _, at := range []readback.Point{{}, {GlobalSeq: uint64(len(records) / 3)}, {Time: records[len(records)/2].Time}} {
		shards := laketest.StartShards(t, 1)
		cut, err := run(t, l, shards.Client, at)
		if err != nil {
			t.Fatal(err)
		}
		end := len(records)
		switch {
		case at.GlobalSeq != 0:
			end = int(at.GlobalSeq)
		case at.Time != 0:
			end, _ = slices.BinarySearchFunc(records, at.Time+1, func(r record.Record, time int64) int { return int(r.Time - time) })
		}
		for records[end-1].Flags&record.FlagLast == 0 {
			end--
		}
		want := records[:end]
		if cut.GlobalSeq != uint64(end) || cut.Records != uint64(end) {
			t.Errorf("%+v: cut %+v, want %d", at, cut, end)
		}
		checkStored(t, shards.Client, want)
		// Once more: there is nothing to do.
		if _, err := run(t, l, shards.Client, at); err != nil {
			t.Error(err)
		}
		checkStart(t, shards.Map(), want, records)
	}
}

// checkStart starts an exchange with an empty outbox. Its state must follow from the records before the cut, and it must not
// reuse an order id from after the cut.
func checkStart(t *testing.T, shards *client.Map, before, all []record.Record) {
	t.Helper()
	set, err := laketest.Instruments()
	if err != nil {
		t.Fatal(err)
	}
	x, err := exchange.Open(t.Context(), exchange.Config{Config: recorder.Config{Shards: shards, OutboxDir: filepath.Join(t.TempDir(), "outbox"), SegmentRecords: 4096}, Instruments: set})
	if err != nil {
		t.Fatal(err)
	}
	state, err := x.State()
	if err != nil {
		t.Fatal(err)
	}
	if d := state.Diff(laketest.Rebuild(t, before).State()); len(d) > 0 {
		t.Errorf("after %d records: %q", len(before), d)
	}
	view, _ := x.Router().Instrument(symbol)
	got := x.Router().Submit(&core.NewOrder{
		Instrument: symbol, Account: 2, Side: record.Buy, Offset: record.Open, TimeInForce: record.GFD, Price: view.Terms.LowerLimit, Volume: 1,
	})
	for i := range all {
		if all[i].HasID(record.ID{Kind: record.OrderID, Value: got.OrderID}) {
			t.Errorf("order %d was there before", got.OrderID)
		}
	}
	if got.Reason != risk.OK {
		t.Errorf("an order is refused: %s", got.Reason)
	}
	if closed, err := x.Close(); err != nil || !closed.Drained {
		t.Errorf("close: drained %t, %v", closed.Drained, err)
	}
}

// Another engine may compact the lake, and sort the rows as it likes.
func TestFilesThatAreNotSorted(t *testing.T) {
	long.Scenario(t)
	records := laketest.Day(t, 6, 3000)
	l := lakeOf(t, t.TempDir(), records, 3)
	for _, table := range []*tables.Table{tables.OrderEvents, tables.CashMovements} {
		var groups []tables.Group
		for i := range slices.Backward(records) {
			if r := &records[i]; tables.Of(r.Type) == table {
				groups = append(groups, tables.Group{Instrument: r.Instrument.String(), Records: []*record.Record{r}})
			}
		}
		var b bytes.Buffer
		if _, err := table.Write(&b, groups, 2); err != nil {
			t.Fatal(err)
		}
		loaded, err := l.Table(t.Context(), table)
		if err != nil {
			t.Fatal(err)
		}
		compacted, err := l.Write(t.Context(), loaded, loaded.Location()+"/data/compacted", b.Bytes())
		if err != nil {
			t.Fatal(err)
		}
		old, err := warehouse.FilesOf(t.Context(), loaded)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := l.Replace(t.Context(), loaded, old, []warehouse.File{compacted}); err != nil {
			t.Fatal(err)
		}
	}
	shards := laketest.StartShards(t, 1)
	if _, err := run(t, l, shards.Client, readback.Point{}); err != nil {
		t.Fatal(err)
	}
	checkStored(t, shards.Client, records)
}

// An exporter may compact the lake meanwhile, and remove the files that it has replaced.
func TestFilesThatAreReplacedMeanwhile(t *testing.T) {
	long.Scenario(t)
	records := laketest.Day(t, 7, 3000)
	l := lakeOf(t, t.TempDir(), records, 20)
	contents, err := readback.Load(t.Context(), l)
	if err != nil {
		t.Fatal(err)
	}
	cut, err := contents.Cut(t.Context(), readback.Point{})
	if err != nil {
		t.Fatal(err)
	}
	shards, compacted, replaced := laketest.StartShards(t, 1), false, 0
	_, err = restore.Run(t.Context(), restore.Config{Client: shards.Client, Lake: l, Cut: cut, Progress: func(uint64) {
		if compacted {
			return
		}
		compacted = true
		x := export.New(export.Config{Lake: l})
		for _, table := range tables.All {
			before, err := l.Files(t.Context(), table)
			if err != nil {
				t.Error(err)
			}
			if n, err := x.Compact(t.Context(), table); err != nil || n == 0 {
				continue
			} else {
				replaced += n
			}
			for _, f := range before {
				if err := l.Remove(t.Context(), f.Path); err != nil {
					t.Error(err)
				}
			}
		}
	}})
	if err != nil || replaced == 0 {
		t.Fatalf("%d files were replaced; %v", replaced, err)
	}
	checkStored(t, shards.Client, records)
}

// Shards that hold different records are left unchanged.
func TestOtherRecordsStay(t *testing.T) {
	long.Scenario(t)
	records, others := laketest.Day(t, 1, 500), laketest.Day(t, 2, 2000)
	l := lakeOf(t, t.TempDir(), records, 1)
	for i := range others {
		others[i].Time++
	}
	for name, held := range map[string][]record.Record{"another exchange": others[:100], "a later state": records} {
		shards := laketest.StartShards(t, 1)
		shards.Store(t, held)
		if _, err := run(t, l, shards.Client, readback.Point{GlobalSeq: uint64(len(records) / 2)}); !errors.Is(err, restore.ErrNotEmpty) {
			t.Errorf("%s: %v", name, err)
		}
		checkStored(t, shards.Client, held)
	}
}

// The error names a lake file that is missing, truncated or changed. No wrong record is stored, and the
// history before that file can be restored.
func TestDamagedLake(t *testing.T) {
	long.Scenario(t)
	records := laketest.Day(t, 3, 2000)
	l := lakeOf(t, t.TempDir(), records, 5)
	files, err := l.Files(t.Context(), tables.OrderEvents)
	if err != nil || len(files) != 5 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	slices.SortFunc(files, func(a, b warehouse.File) int { return int(a.First) - int(b.First) })
	path := strings.TrimPrefix(files[3].Path, "file://")
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	flipped := slices.Clone(whole)
	flipped[len(flipped)/3] ^= 4
	for name, content := range map[string][]byte{"missing": nil, "cut off": whole[:len(whole)/2], "changed": flipped} {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		if content != nil {
			if err := os.WriteFile(path, content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		shards := laketest.StartShards(t, 1)
		_, err := run(t, l, shards.Client, readback.Point{})
		var damaged *readback.DamagedError
		if !errors.As(err, &damaged) || !strings.Contains(err.Error(), filepath.Base(path)) {
			t.Fatalf("%s: %v", name, err)
		}
		if len(stored(t, shards.Client)) > 0 && name != "changed" {
			t.Errorf("%s: records were stored although it could be known before", name)
		}
		byGlobalSeq := stored(t, shards.Client)
		for _, r := range records {
			if got, ok := byGlobalSeq[r.GlobalSeq]; ok && got != r {
				t.Fatalf("%s: record %d is false", name, r.GlobalSeq)
			}
		}
		if _, err := exchange.Rebuild(t.Context(), shards.Client, exchange.RebuildOptions{}); err == nil && len(byGlobalSeq) > 0 {
			t.Errorf("%s: an exchange starts on %d of %d records", name, len(byGlobalSeq), len(records))
		}
		fresh := laketest.StartShards(t, 1)
		cut, err := run(t, l, fresh.Client, readback.Point{GlobalSeq: damaged.Before})
		if err != nil || cut.GlobalSeq == 0 {
			t.Fatalf("%s: up to record %d: %v", name, damaged.Before, err)
		}
		checkStored(t, fresh.Client, records[:cut.GlobalSeq])
		if content == nil {
			if err := os.WriteFile(path, nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
}
