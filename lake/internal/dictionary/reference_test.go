package dictionary

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write the dictionary's texts into the reference")

const reference = "../../../docs/reference/sql.md"

var listOfTables = regexp.MustCompile(`(?m)^\| Table \| Rows \|\n(\|.*\n)+`)

// The reference lists the tables of public.
func TestTheReferenceHasTheDictionarysTexts(t *testing.T) {
	page, err := os.ReadFile(reference)
	if err != nil {
		t.Fatal(err)
	}
	var list strings.Builder
	list.WriteString("| Table | Rows |\n|---|---|\n")
	for _, e := range All() {
		if isPublic := !strings.Contains(e.Name, "."); isPublic && e.Name != Shared && !e.IsFunction {
			fmt.Fprintf(&list, "| `%s` | %s |\n", e.Name, e.Text)
		}
	}
	want := listOfTables.ReplaceAllLiteralString(string(page), list.String())
	switch {
	case !strings.Contains(want, list.String()):
		t.Error("the reference has no list of tables")
	case *rewrite:
		if err := os.WriteFile(reference, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	case want != string(page):
		t.Error("the reference differs from dictionary.txt: run make generate")
	}
}
