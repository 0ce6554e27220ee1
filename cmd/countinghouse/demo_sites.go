package main

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/twosites"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// sitePhases is how many times the demo of two sites trades undisturbed.
const sitePhases = 3

func (s *settings) demoSites(cmd *cobra.Command, f demoFlags) error {
	set, err := order.DefaultSet()
	if err != nil {
		return err
	}
	dir, remove, err := localcluster.EmptyDir(f.keep)
	if err != nil {
		return program.Exit(program.ExitUsage, err)
	}
	defer remove()
	o := twosites.Options{Options: localcluster.Options{Cluster: "demo", Dir: dir, Args: trialNodeArgs, Shards: localcluster.Spread(set.Names(), f.shards, f.replicas)}}
	if o.Command, err = localcluster.OwnCommand("node"); err != nil {
		return err
	}
	if o.Exchange, err = localcluster.OwnCommand("exchange"); err != nil {
		return err
	}
	p := s.printer(cmd)
	p.Note("starting two sites, each with %d shards and a pair of exchanges", f.shards)
	rig, err := twosites.Start(cmd.Context(), o)
	if err != nil {
		return err
	}
	defer rig.Close()
	r, err := rig.Try(cmd.Context(), time.Duration(f.seconds*float64(time.Second))/sitePhases, p.Note)
	if err != nil {
		return err
	}
	if s.format == output.JSON {
		err = p.JSON(map[string]any{"ok": r.OK(), "second_site": r})
	} else {
		printSites(p, &r)
	}
	if err == nil && !r.OK() {
		return program.Exit(program.ExitFailed, errors.New("the sites do not hold what the clients were told"))
	}
	return err
}

func printSites(p *output.Printer, r *twosites.Report) {
	p.Line("")
	p.Line("%s orders were answered, and %s stored twice", output.Count(r.Answered), verdictCount(p, r.Doubled))
	p.Line("the switch lost %s of them; orders paused for %.1f s", verdictCount(p, r.LostInSwitch), r.SwitchPauseMS/1000)
	p.Line("the killed site took %s with it, %s of them answered as durable; orders paused for %.1f s",
		output.Count(r.LostWithSite), output.Count(r.DurableLost), r.PromotionPauseMS/1000)
	p.Line("when it came back, it listed and kept %s of those, and became a replica with %s books and accounts",
		p.Verdict(r.DurableKept == r.DurableLost, "all", "only "+output.Count(r.DurableKept)), p.Verdict(r.InStep, "the same", "OTHER"))
	p.Line("\n%s", p.Verdict(r.OK(), "OK", "FAILED"))
}
