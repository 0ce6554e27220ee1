package pgserver

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// translating returns a session that can only translate statements.
func translating() *session {
	return &session{user: "o'hara", settings: newSettings(Config{}.withDefaults(), time.LoadLocation), types: pgtype.NewMap(), server: &Server{catalog: &catalog{
		names: map[string]string{
			"pg_class": "postgres.pg_class", "relations": "postgres.relations", "regclass_of": "postgres.regclass_of", "regclass_name": "postgres.regclass_name",
			"format_type": "postgres.format_type", "information_tables": "postgres.information_tables",
		},
		views: map[string]bool{"pg_class": true, "relations": true}, tableFunctions: map[string]bool{"bars": true, "generate_series": true},
	}}}
}

func TestTranslate(t *testing.T) {
	c := translating()
	for in, want := range map[string]string{
		// Statements in DuckDB's own dialect do not change.
		"SELECT a.public, 'public.x' FROM bars('1m') b -- pg_class": "SELECT a.public, 'public.x' FROM bars('1m') b",
		"SELECT instrument ~ 'IF' FROM trades":                      "SELECT instrument ~ 'IF' FROM trades",
		"FROM trades SELECT extract(epoch FROM lower(x))":           "FROM trades SELECT extract(epoch FROM lower(x))",
		"SELECT a IS DISTINCT FROM lower(b)":                        "SELECT a IS DISTINCT FROM lower(b)",

		`SELECT "public"."trades"."price" FROM countinghouse.public.trades`: `SELECT "public"."trades"."price" FROM public.trades`,
		"SELECT pg_class.oid FROM pg_catalog.pg_class AS pg_class":          "SELECT postgres.pg_class.oid FROM postgres.pg_class AS pg_class",
		"SELECT count(*) FROM information_schema.tables":                    "SELECT count(*) FROM postgres.information_tables",
		"SELECT pg_catalog.lower(x), pg_catalog.format_type(1, 2)":          "SELECT lower(x), postgres.format_type(1, 2)",

		"SELECT x OPERATOR(pg_catalog.~) '^(a)$' COLLATE pg_catalog.default FROM pg_class": "SELECT x ~ '^(a)$' FROM postgres.pg_class",
		"SELECT relations FROM trades t, LATERAL (SELECT 1) relations":                     "SELECT relations FROM trades t, LATERAL (SELECT 1) relations",
		"SELECT x COLLATE nocase":                                                        "SELECT x COLLATE nocase",
		"SELECT 'a.b'::regclass, (c.oid)::pg_catalog.regclass::text":                     "SELECT postgres.regclass_of('a.b', ''), postgres.regclass_name((c.oid), '')::text",
		"SELECT c.oid::regclass != 'a'::regclass":                                        "SELECT c.oid != postgres.regclass_of('a', '')",
		"SELECT f(a, (b))::regclass, x::pg_catalog.int4":                                 "SELECT postgres.regclass_name(f(a, (b)), ''), x::int4",
		"SELECT CAST('a' AS REGCLASS), CAST(CAST(c.oid AS pg_catalog.regclass) AS TEXT)": "SELECT  postgres.regclass_of('a', ''), CAST( postgres.regclass_name((c.oid), '') AS TEXT)",
		"SELECT x = ANY ('{a,b}')":                                                       `SELECT x IN ('a', 'b')`,
		"SELECT '{a,\"b c\"}'::text[]":                                                   `SELECT '["a", "b c"]'::text[]`,
		"SELECT current_user, session_user AS user, t.user":                              "SELECT 'o''hara', 'o''hara' AS user, t.user",
		"SELECT current_setting('server_version_num')::int":                              "SELECT postgres.current_setting('" + settingsKey + "', 'server_version_num')::int",
		"SELECT s[i] FROM generate_series(1, 2) AS i, lower(public.f()) s":               "SELECT s[i] FROM generate_series(1, 2) AS i(i), (SELECT lower(f())) AS s(s)",
		"SELECT * FROM generate_series(1, 2) AS s(r) JOIN lower('A') ON true":            `SELECT * FROM generate_series(1, 2) AS s(r) JOIN (SELECT lower('A')) AS "lower"("lower") ON true`,
	} {
		if got, _ := c.translate(sqltext.Tokens(in)); got != want {
			t.Errorf("%s\n got %s\nwant %s", in, got, want)
		}
	}
}

// No text can crash the translation: this test translates every prefix and suffix of the
// statements under testdata.
func TestFragments(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	c := translating()
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for block := range strings.SplitSeq(string(b), "\n\n") {
			statement, _, _ := strings.Cut(block, "\n"+answersBegin)
			tokens := sqltext.Tokens(statement)
			for i := range tokens {
				for _, part := range [][]sqltext.Token{tokens[i:], tokens[:i+1]} {
					part = slices.Clone(part)
					_, _ = c.commandOf(part)
					_, _, _ = parseCopy(part)
					columnName(sqltext.Join(part))
					_, _ = c.translate(part)
				}
			}
		}
	}
}

func TestColumnName(t *testing.T) {
	for in, want := range map[string]string{
		"count_star()": "count", "max(price)": "max", "max(a) - min(b)": "max(a) - min(b)", "postgres.version()": "version", "price": "price", "(1 + 2)": "(1 + 2)",
	} {
		if got := columnName(in); got != want {
			t.Errorf("%s: got %s, want %s", in, got, want)
		}
	}
}

func TestParseDuration(t *testing.T) {
	for in, want := range map[string]string{"1500": "1.5s", "30s": "30s", " 5 min ": "5m0s", "2h": "2h0m0s", "0": "0s"} {
		if got, err := parseDuration(in); err != nil || got.String() != want {
			t.Errorf("%q: %v, %v", in, got, err)
		}
	}
	for _, in := range []string{"", "x", "5 parsecs", "1.5s"} {
		if got, err := parseDuration(in); err == nil {
			t.Errorf("%q: %v", in, got)
		}
	}
}
