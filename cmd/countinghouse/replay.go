package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/orderflow"
	"github.com/countinghouse/countinghouse/lab/orderflow/recorded"
	"github.com/countinghouse/countinghouse/lab/orderflow/reproduce"
	"github.com/countinghouse/countinghouse/lab/trial"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// replayFlags are the flags of replay.
type replayFlags struct {
	recordingFlags
	follow bool
	window time.Duration
	keep   string
	noKill bool
}

// replayReport adds to a trial's report how well the exchange reproduced the recorded trades.
type replayReport struct {
	trial.Report
	Expected   int               `json:"expected_trades"`
	Made       int               `json:"made_trades"`
	Reproduced int               `json:"reproduced_trades"`
	Unknown    int               `json:"unknown_orders"` // rows that refer to orders never placed in the files
	Gone       uint64            `json:"gone_orders"`    // events for orders filled or refused here, but not in the recording
	Skipped    int               `json:"skipped_rows"`
	Refused    map[string]uint64 `json:"refused"`
	Missing    []string          `json:"not_reproduced"`
	Late       int               `json:"late_rows"`

	ComparedBooks   int    `json:"compared_books"`
	EqualBooks      int    `json:"equal_books"`
	FirstDifference string `json:"first_different_book,omitempty"`
}

func newReplay(s *settings) *cobra.Command {
	var f replayFlags
	cmd := &cobra.Command{
		Use:   "replay FILE…",
		Short: "Put recorded order flow through an exchange and its storage, as demo does",
		Long: "Each FILE is the order flow of one instrument; several are merged by time. Formats:\n" + recordingFormats + "\n" +
			"With l3, --trades names the file of reported trades that belongs to each FILE.\n" +
			"The clock of the exchange is that of the recording. Recorded flow does not say whose an order is: buyers and\n" +
			"sellers are spread over accounts with ample money.\n" +
			"At the end it reports how many of the recorded trades the exchange made, with the same price and volume.",
		Example: "  countinghouse replay orders.csv.gz --trades trades.csv\n  countinghouse replay mbo.csv.gz --book mbp.csv.gz",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.check(args); err != nil {
				return program.Exit(program.ExitUsage, err)
			}
			return s.replay(cmd, f, args)
		},
	}
	f.add(cmd.Flags(), 0)
	cmd.Flags().StringSliceVar(&f.Trades, "trades", nil, "l3: `files` of reported trades, one for each FILE")
	cmd.Flags().BoolVar(&f.follow, "follow", false, "l3: where the recording shows a fill that the exchange did not make, take the lots off the book")
	cmd.Flags().DurationVar(&f.window, "window", 2*time.Second, "how far apart a recorded trade and the exchange's may be")
	cmd.Flags().StringVar(&f.keep, "data-dir", "", "keep all data in this `directory`, which must be empty (default: a temporary one that is removed)")
	cmd.Flags().BoolVar(&f.noKill, "no-kill", false, "leave the storage leader alone")
	return cmd
}

func (f *replayFlags) check(files []string) error {
	if err := f.recordingFlags.check(files); err != nil {
		return err
	}
	switch {
	case len(f.Trades) > 0 && (f.Format != recorded.L3 || len(f.Trades) != len(files)):
		return fmt.Errorf("--trades: goes with --format l3, one file for each of the %d FILEs", len(files))
	case f.window < 0:
		return fmt.Errorf("--window %v: use 0, for the same instant, or more", f.window)
	}
	return nil
}

func (s *settings) replay(cmd *cobra.Command, f replayFlags, files []string) error {
	p := s.printer(cmd)
	recording, err := recorded.Read(f.Options, files, func(file string) { p.Progress("reading %s", file) })
	if err != nil {
		return program.Exit(program.ExitUsage, err)
	}
	noteRecording(p, recording)
	flow, err := recording.Play(accountsPerSide)
	if err != nil {
		return program.Exit(program.ExitUsage, err)
	}
	defer flow.Close()
	flow.Follow, flow.Speed = f.follow, f.speed
	set := recording.Set()
	names := set.Names()
	r := replayReport{Missing: []string{}, Refused: map[string]uint64{}}
	r.Report, err = runTrial(cmd.Context(), p, trial.Config{
		Cluster: "replay", Instruments: set, Flow: replayFlow{flow, recording.Events}, Clock: flow.Clock,
		Shards: localcluster.Spread(names, min(2, len(names)), 3), KillLeader: !f.noKill,
		Inspect: func(ctx context.Context, c *client.Client) error { return r.compare(ctx, c, recording, f.window) },
	}, f.keep)
	if err != nil {
		return err
	}
	r.Gone = flow.Gone
	r.ComparedBooks, r.EqualBooks, r.FirstDifference = flow.Books.Compared, flow.Books.Equal, flow.Books.FirstDifference
	for reason, n := range flow.Refused {
		r.Refused[reason.String()] = n
	}
	verdict := r.judge()
	if s.format == output.JSON {
		err = p.JSON(&r)
	} else {
		printReport(p, &r.Report)
		printReproduced(p, &r)
	}
	return cmp.Or(err, verdict)
}

// noteRecording tells the user how the files were read.
func noteRecording(p *output.Printer, r *recorded.Recording) {
	for _, in := range r.Instruments {
		p.Note("%s", in.Summary)
	}
	for _, note := range r.Notes {
		p.Note("%s", note)
	}
}

// judge returns an error if the replay has failed. One that stored no order has proved nothing, and fails too.
func (r *replayReport) judge() error {
	if !r.OK || r.Accepted > 0 {
		return verdictOf(nil, &r.Report)
	}
	err := errors.New("the exchange accepted none of the orders")
	r.OK, r.Findings = false, append(r.Findings, err.Error())
	return program.Exit(program.ExitFailed, err)
}

// compare compares the stored trades with the recorded ones.
func (r *replayReport) compare(ctx context.Context, c *client.Client, recording *recorded.Recording, window time.Duration) error {
	for _, in := range recording.Instruments {
		var made []orderflow.Trade
		err := c.Scan(ctx, in.Terms.Symbol, client.Range{}, client.Replica{}, func(rs []record.Record) error {
			for i := range rs {
				if rs[i].Type == record.TypeTradeExecuted {
					t := rs[i].TradeExecuted()
					made = append(made, orderflow.Trade{Time: t.Time, Price: t.Price, Volume: t.Volume, ID: t.TradeID})
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		result := reproduce.Compare(in.Expected, made, window)
		r.Expected += result.Expected
		r.Made += result.Made
		r.Reproduced += result.Reproduced
		r.Skipped += in.Skipped
		r.Unknown += in.Unknown
		r.Late += in.Late
		for _, m := range result.Missing {
			r.Missing = append(r.Missing, fmt.Sprintf("%s %s %v", in.Terms.Name(), time.Unix(0, m.Trade.Time).UTC().Format("15:04:05.000"), m))
		}
	}
	return nil
}

// missingMax bounds the trades that the table lists; -o json has all.
const missingMax = 10

func printReproduced(p *output.Printer, r *replayReport) {
	p.Line("\nrecorded trades: %s; of these the exchange made %s with the same price and volume (it made %s in all)",
		output.Count(r.Expected), output.Count(r.Reproduced), output.Count(r.Made))
	p.Line("rows about orders that the files do not enter: %s; events about orders that are gone already: %s; rows skipped for their type: %s",
		output.Count(r.Unknown), output.Count(r.Gone), output.Count(r.Skipped))
	if r.Late > 0 {
		p.Line("rows that got the later time of a row above them: %s", output.Count(r.Late))
	}
	if r.ComparedBooks > 0 {
		p.Line("recorded books: %s; the exchange's book was equal to %s", output.Count(r.ComparedBooks), output.Count(r.EqualBooks))
	}
	if r.FirstDifference != "" {
		p.Line("  first difference: %s", r.FirstDifference)
	}
	for reason, n := range r.Refused {
		p.Line("refused for %s: %s", reason, output.Count(n))
	}
	for i, m := range r.Missing {
		if i == missingMax {
			p.Line("  … and %d more; -o json lists all", len(r.Missing)-missingMax)
			break
		}
		p.Line("  not made: %s", m)
	}
}
