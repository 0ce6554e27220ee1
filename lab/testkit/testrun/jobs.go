package main

import (
	"cmp"
	"context"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// test is a test function.
type test struct {
	pkg    string // as a path in the repository
	name   string
	sweeps bool // it does less under -short
	isLong bool // it is a long scenario

	sharesMemory bool // its package's code has a lock or an atomic variable
}

// suite is the tests of one package, as a step divides them.
type suite struct {
	pkg            string // import path
	picked, others []test
	sharesMemory   bool
}

// job is packages of a step that one go command tests. Each go command loads and hashes all dependencies, which takes
// longer than most packages' tests.
type job struct {
	step     *step
	packages []string
	picked   map[string]bool // for the name of each test in the packages: whether it runs
}

// jobs returns as few jobs as can run the step.
func (s *step) jobs(ctx context.Context) ([]job, error) {
	suites, err := s.suites(ctx)
	var jobs []job
	for _, su := range suites {
		i := slices.IndexFunc(jobs, func(j job) bool { return j.fits(su) })
		if i < 0 {
			i, jobs = len(jobs), append(jobs, job{step: s, picked: map[string]bool{}})
		}
		jobs[i].add(su)
	}
	return jobs, err
}

// fits reports whether the job agrees with the suite about every name. A go command selects tests by name alone.
func (j *job) fits(su suite) bool {
	differs := func(tests []test, runs bool) bool {
		return slices.ContainsFunc(tests, func(t test) bool {
			picked, known := j.picked[t.name]
			return known && picked != runs
		})
	}
	return !differs(su.picked, true) && !differs(su.others, false)
}

func (j *job) add(su suite) {
	j.packages = append(j.packages, su.pkg)
	for _, t := range su.picked {
		j.picked[t.name] = true
	}
	for _, t := range su.others {
		j.picked[t.name] = false
	}
}

// suites returns the packages in which the step picks a test.
func (s *step) suites(ctx context.Context) ([]suite, error) {
	const format = "{{.ImportPath}}\t{{.Dir}}{{range .TestGoFiles}}\t{{.}}{{end}}{{range .XTestGoFiles}}\t{{.}}{{end}}"
	listed, err := goCommand(ctx, slices.Concat(s.list(), []string{"-find", "-f", format}, s.packages)...).Output()
	if err != nil {
		return nil, fmt.Errorf("list the packages of %s: %w", s, err)
	}
	var suites []suite
	for line := range strings.Lines(string(listed)) {
		fields := strings.Split(strings.TrimSpace(line), "\t")
		su := suite{pkg: fields[0]}
		if su.sharesMemory, err = sharesMemory(fields[1]); err != nil {
			return nil, err
		}
		for _, file := range fields[2:] {
			if err := su.add(filepath.Join(fields[1], file), s.picks); err != nil {
				return nil, err
			}
		}
		if len(su.picked) > 0 {
			suites = append(suites, su)
		}
	}
	return suites, nil
}

// list returns the arguments of a go list that sees the packages as the step builds them.
func (s *step) list() []string {
	args := []string{"-C=" + cmp.Or(s.dir, "."), "list", "-e"}
	if slices.Contains(s.flags, "-race") {
		args = append(args, "-race")
	}
	return args
}

var (
	testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)
	shortens = regexp.MustCompile(`\b(sweep\.OneIn|testing\.Short)\(`)
	saysLong = regexp.MustCompile(`\blong\.Scenario\(`)
	shares   = regexp.MustCompile(`\bsync\.(RW)?Mutex\b|\batomic\.[A-Z]`)
)

// sharesMemory reports whether the code in a directory, apart from its tests, has a lock or an atomic variable.
func sharesMemory(dir string) (bool, error) {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		isCode := strings.HasSuffix(entry.Name(), ".go") && !strings.HasSuffix(entry.Name(), "_test.go")
		if !isCode {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil || shares.Match(text) {
			return err == nil, err
		}
	}
	return false, err
}

// add adds the tests in a file. If picks is nil, it picks all.
func (su *suite) add(path string, picks func(test) bool) error {
	return eachFunction(path, func(name string, text []byte) {
		if !isTest(name) {
			return
		}
		t := test{pkg: short(su.pkg), name: name, sweeps: shortens.Match(text), isLong: saysLong.Match(text), sharesMemory: su.sharesMemory}
		if picks == nil || picks(t) {
			su.picked = append(su.picked, t)
		} else {
			su.others = append(su.others, t)
		}
	})
}

func isTest(function string) bool { return testName.MatchString(function) && function != "TestMain" }

// eachFunction passes on the name and source of each function in a Go file.
func eachFunction(path string, each func(name string, text []byte)) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	file, err := parser.ParseFile(token.NewFileSet(), path, text, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	for _, d := range file.Decls {
		if f, ok := d.(*ast.FuncDecl); ok {
			each(f.Name.Name, text[f.Pos()-file.FileStart:f.End()-file.FileStart])
		}
	}
	return nil
}

// goArgs returns the arguments of go that run the job. `make check` vets, and a stack trace needs no symbol table.
func (j *job) goArgs() []string {
	args := []string{"-C=" + cmp.Or(j.step.dir, "."), "test", "-json", "-vet=off", "-ldflags=-s", "-timeout=30m", fmt.Sprint("-p=", j.step.atOnce())}
	if !j.step.cached {
		args = append(args, "-count=1")
	}
	return slices.Concat(args, j.selection(), j.step.savings, j.step.flags, j.packages, j.step.args)
}

// selection returns the flag that leaves out the tests which are not picked. It names the fewer of the two kinds, because
// Go's cache keeps a result only for the same flags.
func (j *job) selection() []string {
	names := map[bool][]string{}
	for _, name := range slices.Sorted(maps.Keys(j.picked)) {
		names[j.picked[name]] = append(names[j.picked[name]], name)
	}
	switch run, skip := names[true], names[false]; {
	case len(skip) == 0:
		return nil
	case len(skip) <= len(run):
		return []string{"-skip=^(" + strings.Join(skip, "|") + ")$"}
	default:
		return []string{"-run=^(" + strings.Join(run, "|") + ")$"}
	}
}
