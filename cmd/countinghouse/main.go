// Command countinghouse is the project's command line: a demonstration that
// proves its own result, replays of recorded order flow, a local cluster to try
// things on, and tools that read and check what is stored.
package main

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/cmd/countinghouse/feedcmd"
	"github.com/countinghouse/countinghouse/cmd/countinghouse/instruments"
	"github.com/countinghouse/countinghouse/cmd/countinghouse/participants"
	"github.com/countinghouse/countinghouse/cmd/countinghouse/processes"
	"github.com/countinghouse/countinghouse/cmd/countinghouse/subscribercmd"
	"github.com/countinghouse/countinghouse/exchange/role"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/up"
	"github.com/countinghouse/countinghouse/up/importer"
	"github.com/countinghouse/countinghouse/version"
	"github.com/countinghouse/countinghouse/writer/sidecar"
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
		Use:   "countinghouse",
		Short: "Store an exchange's records exactly once, without making trading wait",
		Long: "Store an exchange's records exactly once, without making trading wait. Use your own matching engine, or ours.\n\n" +
			"Exit codes: 0 all is well; 1 the work was done, and something is wrong, such as a lost record;\n" +
			"2 a flag, an argument or a file is wrong; 3 a server does not answer; 130 interrupted.",
		Version: version.String(),
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.PersistentFlags().VarP(&s.format, "output", "o", `"table" for people, "json" for machines`)
	root.AddCommand(newScan(s), newGet(s), newTail(s), newStats(s), newVerify(s), newRecover(s), newCluster(s), newDemo(s), newReplay(s), newRestore(), newHandover(s), newTakeover(s), newProbe(s), subscribercmd.Command(), newPlayground(s), instruments.Command(&s.format), participants.Command(&s.format))
	root.AddCommand(newJournal(s), newAssign(s), newMove(s), newReplaceMember(s), newLake(), newRevoke(s))
	root.AddCommand(sidecar.Command(&s.format, role.Register), up.Command(&s.format), up.Forget(&s.format), up.Retire(&s.format), up.NewKey(&s.format), importer.Command(&s.format, os.Args), feedcmd.Command(&s.format))
	root.AddCommand(processes.Commands()...)
	root.AddCommand(newDesk(s)...)
	helpLayout.Apply(root)
	return root
}
