package pattern

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/internal/pgtest"
)

var (
	rewrite = flag.Bool("rewrite", false, "record PostgreSQL's answers anew")
	rounds  = flag.Int("rounds", 200, "how many questions of each kind to generate; any other number needs -rewrite")
)

const recording = "testdata/postgres.answers"

func TestAnswersAreThoseRecorded(t *testing.T) { compare(t, pgtest.Replay(t, recording)) }

func TestRecordedAnswersAreThoseOfPostgreSQL(t *testing.T) {
	long.Needs(t, "PostgreSQL")
	compare(t, pgtest.Live(t, recording, *rewrite))
}

// question is an expression for PostgreSQL, with our answer to it.
type question struct {
	expression string
	answer     string
	err        error
	isOdd      bool // we may refuse it, although PostgreSQL answers
}

const failure = "ERROR"

// zoneSeconds is the offset of the session's time zone.
const zoneSeconds = -(3*60 + 30) * 60

func compare(t *testing.T, postgres *pgtest.Answers) {
	postgres.Prepare(func(conn *pgconn.PgConn) {
		if err := conn.Exec(t.Context(), "set time zone 'NST+3:30'").Close(); err != nil {
			t.Fatal(err)
		}
	})
	questions := []question{
		readTime("2024-10-Wed", "IYYY-IW-Dy"), readTime("2024-10-Sunday", "IYYY-IW-Day"), readTime("2024-10-4", "IYYY-IW-D"),
		readTime("2024-03-075", "YYYY-MM-DDD"), readTime("2024-03-100", "YYYY-MM-DDD"), readTime("2024-15-075", "YYYY-DD-DDD"),
		readTime("1999 07.25", "YYYY SS.FF1"), readTime("2001 07.25", "YYYY SS.FF1"), readTime("2024 -00 +05", "YYYY TZH TZH"),
		odd(writeNumber("0", "FM9,.9")), writeNumber("7", "9."), writeNumber("77", "9."),
	}
	g := generator{rand.New(rand.NewPCG(1, 2))}
	for range *rounds {
		questions = append(questions, g.time(), g.interval(), g.usualNumber(), g.oddNumber(), g.usualReading(), g.dateReading(), g.oddReading())
	}
	refusals := 0
	for _, q := range questions {
		want := pgtest.Ask(t, postgres, q.expression, func(conn *pgconn.PgConn) string {
			results, err := conn.Exec(t.Context(), "select "+q.expression).ReadAll()
			if err != nil {
				return failure
			}
			return string(results[0].Rows[0][0])
		})
		if q.err != nil {
			q.answer = failure
		}
		switch {
		case q.answer == want:
		case q.isOdd && q.err != nil:
			refusals++
			t.Logf("refused: %s, which is %q: %v", q.expression, want, q.err)
		default:
			t.Errorf("%s is %q (%v), want %q", q.expression, q.answer, q.err, want)
		}
	}
	if refusals > len(questions)/25 {
		t.Errorf("%d of %d questions are refused, although PostgreSQL answers them", refusals, len(questions))
	}
}

func readTime(text, pattern string) question {
	q := question{expression: fmt.Sprintf("to_timestamp('%s', '%s') at time zone 'UTC'", text, pattern)}
	p, _ := OfTime(pattern) // it is short
	r, err := p.Read(text)
	t := time.UnixMicro(r.Instant(func(wall int64) int64 { return wall - zoneSeconds*1e6 })).UTC()
	q.answer, q.err = fmt.Sprintf("%04d", inEra(t.Year()))+t.Format("-01-02 15:04:05.999999"), err
	if t.Year() < 1 {
		q.answer += " BC"
	}
	return q
}

func writeNumber(number, pattern string) question {
	q := question{expression: fmt.Sprintf("to_char('%s'::numeric, '%s')", number, pattern)}
	p, err := OfNumber(pattern)
	if err != nil {
		q.err = err
		return q
	}
	q.answer = string(p.Append(nil, number, math.MaxInt))
	return q
}

func odd(q question) question {
	q.isOdd = true
	return q
}

type generator struct{ *rand.Rand }

// one returns one of some choices that | separates.
func (g generator) one(choices string) string {
	each := strings.Split(choices, "|")
	return each[g.IntN(len(each))]
}

// pair is one for choices such as text=pattern.
func (g generator) pair(choices string) (first, second string) {
	first, second, _ = strings.Cut(g.one(choices), "=")
	return first, second
}

const clockKeywords = "HH|HH12|hh24|MI|SS|MS|US|FF1|FF2|FF5|SSSS|SSSSS|AM|p.m.|YYYY|yyy|YY|Y|MM|DD"

func (g generator) timePattern(keywords string) (pattern string) {
	for range 1 + g.IntN(4) {
		pattern += g.one("||||||FM|FM|TM|fm|FMTM") + g.one(keywords) + g.one("|||||TH|th|SP") + g.one(` | |-|:|"Year"|年|\"|T|||FM-|"a\"b"|\`)
	}
	return pattern
}

func (g generator) time() question {
	year, _ := strconv.Atoi(g.one("1999|2000|2021|2024|2026|987|12345|1|0|-44|-100|-1199"))
	day, _ := time.Parse("01-02", g.one("01-01|01-03|02-28|03-13|07-22|08-02|09-11|12-29|12-31"))
	hour, _ := strconv.Atoi(g.one("0|9|12|23"))
	micros, _ := strconv.Atoi(g.one("0|50000|123456|999600"))
	t := time.Date(year, day.Month(), day.Day(), hour, g.IntN(60), g.IntN(60), 1000*micros, time.UTC)
	kind, isZoned := "timestamp", g.IntN(2) == 0
	if isZoned {
		kind, t = "timestamptz", t.In(time.FixedZone("NST", zoneSeconds))
	}
	text := fmt.Sprintf("%04d", inEra(t.Year())) + t.Format("-01-02 15:04:05.999999")
	if t.Year() < 1 {
		text += " BC"
	}
	pattern := g.timePattern(clockKeywords + "|Y,YYY|IYYY|IYY|IY|I|BC|a.d.|MONTH|Month|mon|Mon|Day|DY|dy|DDD|IDDD|D|ID|W|WW|IW|CC|J|Q|RM|rm|TZ|tz|TZH|TZM|OF|of|tzh|FX")
	p, err := OfTime(pattern)
	return question{expression: fmt.Sprintf("to_char(%s '%s', '%s')", kind, text, pattern), answer: string(p.Append(nil, t, isZoned)), err: err}
}

func (g generator) interval() question {
	some := func(limit int) int { return []int{0, 1, 1, -1}[g.IntN(4)] * g.IntN(limit) }
	months, days, micros := some(300), some(40), int64(some(200_000))*1e6+int64(some(1e6))
	pattern := g.timePattern(clockKeywords)
	p, _ := OfTime(pattern) // it is short
	answer, err := p.AppendInterval(nil, months, days, micros)
	expression := fmt.Sprintf("to_char(interval '%+d months %+d days %+d microseconds', '%s')", months, days, micros, pattern)
	return odd(question{expression: expression, answer: string(answer), err: err})
}

func (g generator) number() string {
	return g.one("|-") + g.one("0|0|7|10|99|1234|999999") + g.one("|.5|.004|.05|.995|.123456")
}

func (g generator) usualNumber() question {
	before, after := g.pair("=|=|S=|=S|MI=|=MI|SG=|=PR|PL=|$=%")
	return writeNumber(g.number(), g.one("|FM")+before+g.one("9|0|990|000|9099|999,999|9G999G990|0,000")+g.one("|.9|.00|D99|.090|.0099")+after)
}

func (g generator) oddNumber() question {
	pattern := g.one("||FM")
	for range 1 + g.IntN(7) {
		pattern += g.one(`9|9|9|9|99|0|0|00|.|.|D|,|G|S|MI|PL|SG|PR|FM| |"x"|-`)
	}
	return odd(writeNumber(g.number(), pattern))
}

func (g generator) usualReading() question {
	date, datePattern := g.pair("2026-12-14=YYYY-MM-DD|20261214=YYYYMMDD|5/3/99=DD/MM/YY|  3 march 2021=DD Month YYYY|Tue, DEC 1st 26=Dy, Mon DDth YY|2024.366=YYYY-DDD|" +
		`2020-W53-7=IYYY-"W"IW-ID|2021 1=IYYY IW|2026年1月2=yyyy年mm月dd|2026 -  12=YYYY MM|2026/07=FXYYYY-MM`)
	clock, clockPattern := g.pair("=HH24:MI|10:30=HH24:MI:SS|12:05 am=HH12:MI AM|1:05:09 P.M.=HH:MI:SS a.m.|235959.5=HH24MISS.MS|01:02:03.000450=HH24:MI:SS.US|" +
		"01:02:03.456=HH24:MI:SS.FF2|10:30+05:30=HH24:MITZH:TZM|10 -03=HH24 TZH|86399=SSSS|07 and more=HH24")
	between, betweenPattern := g.pair(` = |T="T"|_= `)
	return readTime(date+between+clock, datePattern+betweenPattern+clockPattern)
}

// texts has some texts for each keyword that can be read.
var texts = map[string]string{
	"YYYY": "2024|2023|1900|0987|24|0000", "YYY": "024|519|520|2024", "YY": "24|69|70|00|2024", "Y": "4|0", "IYYY": "2024|2020|2021|0000",
	"MM": "01|02|03|12|3|13|00", "Mon": "Jan|feb|MAR|Dec", "Month": "January|february|May|Sep", "DD": "01|15|29|31|5|00", "DDD": "001|032|060|075|365|366|367|75|000",
	"IW": "01|10|52|53|54|00", "ID": "1|3|7|0|8", "D": "1|4|7|0|9", "Dy": "Sun|mon|Wed|Thu|SAT", "Day": "Sunday|Monday|wednesday", "Q": "1|4",
	"HH24": "00|07|12|23|24", "HH12": "12|01|7|00|13", "MI": "00|30|59|60", "SS": "00|07|59|60", "SSSS": "0|3600|45296|86400", "SSSSS": "00000|45296",
	"MS": "5|05|123|1234", "US": "5|000450|999999", "FF1": "4|25|96", "FF3": "123|9996|5", "FF6": "123456|5", "AM": "AM|pm", "P.M.": "a.m.|P.M.",
	"TZH": "+05|-03|03|-00|+16", "TZM": "00|30|60", "FX": "",
}

// dateReading combines the fields of a date, which may repeat or contradict each other.
func (g generator) dateReading() question {
	keyword, others := g.pair("YYYY=MM,Mon,DD,DDD,DDD,D,Dy,Q,YY|IYYY=IW,IW,IW,ID,Dy,Day,D,Q")
	text, pattern := g.one(texts[keyword]), keyword
	for range 1 + g.IntN(3) {
		keyword = g.one(strings.ReplaceAll(others, ",", "|"))
		text, pattern = text+"-"+g.one(texts[keyword]), pattern+"-"+keyword
	}
	return odd(readTime(text, pattern))
}

// oddReading combines any fields, with separators that may not fit.
func (g generator) oddReading() question {
	text, pattern := g.pair("=|2024-03-15 =YYYY-MM-DD |1999-12-31 =YYYY-MM-DD | =|= ")
	for range 1 + g.IntN(4) {
		keyword := g.one("YYYY|YYY|YY|Y|IYYY|MM|Mon|Month|DD|DDD|IW|ID|D|Dy|Day|Q|HH24|HH12|MI|SS|SSSS|SSSSS|MS|US|FF1|FF3|FF6|AM|P.M.|TZH|TZM|FX")
		after, afterPattern := g.pair(`=|=|=| = | = |-=-|:=:|  = | =|= |-= | -= | - =-|--=-|-=--|T="T"|T=T| =T|x=-|st =th |年=年|-="-"|1=1|-=FM-|"=\"`)
		text += g.one("|||||||||||||||-|+") + g.one(texts[keyword]) + after
		pattern += g.one("|||||||FM|TM") + keyword + afterPattern
	}
	return odd(readTime(text, pattern))
}
