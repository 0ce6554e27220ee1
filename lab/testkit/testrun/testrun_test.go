package main

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// writeModule makes a module below the test's directory and returns its path.
func writeModule(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	files["go.mod"] = "module " + module + "\n\ngo 1.27.0\n"
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

const header = "package x\n\nimport \"testing\"\n\n"

func TestCountsAndSaysHowToRepeat(t *testing.T) {
	long.Scenario(t)
	t.Setenv("GOFLAGS", "")
	dir := writeModule(t, map[string]string{
		"good/x_test.go": header + `func TestA(t *testing.T) { t.Run("one", func(*testing.T) {}); t.Run("two", func(*testing.T) {}) }
func TestB(t *testing.T) { t.Skip("not on a Sunday") }
`,
		"bad/x_test.go":    header + "func TestGood(t *testing.T) {}\nfunc TestBad(t *testing.T) { t.Run(\"sub\", func(t *testing.T) { t.Error(\"one is not two\") }) }\n",
		"dies/x_test.go":   header + "func TestGood(t *testing.T) {}\nfunc TestDies(t *testing.T) { panic(\"no more\") }\n",
		"broken/x_test.go": header + "func TestNever(t *testing.T) { undefined() }\n",
		"none/x.go":        "package none\n",
	})
	said := new(bytes.Buffer)
	err := runAll(t.Context(), said, []step{
		{what: "all", dir: dir, flags: []string{"-timeout", "1m"}, packages: []string{"./..."}},
		{what: "something else", dir: dir, flags: []string{"-count=many"}, packages: []string{"./good"}},
		{what: "again", dir: dir, packages: []string{"./good"}},
	})
	if !errors.Is(err, errFailed) {
		t.Errorf("got %v", err)
	}
	text := said.String()
	for _, want := range []string{
		"something else in ./" + dir + ": go test: exit status 2\n",
		"one is not two", "no more", "undefined: undefined", "\n4 passed, 4 failed, 2 skipped\n", "\n    2 skipped: not on a Sunday, as in good TestB, good TestB\n",
		"\nbad TestBad\n  go -C " + dir + " test -count=1 -timeout 1m -run '^TestBad$' ./bad\n", "\ndies TestDies\n", "\nbroken\n  go -C " + dir + " test -count=1 -timeout 1m ./broken\n",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing", want)
		}
	}
	if strings.Index(text, "\nbad TestBad\n") < strings.Index(text, " passed, ") {
		t.Error("the failures are not listed at the end")
	}
	if t.Failed() {
		t.Log(text)
	}
	// The printed command reproduces the failure.
	again := exec.CommandContext(t.Context(), "sh", "-c", "go -C "+dir+" test -count=1 -timeout 1m -run '^TestBad$' ./bad")
	if b, err := again.CombinedOutput(); err == nil || !strings.Contains(string(b), "one is not two") || strings.Contains(string(b), "TestGood") {
		t.Errorf("%v: %s", err, b)
	}
}

func TestEverythingPasses(t *testing.T) {
	dir := writeModule(t, map[string]string{"good/x_test.go": header + "func TestA(t *testing.T) {}\n", "bad/x_test.go": header + "func TestB(t *testing.T) { t.Error() }\n"})
	said := new(bytes.Buffer)
	all := step{what: "all", dir: dir, packages: []string{"./..."}, picks: func(t test) bool { return t.pkg != "bad" }}
	if err := runAll(t.Context(), said, []step{all}); err != nil {
		t.Error(err)
	}
	if !strings.Contains(said.String(), "\n1 passed, 0 failed, 0 skipped\nOK after ") {
		t.Errorf("got %s", said)
	}
}

// Packages that share a go command run exactly the picked tests, also if two packages or two tests have the same name.
func TestPackagesShareACommand(t *testing.T) {
	long.Scenario(t)
	const good = header + "func TestA(t *testing.T) {}\n"
	t.Chdir(writeModule(t, map[string]string{
		"a/x_test.go": good, "b/x_test.go": good, "b/a/x_test.go": good, "c/x_test.go": good + "func TestB(t *testing.T) { t.Error() }\n",
		"d/x_test.go": header + "func TestA(t *testing.T) { t.Error() }\nfunc TestB(t *testing.T) {}\n",
	}))
	s := step{what: "all", packages: everything, picks: func(t test) bool { return (t.name == "TestA") != (t.pkg == "d") }}
	if jobs, err := s.jobs(t.Context()); err != nil || len(jobs) != 2 {
		t.Errorf("%+v, %v", jobs, err)
	}
	said := new(bytes.Buffer)
	if err := runAll(t.Context(), said, []step{s}); err != nil || !strings.Contains(said.String(), "\n5 passed, 0 failed") {
		t.Errorf("%v\n%s", err, said)
	}
}

func TestASecondRunTestsOnlyWhatHasChanged(t *testing.T) {
	long.Scenario(t)
	t.Chdir(writeModule(t, map[string]string{
		"lib/x.go":    "package lib\n\nconst N = 1\n",
		"a/x_test.go": header + "import \"" + module + "/lib\"\n\nfunc TestA(t *testing.T) {\n\tif lib.N != 1 {\n\t\tt.Error()\n\t}\n}\n",
		"b/x_test.go": header + "func TestB(t *testing.T) {}\n",
	}))
	run := func(cached bool) string {
		said := new(bytes.Buffer)
		_ = runAll(t.Context(), said, []step{{what: "all", packages: everything, cached: cached}})
		return said.String()
	}
	run(true)
	if err := os.WriteFile("lib/x.go", []byte("package lib\n\nconst N = 2\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if said := run(true); !strings.Contains(said, "/b\t(cached)") || !strings.Contains(said, "\n1 passed, 1 failed") {
		t.Errorf("after a change of what one package imports:\n%s", said)
	}
	if said := run(false); strings.Contains(said, "(cached)") {
		t.Errorf("a fresh run:\n%s", said)
	}
}

func TestARepeatTriesTheSameSample(t *testing.T) {
	t.Setenv("SWEEP_SEED", "abc")
	t.Setenv("GOFLAGS", "-trimpath")
	if got := quickSteps(false)[1].repeat(module+"/record", ""); got != `SWEEP_SEED="abc" GOFLAGS="-trimpath" go test -count=1 -short ./record` {
		t.Error(got)
	}
	if got := ciSteps(1)[1].repeat(module+"/record", ""); !strings.Contains(got, " TEST_LONG=1 ") {
		t.Error(got)
	}
}

func TestAToolThatDoesNotBuildEndsTheRun(t *testing.T) {
	err := runAll(t.Context(), new(bytes.Buffer), []step{{what: "a tool", needs: []string{"run", "./nowhere"}}})
	if err == nil || !strings.Contains(err.Error(), "go run ./nowhere") {
		t.Errorf("got %v", err)
	}
}

// The test fails only in its second run.
func TestHardFindsWhatFailsNowAndThen(t *testing.T) {
	long.Needs(t, "a build with the race detector")
	dir := writeModule(t, map[string]string{
		"x_test.go": "package x\n\nimport (\n\t\"os\"\n\t\"testing\"\n)\n\n" +
			"func TestSecond(t *testing.T) {\n\tif os.Mkdir(\"1\", 0o755) != nil && os.Mkdir(\"2\", 0o755) == nil {\n\t\tt.Error(\"the second\")\n\t}\n}\n\nfunc TestGood(t *testing.T) {}\n",
	})
	t.Chdir(dir)
	said := new(bytes.Buffer)
	if err := repeatAll(t.Context(), said, time.Minute, 0, 7, nil); !errors.Is(err, errFailed) {
		t.Errorf("got %v", err)
	}
	text := said.String()
	if strings.Count(text, "the second\n") != 1 || !strings.Contains(text, "\n5 passed, 1 failed, 0 skipped\n") || !strings.HasSuffix(text, " -run '^TestSecond$' .\n") {
		t.Errorf("got %s", text)
	}
}

// A stalled process sees the clock jump, and goes on to its end.
func TestStalled(t *testing.T) {
	const script = `last=$(date +%s%N); while now=$(date +%s%N); [ $((now-last)) -lt 300000000 ]; do last=$now; done; echo stalled; exit 3`
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	said := new(bytes.Buffer)
	err := runStalled(ctx, said, 400*time.Millisecond, []string{"sh", "-c", script})
	if said.String() != "stalled\n" || err == nil || err.Error() != "exit status 3" {
		t.Errorf("%q, %v", said, err)
	}
}

// The lake is a module of its own, so the go tool finds its packages only from there.
func TestPackagesOfTheLakeAreRepeatedInItsModule(t *testing.T) {
	var got []string
	for _, s := range byModule([]string{"./lake/export", "./record", "./lake/query/..."}) {
		got = append(got, s.dir+": "+strings.Join(s.packages, " "))
	}
	if want := []string{": ./record", "lake: ./export ./query/..."}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if steps := byModule([]string{"./lake/..."}); len(steps) != 1 {
		t.Errorf("%d steps, want only the lake's", len(steps))
	}
}

func TestSkippedTestsGetALineWithTheirCommand(t *testing.T) {
	said := new(bytes.Buffer)
	r := reading{results: newResults(said), step: &quickSteps(false)[1]}
	r.skip("charts", "TestA", "it needs Helm")
	r.skip("charts", "TestB", "it needs Helm")
	r.skip("lake/readers", "TestC", "it needs npm")
	r.skip("lab/testkit/samples", "TestUpgradeUnderLoad", "it needs a release")
	const want = "0 passed, 0 failed, 4 skipped\n    2 skipped: it needs Helm: run make test-ci\n" +
		"    1 skipped: it needs a release: run make test-rest\n    1 skipped: it needs npm: run make test-rest\nOK"
	if err := r.print(); err != nil || !strings.HasPrefix(said.String(), want) {
		t.Errorf("%v:\n%s", err, said)
	}
}
