package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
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
			wanted := c.Map() // the client corrects its own by what the shards hold
			for _, shard := range wanted.Shards {
				ctx, cancel := t.bounded(cmd.Context())
				err := checkNoneMoves(ctx, c, wanted, shard.Name)
				if cancel(); err != nil {
					return fmt.Errorf("nothing was changed: %w", spellError(cmd.Context(), c, wanted, err))
				}
			}
			var failed error
			for _, shard := range wanted.Shards {
				ctx, cancel := t.bounded(cmd.Context())
				present, err := c.Instruments(ctx, shard.Name, client.Replica{})
				list := wanted.ListOf(shard.Name, present)
				if err == nil {
					err = c.Reassign(ctx, shard.Name, list)
				}
				if cancel(); err != nil {
					failed = errors.Join(failed, err)
					continue
				}
				s.printer(cmd).Note("shard %s owns %d instruments", shard.Name, len(list))
			}
			if failed != nil {
				return spellError(cmd.Context(), c, wanted, failed)
			}
			// This check comes last, because a shard that has lost its data needs its list before it can be filled.
			ctx, cancel := t.bounded(cmd.Context())
			defer cancel()
			if err := checkMap(ctx, c, wanted); errors.Is(err, errMapLacks) {
				return fmt.Errorf("the shards have their instruments, but %w", spellError(ctx, c, wanted, err))
			} else if err != nil {
				s.printer(cmd).Note("could not check that the shard map leads to all records: %v", err)
			}
			return nil
		},
	}
	t.bind(cmd)
	return cmd
}

// checkNoneMoves returns an error if the map gives another shard a stream that this one has, or has released.
func checkNoneMoves(ctx context.Context, c *client.Client, wanted *client.Map, shard string) error {
	held, err := c.Instruments(ctx, shard, client.Replica{})
	if err != nil {
		return err
	}
	var elsewhere []string
	if slices.ContainsFunc(held.Instruments, (*storagepb.InstrumentStats).GetReleased) { // a shard with stubs lists its newest
		for _, other := range wanted.Shards {
			if other.Name != shard {
				elsewhere = append(elsewhere, other.Instruments...)
			}
		}
	}
	stubs, err := c.Stubs(ctx, shard, client.Replica{}, elsewhere)
	if err != nil {
		return err
	}
	rules := rulesOf(wanted)
	for _, st := range slices.Concat(held.Instruments, stubs.Instruments) {
		if to, has := rules.Owner(st.Instrument); st.LastSeq > 0 && has && to != shard {
			return fmt.Errorf("the stream of %s is in shard %s, and cannot move to %s by an edit: use \"countinghouse move\", or correct the shard map", st.Instrument, shard, to)
		}
	}
	return nil
}
