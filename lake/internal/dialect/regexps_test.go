package dialect

import (
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/internal/pgtest"
)

var rewrite = flag.Bool("rewrite", false, "record the answers of PostgreSQL")

const replacements = "testdata/replacements.answers"

func TestReplacementsAreThoseRecorded(t *testing.T) {
	compareReplacements(t, pgtest.Replay(t, replacements), 1, 300)
}

func TestReplacementsRecordedAnswersAreThoseOfPostgreSQL(t *testing.T) {
	long.Needs(t, "PostgreSQL")
	compareReplacements(t, pgtest.Live(t, replacements, *rewrite), 1, 300)
}

func patternWithGroups(dice *rand.Rand, depth int, quantifiers []string) string {
	pick := func(choices ...string) string { return choices[dice.IntN(len(choices))] }
	var b strings.Builder
	for range 1 + dice.IntN(3) {
		atom := pick("a", "a", "b", "ab", "[ab]", ".")
		if depth > 0 && dice.IntN(3) > 0 {
			atom = pick("(", "(", "(?:") + patternWithGroups(dice, dice.IntN(depth), quantifiers) + ")"
		}
		b.WriteString(pick("", "", "", "", "", "", "", "", "", "", "", "", "", "", "^", "$", "|") + atom + pick(quantifiers...))
	}
	return b.String()
}

// compareReplacements tries random patterns on all short texts. Each group is asked for alone, because each may be refused alone.
func compareReplacements(t *testing.T, postgres *pgtest.Answers, seed uint64, patterns int) {
	texts := []string{""}
	for i := 0; len(texts[i]) < 4; i++ {
		texts = append(texts, texts[i]+"a", texts[i]+"b", texts[i]+"\n")
	}
	greedy := []string{"", "", "", "", "?", "?", "*", "+", "{1,2}", "{2}"}
	kinds := [][]string{greedy, greedy, {"", "", "??", "*?", "+?"}, append([]string{"??", "*?", "+?", "{1,1}", "{1,1}?", "{2}?", "{0}"}, greedy...)}
	dice, answered := rand.New(rand.NewPCG(seed, 1)), 0
	for i := range patterns {
		pattern, flags := patternWithGroups(dice, 2, kinds[i%len(kinds)])+[]string{"", "", "$"}[dice.IntN(3)], []string{"", "g", "gn"}[dice.IntN(3)]
		each := []string{`<\&>`, `<\1>`, `<\2>`, `<\3>`}
		want := pgtest.Ask(t, postgres, pattern+" "+flags, func(conn *pgconn.PgConn) (sums []uint32) {
			const query = "select string_agg(regexp_replace(x, $1, $2, $3), ',' order by n) from string_to_table($4, ',') with ordinality t(x, n)"
			for _, replacement := range each {
				r := conn.ExecParams(t.Context(), query, [][]byte{[]byte(pattern), []byte(replacement), []byte(flags), []byte(strings.Join(texts, ","))}, nil, nil, nil).Read()
				if r.Err != nil {
					t.Fatal(pattern, r.Err)
				}
				sums = append(sums, crc32.ChecksumIEEE(r.Rows[0][0]))
			}
			return sums
		})
		for at, replacement := range each {
			got, err := replaceAll(texts, pattern, flags, replacement)
			if errors.Is(err, errLazy) || errors.Is(err, errGroup) {
				continue
			}
			answered++
			if err != nil || crc32.ChecksumIEEE([]byte(got)) != want[at] {
				t.Errorf("%s with %s and the flags %q is not PostgreSQL's: %v", pattern, replacement, flags, err)
			}
		}
	}
	if answered < 2*patterns {
		t.Errorf("only %d of %d calls were answered", answered, 4*patterns)
	}
}

func replaceAll(texts []string, pattern, flags, replacement string) (string, error) {
	r, err := CompileRegexp(pattern, flags)
	results := make([]string, len(texts))
	for i := 0; i < len(texts) && err == nil; i++ {
		results[i], err = r.Replace(texts[i], replacement)
	}
	return strings.Join(results, ","), err
}

func TestEverydayGroupsAreNotRefused(t *testing.T) {
	for _, pattern := range []string{
		`(.*)-(.*)`, `^(.*?)-(.*)$`, `(^|\W)(\w+)`, `^(\d+)(?:\.(\d+))?(.*)`, `(\d+|\d+\.\d+)(.*)`, `^(\w+?)(USDT|USD|BTC)$`, `(\w+(?:-\w+)*)@(\w{1,200})`,
		`<(.*?)>(.*?)<`, `^(?:(a+)|(b+))`, `(\d)((?:\d{3})+)$`, `^\s*(.*?)\s*$`,
	} {
		r, err := CompileRegexp(pattern, "")
		if err == nil && r.unclear() != 0 {
			err = fmt.Errorf("the groups %b are unclear", r.unclear())
		}
		if err != nil {
			t.Errorf("%s: %v", pattern, err)
		}
	}
}
