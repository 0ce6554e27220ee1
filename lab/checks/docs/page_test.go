package docs

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const (
	root    = "../../.."
	formats = "docs/reference/formats.md"
	bounds  = "docs/reference/bounds.md"
)

var pages = []string{formats, bounds}

// line is a line of a page outside of code blocks.
type line struct {
	page    string
	number  int
	heading string // the nearest one above, without its number signs
	text    string
}

func readPage(t *testing.T, page string) []line {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(root, page))
	if err != nil {
		t.Fatal(err)
	}
	var lines []line
	heading, fenced := "", false
	for i, text := range strings.Split(string(b), "\n") {
		if strings.HasPrefix(text, "```") {
			fenced = !fenced
			continue
		}
		if fenced {
			continue
		}
		if strings.HasPrefix(text, "#") {
			heading = strings.TrimLeft(text, "# ")
		}
		lines = append(lines, line{page, i + 1, heading, text})
	}
	return lines
}

func readPages(t *testing.T, pages []string) (lines []line) {
	t.Helper()
	for _, page := range pages {
		lines = append(lines, readPage(t, page)...)
	}
	return lines
}

var (
	linkPattern = regexp.MustCompile(`\]\(([^)]+)\)`)
	notAnchor   = regexp.MustCompile(`[^a-z0-9 _-]`)
)

// anchor returns the name by which GitHub and GitLab link to a heading.
func anchor(heading string) string {
	return strings.ReplaceAll(notAnchor.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}

// allPages returns the project's Markdown files.
func allPages(t *testing.T) (all []string) {
	t.Helper()
	for _, pattern := range []string{"*.md", "bench/*.md", "docs/*/*.md", "charts/*/README.md", "*/*/DESIGN.md"} {
		found, err := fs.Glob(os.DirFS(root), pattern)
		if err != nil || len(found) == 0 {
			t.Fatalf("no page matches %s: %v", pattern, err)
		}
		all = append(all, found...)
	}
	return all
}

func TestLinksLeadSomewhere(t *testing.T) {
	followed := 0
	for _, l := range readPages(t, allPages(t)) {
		for _, m := range linkPattern.FindAllStringSubmatch(l.text, -1) {
			if strings.HasPrefix(m[1], "https://") {
				continue
			}
			followed++
			name, heading, _ := strings.Cut(m[1], "#")
			to := l.page
			if name != "" {
				to = filepath.Join(filepath.Dir(l.page), name)
			}
			if _, err := os.Stat(filepath.Join(root, to)); err != nil {
				t.Errorf("%s:%d: %v", l.page, l.number, err)
			} else if heading != "" && !anchors(t, to)[heading] {
				t.Errorf("%s:%d: no heading of %s has the anchor %s", l.page, l.number, to, heading)
			}
		}
	}
	t.Logf("%d links", followed)
}

var codeLink = regexp.MustCompile("\\[`(?:\\w+\\.)?(\\w+)`\\]\\(([^)]+\\.go)\\)")

// A link such as [`Book.Match`](match.go) leads to the file that declares the name.
func TestLinkedNamesAreDeclaredThere(t *testing.T) {
	for _, l := range readPage(t, "ARCHITECTURE.md") {
		for _, m := range codeLink.FindAllStringSubmatch(l.text, -1) {
			source, err := os.ReadFile(filepath.Join(root, filepath.Dir(l.page), m[2]))
			if err != nil || !regexp.MustCompile(`(?m)^(func (\(.*?\) )?|type |var |const )`+m[1]+`\b`).Match(source) {
				t.Errorf("%s:%d: %s does not declare %s", l.page, l.number, m[2], m[1])
			}
		}
	}
}

// anchors returns the anchors of a page's headings.
func anchors(t *testing.T, page string) map[string]bool {
	t.Helper()
	all := map[string]bool{}
	for _, l := range readPage(t, page) {
		all[anchor(l.heading)] = true
	}
	return all
}

// The README lists every guide, and the reference has an index of its own.
func TestTheIndexesListAllPages(t *testing.T) {
	readme, reference := string(golden(t, "README.md")), string(golden(t, "docs/reference/README.md"))
	for _, page := range allPages(t) {
		switch folder, name := filepath.Split(page); {
		case filepath.Dir(filepath.Dir(page)) != "docs" || folder == "docs/decisions/":
		case folder == "docs/reference/" && name != "README.md":
			if !strings.Contains(reference, "]("+name+")") {
				t.Errorf("the reference's index has no link to %s", name)
			}
		case !strings.Contains(readme, "]("+page+")"):
			t.Errorf("README.md has no link to %s", page)
		}
	}
}
