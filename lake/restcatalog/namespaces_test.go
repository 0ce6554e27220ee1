package restcatalog

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/apache/iceberg-go/catalog/rest"

	"github.com/countinghouse/countinghouse/lake/internal/venue"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

func TestEachClusterIsANamespace(t *testing.T) {
	ctx, path := t.Context(), filepath.Join(t.TempDir(), "clusters.yaml")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	entries := []clusters.Cluster{{Name: "coin-m", Namespace: "coin_m", Lake: t.TempDir()}, {Name: "spot", Lake: t.TempDir()}}
	for decimals, entry := range entries {
		lake, err := warehouse.Open(ctx, entry.Lake, warehouse.Options{})
		check(err)
		_, err = lake.Make(ctx, tables.Trades, decimals)
		check(err)
		terms, err := lake.Make(ctx, tables.TermsTable, decimals)
		check(err)
		_, err = lake.MarkComplete(ctx, terms, warehouse.State{Through: 1}, nil)
		check(errors.Join(err, clusters.Put(path, entry)))
	}
	all, err := venue.Open(clusters.List{Path: path}, warehouse.Options{}, slog.New(slog.DiscardHandler))
	check(err)
	defer all.Close()
	server := httptest.NewServer(ForClusters(all, Options{}))
	defer server.Close()
	client, err := rest.NewCatalog(ctx, "test", server.URL)
	check(err)
	namespaces, err := client.ListNamespaces(ctx, nil)
	if fmt.Sprint(namespaces) != "[[coin_m] [spot]]" {
		t.Fatal(namespaces, err)
	}
	for decimals, entry := range entries {
		lake, err := warehouse.Open(ctx, entry.Lake, warehouse.Options{CatalogURL: server.URL, Namespace: namespaces[decimals][0]})
		check(err)
		trades, err := lake.Table(ctx, tables.Trades)
		check(err)
		if got, err := warehouse.Money(trades); got != decimals || err != nil {
			t.Errorf("%s has the table with %d decimals: %v", entry.Name, got, err)
		}
	}
}
