package warehouse

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lake/tables"
)

const noSuchTable = `{"error": {"message": "no such table", "type": "NoSuchTableException", "code": 404}}`

// behindCatalog opens a lake whose catalog answers each request for a table by a handler.
func behindCatalog(t *testing.T, dir string, table http.HandlerFunc) *Lake {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.Contains(r.URL.Path, "/tables/"):
			table(w, r)
		case r.Method == http.MethodHead:
			w.WriteHeader(http.StatusNoContent)
		default:
			fmt.Fprint(w, `{"defaults": {}, "overrides": {}}`)
		}
	}))
	t.Cleanup(server.Close)
	l, err := Open(t.Context(), dir, Options{CatalogURL: server.URL})
	must(t, err)
	return l
}

func notFound(body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, http.StatusNotFound) }
}

func TestOnlyTheCatalogSaysThatATableIsAbsent(t *testing.T) {
	for body, isAbsent := range map[string]bool{
		noSuchTable: true, "": false, "<html>Not Found</html>": false, `{"message": "no Route matched"}`: false,
		`{"error": {"message": "NoSuchTable", "type": "NotFoundException", "code": 404}}`: false,
	} {
		if table, err := behindCatalog(t, t.TempDir(), notFound(body)).Table(t.Context(), tables.Trades); table != nil || (err == nil) != isAbsent {
			t.Errorf("%s: %v", body, err)
		}
	}
}

func TestATableThatHasExistedIsNotAbsent(t *testing.T) {
	dir := t.TempDir()
	own, err := Open(t.Context(), dir, Options{OnlySource: true})
	must(t, err)
	_, err = own.Make(t.Context(), tables.Trades, 2)
	must(t, err)
	if _, err := behindCatalog(t, dir, notFound(noSuchTable)).Table(t.Context(), tables.Trades); !strings.Contains(fmt.Sprint(err), "which has files") {
		t.Errorf("a catalog that has forgotten it: %v", err)
	}
	_, err = own.Table(t.Context(), tables.Trades)
	must(t, err, os.RemoveAll(dir), os.Mkdir(dir, 0o700))
	if _, err := own.Table(t.Context(), tables.Trades); !strings.Contains(fmt.Sprint(err), "has vanished") {
		t.Errorf("a volume that is gone: %v", err)
	}
}

func TestARequestThatTheCatalogNeverAnswersEnds(t *testing.T) {
	l := behindCatalog(t, t.TempDir(), func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	defer func(d time.Duration) { answerTimeout = d }(answerTimeout)
	answerTimeout = 50 * time.Millisecond
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := l.Table(ctx, tables.Trades); err == nil || ctx.Err() != nil {
		t.Errorf("got %v", err)
	}
}

func TestAProxysPageIsNoEmptyBucket(t *testing.T) {
	for _, status := range []int{http.StatusOK, http.StatusNotFound} {
		l := intercepted(t, func(w http.ResponseWriter, _ *http.Request) bool {
			http.Error(w, "<html><body>Welcome</body></html>", status)
			return true
		})
		if table, err := l.Table(t.Context(), tables.Trades); table != nil || err == nil {
			t.Errorf("status %d: %v", status, err)
		}
	}
}

func TestACatalogGetsItsWarehouseAndTheCurrentToken(t *testing.T) {
	var token atomic.Value
	file := filepath.Join(t.TempDir(), "token")
	rotate := func(next string) {
		if token.Store(next); os.WriteFile(file, []byte(next+"\n"), 0o600) != nil {
			t.Fatal("no file")
		}
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch isConfig := r.URL.Path == "/v1/config"; {
		case r.Header.Get("Authorization") != fmt.Sprint("Bearer ", token.Load()):
			w.WriteHeader(http.StatusUnauthorized)
		case isConfig != (r.URL.Query().Get("warehouse") == "venue"):
			w.WriteHeader(http.StatusBadRequest)
		case strings.Contains(r.URL.Path, "/tables/"):
			notFound(noSuchTable)(w, r)
		default:
			fmt.Fprint(w, `{"defaults": {}, "overrides": {}}`)
		}
	}))
	defer server.Close()
	rotate("first")
	l, err := Open(t.Context(), t.TempDir(), Options{CatalogURL: server.URL + "?warehouse=venue", Token: "first", TokenFile: file})
	if err != nil {
		t.Fatal(err)
	}
	rotate("second")
	if table, err := l.Table(t.Context(), tables.Trades); table != nil || err != nil {
		t.Errorf("%v, %v", table, err)
	}
}

func TestTheKeysOfACatalogAreUsedAndRenewed(t *testing.T) {
	var accepted atomic.Value // the only key that S3 takes for the table's files
	own := intercepted(t, func(w http.ResponseWriter, r *http.Request) bool {
		key, _ := accepted.Load().(string)
		isVended := strings.Contains(r.Header.Get("Authorization"), "Credential=vended")
		if key == "" || !strings.Contains(r.URL.String(), "trades") && !isVended || strings.Contains(r.URL.String(), "trades") && strings.Contains(r.Header.Get("Authorization"), "Credential="+key+"/") {
			return false
		}
		http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
		return true
	})
	made, err := own.Make(t.Context(), tables.Trades, 2)
	must(t, err)
	metadata, err := own.Get(t.Context(), made.MetadataLocation())
	must(t, err)
	l := behindCatalog(t, own.Root(), func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"metadata-location": %q, "metadata": %s, "config": {"s3.access-key-id": "vended-config"}, "storage-credentials": [
			{"prefix": %q, "config": {"s3.access-key-id": %q, "s3.secret-access-key": "s", "s3.session-token-expires-at-ms": "1"}},
			{"prefix": "s3", "config": {"s3.access-key-id": "vended-wide"}}]}`, made.MetadataLocation(), metadata, made.Location(), accepted.Load())
	})
	accepted.Store("vended-1")
	_, err = l.Table(t.Context(), tables.Trades)
	must(t, err)
	for _, key := range []string{"vended-1", "vended-2"} {
		accepted.Store(key)
		_, err = l.Get(t.Context(), made.MetadataLocation())
		must(t, err, l.open(t.Context()).createNew(made.Location()+"/data/"+key, []byte("rows")))
	}
	must(t, l.Label(t.Context(), "beside the tables, with its own key"))
}
