package pgserver

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// example is an expression of the manual with the value that it states.
type example struct{ dialect, expression, value string }

const statedValue = "(-?[0-9]+(?:\\.[0-9]+)?|true|false|null|NaN|-?Infinity|an error|`[^`]+`)"

var (
	sentenceExample = regexp.MustCompile("`([^`]*[0-9'][^`]*)` (?:is|gives) " + statedValue)
	cellValue       = regexp.MustCompile("^" + statedValue + "$")
	cellCode        = regexp.MustCompile("`([^`]+)`")
	cellBorder      = regexp.MustCompile(`^\| | \| | \|$`)
)

// examplesIn finds sentences such as "`1 + 1` is 2", and the values in the tables that begin with "Form". There, a
// cell has one value for all expressions of its row, or one for each, with semicolons between them.
func examplesIn(page string) (all []example) {
	for _, match := range sentenceExample.FindAllStringSubmatch(page, -1) {
		all = append(all, example{ownDialect, match[1], match[2]})
	}
	var dialects [][]string // of the table's columns
	for line := range strings.SplitSeq(page, "\n") {
		switch {
		case strings.HasPrefix(line, "| Form | By default |"):
			dialects = [][]string{{ownDialect}, {postgresDialect}}
		case strings.HasPrefix(line, "| Form | Here |"):
			dialects = [][]string{{ownDialect, postgresDialect}}
		case !strings.HasPrefix(line, "|"):
			dialects = nil
		case strings.HasPrefix(line, "| ") && dialects != nil:
			all = append(all, examplesInRow(cellBorder.Split(line, -1)[1:], dialects)...)
		}
	}
	return all
}

func examplesInRow(cells []string, dialects [][]string) (all []example) {
	for column, names := range dialects {
		values := strings.Split(cells[column+1], "; ")
		for i, code := range cellCode.FindAllStringSubmatch(cells[0], -1) {
			for _, name := range names {
				if value := values[min(i, len(values)-1)]; cellValue.MatchString(value) {
					all = append(all, example{name, strings.ReplaceAll(code[1], `\|`, "|"), value})
				}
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
	conns := make(map[string]*pgconn.PgConn)
	for _, name := range []string{ownDialect, postgresDialect} {
		conns[name], err = pgconn.Connect(t.Context(), url(address)+"&dialect="+name)
		if err != nil {
			t.Fatal(err)
		}
		defer conns[name].Close(context.Background())
	}
	examples := examplesIn(string(page))
	if len(examples) < 30 {
		t.Errorf("only %d examples are found", len(examples))
	}
	asSent := map[string]string{"true": "t", "false": "f", "null": "NULL", "an error": "ERROR"}
	for _, e := range examples {
		want, isWord := asSent[e.value]
		if !isWord {
			want = strings.Trim(e.value, "`")
		}
		got, err := cells(t, conns[e.dialect], "select "+e.expression)
		if len(got) != 1 || got[0] != want {
			t.Errorf("in the dialect %s, %s is %q (%v), but the manual says %s", e.dialect, e.expression, got, err, e.value)
		}
	}
}
