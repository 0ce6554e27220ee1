package localcluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/countinghouse/countinghouse/record"
)

// OwnCommand returns the command line that runs a command of this program.
func OwnCommand(name string) ([]string, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find the program's own file to start processes: %w", err)
	}
	return []string{self, name}, nil
}

// Spread distributes the instruments over n shards. The account stream goes to the first one.
func Spread(instruments []string, n, replicas int) []Shard {
	shards := make([]Shard, n)
	for i := range shards {
		shards[i] = Shard{Name: fmt.Sprintf("s%d", i+1), Replicas: replicas}
	}
	for i, name := range instruments {
		s := &shards[i%n]
		s.Instruments = append(s.Instruments, name)
	}
	shards[0].Instruments = append(shards[0].Instruments, record.AccountStream)
	return shards
}

// EmptyDir returns an empty directory for a run's data: keep, or else a temporary one. It also returns
// a function that removes a temporary one.
func EmptyDir(keep string) (dir string, remove func(), err error) {
	if keep == "" {
		dir, err = os.MkdirTemp("", "countinghouse-")
		return dir, func() { _ = os.RemoveAll(dir) }, err
	}
	if dir, err = filepath.Abs(keep); err != nil {
		return "", nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return "", nil, err
	}
	if len(entries) > 0 {
		return "", nil, fmt.Errorf("--data-dir %s is not empty: name another directory", keep)
	}
	return dir, func() {}, os.MkdirAll(dir, 0o750)
}
