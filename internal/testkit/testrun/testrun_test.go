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

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/testkit/long"
)

// writeModule makes a module below the test's directory and returns its path.
func writeModule(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	files["go.mod"] = "module " + module + "\n\ngo 1.26.0\n"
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

func capture() (*screen, *bytes.Buffer) {
	var b bytes.Buffer
	return &screen{Printer: output.New(output.Human, &b, &b)}, &b
}

const header = "package x\n\nimport \"testing\"\n\n"

func TestCountsAndSaysHowToRepeat(t *testing.T) {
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
	out, said := capture()
	err := runAll(t.Context(), out, []step{
		{what: "all", dir: dir, flags: []string{"-timeout", "1m"}, packages: []string{"./..."}},
		{what: "something else", needs: []string{"run", "./nowhere"}},
		{what: "again", dir: dir, packages: []string{"./good"}},
	})
	if !errors.Is(err, errFailed) {
		t.Errorf("got %v", err)
	}
	text := said.String()
	for _, want := range []string{
		"something else: exit status 1\n  go run ./nowhere\n",
		"one is not two", "no more", "undefined: undefined", "\n4 passed, 4 failed, 2 skipped\n", "skipped: good TestB: x_test.go:6: not on a Sunday\n",
		"\nbad TestBad\n  go -C " + dir + " test -count=1 -timeout 1m -run '^TestBad$' ./bad\n", "\ndies TestDies\n", "\nbroken\n  go -C " + dir + " test -count=1 -timeout 1m ./broken\n",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing", want)
		}
	}
	if last := text[strings.LastIndex(text, "\n  go ")+1:]; strings.Count(last, "\n") != 1 {
		t.Error("the last line is not the command that repeats the last failure")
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
	out, said := capture()
	all := step{what: "all", dir: dir, packages: []string{"./..."}, picks: func(t test) bool { return t.pkg != "bad" }}
	if err := runAll(t.Context(), out, []step{all}); err != nil {
		t.Error(err)
	}
	if !strings.Contains(said.String(), "\n1 passed, 0 failed, 0 skipped\nOK after ") {
		t.Errorf("got %s", said)
	}
}

// Packages that share a go command run exactly the picked tests, also if two packages or two tests have the same name.
func TestPackagesShareACommand(t *testing.T) {
	const good = header + "func TestA(t *testing.T) {}\n"
	t.Chdir(writeModule(t, map[string]string{
		"a/x_test.go": good, "b/x_test.go": good, "b/a/x_test.go": good, "c/x_test.go": good + "func TestB(t *testing.T) { t.Error() }\n",
		"d/x_test.go": header + "func TestA(t *testing.T) { t.Error() }\nfunc TestB(t *testing.T) {}\n",
	}))
	s := step{what: "all", packages: everything, picks: func(t test) bool { return (t.name == "TestA") != (t.pkg == "d") }}
	if jobs, err := s.jobs(t.Context()); err != nil || len(jobs) != 2 {
		t.Errorf("%+v, %v", jobs, err)
	}
	out, said := capture()
	if err := runAll(t.Context(), out, []step{s}); err != nil || !strings.Contains(said.String(), "\n5 passed, 0 failed") {
		t.Errorf("%v\n%s", err, said)
	}
}

func TestASecondRunTestsOnlyWhatHasChanged(t *testing.T) {
	t.Chdir(writeModule(t, map[string]string{
		"lib/x.go":    "package lib\n\nconst N = 1\n",
		"a/x_test.go": header + "import \"" + module + "/lib\"\n\nfunc TestA(t *testing.T) {\n\tif lib.N != 1 {\n\t\tt.Error()\n\t}\n}\n",
		"b/x_test.go": header + "func TestB(t *testing.T) {}\n",
	}))
	run := func(cached bool) string {
		out, said := capture()
		_ = runAll(t.Context(), out, []step{{what: "all", packages: everything, cached: cached}})
		return said.String()
	}
	run(true)
	if err := os.WriteFile("lib/x.go", []byte("package lib\n\nconst N = 2\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if said := run(true); !strings.Contains(said, "1 of 2 packages have not changed") || !strings.Contains(said, "\n1 passed, 1 failed") {
		t.Errorf("after a change of what one package imports:\n%s", said)
	}
	if said := run(false); strings.Contains(said, "have not changed") {
		t.Errorf("a fresh run:\n%s", said)
	}
}

func TestTheSlowestPackagesStartFirst(t *testing.T) {
	const good = header + "func TestA(t *testing.T) {}\n"
	t.Chdir(writeModule(t, map[string]string{"a/x_test.go": good, slowest[1] + "/x_test.go": good, slowest[0] + "/x_test.go": good}))
	jobs, err := (&step{packages: everything}).jobs(t.Context())
	if want := []string{module + "/" + slowest[0], module + "/" + slowest[1], module + "/a"}; err != nil || !slices.Equal(jobs[0].packages, want) {
		t.Errorf("%+v, %v", jobs, err)
	}
}

func TestARepeatTriesTheSameSample(t *testing.T) {
	t.Setenv("SWEEP_SEED", "abc")
	t.Setenv("GOFLAGS", "-trimpath")
	if got := quickSteps(false)[1].repeat(module+"/record", ""); got != `SWEEP_SEED="abc" GOFLAGS="-trimpath" go test -count=1 -short ./record` {
		t.Error(got)
	}
}

// A flaky test is found, its failures are counted, and it is reported once.
func TestHardFindsWhatFailsNowAndThen(t *testing.T) {
	long.Needs(t, "a build with the race detector")
	dir := writeModule(t, map[string]string{
		"x_test.go": "package x\n\nimport (\n\t\"os\"\n\t\"testing\"\n)\n\n" +
			"func TestFirst(t *testing.T) {\n\tif os.Mkdir(\"tried\", 0o755) == nil {\n\t\tt.Error(\"the first\")\n\t}\n}\n\nfunc TestGood(t *testing.T) {}\n",
	})
	t.Chdir(dir)
	out, said := capture()
	if err := repeatAll(t.Context(), out, 5*time.Second, 0, 7, nil); !errors.Is(err, errFailed) {
		t.Errorf("got %v", err)
	}
	text := said.String()
	if strings.Count(text, "the first\n") != 1 || !strings.Contains(text, "TestFirst: 1 of ") ||
		!strings.Contains(text, "\n1 passed, 1 failed, 0 skipped\n") || !strings.HasSuffix(text, " -race -run '^TestFirst$' .\n") {
		t.Errorf("got %s", text)
	}
}

// A stalled process sees the clock jump, and goes on to its end.
func TestStalled(t *testing.T) {
	const script = `last=$(date +%s%N); while now=$(date +%s%N); [ $((now-last)) -lt 300000000 ]; do last=$now; done; echo stalled; exit 3`
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", script)
	if said, _ := runStalled(cmd, 400*time.Millisecond); string(said) != "stalled\n" || cmd.ProcessState.ExitCode() != 3 {
		t.Errorf("%q, %v", said, cmd.ProcessState)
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

func TestHardRunsTestsAsGoTestDoes(t *testing.T) {
	long.Needs(t, "a build with the race detector")
	t.Chdir(writeModule(t, map[string]string{
		"norace/x.go":      "package x\n",
		"norace/x_test.go": "//go:build !race\n\n" + header + "func TestA(t *testing.T) {}\n",
		"args/x_test.go": `package x

import (
	"os"
	"strings"
	"testing"
)

func TestA(t *testing.T) {
	for _, arg := range os.Args[1:] {
		if !strings.HasPrefix(arg, "-test.") {
			t.Error(arg)
		}
	}
}
`,
	}))
	out, said := capture()
	if err := repeatAll(t.Context(), out, time.Second, 0, 7, nil); err != nil {
		t.Errorf("%v\n%s", err, said)
	}
}
