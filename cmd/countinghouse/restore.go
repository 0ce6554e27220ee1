package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/program"
)

func newRestore() *cobra.Command {
	return ofExporter("restore --from LAKE", "Restore the records of a lake into empty shards")
}

func newLake() *cobra.Command {
	return ofExporter("lake verify|adopt --lake LAKE", "Verify a lake or its copy, or make a copy the live lake")
}

// ofExporter returns a command that execs the exporter's of the same name. Reading a lake needs a C compiler and large
// libraries, which this program avoids.
func ofExporter(use, short string) *cobra.Command {
	return &cobra.Command{
		Use:                use,
		Short:              short,
		DisableFlagParsing: true, // the exporter knows the flags
		RunE: func(cmd *cobra.Command, args []string) error {
			path, err := beside("exporter")
			if err != nil {
				return program.Exit(program.ExitUsage, err)
			}
			return fmt.Errorf("%s: %w", path, syscall.Exec(path, append([]string{path, cmd.Name()}, args...), os.Environ()))
		},
	}
}

// beside returns the path of another of the project's programs. It searches this program's directory, then PATH.
func beside(name string) (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	dir := filepath.Dir(self)
	for _, candidate := range []string{filepath.Join(dir, name), name} {
		path, err := exec.LookPath(candidate)
		if err == nil {
			return filepath.Abs(path)
		}
		if !errors.Is(err, exec.ErrNotFound) && !errors.Is(err, os.ErrNotExist) {
			return "", err
		}
	}
	return "", fmt.Errorf("this needs the program %s, which is neither in %s nor in PATH: build it with \"make lake\", or use the lake's image", name, dir)
}
