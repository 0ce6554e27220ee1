package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// errFailed means that tests failed. The details are already printed.
var errFailed = errors.New("tests failed")

// event is a line of go test -json; see go doc test2json.
type event struct{ Action, Package, Test, Output string }

// results sums up top-level tests. It is safe for concurrent use.
type results struct {
	out   io.Writer
	began time.Time

	mu      sync.Mutex
	passed  int
	skipped map[string][]string // packages and names, by their reason
	failed  []string            // for each failure its name and the command that repeats it
}

func newResults(out io.Writer) *results {
	return &results{out: out, began: time.Now(), skipped: map[string][]string{}}
}

func (r *results) took() time.Duration { return time.Since(r.began).Round(time.Second) }

func (r *results) say(format string, args ...any) { _, _ = fmt.Fprintf(r.out, format+"\n", args...) }

// reading is what one go command has printed about the tests that have not ended.
type reading struct {
	*results
	step     *step
	output   map[string]map[string][]byte // by package and test; "" has the package's own
	failures map[string]int               // by package
}

// read takes the output of a go command, which ends with its error.
func (r *results) read(ctx context.Context, s *step, events io.Reader) {
	one := reading{results: r, step: s, output: map[string]map[string][]byte{}, failures: map[string]int{}}
	lines := bufio.NewReader(events)
	line, err := lines.ReadBytes('\n')
	for ; err == nil; line, err = lines.ReadBytes('\n') {
		if ctx.Err() == nil {
			one.take(line)
		}
	}
	isExplained := errors.Is(err, io.EOF) || ctx.Err() != nil || len(one.failures) > 0
	if !isExplained {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.failed = append(r.failed, fmt.Sprintf("%s: go test: %v", s, err))
	}
}

func (r *reading) take(line []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var e event
	if json.Unmarshal(line, &e) != nil {
		e.Output = string(line)
	}
	if e.Package == "" { // the compiler's
		_, _ = io.WriteString(r.out, e.Output)
		return
	}
	if r.output[e.Package] == nil {
		r.output[e.Package] = map[string][]byte{}
	}
	said := r.output[e.Package]
	test, _, isSubtest := strings.Cut(e.Test, "/")
	said[test] = append(said[test], e.Output...)
	switch {
	case isSubtest || !slices.Contains([]string{"pass", "fail", "skip"}, e.Action):
		return
	case test == "":
		r.packageEnded(e, said)
	case e.Action == "pass":
		r.passed++
	case e.Action == "skip":
		r.skip(short(e.Package), test, reason(said[test]))
	default:
		r.fail(e.Package, test, said[test])
	}
	delete(said, test)
}

// packageEnded also blames the tests that were running when the package's process died.
func (r *reading) packageEnded(e event, said map[string][]byte) {
	own := strings.TrimSpace(string(said[""]))
	if e.Action != "fail" {
		r.say("%s", own[strings.LastIndex(own, "\n")+1:])
		return
	}
	delete(said, "")
	for _, test := range slices.Sorted(maps.Keys(said)) {
		r.fail(e.Package, test, said[test])
	}
	if r.failures[e.Package] == 0 {
		r.fail(e.Package, "", nil)
	}
	r.say("%s", own)
}

func (r *reading) skip(pkg, name, why string) {
	if skipped := (test{pkg: pkg, name: name}); skipped.needsTool() && slices.Contains(r.step.flags, "-short") {
		why += ": run " + skipped.target()
	}
	r.skipped[why] = append(r.skipped[why], pkg+" "+name)
}

func (r *reading) fail(pkg, test string, said []byte) {
	r.failures[pkg]++
	r.failed = append(r.failed, strings.TrimSpace(short(pkg)+" "+test)+"\n  "+r.step.repeat(pkg, test))
	_, _ = r.out.Write(said)
}

var logLine = regexp.MustCompile(`\.go:\d+: (.*)`)

// reason returns a skipped test's last message.
func reason(said []byte) string {
	logged := logLine.FindAllSubmatch(said, -1)
	if len(logged) == 0 {
		return "no reason given"
	}
	return string(logged[len(logged)-1][1])
}

// namedMax is how many skipped tests of one reason are named, unless the reason has the command that runs them.
const namedMax = 3

// print prints the totals, a line for each reason to skip, and the failures.
func (r *results) print() error {
	skipped := 0
	for _, tests := range r.skipped {
		skipped += len(tests)
	}
	r.say("%d passed, %d failed, %d skipped", r.passed, len(r.failed), skipped)
	for _, why := range slices.Sorted(maps.Keys(r.skipped)) {
		tests := r.skipped[why]
		if !strings.Contains(why, "run make ") {
			why += ", as in " + strings.Join(tests[:min(len(tests), namedMax)], ", ")
		}
		r.say("%5d skipped: %s", len(tests), why)
	}
	if len(r.failed) == 0 {
		r.say("OK after %s", r.took())
		return nil
	}
	r.say("FAILED after %s. Each failure, and how to repeat it:\n%s", r.took(), strings.Join(r.failed, "\n"))
	return errFailed
}
