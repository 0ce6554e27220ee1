package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/playground"
	"github.com/countinghouse/countinghouse/lab/trial"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// trialNodeArgs suit storage nodes that share a small machine: a short heartbeat timeout, and small log segments.
var trialNodeArgs = []string{"--heartbeat-timeout", "500ms", "--segment-bytes", "16777216"}

// demoFlags are the flags of demo.
type demoFlags struct {
	seed       uint64
	seconds    float64
	rate       float64
	accounts   int
	shards     int
	replicas   int
	keep       string
	noKill     bool
	watch      bool
	secondSite bool
}

func newDemo(s *settings) *cobra.Command {
	var f demoFlags
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Trade on one machine while a storage leader, a whole shard and an exchange are killed, and prove that nothing was lost",
		Long: "Starts 2 shards of 3 storage nodes as processes on loopback and an exchange with IF2501, IC2501 and\n" +
			"IH2501 in this process, and puts seeded order flow through it. Half-way it kills the leader of the first\n" +
			"shard with SIGKILL, and starts it again later. Then two exchanges go on as processes. It kills all members of\n" +
			"the traded instrument's shard, and then the exchange that takes orders: durable orders must go on, and the shard\n" +
			"must catch up. It flips a bit in a leader's table: a read must return the right record, and the member must\n" +
			"repair itself. At the end it reads everything back from every replica, compares the replicas byte by\n" +
			"byte, rebuilds the exchange from the store, and compares books and accounts. A page shows it all.\n" +
			"It exits with 1 if anything was lost, doubled or differs.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.check(); err != nil {
				return program.Exit(program.ExitUsage, err)
			}
			if !cmd.Flags().Changed("seed") {
				f.seed = rand.Uint64()
			}
			if f.secondSite {
				return s.demoSites(cmd, f)
			}
			return s.demo(cmd, f)
		},
	}
	cmd.Flags().Uint64Var(&f.seed, "seed", 0, "`number` from which the order flow is drawn (default: a random one, which is printed)")
	cmd.Flags().Float64Var(&f.seconds, "seconds", 20, "duration of trading")
	cmd.Flags().Float64Var(&f.rate, "rate", 10_000, "average requests per second; they come in bursts")
	cmd.Flags().IntVar(&f.accounts, "accounts", 300, "`number` of accounts that trade")
	cmd.Flags().IntVar(&f.shards, "shards-count", 2, "`number` of shards")
	cmd.Flags().IntVar(&f.replicas, "replicas", 3, "storage nodes in each shard: 1, 3, 5 or 7")
	cmd.Flags().StringVar(&f.keep, "data-dir", "", "keep all data in this `directory`, which must be empty (default: a temporary one that is removed)")
	cmd.Flags().BoolVar(&f.noKill, "no-kill", false, "kill and damage nothing")
	cmd.Flags().BoolVar(&f.watch, "watch", false, "afterwards go on trading, with a page that shows it, until Ctrl-C")
	cmd.Flags().BoolVar(&f.secondSite, "second-site", false, "instead, run two sites 50 ms apart: switch under load, kill a site, promote the other, and bring the first back")
	return cmd
}

func (f *demoFlags) check() error {
	switch {
	case !(f.seconds > 0) || f.seconds > 3600:
		return fmt.Errorf("--seconds %g: use more than 0 and at most 3600", f.seconds)
	case !(f.rate > 0) || f.rate > 1e6:
		return fmt.Errorf("--rate %g: use more than 0 and at most 1000000", f.rate)
	case f.accounts < 2 || f.accounts > 100_000:
		return fmt.Errorf("--accounts %d: use 2 to 100000", f.accounts)
	case f.shards < 1 || f.shards > 3:
		return fmt.Errorf("--shards-count %d: use 1 to 3, the number of instruments", f.shards)
	case f.replicas != 1 && f.replicas != 3 && f.replicas != 5 && f.replicas != 7:
		return fmt.Errorf("--replicas %d: use 1, 3, 5 or 7", f.replicas)
	case f.secondSite && (f.noKill || f.watch):
		return errors.New("--second-site: cannot be combined with --no-kill or --watch")
	case f.replicas == 1 && !f.noKill && !f.secondSite:
		return errors.New("--replicas 1: a shard of one node does not survive the kill; add --no-kill")
	}
	return nil
}

func (s *settings) demo(cmd *cobra.Command, f demoFlags) error {
	set, err := order.DefaultSet()
	if err != nil {
		return err
	}
	flow, err := newSyntheticFlow(set, f.seed, uint64(f.seconds*f.rate), f.rate, f.accounts)
	if err != nil {
		return program.Exit(program.ExitUsage, err)
	}
	p := s.printer(cmd)
	config := trial.Config{
		Seed: f.seed, Cluster: "demo", Instruments: set, Flow: flow,
		Shards: localcluster.Spread(set.Names(), f.shards, f.replicas), KillLeader: !f.noKill, FlipBit: !f.noKill,
	}
	if f.watch {
		dir, remove, err := localcluster.EmptyDir(f.keep)
		if err != nil {
			return program.Exit(program.ExitUsage, err)
		}
		defer remove()
		f.keep = dir
	}
	if config.Gateway, err = localcluster.OwnCommand("gateway"); err != nil {
		return err
	}
	if !f.noKill {
		if config.Exchange, err = localcluster.OwnCommand("exchange"); err != nil {
			return err
		}
	}
	report, err := runTrial(cmd.Context(), p, config, f.keep)
	if err != nil {
		return err
	}
	if s.format == output.JSON {
		err = p.JSON(report)
	} else {
		printReport(p, &report)
	}
	if err = verdictOf(err, &report); err != nil || !f.watch {
		return err
	}
	return s.play(cmd, playground.Config{
		Dir: f.keep, Cluster: config.Cluster, Shards: config.Shards, Instruments: set, Rate: playgroundRate,
	})
}

// runTrial runs a trial in keep, or in a temporary directory.
func runTrial(ctx context.Context, p *output.Printer, c trial.Config, keep string) (trial.Report, error) {
	p.Note("seed %d", c.Seed)
	var err error
	if c.NodeCommand, err = localcluster.OwnCommand("node"); err != nil {
		return trial.Report{}, err
	}
	dir, remove, err := localcluster.EmptyDir(keep)
	if err != nil {
		return trial.Report{}, program.Exit(program.ExitUsage, err)
	}
	defer remove()
	c.Dir, c.NodeArgs, c.Progress, c.Note = dir, trialNodeArgs, p.Progress, p.Note
	if c.Delivery, err = subscriber.Preset("default"); err != nil {
		return trial.Report{}, err
	}
	report, err := trial.Run(ctx, c)
	if err != nil {
		err = fmt.Errorf("seed %d: %w", c.Seed, err)
	}
	if keep != "" {
		p.Note("data in %s; shard map %s", keep, filepath.Join(keep, localcluster.MapFile))
	}
	return report, err
}

// verdictOf returns err, or an error if the report is not OK.
func verdictOf(err error, r *trial.Report) error {
	if err == nil && !r.OK {
		return program.Exit(program.ExitFailed, fmt.Errorf("seed %d: the stored records are not what was published", r.Seed))
	}
	return err
}

func printReport(p *output.Printer, r *trial.Report) {
	n := r.Notifications
	p.Line("")
	p.Table([]string{"", ""}, [][]string{
		{"trading", fmt.Sprintf("%s orders (%s accepted), %s cancels and amends, %s trades", output.Count(r.Orders), output.Count(r.Accepted), output.Count(r.Changes), output.Count(r.Trades))},
		{"notifications", fmt.Sprintf("%s received, %s persisted in %s batches", output.Count(n.Received), output.Count(n.Persisted), output.Count(r.Batches))},
		{"lost", verdictCount(p, n.Lost)},
		{"duplicated", verdictCount(p, n.Duplicated)},
		{"replicas", p.Verdict(r.Identical, fmt.Sprintf("identical (%s of %d nodes compared byte by byte)", output.Bytes(r.BytesCompared), r.Replicas), "DIFFER")},
		{"rebuilt exchange", p.Verdict(r.Rebuilt, fmt.Sprintf("identical to the one that ran (books, accounts, positions; %.0f ms)", r.RebuildMS), "DIFFERS")},
		{"greatest lag", output.Count(r.LagMax) + " records behind the exchange"},
	})
	if r.Killed != "" {
		p.Line("%s was killed; everything published by then was on a quorum again after %.0f ms", r.Killed, r.FailoverMS)
	}
	if r.Report != nil {
		p.Line("an exchange was killed; a second one took orders after %.0f ms", r.TakeoverMS)
		if o := r.Outage; o != nil {
			p.Line("all of %s was down meanwhile, for %.1f s: %s orders for its %s were answered as durable; it caught up in %.0f ms",
				o.Shard, o.DownMS/1000, output.Count(o.Durable), o.Instrument, o.CatchUpMS)
		}
		p.Line("orders lost with the exchange: %s of %s that were answered as durable, %s of %s others",
			verdictCount(p, r.DurableLost), output.Count(r.Durable), output.Count(r.Lost), output.Count(r.Others))
	}
	if f := r.Flip; f != nil {
		p.Line("a bit was flipped on the disk of %s; a read returned the right record, and the file was repaired after %.0f ms", f.Member, f.RepairMS)
	}
	p.Line("\norder latency, from call to return in this process")
	p.Table([]string{"", "requests", "p50", "p99", "p99.9", "max"}, [][]string{
		latencyRow("before and after", r.LatencyCalm), latencyRow("during the failover", r.LatencyFailed),
	})
	for _, f := range r.Findings {
		p.Line("%s %s", p.Bad("found:"), f)
	}
	p.Line("\n%s  seed %d, %.1f s", p.Verdict(r.OK, "OK: nothing lost, nothing doubled", "FAILED"), r.Seed, r.Seconds)
}

func latencyRow(name string, l trial.Latency) []string {
	return []string{name, output.Count(l.Count), output.Nanos(l.P50), output.Nanos(l.P99), output.Nanos(l.P999), output.Nanos(l.Max)}
}

func verdictCount(p *output.Printer, n uint64) string {
	return p.Verdict(n == 0, "0", output.Count(n))
}
