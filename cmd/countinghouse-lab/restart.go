package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/restart"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

const restartRecordsMax = 1_000_000_000

func newRestartCheck(s *settings) *cobra.Command {
	records, keep := uint64(1_000_000), ""
	cmd := &cobra.Command{
		Use:   "restart-check",
		Short: "Measure how long an exchange with a given history takes to restart",
		Long: "Starts a storage node for each of 2 shards as a process on loopback, makes records with an exchange in a\n" +
			"process of its own, kills that, and starts another. It measures the time from the start of that process to\n" +
			"the answer to its first order, and compares books, accounts and positions with those before the kill.\n" +
			"It exits with 1 if they differ. A million records take some 30 MB of disk.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if records == 0 || records > restartRecordsMax {
				return program.Exit(program.ExitUsage, fmt.Errorf("--records %d: use 1 to %d", records, restartRecordsMax))
			}
			return s.restartCheck(cmd, records, keep)
		},
	}
	cmd.Flags().Uint64Var(&records, "records", records, "`number` of records before the restart")
	cmd.Flags().StringVar(&keep, "data-dir", "", "keep all data in this `directory`, which must be empty (default: a temporary one that is removed)")
	cmd.AddCommand(
		&cobra.Command{Use: "fill DIR RECORDS", Hidden: true, Args: cobra.ExactArgs(2), RunE: func(cmd *cobra.Command, args []string) error {
			n, err := strconv.ParseUint(args[1], 10, 64)
			if err != nil {
				return program.Exit(program.ExitUsage, err)
			}
			return restart.Fill(cmd.Context(), args[0], n, cmd.OutOrStdout())
		}},
		&cobra.Command{Use: "start DIR", Hidden: true, Args: cobra.ExactArgs(1), RunE: func(cmd *cobra.Command, args []string) error {
			return restart.Start(cmd.Context(), args[0], cmd.OutOrStdout())
		}},
	)
	return cmd
}

func (s *settings) restartCheck(cmd *cobra.Command, records uint64, keep string) error {
	set, err := order.DefaultSet()
	if err != nil {
		return err
	}
	node, err := localcluster.OwnCommand("node")
	if err != nil {
		return err
	}
	dir, remove, err := localcluster.EmptyDir(keep)
	if err != nil {
		return program.Exit(program.ExitUsage, err)
	}
	defer remove()
	p := s.printer(cmd)
	self := slices.Clone(node[:1])
	r, err := restart.Run(cmd.Context(), restart.Config{
		Records: records, Dir: dir, Shards: localcluster.Spread(set.Names(), 2, 1), NodeCommand: node,
		Fill: append(slices.Clone(self), "restart-check", "fill"), Start: append(slices.Clone(self), "restart-check", "start"),
		Progress: p.Progress,
	})
	if err != nil {
		return err
	}
	if s.format == output.JSON {
		err = p.JSON(r)
	} else {
		p.Table([]string{"", ""}, [][]string{
			{"records", output.Count(r.Records) + ", " + output.Bytes(r.StoredBytes) + " on one replica of each shard"},
			{"first order after", fmt.Sprintf("%.0f ms from the start of the process; %s records were replayed", r.RestartMS, output.Count(r.Replayed))},
			{"state", p.Verdict(r.StateIdentical, "identical to the one before the kill (books, accounts, positions)", "DIFFERS")},
		})
	}
	if err == nil && !r.StateIdentical {
		err = program.Exit(program.ExitFailed, errors.New("the exchange is not what it was before the restart"))
	}
	return err
}
