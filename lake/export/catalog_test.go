package export

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

const readOnlyToken = "reader"

// serveCatalog serves an Iceberg REST catalog that, unlike package restcatalog, lets its
// clients create tables and add rows. It keeps the tables in a lake.
func serveCatalog(t testing.TB, l *warehouse.Lake, token string) (url string) {
	t.Helper()
	var named atomic.Bool // the namespace exists
	byName := make(map[string]*tables.Table)
	for _, of := range tables.All {
		byName[of.Name] = of
	}
	mux := http.NewServeMux()
	handle := func(pattern string, serve func(r *http.Request) (any, error)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Authorization") == "Bearer "+readOnlyToken {
				if r.Method == http.MethodPost {
					http.Error(w, "{}", http.StatusForbidden)
					return
				}
				r.Header.Set("Authorization", "Bearer "+token)
			}
			answer, err := serve(r)
			code, kind := http.StatusOK, "Exception"
			switch {
			case r.Header.Get("Authorization") != "Bearer "+token:
				code = http.StatusUnauthorized
			case errors.Is(err, catalog.ErrNoSuchTable), errors.Is(err, catalog.ErrNoSuchNamespace):
				code, kind = http.StatusNotFound, "NoSuchTableException"
			case errors.Is(err, catalog.ErrTableAlreadyExists), errors.Is(err, table.ErrCommitFailed):
				code = http.StatusConflict
			case err != nil:
				code = http.StatusInternalServerError
			}
			if code != http.StatusOK {
				answer = map[string]any{"error": map[string]any{"message": http.StatusText(code), "type": kind, "code": code}}
			}
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(code)
			_ = json.NewEncoder(w).Encode(answer)
		})
	}
	loaded := func(made *table.Table, err error) (any, error) {
		if err != nil {
			return nil, err
		}
		return map[string]any{"metadata-location": made.MetadataLocation(), "metadata": made.Metadata()}, nil
	}
	handle("GET /v1/config", func(*http.Request) (any, error) {
		return map[string]any{"defaults": map[string]string{}, "overrides": map[string]string{}}, nil
	})
	handle("POST /v1/namespaces", func(*http.Request) (any, error) {
		named.Store(true)
		return map[string]any{"namespace": []string{warehouse.Namespace}}, nil
	})
	handle("GET /v1/namespaces/exchange", func(*http.Request) (any, error) {
		if !named.Load() {
			return nil, catalog.ErrNoSuchNamespace
		}
		return map[string]any{"namespace": []string{warehouse.Namespace}, "properties": map[string]string{}}, nil
	})
	handle("POST /v1/namespaces/exchange/tables", func(r *http.Request) (any, error) {
		if !named.Load() {
			return nil, catalog.ErrNoSuchNamespace
		}
		var wanted struct {
			Name       string                `json:"name"`
			Location   string                `json:"location"`
			Schema     iceberg.Schema        `json:"schema"`
			Partition  iceberg.PartitionSpec `json:"partition-spec"`
			Properties iceberg.Properties    `json:"properties"`
		}
		if err := json.NewDecoder(r.Body).Decode(&wanted); err != nil {
			return nil, err
		}
		if want := l.Root() + "/exchange/" + wanted.Name; wanted.Location != want {
			t.Errorf("table %s is to be at %s, want %s", wanted.Name, wanted.Location, want)
		}
		return loaded(l.CreateTable(r.Context(), table.Identifier{warehouse.Namespace, wanted.Name}, &wanted.Schema,
			catalog.WithPartitionSpec(&wanted.Partition), catalog.WithProperties(wanted.Properties)))
	})
	handle("GET /v1/namespaces/exchange/tables/{table}", func(r *http.Request) (any, error) {
		return loaded(l.LoadTable(r.Context(), table.Identifier{warehouse.Namespace, r.PathValue("table")}))
	})
	handle("POST /v1/namespaces/exchange/tables/{table}", func(r *http.Request) (any, error) {
		var commit struct {
			Requirements table.Requirements `json:"requirements"`
			Updates      table.Updates      `json:"updates"`
		}
		if err := json.NewDecoder(r.Body).Decode(&commit); err != nil {
			return nil, err
		}
		metadata, location, err := l.CommitChecked(r.Context(), byName[r.PathValue("table")], commit.Requirements, commit.Updates,
			func(_, _ *table.Table) error { return nil })
		return map[string]any{"metadata-location": location, "metadata": metadata}, err
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL
}

func TestAReaderOpensACatalogBeforeTheExporter(t *testing.T) {
	location := t.TempDir()
	url := serveCatalog(t, openLake(t, location), "writer")
	open := func(token string) *warehouse.Lake {
		l, err := warehouse.Open(t.Context(), location, warehouse.Options{CatalogURL: url, Token: token})
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	reader := open(readOnlyToken)
	checkContent(t, reader, nil)
	c := unnamedCluster(t, 1)
	if _, err := newExporter(c.Shards, open("writer")).Once(t.Context()); err != nil {
		t.Fatal(err)
	}
	checkContent(t, reader, c.records)
}

// A lake whose tables an Iceberg REST catalog manages gets each record once, from two
// exporters at once, and is compacted like any other.
func TestAnotherCatalogManagesTheTables(t *testing.T) {
	const token = "sesame"
	s, location := laketest.StartShards(t, 1), t.TempDir()
	options := warehouse.Options{CatalogURL: serveCatalog(t, openLake(t, location), token), Token: token}
	open := func() *warehouse.Lake {
		l, err := warehouse.Open(t.Context(), location, options)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	records := laketest.Day(t, 6, 5000)
	exporters := []*Exporter{newExporter(s, open()), newExporter(s, open())}
	for _, part := range laketest.Parts(records, 4) {
		s.Store(t, part)
		var running sync.WaitGroup
		for _, x := range exporters {
			running.Go(func() {
				if through, err := x.Once(t.Context()); err != nil || through != part[len(part)-1].GlobalSeq {
					t.Errorf("complete up to %d, want %d: %v", through, part[len(part)-1].GlobalSeq, err)
				}
			})
		}
		running.Wait()
	}
	for _, of := range tables.All {
		if _, err := exporters[0].Compact(t.Context(), of); err != nil {
			t.Error(err)
		}
	}
	if files, err := open().Files(t.Context(), tables.Trades); err != nil || len(files) != 1 {
		t.Errorf("%d files of trades after the compaction, %v", len(files), err)
	}
	checkContent(t, open(), records)
	options.Token = "open"
	if _, err := warehouse.Open(t.Context(), location, options); !errors.Is(err, warehouse.ErrCatalog) {
		t.Errorf("with a wrong token: %v", err)
	}
}
