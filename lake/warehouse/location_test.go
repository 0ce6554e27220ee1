package warehouse

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"uuid"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse/s3test"
)

func TestLocation(t *testing.T) {
	for typed, want := range map[string]string{
		"/a/b/": "file:///a/b", "/a b/行情+(1)": "file:///a b/行情+(1)", "/100%": "/100%", "/a%20b": "/a%20b", "/a#b?c": "/a#b?c", "/a\xff": "file:///a%FF",
		"file:///a%20b": "file:///a b", "FILE:/a": "file:///a", "file:///a#b": "/a#b", "file:///100%": "/100%", "file:///a%2520b": "/a%20b",
		"S3://b/a b/": "s3://b/a b", "s3://b/100%#?": "s3://b/100%#?", "s3://b": "s3://b",
		"": "", "s3:///a": "", "s3://b?x/a": "", "s3://b/a\n": "", "s3://b/\xff": "", "gs://b/a": "", "file://host/a": "",
	} {
		got, err := Location(typed)
		if again, _ := Location(got); got != want || again != want || (err != nil) != (want == "") {
			t.Errorf("%q is %q and then %q, want %q: %v", typed, got, again, want, err)
		}
	}
	if samePlace("s3://b/a b", "s3://b/a%20b") || samePlace("s3://b/a#1", "s3://b/a#2") || samePlace("/a%20b", "file:///a%20b") || !samePlace("s3a://b/a/", "s3://b/a") {
		t.Error("a key or a path was taken for a URL")
	}
}

// escapable are names that earlier releases accepted, and escaped.
var escapable = []string{"trade history", "历史", "a#b", "a%20b c"}

// filesUnder returns the names of all files under a location.
func filesUnder(t *testing.T, l *Lake, location string) (names []string) {
	must(t, l.open(t.Context()).WalkDir(location, func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			names = append(names, placeOf(name))
		}
		return err
	}))
	return names
}

// copyOf copies what is under a lake's root to a directory.
func copyOf(t *testing.T, l *Lake) *Lake {
	to := open(t, t.TempDir()+"/a 50% copy")
	for _, name := range filesUnder(t, l, l.root) {
		inside := strings.TrimPrefix(name, placeOf(l.root))
		content, err := l.Get(t.Context(), l.root+inside)
		must(t, err, to.open(t.Context()).WriteFile(to.root+inside, content))
	}
	return to
}

// appendTrade commits one more file of trades, and completes the lake up to a number.
func appendTrade(t *testing.T, l *Lake, through uint64) *table.Table {
	t.Helper()
	trades, err := l.Make(t.Context(), tables.Trades, 2)
	must(t, err)
	f, err := l.Write(t.Context(), trades, trades.Location()+"/data/"+uuid.New().String(), tradeFile(t))
	must(t, err)
	trades, err = l.Append(t.Context(), trades, State{Through: through}, f)
	must(t, err)
	complete(t, l, through, trades)
	return trades
}

func complete(t *testing.T, l *Lake, through uint64, trades *table.Table) {
	t.Helper()
	last, err := l.Make(t.Context(), tables.TermsTable, 2)
	must(t, err)
	_, err = l.MarkComplete(t.Context(), last, State{Through: through}, map[*tables.Table]*table.Table{tables.Trades: trades})
	must(t, err)
}

func expectTrades(t *testing.T, l *Lake, want int) []File {
	t.Helper()
	files, err := l.Files(t.Context(), tables.Trades)
	if err != nil || len(files) != want {
		t.Fatalf("%s has %d files, want %d: %v", l.root, len(files), want, err)
	}
	for _, f := range files {
		_, err := l.ReadFile(t.Context(), f)
		must(t, err)
	}
	return files
}

// expectLiteral checks that an engine which decodes no escapes finds all trades under the lake's root.
func expectLiteral(t *testing.T, l *Lake, want int) {
	t.Helper()
	trades, err := l.Table(t.Context(), tables.Trades)
	must(t, err)
	text, err := l.Get(t.Context(), trades.MetadataLocation())
	must(t, err)
	s := trades.CurrentSnapshot()
	if s.Summary.Properties["total-records"] != fmt.Sprint(want) {
		t.Errorf("the metadata is %s", text)
	}
	manifests, err := s.Manifests(l.open(t.Context()))
	must(t, err)
	names := []string{trades.Location() + "/", s.ManifestList}
	for _, m := range manifests {
		names = append(names, m.FilePath())
	}
	for _, f := range expectTrades(t, l, want) {
		names = append(names, f.Path)
	}
	for _, name := range names {
		if !strings.HasPrefix(name, l.root+"/exchange/trades/") {
			t.Errorf("%s is not in the table of %s", name, l.root)
		}
	}
}

// sweep expires all snapshots but the current one, and removes the orphans.
func sweep(t *testing.T, l *Lake) {
	t.Helper()
	trades, err := l.Table(t.Context(), tables.Trades)
	must(t, err)
	var old []int64
	for _, s := range trades.Metadata().Snapshots() {
		if s.SnapshotID != trades.CurrentSnapshot().SnapshotID {
			old = append(old, s.SnapshotID)
		}
	}
	_, _, err = l.CommitTable(t.Context(), ID(tables.Trades), nil, []table.Update{table.NewRemoveSnapshotsUpdate(old, false)})
	must(t, err)
	removeOrphans(t, l)
}

func removeOrphans(t *testing.T, l *Lake) {
	t.Helper()
	trades, err := l.Table(t.Context(), tables.Trades)
	must(t, err)
	orphans, err := Orphans(t.Context(), trades, time.Nanosecond)
	must(t, err)
	for _, name := range orphans {
		must(t, l.Remove(t.Context(), name))
	}
}

func expectNothingBeside(t *testing.T, l *Lake, parent string) {
	t.Helper()
	for _, name := range filesUnder(t, l, parent) {
		if !strings.HasPrefix(name, placeOf(l.root)+"/") {
			t.Errorf("%s is outside %s", name, l.root)
		}
	}
}

// inBothStores runs a test for each name, with an empty directory and an empty bucket.
func inBothStores(t *testing.T, names []string, test func(t *testing.T, parent, name string)) {
	for i, name := range names {
		t.Run(fmt.Sprint("directory-", i), func(t *testing.T) { test(t, t.TempDir(), name) })
		t.Run(fmt.Sprint("bucket-", i), func(t *testing.T) { test(t, strings.TrimSuffix(bucket(t, s3test.Memory(t)), "/history"), name) })
	}
}

func TestALakeStaysUnderItsName(t *testing.T) {
	long.Scenario(t)
	inBothStores(t, append([]string{"100%", "a%41", "a?b=c&d", "a+b;'c'[*]"}, escapable...), func(t *testing.T, parent, name string) {
		l := open(t, parent+"/"+name)
		tx := appendTrade(t, l, 1).NewTransaction()
		must(t, tx.SetProperties(iceberg.Properties{"commit.manifest.min-count-to-merge": "2"}))
		_, err := tx.Commit(t.Context())
		must(t, err)
		appendTrade(t, l, 2)
		trades := appendTrade(t, l, 3)
		compacted, err := l.Write(t.Context(), trades, trades.Location()+"/data/compacted", tradeFile(t))
		must(t, err)
		_, err = l.Replace(t.Context(), trades, expectTrades(t, l, 3)[:1], []File{compacted})
		must(t, err)
		before := len(filesUnder(t, l, parent))
		if sweep(t, l); len(filesUnder(t, l, parent)) >= before {
			t.Error("no orphan was removed")
		}
		expectLiteral(t, l, 3)
		expectNothingBeside(t, l, parent)

		copied := copyOf(t, l)
		expectTrades(t, copied, 3)
		s, err := copied.Survey(t.Context())
		must(t, err)
		_, err = s.Adopt(t.Context(), func(string) {})
		must(t, err)
		appendTrade(t, copied, 4)
		expectLiteral(t, copied, 4)
	})
}

// escapedLake writes two files of trades as releases up to 155ac92 did, and tags the first snapshot.
func escapedLake(t *testing.T, location string) *Lake {
	l := open(t, location)
	old := &ownCatalog{files: l.files}
	if dir, local := LocalPath(l.root); local {
		old.root = (&url.URL{Scheme: "file", Path: dir}).String()
	}
	earlier := &Lake{files: old.files, Catalog: old, own: true}
	made, err := earlier.Make(t.Context(), tables.Trades, 2)
	must(t, err)
	trades := table.New(made.Identifier(), made.Metadata(), made.MetadataLocation(), old.fsOf, old)
	for through := range uint64(2) {
		f, err := l.Write(t.Context(), trades, trades.Location()+"/data/"+uuid.New().String(), tradeFile(t))
		must(t, err)
		f.data, err = renamed(trades, f.data, trades.Location()+"/data/"+path.Base(f.Path))
		must(t, err)
		tx, properties := trades.NewTransaction(), appending(through+1, State{}.names(), nil).properties
		must(t, tx.AddDataFiles(t.Context(), []iceberg.DataFile{f.data}, properties, table.WithoutDuplicateCheck()), tx.SetProperties(properties))
		trades, err = tx.Commit(t.Context())
		must(t, err)
	}
	tag := table.NewSetSnapshotRefUpdate("audit", *trades.CurrentSnapshot().ParentSnapshotID, table.TagRef, 0, 0, 0)
	_, _, err = old.CommitTable(t.Context(), ID(tables.Trades), nil, []table.Update{tag})
	must(t, err)
	complete(t, earlier, 2, trades)
	return l
}

func mend(ctx context.Context, l *Lake) (bool, error) {
	trades, err := l.Table(ctx, tables.Trades)
	if err != nil {
		return false, err
	}
	return l.Mend(ctx, trades)
}

func TestAnEscapedLakeIsMended(t *testing.T) {
	long.Scenario(t)
	inBothStores(t, append([]string{"a?b"}, escapable...), func(t *testing.T, parent, name string) {
		l := escapedLake(t, parent+"/"+name)
		s, err := l.Survey(t.Context())
		if must(t, err, l.CheckLive(t.Context())); s.IsCopy || s.Torn != nil || !l.MayNeedMending() {
			t.Fatalf("%+v", s)
		}
		expectTrades(t, s.Lake(), 2)
		if _, err := copyOf(t, l).Files(t.Context(), tables.Trades); l.aws != nil && !strings.Contains(fmt.Sprint(err), "outside the lake's prefix") {
			t.Errorf("a copy without the strays: %v", err)
		}
		appendTrade(t, l, 3)
		for _, want := range []bool{true, false} {
			if mended, err := mend(t.Context(), l); mended != want || err != nil {
				t.Fatalf("mended: %t, %v", mended, err)
			}
		}
		expectLiteral(t, l, 3)
		expectTrades(t, copyOf(t, l), 3)

		removeOrphans(t, l)
		trades := appendTrade(t, l, 4)
		tagged, err := trades.Scan(table.WithSnapshotID(trades.SnapshotByName("audit").SnapshotID)).PlanFiles(t.Context())
		if err != nil || len(tagged) != 1 {
			t.Errorf("the tag has %d files: %v", len(tagged), err)
		}
		sweep(t, l)
		expectLiteral(t, l, 4)
		expectNothingBeside(t, l, parent)
	})
}

func TestAnAdoptionMendsALiveLake(t *testing.T) {
	l := escapedLake(t, bucket(t, s3test.Memory(t))+" 1")
	s, err := l.Survey(t.Context())
	must(t, err)
	_, err = s.Adopt(t.Context(), func(string) {})
	must(t, err)
	expectLiteral(t, l, 2)
}

func TestMendingCanStopAtAnyRequest(t *testing.T) {
	long.Scenario(t)
	var left atomic.Int64 // requests until the storage is gone
	root := intercepted(t, func(w http.ResponseWriter, _ *http.Request) bool {
		gone := left.Add(-1) < 0
		if gone {
			w.WriteHeader(http.StatusInternalServerError)
		}
		return gone
	}).root
	for requests, stopped := int64(0), true; stopped; requests++ {
		left.Store(1 << 30)
		l := escapedLake(t, fmt.Sprint(root, " ", requests))
		left.Store(requests)
		_, _ = mend(t.Context(), l)
		stopped = left.Swap(1<<30) < 0
		expectTrades(t, l, 2)
		_, err := mend(t.Context(), l)
		must(t, err)
		expectLiteral(t, l, 2)
	}
}

func TestASweepSparesTheLakeWithTheEscapedName(t *testing.T) {
	root := bucket(t, s3test.Memory(t))
	l, neighbour := escapedLake(t, root+" 1"), open(t, root+"%201")
	appendTrade(t, neighbour, 1)
	before := filesUnder(t, neighbour, neighbour.root)
	_, err := mend(t.Context(), l)
	must(t, err)
	if sweep(t, l); !slices.Equal(filesUnder(t, neighbour, neighbour.root), before) {
		t.Error("files of the other lake were removed")
	}
}

func TestARejectedCommitLeavesNoManifestUnderAnOddName(t *testing.T) {
	l := open(t, t.TempDir()+"/100% #1")
	stale := appendTrade(t, l, 1)
	appendTrade(t, l, 2)
	f, err := l.Write(t.Context(), stale, stale.Location()+"/data/lost", tradeFile(t))
	must(t, err)
	before := filesUnder(t, l, l.root)
	if _, err := l.Append(t.Context(), stale, State{Through: 3}, f); !errors.Is(err, ErrNotCommitted) || !slices.Equal(filesUnder(t, l, l.root), before) {
		t.Errorf("%v: %q", err, filesUnder(t, l, l.root))
	}
}
