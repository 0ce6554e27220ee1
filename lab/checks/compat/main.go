// Command compat checks that the working tree still offers what the last release offered: the documented Go packages, protobuf
// messages and services, HTTP routes, commands and flags, CRD fields and chart values. Run it with make compat.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
)

const (
	commandsFile   = "lab/checks/compat/commands.txt"
	exceptionsFile = "lab/checks/compat/exceptions.txt"
	programsDir    = "bin/compat" // kept, so that the next run links only what has changed
)

func main() {
	commit := flag.String("release", "", "the last release's `commit` (required)")
	add := flag.Bool("add", false, "record the release's commands and empty the exceptions, instead of checking")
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
	recorded, err := os.ReadFile(commandsFile)
	if err != nil {
		return err
	}
	if !bytes.HasPrefix(recorded, []byte(commandsHead(commit))) {
		return fmt.Errorf("%s is not of %s: run 'make compat-add' and commit the result", commandsFile, commit)
	}
	return checkRelease(commit, scratch)
}

func commandsHead(commit string) string {
	return "# The commands of " + commit + ", each with its flags and values that it accepted. Written by make compat-add.\n"
}

// release is a released commit and a folder with its files.
type release struct{ commit, tree string }

// A guard returns one line for each thing that a release offered and the working tree does not.
type guard func(release) ([]string, error)

var guards = map[string]guard{
	"go":      documentedBreaks,
	"command": commandBreaks,
	"proto":   protoBreaks,
	"crd":     documents("config/crd/*_*.yaml", crdBreaks),
	"chart":   documents("charts/*/values.schema.json", chartBreaks),
	"http":    documents("gateways/web/openapi.yaml", routeBreaks),
}

func commandBreaks(release) ([]string, error) {
	built, err := buildPrograms(".", programsDir)
	if err != nil {
		return nil, err
	}
	lines, err := readLines(commandsFile)
	return built.breaks(lines), err
}

func checkRelease(commit, scratch string) error {
	r, err := extract(commit, scratch)
	if err != nil {
		return err
	}
	exceptions, err := readLines(exceptionsFile)
	if err != nil {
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
			problems = append(problems, fmt.Sprintf("unused line in %s: %s", exceptionsFile, line))
		}
	}
	if len(problems) == 0 {
		fmt.Fprintf(w, "release %s: compatible, with %d exceptions\n", r.commit, len(exceptions))
		return nil
	}
	slices.Sort(problems)
	fmt.Fprintf(w, "release %s:\n  %s\n", r.commit, strings.Join(slices.Compact(problems), "\n  "))
	return fmt.Errorf("release %s is broken: see docs/reference/compatibility.md", r.commit)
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
	text := commandsHead(commit) + strings.Join(lines, "\n") + "\n"
	return errors.Join(os.WriteFile(commandsFile, []byte(text), 0o644), os.WriteFile(exceptionsFile, nil, 0o644))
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
