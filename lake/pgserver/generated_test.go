package pgserver

import (
	"bytes"
	"context"
	"fmt"
	"math/big"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/internal/pgtest"
)

// generatedRows are some trades, with small prices and fine fees as a spot venue has them.
const generatedRows = `with t as (select global_seq, instrument, taker_side, volume, price, taker_fee, price * 0.01 - 37 as small,
	(maker_fee * 0.0001)::numeric(38, 18) as fee from trades order by global_seq limit 150) `

// generator makes expressions that have one exact value. Its constants are in braces, so that they can become parameters.
type generator struct{ *rand.Rand }

func (g generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

var generatorHole = regexp.MustCompile(`<\w+>`)

// fill returns one of some forms, with an expression for each hole.
func (g generator) fill(depth int, forms ...string) string {
	return generatorHole.ReplaceAllStringFunc(g.pick(forms...), func(hole string) string { return g.expression(hole, depth-1) })
}

func (g generator) expression(hole string, depth int) string {
	switch hole {
	case "<step>":
		return "{" + g.pick("0.01", "0.05", "0.2", "0.001", "0.07", "2.0", "1.15") + "}"
	case "<n>":
		return strconv.Itoa(g.IntN(5))
	case "<decimal>":
		if depth <= 0 {
			return g.fill(0, "price", "small", "fee", "taker_fee", "(small * volume)", "(price * <step>)")
		}
		return g.fill(depth, "<decimal>", "(<decimal> + <decimal>)", "(<decimal> - <step>)", "greatest(<decimal>, <decimal>)", "least(<decimal>, <step>)",
			"coalesce(nullif(<decimal>, small), <decimal>)", "case when <condition> then <decimal> else <decimal> end", "(<decimal> % <step>)", "round(<decimal>, <n>)")
	case "<rounded>":
		return g.fill(depth, "floor(<decimal> / <step>)", "ceil(<decimal> / <step>)", "round(<decimal> / 2, <n>)", "trunc(<decimal> / <step>, <n>)",
			"(<decimal> / volume)::numeric(20, <n>)", "floor(volume / <step>)", "floor(<step> / <step>)")
	case "<condition>":
		return g.fill(depth, "small / {0.01} >= small * 100", "price / {0.2} = price * 5", "<decimal> > <decimal>", "<rounded> > <n>", "taker_side = 'buy'",
			"small in (<step>, <decimal>)", "volume > <n>")
	case "<aggregate>":
		return g.fill(depth, "count(*)", "sum(<decimal>)", "max(<rounded>)", "round(avg(<decimal>), <n>)", "round(sum(<decimal>) / sum(volume), <n>)",
			"count(*) filter (where <condition>)", "coalesce(min(<decimal>), sum(fee))", "(sum(<decimal>) / 8)::numeric(20, <n>)",
			"round((percentile_cont(0.<n>5) within group (order by small))::numeric, 8)", "round(sum(sum(<decimal>)) over () / 4, <n>)")
	}
	const window = " over (partition by instrument order by global_seq"
	return g.fill(depth, "<decimal>", "<rounded>", "<rounded>", "<condition>", "sum(<decimal>)"+window+")", "lag(<decimal>, 1, <decimal>)"+window+")",
		"round(avg(<decimal>)"+window+" rows 3 preceding), <n>)", "(select max(x) from (select <decimal> as x union all select <decimal>) u)")
}

// generated is a statement with one value for each trade, or for each group.
type generated struct {
	key, value, neighbour, condition string
	isGrouped                        bool
}

func (g generator) statement() generated {
	s := generated{key: "global_seq", condition: g.fill(2, "true", "<condition>"), isGrouped: g.IntN(2) == 0}
	hole := "<row>"
	if s.isGrouped {
		s.key, hole = g.pick("instrument", "taker_side", "volume", "floor(small / 0.05)", "small % 0.003"), "<aggregate>"
	}
	s.value, s.neighbour = g.expression(hole, 3), g.expression(hole, 3)
	return s
}

// text returns the statement with some names for its key. Its value is the first column.
func (s generated) text(more string, names ...string) string {
	text := "select " + s.value + " as result" + more
	for _, name := range names {
		text += ", " + s.key + " as " + name
	}
	text += " from t where " + s.condition
	if s.isGrouped {
		text += " group by " + strings.Join(names, ", ")
	}
	return text + " order by " + names[0]
}

// usedNames are those that macros have or had for their own values, and words by which the server judges statements.
var usedNames = strings.Fields("v pair ab s q x xs n a b element sorted given hole tables internal_given")

var generatedConstant = regexp.MustCompile(`\{([\d.]+)\}`)

// firstColumn returns the values of a statement. Its constants are literals, or else parameters without a type.
func firstColumn(t *testing.T, conn *pgconn.PgConn, text string, withParameters bool) (values []string) {
	var parameters [][]byte
	text = generatedConstant.ReplaceAllStringFunc(text, func(constant string) string {
		constant = strings.Trim(constant, "{}")
		if !withParameters {
			return constant
		}
		parameters = append(parameters, []byte(constant))
		return "$" + strconv.Itoa(len(parameters))
	})
	r := conn.ExecParams(t.Context(), generatedRows+text, parameters, nil, nil, nil).Read()
	if r.Err != nil {
		t.Errorf("%s: %v", text, r.Err)
	}
	for _, row := range r.Rows {
		values = append(values, string(row[0]))
	}
	return values
}

// expectValues compares texts, or the numbers that they stand for.
func expectValues(t *testing.T, change, text string, got, want []string, asNumbers bool) {
	t.Helper()
	if len(got) != len(want) {
		t.Errorf("%s: %d rows, want %d: %s", change, len(got), len(want), text)
		return
	}
	for i := range got {
		a, isNumber := new(big.Rat).SetString(got[i])
		b, wantsNumber := new(big.Rat).SetString(want[i])
		isEqual := asNumbers && isNumber && wantsNumber && a.Cmp(b) == 0
		if got[i] != want[i] && !isEqual {
			t.Errorf("%s: row %d is %q, want %q: %s", change, i, got[i], want[i], text)
			return
		}
	}
}

func TestAnAnswerDependsOnItsQuestionAlone(t *testing.T) {
	long.Scenario(t)
	_, address := serve(t, openEngine(t), Config{})
	conn := connect(t, address).PgConn()
	g := generator{rand.New(rand.NewPCG(92, 1))}
	for range 40 {
		s := g.statement()
		plain := s.text("", "own_key")
		want := firstColumn(t, conn, plain, false)
		const unrelated = ", round(1.0 / 3, 2), greatest(0::numeric(38, 1), 0.001)"
		for change, text := range map[string]string{
			"other aliases":    s.text("", usedNames...),
			"a further column": s.text(unrelated+", "+s.neighbour, "own_key"),
			"a subquery":       "select result" + unrelated + " from (" + plain + ") v order by own_key",
		} {
			expectValues(t, change, text, firstColumn(t, conn, text, false), want, false)
		}
		text := s.text(", "+s.neighbour, "own_key")
		expectValues(t, "parameters", text, firstColumn(t, conn, text, true), want, true)
	}
}

const generatedRecording = "testdata/generated.answers"

func TestGeneratedAnswersAreThoseRecorded(t *testing.T) {
	long.Scenario(t)
	compareGenerated(t, pgtest.Replay(t, generatedRecording))
}

func TestGeneratedAnswersAreThoseOfPostgreSQL(t *testing.T) {
	long.Needs(t, "PostgreSQL")
	compareGenerated(t, pgtest.Live(t, generatedRecording, *rewrite))
}

// asFractions gives equal numbers equal texts.
func asFractions(values []string) (texts []string) {
	for _, v := range values {
		if number, isNumber := new(big.Rat).SetString(v); isNumber {
			v = number.String()
		}
		texts = append(texts, v)
	}
	return texts
}

func compareGenerated(t *testing.T, postgres *pgtest.Answers) {
	_, address := serve(t, openEngine(t), Config{})
	strict, err := pgconn.Connect(t.Context(), url(address)+"&dialect=postgresql")
	if err != nil {
		t.Fatal(err)
	}
	defer strict.Close(context.Background())
	dialects := []*pgconn.PgConn{connect(t, address).PgConn(), strict}
	postgres.Prepare(func(theirs *pgconn.PgConn) {
		var rows bytes.Buffer
		_, err := strict.CopyTo(t.Context(), &rows, "copy (select global_seq, instrument, taker_side, volume, price, maker_fee, taker_fee from trades) to stdout")
		if err == nil {
			_, err = cells(t, theirs, "create table trades (global_seq bigint, instrument text, taker_side text, volume bigint, price numeric, maker_fee numeric, taker_fee numeric)")
		}
		if err == nil {
			_, err = theirs.CopyFrom(t.Context(), &rows, "copy trades from stdin")
		}
		if err != nil {
			t.Fatal(err)
		}
	})
	g := generator{rand.New(rand.NewPCG(92, 2))}
	for i := range 300 {
		text, withParameters := g.statement().text("", usedNames[:2]...), i%3 == 0
		change := fmt.Sprintf("dialect %d, parameters %t", i%2, withParameters)
		got := firstColumn(t, dialects[i%2], text, withParameters)
		recorded := pgtest.Ask(t, postgres, text, func(theirs *pgconn.PgConn) string {
			want := firstColumn(t, theirs, text, false)
			expectValues(t, change, text, got, want, true)
			return digest(asFractions(want))
		})
		if digest(asFractions(got)) != recorded {
			t.Errorf("%s: %s: %s", change, text, seeLive)
		}
	}
}
