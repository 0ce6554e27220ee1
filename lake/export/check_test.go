package export

import (
	"errors"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/lake/warehouse/s3test"
)

// An exporter notices data files that somebody has removed or shortened.
func TestDamagedFilesAreFound(t *testing.T) {
	long.Scenario(t)
	server := s3test.Memory(t)
	if err := server.MakeBucket("damaged"); err != nil {
		t.Fatal(err)
	}
	s3test.Use(t, server.URL)
	shards := laketest.StartShards(t, 1)
	shards.Store(t, laketest.Day(t, 1, 500))
	for location, shorten := range map[string]func(path string) error{
		t.TempDir() + "/a lake": func(path string) error {
			path, _ = warehouse.LocalPath(path)
			return os.Truncate(path, 10)
		},
		"s3://damaged/a/lake": func(path string) error {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, server.URL+strings.TrimPrefix(path, "s3:/"), strings.NewReader("ten bytes."))
			if err != nil {
				return err
			}
			answer, err := http.DefaultClient.Do(r)
			if err != nil {
				return err
			}
			return answer.Body.Close()
		},
	} {
		l := openLake(t, location)
		x := newExporter(shards, l)
		if _, err := x.Once(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := x.Check(t.Context()); err != nil {
			t.Errorf("%s: nothing is damaged: %v", location, err)
		}
		path := func(table *tables.Table) string {
			files, err := l.Files(t.Context(), table)
			if err != nil || len(files) == 0 {
				t.Fatalf("%d files, %v", len(files), err)
			}
			return files[0].Path
		}
		removed, shortened := path(tables.Trades), path(tables.OrderEvents)
		if err := errors.Join(l.Remove(t.Context(), removed), shorten(shortened)); err != nil {
			t.Fatal(err)
		}
		err := x.Check(t.Context())
		if !errors.Is(err, warehouse.ErrDamaged) || !strings.Contains(err.Error(), removed+" is missing") || !strings.Contains(err.Error(), shortened+" has 10 bytes") {
			t.Errorf("%s: %v", location, err)
		}
	}
}

// A compaction would give damaged content a new, valid checksum. It takes the other files.
func TestADamagedFileIsNotCompacted(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t, t.TempDir())
	x := newExporter(s, l)
	for _, part := range laketest.Parts(laketest.Day(t, 5, 1000), 3) {
		s.Store(t, part)
		if _, err := x.Once(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	files, err := l.Files(t.Context(), tables.OrderEvents)
	if err != nil || len(files) != 3 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	u, err := url.Parse(files[0].Path)
	if err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(u.Path)
	if err == nil { // Parquet has no checksum for its footer, which names the writer
		err = os.WriteFile(u.Path, []byte(strings.Replace(string(content), "countinghouse", "kountinghouse", 1)), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if n, err := x.Compact(t.Context(), tables.OrderEvents); n != 2 || !errors.As(err, new(warehouse.Damage)) {
		t.Errorf("%d files were compacted: %v", n, err)
	}
}
