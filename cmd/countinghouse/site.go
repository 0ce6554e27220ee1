package main

import (
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/recorder/sites/host"
)

// newAbandoned returns a command that stands in for cat, which the container image lacks.
func newAbandoned() *cobra.Command {
	return &cobra.Command{
		Use:   "abandoned DIRECTORY",
		Short: "Print the transactions that a site has given up, as JSON, one a line",
		Long:  "Print the transactions that a site has given up, as JSON, one a line. \"site status\" names the machine and the directory.",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			f, err := os.Open(filepath.Join(args[0], host.EventsFile))
			if err != nil {
				return program.Exit(program.ExitUsage, err)
			}
			defer f.Close()
			_, err = io.Copy(cmd.OutOrStdout(), f)
			return err
		},
	}
}
