// Package catalogtest stands in for a user's own Iceberg REST catalog.
package catalogtest

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// ReadOnlyToken lets a client read.
const ReadOnlyToken = "reader"

// Serve serves an Iceberg REST catalog that, unlike package restcatalog, lets its
// clients create tables and add rows. It keeps the tables of each namespace in a lake.
func Serve(t testing.TB, lakes map[string]*warehouse.Lake, token string) (url string) {
	t.Helper()
	var made sync.Map // the namespaces that exist
	isMade := func(r *http.Request) bool {
		_, is := made.Load(r.PathValue("namespace"))
		return is
	}
	lakeOf := func(r *http.Request) *warehouse.Lake { return lakes[r.PathValue("namespace")] }
	byName := make(map[string]*tables.Table)
	for _, of := range tables.All {
		byName[of.Name] = of
	}
	mux := http.NewServeMux()
	handle := func(pattern string, serve func(r *http.Request) (any, error)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Authorization") == "Bearer "+ReadOnlyToken {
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
	handle("POST /v1/namespaces", func(r *http.Request) (any, error) {
		var wanted struct {
			Namespace [1]string `json:"namespace"`
		}
		err := json.NewDecoder(r.Body).Decode(&wanted)
		made.Store(wanted.Namespace[0], true)
		return wanted, err
	})
	handle("GET /v1/namespaces/{namespace}", func(r *http.Request) (any, error) {
		if !isMade(r) {
			return nil, catalog.ErrNoSuchNamespace
		}
		return map[string]any{"namespace": []string{r.PathValue("namespace")}, "properties": map[string]string{}}, nil
	})
	handle("POST /v1/namespaces/{namespace}/tables", func(r *http.Request) (any, error) {
		if !isMade(r) {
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
		if want := lakeOf(r).Root() + "/exchange/" + wanted.Name; wanted.Location != want {
			t.Errorf("table %s is to be at %s, want %s", wanted.Name, wanted.Location, want)
		}
		return loaded(lakeOf(r).CreateTable(r.Context(), table.Identifier{warehouse.Namespace, wanted.Name}, &wanted.Schema,
			catalog.WithPartitionSpec(&wanted.Partition), catalog.WithProperties(wanted.Properties)))
	})
	handle("GET /v1/namespaces/{namespace}/tables/{table}", func(r *http.Request) (any, error) {
		if lakeOf(r) == nil {
			return nil, catalog.ErrNoSuchNamespace
		}
		return loaded(lakeOf(r).LoadTable(r.Context(), table.Identifier{warehouse.Namespace, r.PathValue("table")}))
	})
	handle("POST /v1/namespaces/{namespace}/tables/{table}", func(r *http.Request) (any, error) {
		var commit struct {
			Requirements table.Requirements `json:"requirements"`
			Updates      table.Updates      `json:"updates"`
		}
		if err := json.NewDecoder(r.Body).Decode(&commit); err != nil {
			return nil, err
		}
		metadata, location, err := lakeOf(r).CommitChecked(r.Context(), byName[r.PathValue("table")], commit.Requirements, commit.Updates,
			func(_, _ *table.Table) error { return nil })
		return map[string]any{"metadata-location": location, "metadata": metadata}, err
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL
}
