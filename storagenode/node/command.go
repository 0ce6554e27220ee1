package node

import (
	"context"
	"os"
	"os/signal"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/version"
)

// Command returns the command that runs a node until SIGTERM, SIGINT or SIGHUP.
func Command() *cobra.Command {
	var c Config
	cmd := &cobra.Command{
		Use:   "storagenode",
		Short: "Run one storage node: a member of a shard",
		Long: "Run one storage node: a member of a shard.\n\n" +
			"It prints one line with its address when it is ready for calls, and logs to standard error.\n" +
			"On SIGTERM, SIGINT or SIGHUP it hands leadership over and stops.",
		Args:    program.FlagsOnly,
		Version: version.String(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			makeRoomForWriters()
			// Handle signals here, because some programs that embed this command do not.
			ctx, stop := signal.NotifyContext(cmd.Context(), program.StopSignals...)
			defer stop()
			c.ready = cmd.OutOrStdout()
			c.log = cmd.ErrOrStderr()
			return Run(ctx, c)
		},
	}
	c.Bind(cmd.Flags())
	return cmd
}

// Execute runs the command and returns the process's exit code.
func Execute(ctx context.Context, args []string) int {
	return program.Run(ctx, Command(), args, os.Stdout, os.Stderr)
}
