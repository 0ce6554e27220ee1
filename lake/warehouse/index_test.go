package warehouse

import (
	"cmp"
	"container/list"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/tables"
)

// ledger is a table of trades whose files are only listed.
type ledger struct {
	*testing.T
	lake   *Lake
	trades *table.Table
	made   int
}

func newLedger(t *testing.T) *ledger {
	l := open(t, t.TempDir())
	trades, err := l.Make(t.Context(), tables.Trades, 2)
	must(t, err)
	return &ledger{T: t, lake: l, trades: trades}
}

// file returns a file of ten rows. Without an instrument it has no statistics.
func (l *ledger) file(first, last uint64, instrument string) File {
	l.made++
	b, err := iceberg.NewDataFileBuilder(l.trades.Spec(), iceberg.EntryContentData, fmt.Sprintf("%s/data/%d.parquet", l.trades.Location(), l.made),
		iceberg.ParquetFile, map[int]any{1000: iceberg.Date(20_000)}, nil, nil, 10, 100)
	must(l.T, err)
	if instrument != "" {
		bounds := func(seq uint64) map[int][]byte {
			return map[int][]byte{tables.GlobalSeqField: binary.LittleEndian.AppendUint64(nil, seq), 2: []byte(instrument)}
		}
		b.LowerBoundValues(bounds(first)).UpperBoundValues(bounds(last)).NullValueCounts(map[int]int64{tables.GlobalSeqField: 0, 2: 0})
	}
	return fileOf(l.trades, b.Build())
}

func (l *ledger) append(files ...File) {
	var err error
	l.trades, err = l.lake.Append(l.Context(), l.trades, State{Through: uint64(l.made)}, files...)
	must(l.T, err)
}

func (l *ledger) index(with *Lister) Index {
	index, err := with.Index(l.Context(), l.trades)
	must(l.T, err)
	return index
}

func (l *ledger) listed(ms Manifests) []File {
	files, err := ms.Collect(l.Context(), nil)
	must(l.T, err)
	return files
}

func TestASummaryIsWhatAMergedFileWouldSay(t *testing.T) {
	l := newLedger(t)
	l.append(l.file(5, 9, "M"), l.file(1, 6, "B"))
	l.append(l.file(10, 20, "A"), l.file(0, 0, ""), l.file(21, 30, "A"))
	all := l.index(new(Lister)).Manifests
	unbounded, bounded := all[0], all[1]
	if low, high, _ := bounded.TextRange("instrument"); low != "B" || high != "M" || bounded.First != 1 || bounded.Last != 9 || bounded.Rows != 20 {
		t.Errorf("instruments %s to %s in %+v", low, high, bounded)
	}
	if !unbounded.MayHave("instrument", "Z") || !unbounded.Overlaps(99, 99) || unbounded.Stores("instrument") {
		t.Error("a file without statistics does not widen its summary")
	}
	if bare := l.listed(Manifests{unbounded})[0]; bare.Stores("instrument") || bare.Day != 20_000 {
		t.Errorf("a file has the statistics of its neighbour, or no day: %+v", bare)
	}
}

func TestFilesComeInOrderAPageAtATime(t *testing.T) {
	l, rng := newLedger(t), rand.New(rand.NewPCG(1, 2))
	for range 6 {
		from, files := rng.Uint64N(60), make([]File, 1+rng.IntN(30))
		for i := range files {
			first := from + rng.Uint64N(40)
			files[i] = l.file(first, first+rng.Uint64N(20), "A")
		}
		l.append(files...)
	}
	index := l.index(new(Lister))
	wanted := func(f *File) bool { return f.Overlaps(30, 70) }
	want, err := index.Collect(t.Context(), wanted)
	must(t, err)
	for _, page := range []int{1, 4, 7, len(want), 1000} {
		got, err := collect(index.ascending(t.Context(), wanted, page))
		must(t, err)
		if !slices.EqualFunc(got, want, func(a, b File) bool { return a.Path == b.Path }) {
			t.Errorf("pages of %d give %d files, not the same %d", page, len(got), len(want))
		}
	}
	newest, err := collect(index.NewestFirst(t.Context(), wanted))
	must(t, err)
	if len(newest) != len(want) {
		t.Errorf("%d files from the newest on, want %d", len(newest), len(want))
	}
}

// The first manifest is gone, so whatever reads it fails.
func TestCommitsAndReadersLeaveOtherManifestsAlone(t *testing.T) {
	l, lister := newLedger(t), new(Lister)
	l.append(l.file(1, 10, "A"))
	l.append(l.file(11, 20, "A"), l.file(21, 30, "A"))
	all := l.index(lister).Manifests
	must(t, l.lake.Remove(t.Context(), all[0].Path))
	opened.drop(all[0])

	replaced := l.listed(all[1:])[:1]
	var err error
	l.trades, err = l.lake.Overwrite(t.Context(), l.trades, replaced, []File{l.file(11, 20, "B")})
	must(t, err)
	l.append(l.file(31, 40, "A"))
	index := l.index(lister)
	later, err := index.Collect(t.Context(), func(f *File) bool { return f.Last > 10 })
	must(t, err)
	if files, rows, _ := index.Totals(); files != 4 || rows != 40 || len(later) != 3 || !later[0].MayHave("instrument", "B") {
		t.Errorf("%d files with %d rows, and the later ones are %v", files, rows, later)
	}
	if total := l.trades.CurrentSnapshot().Summary.Properties["total-records"]; total != "40" {
		t.Errorf("the snapshot counts %s rows", total)
	}
	if _, err := index.Collect(t.Context(), nil); err == nil {
		t.Error("the missing manifest passes for an empty one")
	}
	if err := l.lake.EachDamaged(t.Context(), l.trades, func() {}, func(File, Damage) {}); !errors.Is(err, ErrDamaged) {
		t.Errorf("the check says %v", err)
	}
}

// A client with a short timeout would otherwise never get an answer from a large lake.
func TestAListingThatFailsIsNotBegunAnew(t *testing.T) {
	l, lister := newLedger(t), new(Lister)
	l.append(l.file(1, 10, "A"))
	l.append(l.file(11, 20, "A"))
	all := l.index(new(Lister)).Manifests
	first, _ := LocalPath(all[0].Path)
	must(t, os.Rename(first, first+".away"))
	if _, err := lister.Index(t.Context(), l.trades); err == nil {
		t.Fatal("a manifest is not missed")
	}
	must(t, os.Rename(first+".away", first), l.lake.Remove(t.Context(), all[1].Path))
	if files, _, _ := l.index(lister).Totals(); files != 2 {
		t.Errorf("%d files", files)
	}
}

func TestAFileIsReplacedOnlyOnce(t *testing.T) {
	l := newLedger(t)
	l.append(l.file(1, 10, "A"), l.file(11, 20, "A"))
	files := l.listed(l.index(new(Lister)).Manifests)
	var err error
	for _, f := range files { // the second is in a new manifest by then
		l.trades, err = l.lake.Replace(t.Context(), l.trades, []File{f}, []File{l.file(f.First, f.Last, "A")})
		must(t, err)
	}
	if _, err := l.lake.Replace(t.Context(), l.trades, files[:1], []File{l.file(1, 10, "A")}); !errors.Is(err, ErrReplaced) || !errors.Is(err, ErrNotCommitted) {
		t.Errorf("a second time: %v", err)
	}
}

// A flipped bit in a manifest has the same effect as the renaming.
func TestNoDataFileIsAnOrphanWhileOneIsMissing(t *testing.T) {
	l := open(t, t.TempDir())
	trades := appendTrade(t, l, 1)
	listed, _ := LocalPath(expectTrades(t, l, 1)[0].Path)
	other := filepath.Join(filepath.Dir(listed), "other.parquet")
	must(t, os.Rename(listed, other))
	if orphans, err := Orphans(t.Context(), trades, -time.Hour); len(orphans) != 0 || err != nil {
		t.Errorf("%v, %v", orphans, err)
	}
	must(t, os.Link(other, listed))
	if orphans, err := Orphans(t.Context(), trades, -time.Hour); len(orphans) != 1 || filepath.Base(orphans[0]) != "other.parquet" {
		t.Errorf("once the file is back: %v, %v", orphans, err)
	}
}

func TestAManifestThatHasLostItsEndIsDamaged(t *testing.T) {
	l := newLedger(t)
	l.append(l.file(1, 10, "A"))
	m := l.index(new(Lister)).Manifests[0].entry
	longer := iceberg.NewManifestFile(m.Version(), m.FilePath(), m.Length(), m.PartitionSpecID(), m.SnapshotID()).AddedFiles(2).Build()
	from := l.lake.open(t.Context())
	_, listErr := collect(filesIn(t.Context(), from, longer, nameColumns))
	rewriteErr := eachEntry(t.Context(), from, longer, func(iceberg.ManifestEntry) error { return nil })
	if !isTear(listErr) || !isTear(rewriteErr) {
		t.Errorf("%v, and %v", listErr, rewriteErr)
	}
}

func TestManifestsStayFewAndSmall(t *testing.T) {
	long.Scenario(t)
	l := newLedger(t)
	var old []iceberg.DataFile
	for n := range uint64(cachedManifestMax + 1) {
		old = append(old, l.file(n, n, "A").data)
	}
	tx := l.trades.NewTransaction() // as earlier releases have committed
	must(t, tx.AddDataFiles(t.Context(), old, nil, table.WithoutDuplicateCheck()))
	var err error
	l.trades, err = tx.Commit(t.Context())
	must(t, err)
	if index := l.index(new(Lister)); !index.NeedsSplit() || len(l.listed(index.Manifests)) != l.made {
		t.Fatal("the large manifest is not found, or not read whole")
	}
	l.trades, err = l.lake.SplitManifests(t.Context(), l.trades)
	must(t, err)
	for range smallManifestsMax + 3 {
		l.append(l.file(uint64(l.made), uint64(l.made), "A"))
	}
	index := l.index(new(Lister))
	largest := slices.MaxFunc(index.Manifests, func(a, b *Manifest) int { return cmp.Compare(a.Count, b.Count) })
	if len(index.Manifests) > 16 || largest.Count != manifestFilesMax {
		t.Errorf("%d manifests, with up to %d files", len(index.Manifests), largest.Count)
	}
	planned, err := l.trades.Scan().PlanFiles(t.Context())
	if err != nil || len(planned) != l.made {
		t.Errorf("the library finds %d of %d files: %v", len(planned), l.made, err)
	}
}

func TestTheCacheOfManifestsIsBounded(t *testing.T) {
	c := manifestCache{byManifest: make(map[*Manifest]*list.Element)}
	files := make([]File, cachedManifestMax)
	first, second := new(Manifest), new(Manifest)
	c.keep(first, files)
	c.keep(second, files)
	for range 10 {
		c.find(first)
		c.keep(new(Manifest), files)
	}
	_, hasFirst := c.find(first)
	_, hasSecond := c.find(second)
	if !hasFirst || hasSecond || c.files != cachedFilesMax {
		t.Errorf("%d files; the used manifest is kept: %t, the unused one: %t", c.files, hasFirst, hasSecond)
	}
}
