// Package child builds the programs that are measured, and runs them as child processes.
package child

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

const module = "github.com/countinghouse/countinghouse"

// built is the directory of the programs, once there is one.
var built string

var (
	buildDir = sync.OnceValue(func() (err error) {
		built, err = os.MkdirTemp("", "bench-program-")
		return err
	})
	build         = sync.OnceValues(func() (string, error) { return buildProgram("BENCH_PROGRAM", ".", "cmd/countinghouse") })
	buildExporter = sync.OnceValues(func() (string, error) { return buildProgram("BENCH_EXPORTER", "lake", "cmd/exporter") })
	buildSQL      = sync.OnceValues(func() (string, error) { return buildProgram("BENCH_SQL", "lake", "cmd/countinghouse-sql") })
	buildAge      = sync.OnceValues(func() (string, error) { return buildProgram("BENCH_AGE", "lake", "internal/oldlake/age") })
)

// buildProgram builds a program of the module in a folder of the repository, unless the variable names one.
func buildProgram(variable, folder, name string) (program string, err error) {
	if program = os.Getenv(variable); program != "" {
		return program, nil
	}
	root, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", module).Output()
	if err != nil {
		return "", fmt.Errorf("finding the source of countinghouse: %w: run the benchmarks with make bench", err)
	}
	if err := buildDir(); err != nil {
		return "", err
	}
	program = filepath.Join(built, filepath.Base(name))
	if out, err := exec.Command("go", "-C", filepath.Join(strings.TrimSpace(string(root)), folder), "build", "-o", program, "./"+name).CombinedOutput(); err != nil {
		return "", fmt.Errorf("building %s: %w: %s", name, err, out)
	}
	return program, nil
}

// Command returns the command line that runs countinghouse with args. The first call builds the program, for which the
// working directory must be in the repository, unless BENCH_PROGRAM names one. It is safe for concurrent use.
//
// The benchmark's own binary would distort the figures, because it links NATS, which wakes it every second.
func Command(args ...string) ([]string, error) {
	program, err := build()
	return append([]string{program}, args...), err
}

// Exporter is Command for the exporter, which BENCH_EXPORTER may name.
func Exporter(args ...string) ([]string, error) {
	program, err := buildExporter()
	return append([]string{program}, args...), err
}

// SQL is Command for the SQL server, which BENCH_SQL may name.
func SQL(args ...string) ([]string, error) {
	program, err := buildSQL()
	return append([]string{program}, args...), err
}

// Age is Command for the program that gives a lake many files, which BENCH_AGE may name.
func Age(args ...string) ([]string, error) {
	program, err := buildAge()
	return append([]string{program}, args...), err
}

// Cleanup removes the programs that were built. Call it last.
func Cleanup() {
	_ = os.RemoveAll(built) // at worst a temporary file stays
}
