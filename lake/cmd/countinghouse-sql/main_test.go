package main

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"encoding/xml"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/cli/spreadsheet"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// The test binary also serves as the program itself, and as the other programs of a venue.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "--lake" {
		main()
	}
	runIfProgram()
	laketest.Main(m)
}

func execute(t *testing.T, in string, args ...string) (string, error) {
	t.Helper()
	var out bytes.Buffer
	cmd := newCommand()
	cmd.SetArgs(args)
	cmd.SetIn(strings.NewReader(in))
	cmd.SetOut(&out)
	cmd.SetErr(&bytes.Buffer{})
	err := program.Execute(t.Context(), cmd)
	return out.String(), err
}

func testCSV(t *testing.T, lake string) {
	t.Setenv("PGTZ", "Asia/Shanghai")
	const q = `select '=1+1' as "@a", ' +x' b, 'a-1;-2' c, -1.5 d, to_timestamp(0) e`
	for flag, want := range map[string]string{
		"--time-zone=utc": "'@a,b,c,d,e\n'=1+1,' +x,a-1;'-2,-1.5,1970-01-01 00:00:00+00\n",
		"--raw":           "@a,b,c,d,e\n=1+1,\" +x\",a-1;-2,-1.5,1970-01-01 08:00:00+08\n",
	} {
		if got, err := execute(t, "", "--lake", lake, "-c", q, "-o", "csv", flag); got != want || err != nil {
			t.Errorf("%s: %q, %v, want %q", flag, got, err, want)
		}
	}
}

func TestTextThatLooksLikeANumber(t *testing.T) {
	for want := range strings.FieldsSeq("'007 '1e3 '1.0 '1,5 '5% '1-2 '13835299249756849295 7 600519 A007 2026-12-14") {
		if got := spreadsheet.Text(strings.TrimPrefix(want, "'")); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestFormats(t *testing.T) {
	long.Scenario(t)
	shards := laketest.StartShards(t, 1)
	records := laketest.Day(t, 1, 3000)
	shards.Store(t, records)
	dir := t.TempDir()
	lake := filepath.Join(dir, "lake")
	l, err := warehouse.Open(t.Context(), lake, warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := export.New(export.Config{Client: shards.Client, Lake: l, Log: slog.New(slog.DiscardHandler)}).Once(t.Context()); err != nil {
		t.Fatal(err)
	}
	trades := 0
	for _, r := range records {
		if r.Type == record.TypeTradeExecuted {
			trades++
		}
	}
	t.Run("csv", func(t *testing.T) { testCSV(t, lake) })
	for _, format := range []string{"table", "json", "svg"} {
		out, err := execute(t, "", "--lake", lake, "-o", format, "-c", "select now() as t, chr(8238) || 'abc' || chr(65534) as name, 1 as n")
		if err != nil || !strings.Contains(out, `\u202eabc\ufffe`) {
			t.Errorf("invisible characters as %s: %q, %v", format, out, err)
		}
	}
	if out, err := execute(t, "", "--lake", lake, "-o", "json", "-c", "select [chr(8238)] as \"\u202e\""); err != nil || strings.Count(out, `\u202e`) != 2 {
		t.Errorf("invisible characters in a list and a name: %q, %v", out, err)
	}
	const counted = "select count(*) as n, max(price) as price, null as nothing, 'a \"b\"' as text, true as yes from trades"
	out, err := execute(t, "", "--lake", lake, "-c", counted, "-o", "json")
	if err != nil {
		t.Fatal(err)
	}
	var rows []map[string]any
	if err := json.Unmarshal([]byte(out), &rows); err != nil || len(rows) != 1 {
		t.Fatalf("%v: %s", err, out)
	}
	if r := rows[0]; r["n"] != float64(trades) || r["nothing"] != nil || r["text"] != `a "b"` || r["yes"] != true || r["price"].(float64) < 1000 {
		t.Errorf("got %v, want %d trades", r, trades)
	}
	if out, err := execute(t, "", "--lake", lake, "-c", "from trades limit 0", "-o", "json"); err != nil || out != "[]\n" {
		t.Errorf("no rows: %q, %v", out, err)
	}
	out, err = execute(t, "select trade_id, price from trades order by trade_id; select 1", "--lake", lake, "-o", "csv")
	lines, csvErr := csv.NewReader(strings.NewReader(strings.TrimSuffix(out, "1\n1\n"))).ReadAll()
	if err != nil || csvErr != nil || len(lines) != trades+1 || lines[0][1] != "price" {
		t.Errorf("%d lines of CSV, want %d; %v, %v", len(lines), trades+1, err, csvErr)
	}
	out, err = execute(t, "", "--lake", lake, "-c", "from bars('1s')", "-o", "svg")
	for d := xml.NewDecoder(strings.NewReader(out)); err == nil; {
		_, err = d.Token()
	}
	if !errors.Is(err, io.EOF) || strings.Count(out, "<rect") < 4 || !strings.Contains(out, ">IF2501<") {
		t.Errorf("%v: %.300s", err, out)
	}
	if _, err := execute(t, "", "--lake", lake, "-c", "from bars('1s') where instrument = 'none'", "-o", "svg"); err == nil {
		t.Error("a picture of nothing")
	}
	kept := filepath.Join(dir, "kept.csv")
	for _, q := range []struct{ text, want string }{{"select 7 as n, 'long' as more", "n,more\n7,long\n"}, {"select 7 as n, x", "n,more\n7,long\n"}, {"select 8 as m", "m\n8\n"}} {
		_, err := execute(t, "", "--lake", lake, "-c", q.text, "-o", "csv", "--out", kept)
		b, readErr := os.ReadFile(kept)
		if readErr != nil || string(b) != q.want || (err != nil) != strings.Contains(q.text, "x") {
			t.Errorf("%s: %v; the file has %q, %v", q.text, err, b, readErr)
		}
	}
	file := filepath.Join(dir, "out.parquet")
	if _, err := execute(t, "", "--lake", lake, "-c", "select instrument, volume from trades;", "-o", "parquet", "--out", file); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if f, err := parquet.OpenFile(bytes.NewReader(b), int64(len(b))); err != nil || f.NumRows() != int64(trades) {
		t.Errorf("the file has not %d rows: %v", trades, err)
	}
	if out, err := execute(t, "", "--lake", lake, "-c", "select 7 as n"); err != nil || out != "n\n7\n" {
		t.Errorf("a table: %q, %v", out, err)
	}
	const lists = "select [1, null, 3] as l, {'k': 'New \"I\"', 'p': 39.20::decimal(9, 2)} as s, map {'a': [true]} as m, null::int[] as n"
	if out, err := execute(t, "", "--lake", lake, "-o", "json", "-c", lists); err != nil || out != "[\n"+`{"l":[1,null,3],"s":{"k":"New \"I\"","p":39.20},"m":{"a":[true]},"n":null}`+"\n]\n" {
		t.Errorf("%q, %v", out, err)
	}
	if out, err := execute(t, "", "--lake", lake, "-o", "json", "-c", "select false as no, 'nan'::double as nan"); err != nil || out != "[\n{\"no\":false,\"nan\":null}\n]\n" {
		t.Errorf("false and NaN: %q, %v", out, err)
	}
	if out, err := execute(t, "", "--lake", lake, "-o", "csv", "-c", "select 7 as n -- one", "-c", "select 8 as m"); err != nil || out != "n\n7\nm\n8\n" {
		t.Errorf("two queries: %q, %v", out, err)
	}
	if out, err := execute(t, "", "--lake", lake, "-o", "csv", "-c", "select '' as e, null as n, 'a,b' as t"); err != nil || out != "e,n,t\n\"\",,\"a,b\"\n" {
		t.Errorf("an empty text and null: %q, %v", out, err)
	}
	const numbers = "select 513751820.25::double, 1e15::double, 0.00001::double, 1234567::real, make_timestamp_ns(1797956977297296999)"
	if out, err := execute(t, "", "--lake", lake, "-o", "csv", "-c", numbers); err != nil || !strings.HasSuffix(out, "\n513751820.25,1e+15,1e-05,1.234567e+06,2026-12-22 16:29:37.297296\n") {
		t.Errorf("numbers: %q, %v", out, err)
	}
	queries := filepath.Join(dir, "queries.sql")
	if err := os.WriteFile(queries, []byte("-- two\nselect 7 as n;\nselect 8 as m;\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := execute(t, "", "--lake", lake, "-f", queries, "-o", "csv"); err != nil || out != "n\n7\nm\n8\n" {
		t.Errorf("queries from a file: %q, %v", out, err)
	}
	if _, err := execute(t, "", "--lake", lake, "-f", queries+"x"); program.ExitCode(err) != 2 || !strings.Contains(err.Error(), "--file") {
		t.Errorf("a file that is missing: %v", err)
	}
	for args, text := range map[string]string{
		"delete from trades":                 "only queries",
		"copy trades to '/tmp/x.csv'":        "only queries",
		"select * from read_csv('/etc/*')":   "disabled by configuration",
		"select nothing from trades":         "nothing",
		"set enable_external_access to true": "only queries",
	} {
		if _, err := execute(t, "", "--lake", lake, "-c", args); err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("%s: %v, want %q", args, err, text)
		}
	}
}

func TestErrorsNameTheFlag(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		args []string
		text string
	}{
		{nil, "--lake"},
		{[]string{"--lake", dir, "-c", "select 1"}, "holds no records"},
		{[]string{"--lake", dir, "-o", "parquet"}, "--out"},
		{[]string{"--lake", dir, "-o", "xml"}, "xml"},
		{[]string{"--lake", dir, "--memory", "much"}, "--memory"},
		{[]string{"--lake", dir, "--memory", "1"}, "--memory"},
		{[]string{"--lake", file, "-c", "select 1"}, "is a file"},
		{[]string{"--lake", filepath.Join(file, "x"), "-c", "select 1"}, "is a file"},
		{[]string{"--lake", dir, "--catalog-url", "nonsense"}, "--catalog-url"},
	} {
		if _, err := execute(t, "", tt.args...); err == nil || program.ExitCode(err) != 2 || !strings.Contains(err.Error(), tt.text) {
			t.Errorf("%v: %v, want %q", tt.args, err, tt.text)
		}
	}
}

func TestCompletion(t *testing.T) {
	words := []string{"trade_id", "trades", "volume"}
	head, found, tail := complete(words, "select max(tra from x", 14)
	if head != "select max(" || strings.Join(found, " ") != "trade_id trades" || tail != " from x" {
		t.Errorf("%q, %v, %q", head, found, tail)
	}
}

// Contradictory flags and invalid values are usage errors that name the flag.
func TestWrongUse(t *testing.T) {
	plain := filepath.Join(t.TempDir(), "passwords")
	if err := os.WriteFile(plain, []byte("grafana:secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, args := range map[string][]string{
		"takes flags only":    {"--lake", "x", "extra"},
		"--command":           {"--lake", "x", "-c", "select 1", "-f", "y"},
		"--pg-listen":         {"--lake", "x", "-c", "select 1", "--pg-listen", "127.0.0.1:0"},
		"--threads":           {"--lake", "x", "--threads", "-3"},
		"--timeout":           {"--lake", "x", "--timeout", "-1s"},
		"--copies":            {"--lake", "x", "--copies", "much"},
		"no query":            {"--lake", "x", "-c", " "},
		"--out: stat":         {"--lake", "x", "-c", "select 1", "-o", "parquet", "--out", "no/where"},
		"--output, --out":     {"--lake", "x", "--pg-listen", "127.0.0.1:0", "-o", "csv"},
		"--password-file,":    {"--lake", "x", "--connections-max", "3"},
		"line 1: it is not":   {"--lake", "x", "--pg-listen", "127.0.0.1:0", "--password-file", plain},
		"--password-file:":    {"--lake", "x", "--pg-listen", "127.0.0.1:0", "--password-file", "none"},
		"--connections-max":   {"--lake", "x", "--pg-listen", "127.0.0.1:0", "--connections-max", "0"},
		"--statement-timeout": {"--lake", "x", "--pg-listen", "127.0.0.1:0", "--statement-timeout", "0s"},
	} {
		if _, err := execute(t, "", args...); err == nil || program.ExitCode(err) != 2 || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v", args, err)
		}
	}
}
