package docs

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// common matches what a translation shares with its original: headings, links, and code without its comments.
var common = regexp.MustCompile("(?ms)^(#+) |\\]\\(([^)]+)\\)|^```\\w*\n(.*?)^```$|`([^`\n]+)`")

// The Chinese README says what the English one does.
func TestTheTranslationIsInStep(t *testing.T) {
	outline := func(file string) (all []string) {
		text, err := os.ReadFile("../../../" + file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range common.FindAllStringSubmatch(string(text), -1) {
			for line := range strings.Lines(strings.Join(m[1:], "")) {
				if code, _, _ := strings.Cut(line, "  # "); !strings.HasPrefix(code, "README") {
					all = append(all, strings.TrimSpace(code))
				}
			}
		}
		return all
	}
	english, chinese := outline("README.md"), outline("README.zh.md")
	if len(english) < 30 {
		t.Fatalf("the README has only %q", english)
	}
	for i := range min(len(english), len(chinese)) {
		if english[i] != chinese[i] {
			t.Fatalf("README.zh.md has %q where README.md has %q", chinese[i], english[i])
		}
	}
	if !slices.Equal(english, chinese) {
		t.Errorf("README.md has %d headings, links and lines of code, README.zh.md %d", len(english), len(chinese))
	}
}
