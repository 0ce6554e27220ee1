package pgserver

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// example is an expression of the manual with the value that it states.
type example struct{ expression, value string }

const statedValue = "(-?[0-9]+(?:\\.[0-9]+)?|true|false|null|an error|`[^`]+`)"

var (
	sentenceExample = regexp.MustCompile("`([^`]*[0-9')][^`]*)` (?:is|gives) " + statedValue)
	cellCode        = regexp.MustCompile("`([^`]+)`")
)

// examplesIn finds sentences such as "`1 + 1` is 2", and the first column of the table of what is refused.
func examplesIn(page string) (all []example) {
	for _, match := range sentenceExample.FindAllStringSubmatch(page, -1) {
		all = append(all, example{match[1], match[2]})
	}
	_, table, _ := strings.Cut(page, "| Refused | Write |")
	table, _, _ = strings.Cut(table, "\n\n")
	for row := range strings.Lines(table) {
		forms, _, _ := strings.Cut(row, " | ")
		for _, code := range cellCode.FindAllStringSubmatch(forms, -1) {
			if len(code[1]) > 1 { // and no sign
				all = append(all, example{code[1], "an error"})
			}
		}
	}
	return all
}

func TestTheManualsExamplesHaveTheirValues(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/sql.md")
	if err != nil {
		t.Fatal(err)
	}
	_, address := serve(t, openEngine(t), Config{})
	conn := connect(t, address).PgConn()
	examples := examplesIn(string(page))
	if len(examples) < 15 {
		t.Errorf("only %d examples are found", len(examples))
	}
	asSent := map[string]string{"true": "t", "false": "f", "null": "NULL", "an error": "ERROR"}
	for _, e := range examples {
		want, isWord := asSent[e.value]
		if !isWord {
			want = strings.Trim(e.value, "`")
		}
		got, err := cells(t, conn, "select "+strings.ReplaceAll(e.expression, `\|`, "|")) // as a table shows it
		if len(got) != 1 || got[0] != want || codeOf(err) == syntaxError {
			t.Errorf("%s is %q (%v), but the manual says %s", e.expression, got, err, e.value)
		}
	}
}
