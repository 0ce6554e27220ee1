package dialect

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

func TestOnlyProvenCallsKeepDuckDBsFunctions(t *testing.T) {
	for call, isDirect := range map[string]bool{
		`regexp_replace(x, '-USD$', '')`: true, `regexp_replace(x, '\W+', '_', 'g')`: true, `regexp_replace(x, '^\s+|\s+$', '', 'g')`: true,
		`regexp_replace(x, '^(\w+)-(USDT|USD)', '\2/\1', 'i')`: true, `regexp_replace(x, '\.?0*$', '')`: true, `regexp_split_to_table(x, ',\s*')`: true,
		`regexp_replace(x, 'USD|USDT', '')`: true, `regexp_split_to_array(x, '[^a]+')`: true, `regexp_replace(x, '(a+)+', '\1')`: false,
		`regexp_replace(x, 'a?(ab)?', '')`: false, `regexp_replace(x, 'k|\x{212A}a?', '', 'i')`: false, `regexp_replace(x, 'a*', '', 'g')`: false,
		`regexp_replace(x, '(a)', '\2')`: false, `regexp_replace(x, 'a', '\&')`: false, `regexp_replace(x, 'a', '\')`: false, `regexp_replace(x, 'a', y)`: false,
		`regexp_replace(x, '^a', '', 'n')`: false, `regexp_replace(x, '(', '')`: false, `regexp_split_to_array(x, '^a')`: false, `regexp_split_to_array(x, 'a?')`: false,
	} {
		if got, err := rewritten(call); err != nil || strings.Contains(got, standInPrefix) == isDirect {
			t.Errorf("%s became %s, %v", call, got, err)
		}
	}
}

func randomPattern(dice *rand.Rand, depth int) string {
	var b strings.Builder
	for range 1 + dice.IntN(3) {
		atom := []string{"a", "b", "[ab]", ".", "^", "$"}[dice.IntN(6)]
		if depth > 0 && dice.IntN(2) == 0 {
			atom = "(" + randomPattern(dice, depth-1) + "|" + randomPattern(dice, depth-1) + ")"
		}
		b.WriteString(atom + []string{"", "", "?", "*", "+", "{1,2}"}[dice.IntN(6)])
	}
	return b.String()
}

// Go's own ReplaceAllString chooses matches as DuckDB does.
func TestProvenPatternsReplaceAlike(t *testing.T) {
	texts := []string{""}
	for i := 0; len(texts[i]) < 4; i++ {
		texts = append(texts, texts[i]+"a", texts[i]+"b", texts[i]+"c")
	}
	dice, proven := rand.New(rand.NewPCG(1, 1)), 0
	for range 500 {
		pattern := randomPattern(dice, 1)
		if !new(statement).replacesAlike(pattern, "<>", "g") {
			continue
		}
		proven++
		longest, err := CompileRegexp(pattern, "g")
		if err != nil {
			t.Fatal(err)
		}
		first := regexp.MustCompile(longest.first.String())
		for _, text := range texts {
			if want, _ := longest.Replace(text, "<>"); first.ReplaceAllString(text, "<>") != want {
				t.Fatalf("%s makes %s of %s only as the longest match", pattern, want, text)
			}
		}
	}
	if proven < 100 {
		t.Errorf("only %d patterns were proven", proven)
	}
}
