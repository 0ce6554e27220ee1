package main

import (
	"cmp"
	"context"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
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
}

// job is the tests of one package that one step picks.
type job struct {
	step  *step
	pkg   string // import path
	tests []test
	size  int // bytes of the package's test files, as a guess at how long it takes

	partial bool     // the step leaves out some of the package's tests
	more    []string // further packages, which the same go command tests one after the other
}

const (
	smallBytesMax    = 16 << 10 // of the tests of a package that shares a go command
	batchPackagesMax = 10
)

// batched merges the jobs of small packages of one step. Each go command loads and hashes all dependencies, which takes
// longer than most of these tests.
func batched(jobs []job) []job {
	var small, own []job
	names := map[string]bool{} // go cannot put two binaries of one name into a directory
	for _, j := range jobs {
		if name := filepath.Base(j.pkg); j.partial || j.size > smallBytesMax || names[name] {
			own = append(own, j)
		} else {
			small, names[name] = append(small, j), true
		}
	}
	// Neighbours go to different batches, because slow packages stand together.
	batches := (len(small) + batchPackagesMax - 1) / batchPackagesMax
	for i, j := range small[batches:] {
		b := &small[i%batches]
		b.more, b.size = append(b.more, j.pkg), b.size+smallBytesMax
	}
	return append(own, small[:batches]...)
}

func (j *job) name() string {
	if len(j.more) == 0 {
		return short(j.pkg)
	}
	return fmt.Sprintf("%s and %d more", short(j.pkg), len(j.more))
}

// jobs returns a job for each package in which the step picks a test.
func (s *step) jobs(ctx context.Context) ([]job, error) {
	const format = "{{.ImportPath}}\t{{.Dir}}{{range .TestGoFiles}}\t{{.}}{{end}}{{range .XTestGoFiles}}\t{{.}}{{end}}"
	listed, err := goCommand(ctx, slices.Concat(s.list(), []string{"-find", "-f", format}, s.packages)...).Output()
	if err != nil {
		return nil, commandError("list packages", err)
	}
	var jobs []job
	for line := range strings.Lines(string(listed)) {
		fields := strings.Split(strings.TrimSpace(line), "\t")
		j := job{step: s, pkg: fields[0]}
		for _, file := range fields[2:] {
			if err := j.add(filepath.Join(fields[1], file)); err != nil {
				return nil, err
			}
		}
		if len(j.tests) > 0 {
			jobs = append(jobs, j)
		}
	}
	return jobs, nil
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
)

// add adds the tests in a file that the job's step picks.
func (j *job) add(path string) error {
	return eachFunction(path, func(name string, text []byte) {
		j.size += len(text)
		t := test{pkg: short(j.pkg), name: name, sweeps: shortens.Match(text)}
		if isTest(name) && (j.step.picks == nil || j.step.picks(t)) {
			j.tests = append(j.tests, t)
		} else if isTest(name) {
			j.partial = true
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

// goArgs returns the arguments of go that run the job. `make check` vets.
func (j *job) goArgs() []string {
	args := []string{"-C=" + cmp.Or(j.step.dir, "."), "test", "-json", "-count=1", "-vet=off", "-timeout=30m", "-p=1"}
	if j.partial {
		names := make([]string, len(j.tests))
		for i, t := range j.tests {
			names[i] = t.name
		}
		args = append(args, "-run=^("+strings.Join(names, "|")+")$")
	}
	home := short(j.pkg)
	if len(j.more) > 0 {
		home = filepath.Join(j.step.dir, "small")
	}
	if dir, err := filepath.Abs(filepath.Join("bin", "tests", home)); err == nil && j.step.keeps {
		args = append(args, "-ldflags=-s", "-o="+dir+"/")
	}
	return slices.Concat(args, j.step.flags, []string{j.pkg}, j.more, j.step.args)
}
