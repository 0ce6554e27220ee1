package main

import (
	"fmt"
	"os"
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
			path, err := program.Beside("exporter")
			if err != nil {
				return program.Exit(program.ExitUsage, err)
			}
			return fmt.Errorf("%s: %w", path, syscall.Exec(path, append([]string{path, cmd.Name()}, args...), os.Environ()))
		},
	}
}
