// Command kubectl-countinghouse is the plugin behind "kubectl countinghouse". It shows the
// state of shards, previews changes, and runs the operations that need a human decision.
package main

import (
	"context"
	"os"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/version"
)

func main() {
	os.Exit(program.Run(context.Background(), newRoot(connect), os.Args[1:], os.Stdout, os.Stderr))
}

// settings are the flags that every command takes.
type settings struct {
	format    output.Format
	timeout   time.Duration
	rules     *clientcmd.ClientConfigLoadingRules
	overrides clientcmd.ConfigOverrides
	connect   func(*settings) (*session, error)
}

const timeoutDefault = 5 * time.Second

func newRoot(connect func(*settings) (*session, error)) *cobra.Command {
	s := &settings{format: output.Human, rules: clientcmd.NewDefaultClientConfigLoadingRules(), connect: connect}
	root := &cobra.Command{
		Use:   "kubectl-countinghouse",
		Short: "Inspect shards, preview changes, and run operations that need a human decision",
		Long: "Inspect shards, preview changes, and run operations that need a human decision.\n\n" +
			"Members are reached by port-forward, which needs permission to create pods/portforward.\n\n" +
			"Exit codes: 0 all is well; 1 the work was done, and something is wrong; 2 the command's words or a file it\n" +
			"was given are wrong; 3 the API server or a member does not answer; 130 interrupted.",
		Annotations: map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl countinghouse"},
		Version:     version.String(),
		Args:        cobra.NoArgs,
		RunE:        func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	fs := root.PersistentFlags()
	fs.VarP(&s.format, "output", "o", `"table" for people, "json" for machines`)
	fs.DurationVar(&s.timeout, "timeout", timeoutDefault, "timeout of a call to a member")
	fs.StringVar(&s.rules.ExplicitPath, "kubeconfig", "", "path of the kubeconfig file (default: as kubectl does)")
	clientcmd.BindOverrideFlags(&s.overrides, fs, clientcmd.RecommendedConfigOverrideFlags(""))
	root.AddCommand(newStatus(s), newPlan(s), newTransfer(s), newVerify(s), newRecover(s), newRestart(s), newHibernate(s), newFence(s), newReport(s))
	root.AddCommand(append(newDesk(s), newPage(s))...)
	root.AddCommand(newMove(s), newDrain(s), newRebalance(s), newRevoke(s), newForget(s))
	helpLayout.Apply(root)
	return root
}

// printer returns the printer for a command's results, with progress on stderr.
func (s *settings) printer(cmd *cobra.Command) *output.Printer {
	return output.New(s.format, cmd.OutOrStdout(), cmd.ErrOrStderr())
}
