package metrics_test

import (
	"flag"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/flightserver"
	"github.com/countinghouse/countinghouse/lake/internal/selfcheck"
	"github.com/countinghouse/countinghouse/lake/internal/space"
	"github.com/countinghouse/countinghouse/lake/pgserver"
	"github.com/countinghouse/countinghouse/lake/query"
	"github.com/countinghouse/countinghouse/lake/restcatalog"
	"github.com/countinghouse/countinghouse/lake/trim"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

var rewrite = flag.Bool("rewrite", false, "rewrite names.txt")

const file = "names.txt"

func TestNamesAreThePrograms(t *testing.T) {
	var names []string
	for _, c := range collectors(t) {
		names = append(names, describe(c)...)
	}
	slices.Sort(names)
	want := strings.Join(names, "\n") + "\n"
	if *rewrite {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(file); err != nil || string(got) != want {
		t.Errorf("%s is not what the programs have (%v): run the test with -rewrite, and then make generate", file, err)
	}
}

// collectors returns the collectors of all parts of the lake's programs.
func collectors(t *testing.T) []prometheus.Collector {
	t.Helper()
	lake, err := warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	engine, err := query.Open(query.Config{Lake: lake, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = engine.Close() })
	sql, err := pgserver.New(engine, pgserver.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(sql.Close)
	flight, err := flightserver.New(engine, flightserver.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(flight.Close)
	catalog, err := restcatalog.New(lake, restcatalog.Options{})
	if err != nil {
		t.Fatal(err)
	}
	trimmer := trim.New(trim.Config{Lake: lake})
	return []prometheus.Collector{selfcheck.New(engine).Collector(), space.Collector(lake.Root()), trimmer.Collector(), engine.Collector(), export.New(export.Config{Lake: lake}).Collector(), sql.Collector(), flight.Collector(), catalog.Collector()}
}

var fqName = regexp.MustCompile(`fqName: "([^"]+)"`)

func describe(c prometheus.Collector) (names []string) {
	descriptions := make(chan *prometheus.Desc)
	go func() {
		c.Describe(descriptions)
		close(descriptions)
	}()
	for d := range descriptions {
		names = append(names, fqName.FindStringSubmatch(d.String())[1])
	}
	return names
}
