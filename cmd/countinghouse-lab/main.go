// Command countinghouse-lab runs the long test rigs: faults against real processes, a timed restart, and a year of trading.
package main

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	exchange "github.com/countinghouse/countinghouse/cmd/exchange/command"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/torture"
	"github.com/countinghouse/countinghouse/storagenode/node"
	"github.com/countinghouse/countinghouse/version"
)

func main() { os.Exit(program.Run(context.Background(), newRoot(), os.Args[1:], os.Stdout, os.Stderr)) }

// settings are the flags that every command takes.
type settings struct {
	format output.Format
}

// printer returns the printer for a command's results, with progress on stderr.
func (s *settings) printer(cmd *cobra.Command) *output.Printer {
	return output.New(s.format, cmd.OutOrStdout(), cmd.ErrOrStderr())
}

func newRoot() *cobra.Command {
	s := &settings{format: output.Human}
	root := &cobra.Command{
		Use:   "countinghouse-lab",
		Short: "Test and measure Countinghouse on this machine",
		Long: "Test and measure Countinghouse on this machine. Each command starts its own cluster.\n\n" +
			"Exit codes: 0 all is well; 1 something was found; 2 a flag or an argument is wrong; 130 interrupted.",
		Version: version.String(),
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.PersistentFlags().VarP(&s.format, "output", "o", `"table" for people, "json" for machines`)
	root.AddCommand(newTorture(s), newRestartCheck(s), newYear(s))
	root.AddCommand(processes()...)
	return root
}

// processes returns the hidden commands with which the program starts itself as a part of a cluster.
func processes() []*cobra.Command {
	storage := node.Command()
	storage.Use = "node"
	all := []*cobra.Command{storage, torture.Node(), exchange.New()}
	for _, cmd := range all {
		cmd.Hidden = true
	}
	return all
}
