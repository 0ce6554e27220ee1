package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const guarantees = "docs/reference/evidence.md"

var (
	testName = regexp.MustCompile("`([a-z0-9/]+)\\.((?:Test|Fuzz)\\w+)`")
	command  = regexp.MustCompile("`go test \\./([a-z0-9/]+)(?: -run (Test\\w+))? -v`")
)

// Each guarantee names the test that checks it, and that test must exist.
func TestGuaranteesNameTests(t *testing.T) {
	named := 0
	for _, l := range readPage(t, guarantees) {
		for _, m := range append(testName.FindAllStringSubmatch(l.text, -1), command.FindAllStringSubmatch(l.text, -1)...) {
			named++
			if !hasTest(t, m[1], m[2]) {
				t.Errorf("%s:%d: there is no test %s in %s", l.page, l.number, m[2], m[1])
			}
		}
	}
	if named < 190 {
		t.Errorf("%d tests are named only", named)
	}
}

// hasTest reports whether a test with that name, or one that begins with it, is
// in the folder.
func hasTest(t *testing.T, folder, name string) bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, folder, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(b), "\nfunc "+name) {
			return true
		}
	}
	return false
}

func TestEachGuaranteeHasEvidence(t *testing.T) {
	numbered := func(page string) (headings []string) {
		for _, l := range readPage(t, page) {
			if strings.HasPrefix(l.text, "## ") && strings.Contains(l.text, ". ") {
				headings = append(headings, l.heading)
			}
		}
		return headings
	}
	if promised, shown := numbered("docs/concepts/guarantees.md"), numbered(guarantees); len(promised) == 0 || !slices.Equal(promised, shown) {
		t.Errorf("promised: %q\nwith evidence: %q", promised, shown)
	}
}
