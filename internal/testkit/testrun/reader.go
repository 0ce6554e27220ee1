package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// event is a line of go test -json; see go doc test2json.
type event struct {
	Action     string
	Package    string
	ImportPath string // of what was built, in place of Package
	Test       string
	Elapsed    float64 // seconds
	Output     string
}

// tally counts top-level tests. Subtests are not counted separately.
type tally struct {
	passed, failed   int
	packages, cached int      // that have ended, and those of them whose result Go had kept
	skipped          []string // with the reason
	again            []string // for each failure its name and the command that repeats it
	times            []timed
}

// timed is a test and how many seconds it took.
type timed struct {
	test    string
	seconds float64
}

func (t *tally) add(o tally) {
	t.passed, t.failed = t.passed+o.passed, t.failed+o.failed
	t.packages, t.cached = t.packages+o.packages, t.cached+o.cached
	t.skipped, t.again, t.times = append(t.skipped, o.skipped...), append(t.again, o.again...), append(t.times, o.times...)
}

// print prints the totals, and then the failures.
func (t *tally) print(out *screen, took time.Duration) error {
	for _, s := range t.skipped {
		out.Line("skipped: %s", s)
	}
	slices.SortStableFunc(t.times, func(a, b timed) int { return cmp.Compare(b.seconds, a.seconds) })
	if len(t.times) > 0 {
		out.Line("The slowest tests:")
	}
	for _, slow := range t.times[:min(20, len(t.times))] {
		out.Line("  %6.1f s  %s", slow.seconds, slow.test)
	}
	if t.cached > 0 {
		out.Line("%d of %d packages have not changed since they passed. To run them too: make test TEST_ARGS=-fresh", t.cached, t.packages)
	}
	out.Line("%d passed, %d failed, %d skipped", t.passed, t.failed, len(t.skipped))
	if t.failed == 0 {
		out.Line("%s after %s", out.Good("OK"), clock(took))
		return nil
	}
	out.Line("%s after %s. Each failure, and how to repeat it:", out.Bad("FAILED"), clock(took))
	for _, a := range t.again {
		out.Line("%s", a)
	}
	return errFailed
}

// reader tracks one call of the go tool by parsing its output.
type reader struct {
	step *step
	name string
	out  *screen

	mu      sync.Mutex // guards the fields below against the progress goroutine
	tally   tally
	running map[string]*running // by package
	built   map[string]string   // compiler output, by package
	last    string              // the go tool's last own line
}

// running is a package whose tests run.
type running struct {
	tests  map[string]*strings.Builder // output, by test; "" has the package's own
	passed int
	failed int
	times  []timed
}

func newReader(s *step, name string, out *screen) *reader {
	return &reader{step: s, name: name, out: out, running: make(map[string]*running), built: make(map[string]string)}
}

// doing says what the call does at present, and how many packages it has finished.
func (r *reader) doing() (what string, packages int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var names []string
	for pkg := range r.running {
		names = append(names, short(pkg))
	}
	slices.Sort(names)
	switch {
	case len(names) > 0:
		what = strings.Join(names, ", ")
	case r.last != "":
		what = r.name + ": " + r.last
	default:
		what = r.name
	}
	return what, r.tally.packages
}

func short(pkg string) string {
	if pkg == module {
		return "."
	}
	return strings.TrimPrefix(pkg, module+"/")
}

// tell takes a line that the go tool printed itself.
func (r *reader) tell(line []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last = string(line); !strings.HasPrefix(r.last, "go: downloading ") {
		r.out.Note("%s", line)
	}
}

// event takes a line of standard output.
func (r *reader) event(line []byte) {
	if r.step.needs != nil {
		return
	}
	var e event
	if json.Unmarshal(line, &e) != nil {
		r.tell(line)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if e.Action == "build-output" {
		r.built[e.ImportPath] += e.Output
		return
	}
	if e.Package == "" {
		return
	}
	p := r.running[e.Package]
	if p == nil {
		p = &running{tests: make(map[string]*strings.Builder)}
		r.running[e.Package] = p
	}
	top, _, sub := strings.Cut(e.Test, "/")
	switch {
	case e.Action == "run" && !sub:
		p.tests[top] = new(strings.Builder)
	case e.Action == "output":
		text := p.tests[top]
		if text == nil {
			text = new(strings.Builder)
			p.tests[top] = text
		}
		text.WriteString(e.Output)
	case e.Test == "" && (e.Action == "pass" || e.Action == "fail" || e.Action == "skip"):
		r.packageEnded(p, &e)
	case !sub && e.Test != "":
		r.testEnded(p, &e)
	}
}

func (r *reader) testEnded(p *running, e *event) {
	switch e.Action {
	case "pass":
		p.passed++
	case "skip":
		r.tally.skipped = append(r.tally.skipped, short(e.Package)+" "+e.Test+": "+reason(p.tests[e.Test].String()))
	case "fail":
		p.failed++
		r.failed(e.Package, e.Test, p.tests[e.Test].String())
	default:
		return
	}
	p.times = append(p.times, timed{short(e.Package) + " " + e.Test + " (" + r.step.what + ")", e.Elapsed})
	delete(p.tests, e.Test)
}

// reason returns a skipped test's message.
func reason(text string) string {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); !strings.HasPrefix(line, "===") && !strings.HasPrefix(line, "---") {
			return line
		}
	}
	return "no reason given"
}

// failed counts a failure and prints its output. If test is empty, the package failed: it did not build, or its process
// died.
func (r *reader) failed(pkg, test, text string) {
	name := strings.TrimSpace(short(pkg) + " " + test)
	r.tally.failed++
	r.tally.again = append(r.tally.again, name+"\n  "+r.step.repeat(pkg, test))
	r.out.Line("%s\n%s %s", strings.TrimRight(text, "\n"), r.out.Bad("FAILED"), name)
}

func (r *reader) packageEnded(p *running, e *event) {
	delete(r.running, e.Package)
	r.tally.passed += p.passed
	r.tally.packages++
	if strings.Contains(text(p.tests[""]), "\t(cached)") {
		r.tally.cached++
		return
	}
	r.tally.times = append(r.tally.times, p.times...)
	if e.Action == "fail" {
		// Tests were still running when the process died, or the race detector found something outside of any test.
		own := r.built[e.Package+" ["+e.Package+".test]"] + r.built[e.Package] + text(p.tests[""])
		delete(p.tests, "")
		for _, test := range slices.Sorted(maps.Keys(p.tests)) {
			p.failed++
			r.failed(e.Package, test, own+text(p.tests[test]))
			own = ""
		}
		if p.failed == 0 {
			r.failed(e.Package, "", own)
		}
		return
	}
	if p.passed > 0 {
		r.out.Line("  %4d passed  %6.1f s  %s (%s)", p.passed, e.Elapsed, short(e.Package), r.step.what)
	}
}

func text(b *strings.Builder) string {
	if b == nil {
		return ""
	}
	return b.String()
}

// end handles the go tool's result. An error that no failed test explains counts as a failure.
func (r *reader) end(args []string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil || r.tally.failed > 0 {
		return
	}
	r.tally.failed++
	r.tally.again = append(r.tally.again, fmt.Sprintf("%s: %v\n  go %s", r.name, err, strings.Join(args, " ")))
	for _, said := range r.built {
		r.out.Line("%s", said)
	}
}

// lines is a writer that passes on complete lines.
type lines struct {
	each func(line []byte)
	rest []byte
}

func (l *lines) Write(b []byte) (int, error) {
	l.rest = append(l.rest, b...)
	for {
		line, rest, whole := bytes.Cut(l.rest, []byte("\n"))
		if !whole {
			return len(b), nil
		}
		l.each(line)
		l.rest = rest
	}
}

// end passes on an unterminated last line.
func (l *lines) end() {
	if len(l.rest) > 0 {
		l.each(l.rest)
	}
}
