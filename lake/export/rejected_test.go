package export

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// commitFault answers a commit in the catalog's place. pass gives the commit to the catalog and drops the answer.
type commitFault func(pass func()) (status int)

// faultyLake opens a lake with a REST catalog whose commits suffer a fault while one is set.
func faultyLake(t *testing.T, dir string, fault *atomic.Pointer[commitFault]) *warehouse.Lake {
	t.Helper()
	catalog, err := url.Parse(serveCatalog(t, openLake(t, dir), "token"))
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(catalog)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f := fault.Load(); f != nil && r.Method == http.MethodPost {
			w.WriteHeader((*f)(func() { proxy.ServeHTTP(httptest.NewRecorder(), r) }))
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	l, err := warehouse.Open(t.Context(), dir, warehouse.Options{CatalogURL: server.URL, Token: "token"})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// A catalog that keeps rejecting commits does not make the lake grow.
func TestRejectedCommitsLeaveNoFiles(t *testing.T) {
	long.Scenario(t)
	for _, status := range []int{http.StatusForbidden, http.StatusBadRequest} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			t.Parallel()
			var fault atomic.Pointer[commitFault]
			s, dir, records := laketest.StartShards(t, 1), t.TempDir(), laketest.Day(t, 1, 1000)
			l, parts := faultyLake(t, dir, &fault), laketest.Parts(records, 3)
			x := newExporter(s, l)
			exportEach(t, s, x, parts[:2]...)
			before := filesIn(t, dir)

			fault.Store(new(commitFault(func(func()) int { return status })))
			s.Store(t, parts[2])
			if _, err := x.turn(t.Context()); err == nil {
				t.Error("the export succeeded")
			}
			if _, err := x.Compact(t.Context(), tables.OrderEvents); err == nil {
				t.Error("the compaction succeeded")
			}
			if after := filesIn(t, dir); !slices.Equal(before, after) {
				t.Errorf("the lake had %d files, and has %d", len(before), len(after))
			}

			fault.Store(nil)
			exportEach(t, s, newExporter(s, l), nil)
			checkContent(t, l, records)
		})
	}
}

// A commit keeps its files if it was made in spite of an error, or may still be made.
func TestDoubtfulCommitsKeepTheirFiles(t *testing.T) {
	long.Scenario(t)
	var fault atomic.Pointer[commitFault]
	s, dir, records := laketest.StartShards(t, 1), t.TempDir(), laketest.Day(t, 1, 1000)
	l, parts := faultyLake(t, dir, &fault), laketest.Parts(records, 3)
	x := newExporter(s, l)
	exportEach(t, s, x, parts[0])

	// A proxy repeats each commit, and the repetition conflicts with the original.
	fault.Store(new(commitFault(func(pass func()) int {
		pass()
		return http.StatusConflict
	})))
	exportEach(t, s, x, parts[1])
	_, _ = x.Compact(t.Context(), tables.OrderEvents) // only the rows matter
	checkContent(t, l, slices.Concat(parts[:2]...))

	// The first attempt times out, and the others are rejected.
	fault.Store(new(commitFault(func(func()) int {
		fault.Store(new(commitFault(func(func()) int { return http.StatusForbidden })))
		return http.StatusGatewayTimeout
	})))
	before := len(filesIn(t, dir))
	s.Store(t, parts[2])
	if _, err := x.turn(t.Context()); err == nil {
		t.Error("the export succeeded")
	}
	if n := len(filesIn(t, dir)) - before; n != 3 {
		t.Errorf("%d new files, want the first attempt's data file, manifest and manifest list", n)
	}
}

// A proxy repeats a commit. The repetition gets a conflict while the original is still on its way.
func TestAConflictWithoutARivalKeepsTheFiles(t *testing.T) {
	long.Scenario(t)
	var fault atomic.Pointer[commitFault]
	s, dir := laketest.StartShards(t, 1), t.TempDir()
	x := newExporter(s, faultyLake(t, dir, &fault))
	exportEach(t, s, x, laketest.Parts(laketest.Day(t, 1, 1000), 2)...)
	before := len(filesIn(t, dir))
	fault.Store(new(commitFault(func(func()) int { return http.StatusConflict })))
	if _, err := x.Compact(t.Context(), tables.OrderEvents); err == nil {
		t.Error("the compaction succeeded")
	}
	if after := len(filesIn(t, dir)); after <= before {
		t.Errorf("the lake had %d files, and has %d", before, after)
	}
}
