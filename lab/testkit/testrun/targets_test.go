package main

import (
	"bytes"
	"fmt"
	"go/build"
	"io/fs"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// picked returns the tests that the steps run, and whether each runs without -short.
// listed keeps each listing of tests for the steps that would repeat it.
func picked(t *testing.T, steps []step, listed map[string][]suite) map[[2]string]bool {
	whole := map[[2]string]bool{}
	for _, s := range steps {
		if s.needs != nil {
			continue
		}
		from, all, found := fmt.Sprint(s.list(), s.packages), s, false
		if all.picks = nil; listed[from] == nil {
			var err error
			if listed[from], err = all.suites(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		for _, su := range listed[from] {
			for _, test := range su.picked {
				if key := [2]string{test.pkg, test.name}; s.picks == nil || s.picks(test) {
					whole[key], found = whole[key] || !slices.Contains(s.flags, "-short"), true
				}
			}
		}
		if !found {
			t.Fatalf("step %q in ./%s has no tests", s.what, s.dir)
		}
	}
	return whole
}

// Every test function in the repository runs in `make test` or `make test-all`, whatever its module or build tags, and
// every sweep runs in full. `make e2e` runs all of e2e.
func TestEachTestBelongsToATarget(t *testing.T) {
	t.Chdir("../../..")
	listed := map[string][]suite{}
	quick, ci, rest, tests := picked(t, quickSteps(false), listed), picked(t, ciSteps(1), listed), picked(t, allSteps(1), listed), 0
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "bin", "e2e", "node_modules", "testdata"}, d.Name()):
			return fs.SkipDir
		case path == "gateways/fapi/gobinance": // make ccxt runs all its tests against a playground
			return fs.SkipDir
		case !strings.HasSuffix(path, "_test.go") || forAnotherProcessor(path):
			return nil
		}
		return eachFunction(path, func(name string, text []byte) {
			key := [2]string{filepath.Dir(path), name}
			_, inQuick := quick[key]
			_, inCI := ci[key]
			skipsItself := bytes.Contains(text, []byte("long."+"Needs(")) || test{pkg: key[0], name: name}.needsTool()
			inQuick = inQuick && !skipsItself
			whole, inRest := rest[key]
			switch {
			case shortens.Match(text) && !whole:
				t.Errorf("%s: %s does less under -short, and no target runs it in full: decide that in the test function itself", path, name)
			case saysLong.Match(text) && !inCI:
				t.Errorf("%s: %s is long, and CI does not run it: say that in the test function itself", path, name)
			case isTest(name) && !inQuick && !inRest:
				t.Errorf("%s: no target runs %s", path, name)
			case isTest(name):
				tests++
			}
		})
	})
	if err != nil || tests < len(quick) {
		t.Errorf("%d tests were found, and make test has %d: %v", tests, len(quick), err)
	}
}

// The race run follows a package's code, so a package that moves stays in it.
func TestPackagesThatShareMemoryAreRaced(t *testing.T) {
	const tests = header + "func TestA(t *testing.T) {}\n"
	const locked = "package x\n\nimport \"sync\"\n\nvar mu sync.Mutex\n"
	t.Chdir(writeModule(t, map[string]string{
		"any/place/x.go": locked, "any/place/x_test.go": tests, "lab/x/x.go": locked, "lab/x/x_test.go": tests,
		"plain/x.go": "package x\n", "plain/x_test.go": tests, "plain/y_test.go": locked,
	}))
	s := step{packages: everything, picks: test.racesInCI}
	if suites, err := s.suites(t.Context()); err != nil || len(suites) != 1 || short(suites[0].pkg) != "any/place" {
		t.Errorf("%+v, %v", suites, err)
	}
}

func forAnotherProcessor(path string) bool {
	builds := func(arch string) bool {
		c := build.Default
		c.GOARCH = arch
		ok, _ := c.MatchFile(filepath.Split(path))
		return ok
	}
	return !builds(runtime.GOARCH) && (builds("amd64") || builds("arm64"))
}
