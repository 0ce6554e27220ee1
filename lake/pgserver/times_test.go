package pgserver

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// compareTimes asks both servers about the nights in which clocks change, and about random patterns.
func compareTimes(t *testing.T, ours, theirs *pgconn.PgConn) {
	// The first column of each row says what the second one is.
	compare := func(topic, rows string) {
		t.Helper()
		var answers [2][]string
		for i, conn := range []*pgconn.PgConn{ours, theirs} {
			var err error
			answers[i], err = cells(t, conn, rows)
			if err != nil {
				t.Fatalf("%.200s: %v", rows, err)
			}
		}
		if len(answers[0]) != len(answers[1]) || len(answers[0]) == 0 {
			t.Fatalf("%.200s: %d values, want %d", rows, len(answers[0]), len(answers[1]))
		}
		for i := 1; i < len(answers[0]); i += 2 {
			if answers[0][i] != answers[1][i] {
				t.Errorf("%s: %s:\n got %q\nwant %q", topic, answers[1][i-1], answers[0][i], answers[1][i])
			}
		}
	}
	enter := func(zone string) {
		for _, conn := range []*pgconn.PgConn{ours, theirs} {
			if _, err := cells(t, conn, "set time zone '"+zone+"'"); err != nil {
				t.Fatal(err)
			}
		}
	}
	for zone, changes := range map[string]string{
		"Europe/Berlin": "'2020-03-29 01:00Z', '2020-10-25 01:00Z'", "America/Havana": "'2020-03-08 05:00Z', '2020-11-01 05:00Z'",
		"Australia/Lord_Howe": "'2020-04-04 15:00Z', '2020-10-03 15:30Z'", "America/Sao_Paulo": "'2018-02-18 02:00Z', '2018-11-04 03:00Z'",
	} {
		enter(zone)
		times := "(select change::timestamptz + n * interval '1201.234567 seconds' as t from unnest(array[" + changes + "]) change, generate_series(-5, 5) n) times"
		compare(zone, `select t::text || ' ' || unit, concat_ws(', ', date_trunc(unit, t), date_trunc(unit, t, 'Europe/London')) from `+times+
			`, unnest(array['microseconds', 'milliseconds', 'second', 'minute', 'hour', 'day', 'week', 'month', 'quarter', 'year']) unit order by t, unit`)
		compare(zone, `select t, concat_ws(', ', t::time, date_bin('1 hour', t, timestamptz '2001-01-01'), extract(epoch from t - timestamptz '2018-01-01')::bigint,
			to_char(t, 'HH24:MI TZ OF'), to_timestamp(to_char(t at time zone 'Etc/GMT+4', 'YYYY-MM-DD') || to_char(t at time zone 'UTC', ' HH24:MI'), 'YYYY-MM-DD HH24:MI'),
			to_timestamp(to_char(t, 'YYYY-MM-DD HH24:MI'), 'YYYY-MM-DD HH24:MI')) from `+times+" order by t")
	}
	enter("Europe/Berlin")
	const hours = "select date_diff('hour', timestamptz '2020-10-24 23:30Z', t) from (values (timestamptz '2020-10-25 00:30Z'), ('2020-10-25 01:30Z')) v(t)"
	if got, err := cells(t, ours, hours); fmt.Sprint(got) != "[1 2]" {
		t.Errorf("date_diff: %v, %v", got, err)
	}

	dice := rand.New(rand.NewPCG(92, 1))
	one := func(choices string) string {
		each := strings.Split(choices, "|")
		return each[dice.IntN(len(each))]
	}
	values := func(n int, row func() (value, pattern string)) string {
		rows := make([]string, n)
		for i := range rows {
			value, pattern := row()
			rows[i] = fmt.Sprintf("(%d, '%s', '%s')", i, value, pattern)
		}
		return " from (values " + strings.Join(rows, ", ") + ") v(n, x, p) order by n"
	}
	moment := func() string {
		return fmt.Sprintf("%s-%s %s:%02d:07.%s", one("1999|2000|2021|2026|0987"), one("01-01|01-03|02-28|07-22|09-11|12-31"), one("00|09|12|23"), dice.IntN(60), one("0|05|123456|9996"))
	}
	compare("to_char of a time", "select x || ' ' || p, to_char(x::timestamp at time zone 'UTC', p) || to_char(x::timestamp, p)"+values(patternRounds, func() (_, pattern string) {
		for range 4 {
			pattern += one("|||FM|TM") + one("HH|HH12|hh24|MI|SS|MS|US|FF2|SSSS|AM|p.m.|Y,YYY|YYYY|yyy|YY|Y|IYYY|IY|BC|a.d.|MONTH|Month|mon|MM|Day|DY|dy|DDD|IDDD|DD|D|ID|W|WW|IW|CC|J|Q|RM|rm|TZ|tz|TZH|TZM|OF") +
				one("||||TH|th") + one(` |-|:|"Year"|年|\"|T|`)
		}
		return moment(), pattern
	}))
	compare("to_char of a number", "select x || ' ' || p, to_char(x::numeric(30, 6), p)"+values(patternRounds, func() (number, pattern string) {
		sign := strings.Split(one(":|:|S:|:S|MI:|:MI|SG:|:PR|PL:|$:%"), ":")
		pattern = one("|FM") + sign[0] + one("9|0|990|000|9099|999,999|9G999G990|0,000") + one("|.9|.00|D99|.090|.0099") + sign[1]
		return one("|-") + one("0|0|7|10|99|1234|999999") + one("|.5|.004|.05|.995|.123456"), pattern
	}))
	compare("to_timestamp", "select x || ' ' || p, to_timestamp(x, p)::text || to_date(x, p)"+values(patternRounds, func() (text, pattern string) {
		date := strings.Split(one("2026-12-14=YYYY-MM-DD|20261214=YYYYMMDD|5/3/99=DD/MM/YY|  3 march 2021=DD Month YYYY|Tue, DEC 1st 26=Dy, Mon DDth YY|2024.366=YYYY-DDD|"+
			"2020-W53-7=IYYY-\"W\"IW-ID|2021 1=IYYY IW|2026年1月2=yyyy年mm月dd|2026 -  12=YYYY MM|2026/07=FXYYYY-MM"), "=")
		clock := strings.Split(one("=HH24:MI|10:30=HH24:MI:SS|12:05 am=HH12:MI AM|1:05:09 P.M.=HH:MI:SS a.m.|235959.5=HH24MISS.MS|01:02:03.000450=HH24:MI:SS.US|"+
			"01:02:03.456=HH24:MI:SS.FF2|10:30+05:30=HH24:MITZH:TZM|10 -03=HH24 TZH|86399=SSSS|07 and more=HH24"), "=")
		between := strings.Split(one(" = |T=\"T\"|_= "), "=")
		return date[0] + between[0] + clock[0], date[1] + between[1] + clock[1]
	}))
	enter("UTC")
	if _, err := cells(t, ours, "select to_char(12, '9V99')"); !strings.Contains(fmt.Sprint(err), "the pattern V is not supported") {
		t.Errorf("a pattern that is lacking: %v", err)
	}
}

const patternRounds = 150
