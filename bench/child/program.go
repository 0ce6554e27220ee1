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

// built is the directory of the program, once build has made it.
var built string

var build = sync.OnceValues(func() (program string, err error) {
	if program = os.Getenv("BENCH_PROGRAM"); program != "" {
		return program, nil
	}
	root, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", module).Output()
	if err != nil {
		return "", fmt.Errorf("finding the source of countinghouse: %w: run the benchmarks with make bench", err)
	}
	if built, err = os.MkdirTemp("", "bench-program-"); err != nil {
		return "", err
	}
	program = filepath.Join(built, "countinghouse")
	if out, err := exec.Command("go", "-C", strings.TrimSpace(string(root)), "build", "-o", program, "./cmd/countinghouse").CombinedOutput(); err != nil {
		return "", fmt.Errorf("building countinghouse: %w: %s", err, out)
	}
	return program, nil
})

// Command returns the command line that runs countinghouse with args. The first call builds the program, for which the
// working directory must be in the repository, unless BENCH_PROGRAM names one. It is safe for concurrent use.
//
// The benchmark's own binary would distort the figures, because it links the peers. It takes over 100 ms and 40 MB to
// initialize, and NATS wakes it every second.
func Command(args ...string) ([]string, error) {
	program, err := build()
	return append([]string{program}, args...), err
}

// Cleanup removes the program that Command has built. Call it last.
func Cleanup() {
	_ = os.RemoveAll(built) // at worst a temporary file stays
}
