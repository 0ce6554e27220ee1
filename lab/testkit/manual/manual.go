// Package manual lets tests run a page of the manual as it is printed.
package manual

import (
	"os"
	"strings"
	"testing"
)

// Script returns the indented lines from a heading to the next one, for a shell. replace has pairs of old and new text.
func Script(t testing.TB, page, heading string, replace ...string) string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	var script strings.Builder
	for line := range strings.Lines(section) {
		if command, isIndented := strings.CutPrefix(line, "    "); isIndented {
			script.WriteString(command)
		}
	}
	if script.Len() == 0 {
		t.Fatalf("%s has no commands under %q", page, heading)
	}
	return strings.NewReplacer(replace...).Replace(script.String())
}
