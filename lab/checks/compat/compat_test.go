package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"golang.org/x/exp/apidiff"
	"sigs.k8s.io/yaml"

	"github.com/countinghouse/countinghouse/internal/cli/help"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

const buildVariable = "COMPAT_TEST_BUILD"

// TestMain lets the test binary stand in for the released or the changed build of a program.
func TestMain(m *testing.M) {
	build := os.Getenv(buildVariable)
	if build == "" {
		os.Exit(m.Run())
	}
	work := func(*cobra.Command, []string) { os.Exit(9) }
	root, scan := &cobra.Command{Use: "tool", Args: cobra.NoArgs, Run: work}, &cobra.Command{Use: "scan", Run: work}
	root.AddCommand(scan)
	if fs := scan.Flags(); build == "released" {
		gone := &cobra.Command{Use: "gone", Aliases: []string{"left"}, Example: "  tool gone", Run: work} // has cobra's help
		gone.AddCommand(&cobra.Command{Use: "too", Run: work})
		gone.Flags().Bool("far", false, "")
		root.AddCommand(gone)
		help.Layout{Commands: []help.Group{{Title: "Read", Names: []string{"scan"}}}, Examples: map[string]string{"scan": "--all"}}.Apply(root)
		help.Layout{Flags: []help.Group{{Title: "Basics", Names: []string{"all", "file"}}}}.Apply(scan)
		fs.Bool("all", false, "")
		fs.StringP("file", "f", "", "")
		fs.String("gone", "", "")
		fs.String("old", "", "")
		fs.Duration("wait", 0, "")
	} else {
		fs.String("all", "", "")
		fs.String("file", "", "")
		fs.String("old", "", "")
		fs.Int("wait", 0, "")
	}
	os.Exit(program.Run(context.Background(), root, os.Args[1:], os.Stdout, os.Stderr))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expect(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestCommandBreaks(t *testing.T) {
	self, err := os.Executable()
	must(t, err)
	p := programs(t.TempDir())
	must(t, os.Symlink(self, filepath.Join(string(p), "tool")))
	t.Setenv("GORACE", "atexit_sleep_ms=0")
	t.Setenv(buildVariable, "released")
	lines, err := p.record()
	must(t, err)
	expect(t, lines, "tool:", "tool gone: --far", "tool gone too:", "tool scan: --all --file=x -f=x --gone=x --old=x --wait=1s")
	expect(t, p.breaks(lines))
	t.Setenv(buildVariable, "changed")
	expect(t, p.breaks(append(lines, "other:")), "other: removed", "tool gone: removed", "tool gone too: removed",
		"tool scan --all: refused", "tool scan -f=x: refused", "tool scan --gone=x: refused", "tool scan --wait=1s: refused")
}

func TestGoBreaks(t *testing.T) {
	load := func(sources map[string]string) *apidiff.Module {
		tree := t.TempDir()
		for dir, text := range sources {
			must(t, os.MkdirAll(filepath.Join(tree, dir), 0o755))
			must(t, os.WriteFile(filepath.Join(tree, dir, "p.go"), []byte("package p; "+text), 0o644))
		}
		must(t, os.WriteFile(filepath.Join(tree, "go.mod"), []byte("module m\ngo 1.27"), 0o644))
		api, err := loadAPI(tree, "./...")
		must(t, err)
		return api
	}
	released := load(map[string]string{"a": `import "io"; type Old int; var V io.Reader`, "b": "", "d": "func F() {}"})
	current := load(map[string]string{"a": `import "io"; type New int; type Old = New; var V io.Writer`, "d": "func G() {}"})
	expect(t, goBreaks(released, current), "./a.V: changed from io.Reader to io.Writer", "package b: removed", "./d.F: removed")
}

func TestOnlyListedNamesOfALimitedPackageLast(t *testing.T) {
	page := "| [the root](../../doc.go) | a |\n| [`b/c`](../../b/c) | b |\n\n- `b/c`: `New`, `Map`, `Client.Get`\n"
	promised := parsePromise(page)
	expect(t, promised.folders, ".", "./b/c")
	for line, want := range map[string]bool{
		"Writer: removed": true, "./b/c.New: removed": true, "./b/c.Map.Name: removed": true, "./b/c.(*Map).Check: removed": true,
		"./b/c.(*Client).Get: removed": true, "./b/c.Client: removed": true,
		"./b/c.NewOther: removed": false, "./b/c.(*Client).GetOther: removed": false,
	} {
		if promised.covers(line) != want {
			t.Errorf("%s is covered: %t", line, !want)
		}
	}
}

func parse(t *testing.T, text string) (o object) {
	t.Helper()
	must(t, yaml.Unmarshal([]byte(text), &o))
	return o
}

func TestSchemaBreaks(t *testing.T) {
	for _, c := range []struct{ wide, narrow, want string }{
		{"properties: {a: {}, b: {}}", "properties: {a: {description: d}}", "values.b: removed"},
		{"items: {type: [string, integer]}", "items: {type: string}", "values[]: no longer accepts integer"},
		{"enum: [a, b]", "enum: [a]", "values: no longer accepts b"},
		{"required: [a]", "required: [a, b]", "values: now requires b"},
		{"maximum: 7", "maximum: 5", "values: maximum changed from 7 to 5"},
		{"minLength: 1", "minLength: 2", "values: minLength changed from 1 to 2"},
		{"{}", "pattern: a", "values: pattern changed from <nil> to a"},
		{"{}", "additionalProperties: false", "values: additionalProperties changed from <nil> to false"},
		{"x-kubernetes-validations: [{rule: a}]", "x-kubernetes-validations: [{rule: a, message: m}, {rule: b}]", "values: new rule b"},
	} {
		expect(t, chartBreaks(parse(t, c.wide), parse(t, c.narrow)), c.want)
		expect(t, chartBreaks(parse(t, c.narrow), parse(t, c.wide)))
	}
}

func TestCRDBreaks(t *testing.T) {
	const crd = `spec: {scope: Namespaced, names: {shortNames: [ishard]}, versions: [{name: v1, served: true, subresources: {scale: {}},
  schema: {openAPIV3Schema: {properties: {replicas: {default: 3}}}}}]}`
	for word, want := range map[string][]string{
		"nothing": nil, "Namespaced": {"scope: changed"}, "ishard": {"shortNames ishard: removed"}, "replicas": {"v1.replicas: removed"},
		"default": {"v1.replicas: lost default"}, "served": {"v1: removed", "v1/scale: removed"},
	} {
		expect(t, crdBreaks(parse(t, crd), parse(t, strings.Replace(crd, word, "title", 1))), want...)
	}
}

func TestRouteBreaks(t *testing.T) {
	expect(t, routeBreaks(parse(t, "paths: {/a: {get: {}, post: {}}}"), parse(t, "paths: {/a: {get: {}}, /b: {post: {}}}")), "POST /a: removed")
}

func TestBreaksAndExceptionsMustMatch(t *testing.T) {
	one, two := []string{"a"}, []string{"a", "b"}
	must(t, release{}.judge(io.Discard, two, two))
	if (release{}).judge(io.Discard, two, one) == nil {
		t.Error("a break without an exception passes")
	}
	if (release{}).judge(io.Discard, one, two) == nil {
		t.Error("an unused exception passes")
	}
}
