package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/program"
)

func newAssign(s *settings) *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:   "assign",
		Short: "Give each shard the instruments that the shard map names",
		Long: "A shard takes the new names, and releases those that the map has lost. It keeps a name until the contract is\n" +
			"delisted and its records are trimmed; the command then fails, and the name must go back into the map.\n" +
			"On Kubernetes the operator does this.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if t.replica != "" {
				return program.Exit(program.ExitUsage, errors.New("--replica: only leaders change a shard's instruments"))
			}
			c, err := t.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			var failed error
			for _, shard := range c.Map().Shards {
				ctx, cancel := t.bounded(cmd.Context())
				err := c.Reassign(ctx, shard.Name, shard.Instruments)
				if cancel(); err != nil {
					failed = errors.Join(failed, fmt.Errorf("shard %s: %w", shard.Name, err))
					continue
				}
				s.printer(cmd).Note("shard %s owns %d instruments", shard.Name, len(shard.Instruments))
			}
			return failed
		},
	}
	t.bind(cmd)
	return cmd
}
