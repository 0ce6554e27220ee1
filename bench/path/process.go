package path

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strconv"

	"github.com/countinghouse/countinghouse/bench/child"
)

// profilesVariable names a directory for profiles of all processes.
const profilesVariable = "BENCH_PROFILES"

var notInFileNames = regexp.MustCompile(`[^a-zA-Z0-9]+`)

// profile runs a trial, under perf if profilesVariable is set. Unlike Go's profiler, perf also sees the kernel's share.
func profile(name string, roles map[int]string, trial func() error) (err error) {
	dir := os.Getenv(profilesVariable)
	if dir == "" {
		return trial()
	}
	dir = filepath.Join(dir, notInFileNames.ReplaceAllString(name, "-"))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	all := map[int]string{os.Getpid(): "client"}
	maps.Copy(all, roles)
	for pid, role := range all {
		file := filepath.Join(dir, fmt.Sprintf("%s-%d", notInFileNames.ReplaceAllString(role, "-"), pid))
		perf, startErr := child.StartProcess(file+".log", "perf", "record", "-g", "-F", "499", "-p", strconv.Itoa(pid), "-o", file+".perf")
		if startErr != nil {
			return fmt.Errorf("%s needs the program perf: %w", profilesVariable, startErr)
		}
		defer func() {
			err = errors.Join(err, perf.Check())
			perf.Stop(os.Interrupt)
		}()
	}
	return trial()
}
