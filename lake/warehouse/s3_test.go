package warehouse

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse/s3test"
	"github.com/countinghouse/countinghouse/record"
)

func open(t testing.TB, location string) *Lake {
	t.Helper()
	l, err := Open(t.Context(), location, Options{})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// If several writers commit to the same version of a table, exactly one wins, on every
// kind of storage.
func TestOneCommitterWins(t *testing.T) {
	long.Scenario(t)
	t.Run("directory", func(t *testing.T) { oneCommitterWins(t, t.TempDir()) })
	t.Run("memory", func(t *testing.T) { oneCommitterWins(t, bucket(t, s3test.Memory(t))) })
}

func TestOneCommitterWinsOnVersitygw(t *testing.T) {
	long.Needs(t, "versitygw")
	oneCommitterWins(t, bucket(t, s3test.Versity(t)))
}

func oneCommitterWins(t *testing.T, at string) {
	const rounds, committers = 10, 4
	rows := tradeFile(t)
	l := open(t, at)
	present, err := l.Make(t.Context(), tables.Trades, 2)
	if err != nil {
		t.Fatal(err)
	}
	for round := range rounds {
		var won []*table.Table
		var mu sync.Mutex
		var running sync.WaitGroup
		for c := range committers {
			file := fmt.Sprintf("%s/data/%d-%d.parquet", present.Location(), round, c)
			written, err := l.Write(t.Context(), present, file, rows)
			if err != nil {
				t.Fatal(err)
			}
			running.Go(func() {
				next, err := l.Append(t.Context(), present, State{Through: uint64(committers*round + c + 1)}, written)
				mu.Lock()
				defer mu.Unlock()
				if err == nil {
					won = append(won, next)
				} else if !errors.Is(err, table.ErrCommitFailed) {
					t.Errorf("round %d: %v", round, err)
				}
			})
		}
		running.Wait()
		if len(won) != 1 {
			t.Fatalf("round %d: %d committers have won", round, len(won))
		}
		if present, err = open(t, at).Table(t.Context(), tables.Trades); err != nil {
			t.Fatal(err)
		}
		if present.MetadataLocation() != won[0].MetadataLocation() {
			t.Fatalf("round %d: the table is at %s, the winner made %s", round, present.MetadataLocation(), won[0].MetadataLocation())
		}
	}
}

// tradeFile returns a data file with one trade.
func tradeFile(t testing.TB) []byte {
	t.Helper()
	r := record.Record{Header: record.Header{Version: record.Version, Type: record.TypeTradeExecuted, GlobalSeq: 1, Seq: 1, Time: laketest.Start.UnixNano()}}
	var b bytes.Buffer
	if _, err := tables.Trades.Write(&b, []tables.Group{{Instrument: "IF2501", Records: []*record.Record{&r}}}, 2); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// A late writer that adds no rows can not lower the number up to which the table is
// complete.
func TestThroughDoesNotFall(t *testing.T) {
	l := open(t, t.TempDir())
	made, err := l.Make(t.Context(), tables.Trades, 2)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := l.Append(t.Context(), made, State{Through: 200}); err != nil {
		t.Fatal(err)
	}
	if _, err := l.Append(t.Context(), made, State{Through: 100}); !errors.Is(err, table.ErrCommitFailed) {
		t.Errorf("up to 100 after up to 200: %v", err)
	}
}

func bucket(t testing.TB, s *s3test.Server) string {
	t.Helper()
	if err := s.MakeBucket("lake"); err != nil {
		t.Fatal(err)
	}
	s3test.Use(t, s.URL)
	return "s3://lake/history"
}

func TestStorageThatOverwritesIsRefused(t *testing.T) {
	server := s3test.Memory(t)
	to, err := url.Parse(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	careless := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(to)
		r.Out.Header.Del("If-None-Match")
	}})
	defer careless.Close()
	server.URL = careless.URL
	if _, err := open(t, bucket(t, server)).Make(t.Context(), tables.Trades, 2); err == nil || !strings.Contains(err.Error(), "If-None-Match") {
		t.Errorf("a table on storage that ignores conditions: %v", err)
	}
}

// A commit succeeds although an answer is lost. The S3 client repeats the request, and
// the storage reports that the version exists. Taking this for a lost race would remove
// files that the table needs.
func TestCommitIsMadeThoughAnAnswerIsLost(t *testing.T) {
	server := s3test.Memory(t)
	proxy := s3test.NewProxy(t, server)
	s3test.Use(t, proxy.URL)
	commit := func(bucket string, plan s3test.Plan) (requests int, err error) {
		if err := server.MakeBucket(bucket); err != nil {
			t.Fatal(err)
		}
		l := open(t, "s3://"+bucket)
		made, err := l.Make(context.Background(), tables.Trades, 2)
		if err != nil {
			t.Fatal(err)
		}
		proxy.Plan(bucket, plan)
		_, err = l.Append(t.Context(), made, State{Through: 1})
		return proxy.Release(bucket), err
	}
	requests, err := commit("none", s3test.Plan{})
	if err != nil {
		t.Fatal(err)
	}
	for at := 1; at <= requests; at++ {
		if _, err := commit(fmt.Sprint("lost-", at), s3test.Plan{Fault: s3test.Lost, At: at}); err != nil {
			t.Errorf("request %d of %d: %v", at, requests, err)
		}
	}
}

// What an error of the storage means does not depend on the digits in a request's ID.
func TestRequestIDsDoNotMatter(t *testing.T) {
	for _, id := range []string{"300", "301"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("X-Amz-Id-2", id)
			switch r.Method {
			case http.MethodPut:
				w.WriteHeader(http.StatusPreconditionFailed)
				_, _ = w.Write([]byte("<Error><Code>PreconditionFailed</Code></Error>"))
			case http.MethodHead:
				w.WriteHeader(http.StatusForbidden)
			default:
				_, _ = w.Write([]byte("another writer's"))
			}
		}))
		t.Cleanup(server.Close)
		s3test.Use(t, server.URL)
		f, err := newFiles(t.Context(), "s3://lake")
		if err != nil {
			t.Fatal(err)
		}
		io := f.open(t.Context())
		if err := io.createNew("s3://lake/file", []byte("ours")); !errors.Is(err, fs.ErrExist) {
			t.Errorf("ID %s: file that exists: %v", id, err)
		}
		if there, err := exists(io, "s3://lake/file"); err == nil {
			t.Errorf("ID %s: file that may not be looked at: exists is %t", id, there)
		}
	}
}
