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
	root, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", module).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("finding the source of countinghouse: %w: %s: run the benchmarks with make bench", err, root)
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
// working directory must be in the repository. It is safe for concurrent use.
//
// The benchmark does not start itself instead, because it links the peers. Their packages take over 100 ms and 40 MB
// to initialize, and one of them wakes the process every second.
func Command(args ...string) ([]string, error) {
	program, err := build()
	return append([]string{program}, args...), err
}

// Cleanup removes the program that Command has built. Call it last.
func Cleanup() {
	_ = os.RemoveAll(built) // at worst a temporary file stays
}
