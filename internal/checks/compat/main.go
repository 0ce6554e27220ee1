// Command compat checks that the working tree still offers what each release offered: Go API, protobuf messages and
// services, HTTP routes, commands and flags, CRD fields and chart values. Run it with make compat;
// docs/reference/compatibility.md says how to add a release.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/exp/apidiff"
	"golang.org/x/sync/errgroup"
)

const (
	releasesDir    = "internal/checks/compat/releases" // has a folder for each release, named after its commit
	commandsFile   = "commands.txt"
	exceptionsFile = "exceptions.txt"
	programsDir    = "bin/compat" // kept, so that the next run links only what has changed
)

func main() {
	commit := flag.String("release", "", "the newest release's `commit` (required)")
	add := flag.Bool("add", false, "add the release to "+releasesDir+" instead of checking")
	flag.Parse()
	if err := run(*commit, *add); err != nil {
		fmt.Fprintln(os.Stderr, "compat:", err)
		os.Exit(1)
	}
}

func run(commit string, add bool) error {
	if commit == "" {
		return errors.New("-release is required")
	}
	scratch, err := os.MkdirTemp("", "compat")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	if add {
		return addRelease(commit, scratch)
	}
	if _, err := os.Stat(filepath.Join(releasesDir, commit)); err != nil {
		return fmt.Errorf("%w: run 'make compat-add' and commit the result", err)
	}
	releases, err := os.ReadDir(releasesDir)
	if err != nil {
		return err
	}
	all := guards()
	var errs []error
	for _, r := range releases {
		errs = append(errs, checkRelease(r.Name(), scratch, all))
	}
	return errors.Join(errs...)
}

// release is a released commit and a folder with its files.
type release struct{ commit, tree string }

func (r release) file(name string) string { return filepath.Join(releasesDir, r.commit, name) }

// A guard returns one line for each thing that a release offered and the working tree does not.
type guard func(release) ([]string, error)

func guards() map[string]guard {
	api := sync.OnceValues(func() (*apidiff.Module, error) { return loadAPI(".") })
	built := sync.OnceValues(func() (programs, error) { return buildPrograms(".", programsDir) })
	return map[string]guard{
		"go": func(r release) ([]string, error) {
			current, err := api()
			if err != nil {
				return nil, err
			}
			released, err := loadAPI(r.tree)
			if err != nil {
				return nil, err
			}
			return goBreaks(released, current), nil
		},
		"command": func(r release) ([]string, error) {
			p, err := built()
			if err != nil {
				return nil, err
			}
			lines, err := readLines(r.file(commandsFile))
			return p.breaks(lines), err
		},
		"proto": protoBreaks,
		"crd":   documents("config/crd/*_*.yaml", crdBreaks),
		"chart": documents("charts/*/values.schema.json", chartBreaks),
		"http":  documents("gateways/web/openapi.yaml", routeBreaks),
	}
}

func checkRelease(commit, scratch string, guards map[string]guard) error {
	r, err := extract(commit, scratch)
	if err != nil {
		return err
	}
	exceptions, err := readLines(r.file(exceptionsFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var (
		group  errgroup.Group
		mu     sync.Mutex
		breaks []string
	)
	for name, find := range guards {
		group.Go(func() error {
			found, err := find(r)
			mu.Lock()
			defer mu.Unlock()
			for _, line := range found {
				breaks = append(breaks, name+": "+line)
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return fmt.Errorf("comparing with %s: %w", commit, err)
	}
	return r.judge(os.Stdout, breaks, exceptions)
}

// judge prints the breaks that are not excepted, and fails if there are any. An exception without a break fails too,
// because it would hide the break's return.
func (r release) judge(w io.Writer, breaks, exceptions []string) error {
	var problems []string
	for _, line := range breaks {
		if !slices.Contains(exceptions, line) {
			problems = append(problems, line)
		}
	}
	for _, line := range exceptions {
		if !slices.Contains(breaks, line) {
			problems = append(problems, fmt.Sprintf("unused line in %s: %s", r.file(exceptionsFile), line))
		}
	}
	if len(problems) == 0 {
		fmt.Fprintf(w, "release %s: compatible, with %d exceptions\n", r.commit, len(exceptions))
		return nil
	}
	slices.Sort(problems)
	fmt.Fprintf(w, "release %s:\n  %s\n", r.commit, strings.Join(slices.Compact(problems), "\n  "))
	return fmt.Errorf("release %s is broken: keep the old spelling beside the new one, see docs/reference/compatibility.md", r.commit)
}

// addRelease builds a release's programs and records their commands and flags, so that no check has to build them.
func addRelease(commit, scratch string) error {
	r, err := extract(commit, scratch)
	if err != nil {
		return err
	}
	p, err := buildPrograms(r.tree, filepath.Join(scratch, "bin"))
	if err != nil {
		return err
	}
	lines, err := p.record()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(r.file(""), 0o755); err != nil {
		return err
	}
	text := "# The release's commands, each with its flags and values that it accepted. Written by make compat-add.\n" + strings.Join(lines, "\n") + "\n"
	return os.WriteFile(r.file(commandsFile), []byte(text), 0o644)
}

func extract(commit, scratch string) (release, error) {
	r := release{commit, filepath.Join(scratch, commit)}
	if _, err := output(".", "git", "archive", "--prefix", commit+"/", "--output", r.tree+".tar", commit); err != nil {
		return r, fmt.Errorf("%w; in a shallow clone, run 'git fetch --unshallow'", err)
	}
	_, err := output(scratch, "tar", "-xf", r.tree+".tar")
	return r, err
}

// readLines returns a file's lines, without empty ones and comments.
func readLines(path string) ([]string, error) {
	text, err := os.ReadFile(path)
	return slices.DeleteFunc(strings.Split(string(text), "\n"), func(l string) bool { return l == "" || l[0] == '#' }), err
}

// output runs a program in dir and returns its standard output. An error includes its standard error.
func output(dir, name string, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", filepath.Base(name), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return out, err
}
