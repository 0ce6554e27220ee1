package warehouse

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse/s3test"
)

func must(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// intercepted returns a lake in a bucket. Requests reach the bucket unless answer returns true.
func intercepted(t *testing.T, answer func(http.ResponseWriter, *http.Request) bool) *Lake {
	server := s3test.Memory(t)
	to, err := url.Parse(server.URL)
	must(t, err)
	forward := httputil.NewSingleHostReverseProxy(to)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !answer(w, r) {
			forward.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(front.Close)
	server.URL = front.URL
	t.Setenv("AWS_MAX_ATTEMPTS", "1")
	return open(t, bucket(t, server))
}

// withVersions makes a table that has only the given versions.
func withVersions(t *testing.T, l *Lake, versions ...int) (*ownCatalog, *table.Table) {
	made, err := l.Make(t.Context(), tables.Trades, 2)
	must(t, err)
	c := l.Catalog.(*ownCatalog)
	for _, v := range versions {
		location := c.versionPath(made.Identifier(), v)
		text, err := versionText(made.Metadata(), location)
		must(t, err, c.createVersion(l.open(t.Context()), location, text))
	}
	must(t, l.Remove(t.Context(), made.MetadataLocation()))
	return c, made
}

func TestDoubtDeletesNoVersion(t *testing.T) {
	long.Scenario(t)
	const reset = 0
	for _, status := range []int{reset, 301, 403, 404, 503} {
		l := intercepted(t, func(w http.ResponseWriter, r *http.Request) bool {
			if !strings.Contains(r.URL.Path, "/v301.") || r.Method == http.MethodPut {
				return false
			}
			if status == reset {
				panic(http.ErrAbortHandler)
			}
			w.WriteHeader(status)
			return true
		})
		c, made := withVersions(t, l, 301)
		if _, err := l.open(t.Context()).Stat(c.versionPath(made.Identifier(), 301)); err == nil || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("status %d: %v", status, err)
		}
		_, location, err := c.write(t.Context(), made.Identifier(), made.Metadata(), 302)
		if err == nil || errors.Is(err, table.ErrCommitFailed) {
			t.Errorf("status %d: the outcome is unknown, but the error is %v", status, err)
		}
		if _, err := l.Get(t.Context(), location); err != nil {
			t.Errorf("status %d: %v", status, err)
		}
	}
}

func TestAPausedWriterRemovesItsObsoleteVersion(t *testing.T) {
	l := open(t, t.TempDir())
	c, made := withVersions(t, l, 2*versionsKept)
	_, location, err := c.write(t.Context(), made.Identifier(), made.Metadata(), 7)
	if err == nil || errors.Is(err, table.ErrCommitFailed) {
		t.Errorf("the outcome is unknown, but the error is %v", err)
	}
	if _, err := l.Get(t.Context(), location); !errors.Is(err, fs.ErrNotExist) {
		t.Error(err)
	}
}

func TestAConflictingWriteIsRepeated(t *testing.T) {
	var writes atomic.Int32
	l := intercepted(t, func(w http.ResponseWriter, r *http.Request) bool {
		if writes.Add(1) > 2 {
			return false
		}
		http.Error(w, "<Error><Code>ConditionalRequestConflict</Code></Error>", http.StatusConflict)
		return true
	})
	must(t, l.PutCheckpoint(t.Context(), 1, []byte("state")))
	_, err := l.Get(t.Context(), l.CheckpointPath(1))
	must(t, err)
}

func TestARefusedWriteAwaitsTheWinnersObject(t *testing.T) {
	var hidden atomic.Int32
	l := intercepted(t, func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodGet || hidden.Add(-1) < 0 {
			return false
		}
		http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
		return true
	})
	files, name := l.open(t.Context()), l.CheckpointPath(1)
	must(t, files.createNew(name, []byte("first")))
	for content, want := range map[string]error{"first": nil, "second": fs.ErrExist} {
		hidden.Store(2)
		if err := files.createNew(name, []byte(content)); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", content, err, want)
		}
	}
}

func TestChecksumsCanBeTurnedOff(t *testing.T) {
	for setting, want := range map[string]bool{"when_supported": true, "when_required": false} {
		t.Setenv("AWS_REQUEST_CHECKSUM_CALCULATION", setting)
		l := intercepted(t, func(_ http.ResponseWriter, r *http.Request) bool {
			if sent := r.Header.Get("X-Amz-Checksum-Crc32")+r.Header.Get("X-Amz-Trailer") != ""; r.Method == http.MethodPut && sent != want {
				t.Errorf("%s: %v", setting, r.Header)
			}
			return false
		})
		withVersions(t, l)
	}
}

func TestAddressingStyles(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.Write([]byte(r.Host + r.URL.Path)) }))
	defer server.Close()
	s3test.Use(t, "http://localhost")
	for style, want := range map[string]string{"": "localhost/lake/file", "path": "localhost/lake/file", "virtual": "lake.localhost/file"} {
		t.Setenv("AWS_S3_ADDRESSING_STYLE", style)
		l := open(t, "s3://lake")
		l.aws.HTTPClient = &http.Client{Transport: &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
			return net.Dial("tcp", server.Listener.Addr().String())
		}}}
		if got, err := l.Get(t.Context(), "s3://lake/file"); string(got) != want {
			t.Errorf("%q: %s, %v", style, got, err)
		}
		if told := l.StorageProperties()["s3.path-style-access"]; (told == "false") != (style == "virtual") {
			t.Errorf("%q: engines are told %s", style, told)
		}
	}
	t.Setenv("AWS_S3_ADDRESSING_STYLE", "host")
	if _, err := Open(t.Context(), "s3://lake", Options{}); err == nil {
		t.Error("an unknown style was accepted")
	}
}

func TestStorageIsProbedForExistingTables(t *testing.T) {
	var careless atomic.Bool
	l := intercepted(t, func(_ http.ResponseWriter, r *http.Request) bool {
		if careless.Load() {
			r.Header.Del("If-None-Match")
		}
		return false
	})
	withVersions(t, l, 3)
	careless.Store(true)
	reopened := open(t, l.Root())
	loaded, err := reopened.Table(t.Context(), tables.Trades)
	must(t, err)
	if _, err := reopened.Append(t.Context(), loaded, State{Through: 1}); err == nil || !strings.Contains(err.Error(), "If-None-Match") {
		t.Error(err)
	}
}
