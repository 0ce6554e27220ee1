package readers

import (
	"bytes"
	"encoding/json"
	"errors"
	"log/slog"
	"math/big"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/restcatalog"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/lake/warehouse/s3test"
	"github.com/countinghouse/countinghouse/record"
)

func TestMain(m *testing.M) { laketest.Main(m) }

const token = "sesame"

// sums is what a reader computes from a table. Numbers that may be large are text, as in
// SQL.
type sums struct {
	Rows      int    `json:"rows"`
	GlobalSeq string `json:"global_seq"`
	Volume    string `json:"volume"` // sum over trades
	Price     string `json:"price"`  // sum over trades; icebird has no exact decimals
}

type readers struct{ Icebird, DuckDB sums }

// found maps tables to what the readers computed.
type found map[string]readers

// expected computes the same sums from the records.
func expected(records []record.Record) found {
	type total struct {
		rows, globalSeq, volume int64
		price                   *big.Rat
	}
	tick := make(map[record.Symbol]*big.Rat)
	totals := make(map[*tables.Table]*total)
	for i := range records {
		r := &records[i]
		of := tables.Of(r.Type)
		if totals[of] == nil {
			totals[of] = &total{price: new(big.Rat)}
		}
		t := totals[of]
		t.rows++
		t.globalSeq += int64(r.GlobalSeq)
		switch r.Type {
		case record.TypeInstrumentListed:
			terms := r.InstrumentListed()
			power := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(terms.Decimals)), nil)
			tick[r.Instrument] = new(big.Rat).SetFrac(big.NewInt(int64(terms.TickSize)), power)
		case record.TypeTradeExecuted:
			trade := r.TradeExecuted()
			t.volume += trade.Volume
			t.price.Add(t.price, new(big.Rat).Mul(tick[r.Instrument], big.NewRat(trade.Price, 1)))
		}
	}
	want := make(found)
	for of, t := range totals {
		both := readers{}
		both.Icebird = sums{Rows: int(t.rows), GlobalSeq: strconv.FormatInt(t.globalSeq, 10)}
		if of == tables.Trades {
			both.Icebird.Volume = strconv.FormatInt(t.volume, 10)
		}
		both.DuckDB = both.Icebird
		if of == tables.Trades {
			both.DuckDB.Price = t.price.FloatString(tables.PriceDecimals)
		}
		want[of.Name] = both
	}
	return want
}

func install(t *testing.T) string {
	t.Helper()
	for _, program := range []string{"node", "npm"} {
		if _, err := exec.LookPath(program); err != nil {
			if os.Getenv("CI") != "" {
				t.Fatal(err)
			}
			t.Skip("the readers come from npm: ", err)
		}
	}
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "compressors"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"package.json", "package-lock.json", "read.js", "compressors/package.json", "compressors/index.js"} {
		b, err := os.ReadFile(filepath.Join("js", name))
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), b, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	c := exec.CommandContext(t.Context(), "npm", "ci", "--no-audit", "--no-fund")
	c.Dir = dir
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("npm ci: %v\n%s", err, out)
	}
	return dir
}

// read runs the readers.
func read(t *testing.T, dir string, environment []string, args ...string) found {
	t.Helper()
	c := exec.CommandContext(t.Context(), "node", append([]string{"read.js"}, args...)...)
	c.Dir, c.Env = dir, append(os.Environ(), environment...)
	out, err := c.Output()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		t.Fatalf("read.js: %v\n%s", err, exit.Stderr)
	} else if err != nil {
		t.Fatal(err)
	}
	var all found
	if err := json.NewDecoder(bytes.NewReader(out)).Decode(&all); err != nil {
		t.Fatalf("%v in %s", err, out)
	}
	return all
}

func TestOthersReadTheTables(t *testing.T) {
	long.Needs(t, "packages from npm")
	dir := install(t)
	records := laketest.Day(t, 1, 5000)
	for i := range records { // over weeks, so that the tables have both partition specs
		records[i].Time += int64(i) * int64(5*time.Minute)
	}
	want := expected(records)
	shards := laketest.StartShards(t, 1)
	shards.Store(t, records)
	server := s3test.Versity(t)
	if err := server.MakeBucket("lake"); err != nil {
		t.Fatal(err)
	}
	s3test.Use(t, server.URL)
	var names []string
	for name := range want {
		names = append(names, name)
	}
	environment := []string{"S3_URL=" + server.Open(t), "TABLES=" + strings.Join(names, ",")}
	for name, location := range map[string]string{"directory": t.TempDir(), "bucket": "s3://lake/history"} {
		t.Run(name, func(t *testing.T) {
			lake, err := warehouse.Open(t.Context(), location, warehouse.Options{})
			if err != nil {
				t.Fatal(err)
			}
			x := export.New(export.Config{Client: shards.Client, Lake: lake, Log: slog.New(slog.DiscardHandler)})
			if _, err := x.Once(t.Context()); err != nil {
				t.Fatal(err)
			}
			if got := read(t, dir, environment, lake.Root()); !reflect.DeepEqual(got, want) {
				t.Errorf("by the files alone:\n got %+v\nwant %+v", got, want)
			}
			h, err := restcatalog.New(lake, restcatalog.Options{Token: token})
			if err != nil {
				t.Fatal(err)
			}
			catalog := httptest.NewServer(h)
			defer catalog.Close()
			if got := read(t, dir, environment, lake.Root(), catalog.URL, token); !reflect.DeepEqual(got, want) {
				t.Errorf("through the catalog:\n got %+v\nwant %+v", got, want)
			}
		})
	}
}
