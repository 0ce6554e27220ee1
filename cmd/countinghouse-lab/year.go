package main

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/year"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

const (
	yearDaysMax    = 2500
	yearRecordsMax = 10_000_000
	// All contracts are restored into one shard at the end.
	yearSeriesMax, yearContractsMax = 400, 65_000
	yearKeepHot                     = 10 * time.Second
)

func newYear(s *settings) *cobra.Command {
	c, keep := year.Config{Days: 250, RecordsPerDay: 20_000, ContractsPerDay: 100, KeepHot: yearKeepHot}, ""
	cmd := &cobra.Command{
		Use:   "year",
		Short: "Simulate a year of trading, and check that nothing grows but the lake",
		Long: "Each trading day lists and expires a series of contracts, beside monthly futures. It starts an exchange,\n" +
			"trades and settles, while an exporter copies the records to a lake and trims old ones from the shards.\n" +
			"At the end it compares the accounts with what SQL computes from the lake's trades, and restores new\n" +
			"shards from the lake. It exits with 1 if something differs, or if the last of three or more months takes\n" +
			"1.5 times the disk, files, names, memory or start time of the second. It needs the programs of \"make lake\".",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			most := min(yearSeriesMax, yearContractsMax/max(c.Days, 1))
			if !cmd.Flags().Changed("contracts-per-day") {
				c.ContractsPerDay = min(c.ContractsPerDay, most)
			}
			switch {
			case c.Days < 1 || c.Days > yearDaysMax:
				return program.Exit(program.ExitUsage, fmt.Errorf("--days %d: use 1 to %d", c.Days, yearDaysMax))
			case c.RecordsPerDay < 1 || c.RecordsPerDay > yearRecordsMax:
				return program.Exit(program.ExitUsage, fmt.Errorf("--records-per-day %d: use 1 to %d", c.RecordsPerDay, yearRecordsMax))
			case c.ContractsPerDay < 0 || c.ContractsPerDay > most:
				return program.Exit(program.ExitUsage, fmt.Errorf("--contracts-per-day %d: use 0 to %d for %d days", c.ContractsPerDay, most, c.Days))
			}
			return s.year(cmd, c, keep)
		},
	}
	cmd.Flags().IntVar(&c.Days, "days", c.Days, "`number` of trading days")
	cmd.Flags().Uint64Var(&c.RecordsPerDay, "records-per-day", c.RecordsPerDay, "minimum `number` of records per day")
	cmd.Flags().IntVar(&c.ContractsPerDay, "contracts-per-day", c.ContractsPerDay, "`number` of contracts that are listed and expire each day; 65,000 in all at most")
	cmd.Flags().DurationVar(&c.KeepHot, "keep-hot", c.KeepHot, "`time` after which records may be trimmed; a day takes some seconds")
	cmd.Flags().StringVar(&keep, "data-dir", "", "keep all data in this `directory`, which must be empty (default: a temporary one that is removed)")
	cmd.AddCommand(&cobra.Command{Use: "day DIR YYYYMMDD RECORDS", Hidden: true, Args: cobra.ExactArgs(3), RunE: func(cmd *cobra.Command, args []string) error {
		day, err := strconv.ParseUint(args[1], 10, 32)
		records, recordsErr := strconv.ParseUint(args[2], 10, 64)
		if err := errors.Join(err, recordsErr); err != nil {
			return program.Exit(program.ExitUsage, err)
		}
		return year.Day(cmd.Context(), args[0], uint32(day), records, cmd.OutOrStdout())
	}})
	return cmd
}

func (s *settings) year(cmd *cobra.Command, c year.Config, keep string) (err error) {
	if c.NodeCommand, err = localcluster.OwnCommand("node"); err != nil {
		return err
	}
	c.DayCommand = []string{c.NodeCommand[0], "year", "day"}
	if c.Exporter, err = program.Beside("exporter"); err == nil {
		c.SQL, err = program.Beside("countinghouse-sql")
	}
	if err != nil {
		return program.Exit(program.ExitUsage, err)
	}
	dir, remove, err := localcluster.EmptyDir(keep)
	if err != nil {
		return program.Exit(program.ExitUsage, err)
	}
	defer remove()
	p := s.printer(cmd)
	c.Dir, c.Progress = dir, p.Progress
	c.Month = func(m year.Month) {
		p.Note("%s: %s records; shards %s in %d files, %d names, exchange starts in %.0f ms, memory %s, lake %s",
			m.Month, output.Count(m.Records), output.Bytes(m.HotBytes), m.Files, m.Names, m.RestartMS, output.Bytes(m.RSSBytes), output.Bytes(m.LakeBytes))
	}
	r, err := year.Run(cmd.Context(), c)
	if err != nil {
		return err
	}
	if s.format == output.JSON {
		err = p.JSON(r)
	} else {
		rows := [][]string{
			{"lived", fmt.Sprintf("%d trading days, %s records, in %.0f s", r.Days, output.Count(r.Records), r.Seconds)},
			{"accounts", p.Verdict(r.AccountsMatch, "SQL over the lake's trades gives what the exchange says", "DIFFER between the lake's trades and the exchange")},
			{"restored", p.Verdict(r.RestoredIdentical, "new shards and an exchange are identical to the old ones", "DIFFERS from what it was")},
		}
		for _, f := range r.Faults {
			rows = append(rows, []string{"FAILED", f})
		}
		p.Table([]string{"", ""}, rows)
	}
	if err == nil && !r.OK {
		err = program.Exit(program.ExitFailed, errors.New("something has grown, or the lake is not what the exchange was; the report says what"))
	}
	return err
}
