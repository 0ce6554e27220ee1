package export

import (
	"errors"
	"sync"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/internal/catalogtest"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

func serveCatalog(t testing.TB, l *warehouse.Lake, token string) (url string) {
	return catalogtest.Serve(t, map[string]*warehouse.Lake{warehouse.Namespace: l}, token)
}

func TestAReaderOpensACatalogBeforeTheExporter(t *testing.T) {
	long.Scenario(t)
	location := t.TempDir()
	url := serveCatalog(t, openLake(t, location), "writer")
	open := func(token string) *warehouse.Lake {
		l, err := warehouse.Open(t.Context(), location, warehouse.Options{CatalogURL: url, Token: token})
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	reader := open(catalogtest.ReadOnlyToken)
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
	long.Scenario(t)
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
