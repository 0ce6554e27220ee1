package query

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// firstCell returns the name and the first value of a statement's first column, which is a text.
func firstCell(t *testing.T, c *Conn, text string, args ...*string) (name, value string, err error) {
	s, err := c.Prepare(t.Context(), text, nil)
	if err != nil {
		return "", "", err
	}
	r, err := c.Run(t.Context(), s, args)
	if err != nil {
		return "", "", err
	}
	defer r.Close()
	vectors, rows, err := r.Next()
	if err != nil || rows == 0 {
		return "", "", err
	}
	return r.Columns[0].Name, string(vectors[0].Bytes(0)), nil
}

// Package pgserver compares literals with PostgreSQL. These are parameters, our own functions, and the other ways to ask.
func TestEveryInterfaceHasPostgreSQLsMeanings(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	c := connect(t)
	for _, k := range []struct{ text, argument, want string }{
		{"select ($1::timestamptz)::text", "2026-07-14 10:30 BST", "2026-07-14 09:30:00+00"},
		{"select (timestamptz '2026-07-14 10:30Z' at time zone $1)::text", "BST", "2026-07-14 11:30:00"},
		{"select (timestamptz '2026-07-14 10:30Z' at time zone $1)::text", "UTC+8", "Etc/GMT-8"},
		{"select count(*)::text from trades where time > $1", "01-02-03", "four digits"},
		{"select count(*)::text from book_at($1, '2026-07-14 10:30 CET')", "A", "Europe/Brussels"},
		{"select count(*)::text from book_at('01-02-03', $1)", "2026-07-14 10:30 BST", `no instrument "01-02-03"`},
		{"select ('BTC-USD' similar to $1)::text", "BTC%", "true"},
		{"select ('BTC-USD' similar to $1)::text", "BTC.*", "regexp_full_match"},
		{"select ('BTCUSD' like $1)::text", `BTC\_%`, "false"},
		{"select (chr(10) ~ $1)::text", ".", "true"},
		{`select ($1 ~ '^\w[[:alpha:]]\s[^\w]$')::text`, "é涨\u3000-", "true"},
		{`select regexp_replace($1, '\W', '', 'g')`, "é-涨", "é涨"},
		{"select regexp_replace('BTCUSDT', $1, '')", "USD|USDT", "BTC"},
		{"select regexp_replace(repeat('a', 5000), '', repeat($1, 5000), 'g')", "b", "16 MiB"},
		{`select data->>$1 from (select '{"a": 1.10}'::blob as data)`, "a", "1.10"},
		{`select '{"a": 1}'->>$1`, "$.a", "json_extract_string"},
		{"select '[5, 6]'->>$1::int", "1", "6"},
		{"select count(*)::text from trades where fields->>$1 = fields->>'a'", "a", "0"},
		{"select coalesce(try(power(-8, $1))::text, 'none')", "0.5", "none"},
		{"select max(d)::text from generate_series($1::date, $1::date + 1, '1 day') s(d)", "2026-12-14", "2026-12-15 00:00:00+00"},
		{"select (['a', 'b'])[$1]", "2", "b"},
		{"select (['a', 'b'])[$1]", "-1", "list_extract"},
		{"select upper($1)", "éß", "Éß"},
		{"select string_agg(x, $1) from (values ('a'), ('b')) v(x)", "-", "a-b"},
		{"select array_to_string([true, false], $1)", "-", "t-f"},
		{"select date_bin('1 day', timestamptz '2026-12-14 12:00Z', $1)::text", "2001-01-01 10:00", "2026-12-14 10:00:00+00"},
		{"select substr('abc', $1)", "-1", "right(x, 2)"},
		{"select format($1, 1, 2)", "%s of %s", "1 of 2"},
		{"select date_part($1, time '10:30:05.25')::text", "second", "5.25"},
		{"select extract(year from $1::date)::text", "infinity", "isfinite"},
		{"select $1::timestamptz::text", "2026-12-14T10:30:59.9999996Z", "2026-12-14 10:31:00+00"},
		{"select ($1::timestamp[])[2]::text", "[2026-12-14, '2026-12-14 10:30:05.1234567']", "2026-12-14 10:30:05.123457"},
		{"select (array[$1]::timestamp[])[1]::text", "2026-12-14 10:30:05.1234567", "2026-12-14 10:30:05.123457"},
		{"select $1::timestamp(0)::text", "1990-01-01 00:00:00.5", "1990-01-01 00:00:00"},
		{"select age(timestamp '2026-12-14', $1)::text", "2026-12-13", "1 day"},
		{"select json_object('a', $1, 'b', [timetz '10:30:00+00'])::text", "x", `{"a":"x","b":["10:30:00+00"]}`},
		{"select to_json({'a': timetz '10:30:00+02', 'b': $1::timestamp})::text", "2026-12-14", `{"a":"10:30:00+02","b":"2026-12-14T00:00:00"}`},
		{"select to_json([$1]::timestamp[1])::text", "2026-12-14", "x::timestamp[]"},
		{"select avg(to_microseconds(n * n + $1))::text from range(1, 1001) r(n)", "0", "00:00:00.333834"},
		{"select mean(columns('x'))::text from (select to_microseconds(n * n + $1) as x from range(1, 1001) r(n))", "0", "00:00:00.333834"},
		{"select a::text from (select 'a' as k, $1::interval as x) pivot (avg(x) for k in ('a'))", "1 day", "avg(epoch(x))"},
		{"select a::text from (select 'a' as k, $1::int - 1 as x) pivot (avg(x) for k in ('a'))", "3", "2"},
		{"select x.avg()::text from (select $1::interval as x)", "1 day", "avg(epoch(x))"},
		{"select list_avg([$1::interval])::text", "1 day", "avg(epoch(x))"},
		{"select x.avg()::text from (select $1::int - 1 as x)", "3", "2"},
		{"select (x::timestamp[])[1]::text from (select $1::text as x)", "[2026-12-14 10:30:05.1234567]", "2026-12-14 10:30:05.123457"},
		{"select count(*)::text from trades join unnest($1::timestamptz[]) u(t) on time = t", "['2026-12-14 10:30:05.1234567']", "six decimals"},
		{"select count(*)::text from trades join (values ($1::timestamptz)) v(time) using (time)", "2026-12-14 10:30:05.1234567", "six decimals"},
		{"with v as (select timestamptz '2026-12-14 10:30:05.1234567' as t) select $1 from trades, v where t = trades.time", "", "six decimals"},
		{"select count(*)::text from trades join unnest($1::timestamptz[]) u(t) on time = t", "['2026-12-14 10:30:05.123456000']", "0"},
		{"select $1::timestamp_ns::text", "2026-12-14 10:30:05.123456789", "2026-12-14 10:30:05.123456789"},
		{"select (((1, null) = ($1, 2)) is null)::text", "1", "true"},
		{"select count(*)::text from trades where instrument = 'copy trade' or instrument = $1 -- query(", "A", "0"},
	} {
		_, got, err := firstCell(t, c, k.text, &k.argument)
		if got != k.want && (len(k.want) < 5 || !strings.Contains(fmt.Sprint(err), k.want)) {
			t.Errorf("%s with %s: %q, %v; want %s", k.text, k.argument, got, err, k.want)
		}
	}
	for _, condition := range []string{
		"time = $1", "$1::timestamptz = t.time", "time between $1 and $1", "time in ($1)", "time = 'SENT'", "t.time = timestamptz 'SENT'",
		"time = cast('SENT' as timestamp with time zone)", "time = (left('a', 0) || $1)::timestamptz",
		"time in (select unnest(array['SENT']::timestamptz[]))", "time = any(select unnest([$1]::timestamptz[]))", "time = any(string_split($1, ',')::timestamptz[])",
		"time = any(array['SENT']::timestamptz[])", `time = any('["SENT"]'::timestamptz[])`,
	} {
		const events = "(select time from trades union all select timestamptz '2026-12-14 10:30:05.123456Z') t"
		sent := "2026-12-14T10:30:05.123456999Z"
		text := "select (count(*) > 0)::text from " + events + " where $1 is not null and " + strings.ReplaceAll(condition, "SENT", sent)
		if _, got, err := firstCell(t, c, text, &sent); got != "true" {
			t.Errorf("an event is not found by its nanoseconds with %s: %v", condition, err)
		}
	}
	for text, want := range map[string]string{
		"select concat('x', 'a' <> all($1), 'a' = any($1))":             "x",
		"select concat('x', 1.5 <> all($1), $1 is null or 1 = any($1))": "xt",
		"select concat('x', 2 <> all($1::int[]))":                       "x",
		"select string_agg(x, $1) from (values ('a'), ('b')) v(x)":      "ab",
	} {
		if _, got, err := firstCell(t, c, text, nil); got != want || err != nil {
			t.Errorf("%s with null: %q, %v; want %s", text, got, err, want)
		}
	}
	const text, wantedName = "select concat(x, '!') from (values (true), (null)) v(x) order by x desc", "concat(x, '!')"
	path := filepath.Join(c.engine.dir, "out.parquet")
	if _, err := c.engine.WriteParquet(t.Context(), text, path); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{text, "from " + quote(path)} {
		if name, got, err := firstCell(t, c, text); name != wantedName || got != "!" {
			t.Errorf("%s: %s is %q, %v", text, name, got, err)
		}
	}
}
