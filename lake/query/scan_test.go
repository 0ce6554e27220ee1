package query

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/warehouse/s3test"
)

var copyName = regexp.MustCompile(`\+(\w+)\+data\+time_day=2026-12-(\d\d)`)

// copiedDays returns the days of December of which an engine has copies, apart from the table terms. It then removes
// the copies that are not in use.
func copiedDays(t *testing.T, e *Engine) string {
	t.Helper()
	copies, err := filepath.Glob(filepath.Join(e.dir, "*+*"))
	if err != nil {
		t.Fatal(err)
	}
	var days []string
	for _, name := range copies {
		if m := copyName.FindStringSubmatch(name); m[1] != "terms" {
			days = append(days, m[2])
		}
	}
	slices.Sort(days)
	e.copies.DropAll("")
	return strings.Join(slices.Compact(days), " ")
}

// A query fetches only the files that it needs from a bucket, and answers as the shards do, however small the cache.
func TestALakeLargerThanTheCache(t *testing.T) {
	long.Scenario(t)
	server := s3test.Memory(t)
	if err := server.MakeBucket("lake"); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	s3test.Use(t, server.URL)
	shards := laketest.StartShards(t, 1)
	old := laketest.Nights(t, 5, 2)
	shards.Store(t, old)
	lake := exported(t, shards, "s3://lake/history")
	shards.Store(t, laketest.Nights(t, 6, 2)[len(old):])
	const zone = "America/New_York" // where each date's first trade is on the evening before
	reference, roomy := connectTo(t, Config{Client: shards.Client, TimeZone: zone}), connectTo(t, Config{Lake: lake, Client: shards.Client, TimeZone: zone})
	const (
		third = " time >= '2026-12-03 00:00:00Z' and time < '2026-12-04 00:00:00Z'"
		every = "01 02 03 04 05"
	)
	for _, c := range [][]string{ // a query, the days that it fetches, and its arguments
		{"select 1", ""},
		{"select trade_id, kind from trades t join order_events o on order_id = taker_order_id where t.trading_day = '2026-12-03' and o.trading_day = '2026-12-03'", "02 03"},
		{"select max(time), count(*) from trades", every},
		{"select client_order_id from order_events where trading_day = '2026-12-03' and order_id > 5", "02 03"},
		{"select a.trade_id, b.order_id from trades a left join stored.order_events b using (time) where a.trade_id = 1 and a.trading_day < '2026-12-09'", every},
		{"from trades where" + third, "03"},
		{"from orders where" + third, "03"},
		{"select count(*) from orders where time::date = '2026-12-03'", "03 04"},
		{"from orders where time::date = '2026-12-03'", "03 04"},
		{"select a.trade_id from trades a left join trades b on a.time = b.time where b.trading_day is null", every},
		{"from account_updates where time between $1 and $2", "03", "2026-12-03 00:00:00Z", "2026-12-03 23:00:00Z"},
		{"from bars('1m') where time::date = '2026-12-03'", "03 04"},
		{"from trades where date_trunc('day', time) = '2026-12-03'", "03 04"},
		{"from trades where date_trunc('day', time, 'Asia/Shanghai') = '2026-12-02 16:00Z'", "03"},
		{"from trades where time >= to_timestamp('03.12.2026 +00', 'DD.MM.YYYY TZH') and time < to_timestamp('2026-12-03 19', 'YYYY-MM-DD HH24')", "03"},
		{"from trades where trading_day = to_date($1, 'YYYY-MM-DD')", "02 03", "2026-12-03"},
		{"from (select trading_day, count(*) from trades group by rollup (1)) where trading_day is null", every},
		{"from trades where (time at time zone 'Asia/Shanghai')::date = '2026-12-03'", "03"},
		{"from trades where trading_day is null", ""},
		{"from daily_bars() where trading_day = '2026-12-03'", "02 03"},
		{"from book_at('IF2501', $1)", "02 03", "2026-12-03 03:00:00Z"},
		{"from order_life($1)", "03", "10"},
		{"from trades where trade_id in (1, 10)", "01 05"},
		{"select count(*) from trades where instrument = 'it''s'", ""},
		{"from trades where trade_id = 1 union all from trades where" + third, "01 03"},
		{"from trades where trade_id = 1 or price > 3909", every},
		{"from trades where not (" + third + ")", "01 02 04 05"},
		{"from trades where trade_id in (1, 3, 5, 7, 9, 11, 13) and" + third, "03"},
		{"select a.trade_id from trades a left join trades b on b.trade_id = a.trade_id + 1 where b.trading_day is null", every},
		{"from (select volume as trade_id from trades) where trade_id = 1", every},
		{"from (select time, sum(volume) over (order by time) from trades) where" + third, every},
		{"select (select count(*) from trades), trade_id from trades where" + third, every},
	} {
		query, days := "from ("+c[0]+") order by all", c[1]
		if got, want := answer(t, roomy, query, c[2:]...), answer(t, reference, query, c[2:]...); got != want || want == "" {
			t.Errorf("%s:\n got %s\nwant %s", c[0], got, want)
		}
		if got := copiedDays(t, roomy.engine); got != days {
			t.Errorf("%s fetches the days %q, want %q", c[0], got, days)
		}
	}

	total := int64(0)
	for _, index := range roomy.seen[0].lake {
		_, _, bytes := index.Totals()
		total += bytes
	}
	tight := connectTo(t, Config{Lake: lake, Client: shards.Client, TimeZone: zone, CopyBytes: total / 10})
	for _, query := range []string{"from orders where" + third + " order by all", "select count(*) from (from order_events limit 1)", "from order_life('ORD-4')"} {
		if got, want := answer(t, tight, query), answer(t, reference, query); got != want {
			t.Errorf("%s with a small cache:\n got %s\nwant %s", query, got, want)
		}
	}
	run(t, t.Context(), tight, "select unnest(list_resize([trade_id], 100000)) from trades").Close()
	tight.engine.copies.DropAll("")
	if days := copiedDays(t, tight.engine); days != "" {
		t.Errorf("a result that was closed early keeps copies of the days %s", days)
	}
}
