package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/cli/shell"
	"github.com/countinghouse/countinghouse/lake/internal/custody"
	"github.com/countinghouse/countinghouse/lake/reach"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

var errTorn = errors.New("the lake is torn")

type flags struct {
	shards    reach.Shards
	log       program.Log
	lake      string
	clusters  string
	catalog   warehouse.Options
	allowTorn bool
	format    output.Format
	adopt     bool
}

// Command returns the command "lake".
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "lake", Short: "Verify a lake or its copy, or make a copy the live lake",
		Args: program.FlagsOnly, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand((&flags{}).bind(&cobra.Command{
		Use:   "verify --lake DIR|URL [--shards FILE]",
		Short: "Read every record of a lake, and check it",
		Long: "Checks the checksum of every file, that no record is missing or doubled, and prints each stream's chain hash.\n" +
			"In the lake of a user's engine it also computes the derived columns again.\n" +
			"With --shards or --data-dir it compares those with the shards', also for trimmed records. It changes nothing in the lake.",
		Example: "  countinghouse lake verify --lake /backup/lake --shards shards.yaml\n  countinghouse lake verify --clusters clusters.yaml",
	}), (&flags{adopt: true}).bind(&cobra.Command{
		Use:   "adopt --lake DIR|URL [--shards FILE]",
		Short: "Make a copy of a lake the live lake",
		Long: "Verifies a copy, mends what it can, and rewrites its metadata so that an exporter can continue it where it is now. The\n" +
			"original is not touched. Stop whatever writes to the copy first. If the shards still exist, name them: a copy that\n" +
			"lacks records which they have trimmed is then refused, and any other lake that is adopted becomes their backup: the\n" +
			"only one that holds or releases trims. After an interruption, run it again.",
		Example: "  countinghouse lake adopt --lake s3://second-site/exchange",
	}))
	return cmd
}

func (f *flags) bind(cmd *cobra.Command) *cobra.Command {
	cmd.Args, cmd.RunE = program.FlagsOnly, func(cmd *cobra.Command, _ []string) error { return f.run(cmd) }
	f.format = output.Human
	f.shards.Bind(cmd)
	fs := cmd.Flags()
	f.log.Bind(fs)
	fs.StringVar(&f.lake, "lake", "", "`directory or URL` (s3://BUCKET/PREFIX) of the lake or copy")
	reach.BindCatalog(cmd, &f.catalog)
	fs.BoolVar(&f.allowTorn, "allow-torn", false, "accept a copy whose newest commits are incomplete, as far as it is whole")
	fs.VarP(&f.format, "output", "o", `"table" for people, "json" for machines`)
	if !f.adopt {
		fs.StringVar(&f.clusters, "clusters", "", "`file` that lists several clusters, to verify the lake of each against its shards")
		for _, ofOneCluster := range []string{"lake", "shards", "data-dir", "tls-dir", "catalog-namespace"} {
			cmd.MarkFlagsMutuallyExclusive("clusters", ofOneCluster)
		}
	}
	return cmd
}

func (f *flags) run(cmd *cobra.Command) error {
	log, err := f.log.Logger(cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	p := output.New(f.format, cmd.OutOrStdout(), cmd.ErrOrStderr())
	defer p.Done()
	if f.clusters != "" {
		return f.verifyClusters(cmd.Context(), p, log)
	}
	return f.reach(cmd.Context(), p, log, func(r *report) error { return f.print(p, r) })
}

// reach opens the lake and its shards, examines them, and gives the report to show.
func (f *flags) reach(ctx context.Context, p *output.Printer, log *slog.Logger, show func(*report) error) error {
	lake, err := reach.OpenLake(ctx, f.lake, f.catalog)
	if err != nil {
		return err
	}
	if !f.shards.Given() {
		return f.examine(ctx, p, lake, nil, log, show)
	}
	return f.shards.Follow(ctx, log, func(ctx context.Context, c *client.Client) error { return f.examine(ctx, p, lake, c, log, show) })
}

func (f *flags) examine(ctx context.Context, p *output.Printer, lake *warehouse.Lake, c *client.Client, log *slog.Logger, show func(*report) error) (err error) {
	var v verified
	if f.adopt {
		v, err = verifyMended(ctx, p, lake, c, log)
	} else {
		v, err = verifyWhole(ctx, p, lake, c)
	}
	if errors.Is(err, readback.ErrEmpty) {
		return fmt.Errorf("%w: --lake: %w", program.ErrUsage, err)
	}
	if err != nil {
		return withLastResort(err, lake)
	}
	s, r := v.Survey, v.report
	if s.Torn != nil && !f.allowTorn {
		return refuseTorn(ctx, lake, s)
	}
	if !f.adopt { // the records are whole, and an adoption must not wait for more
		if err := r.checkDerived(ctx, s.Lake(), p); err != nil {
			return err
		}
	}
	if r.Copy = s.IsCopy && !f.adopt; s.Torn != nil {
		r.Torn = fmt.Sprintf("%d later records are left out: %v", s.Claimed-s.Through, s.Torn)
	}
	if f.adopt {
		if r.Adopted, err = s.Adopt(ctx, func(table string) { p.Progress("adopting table %s", table) }); err != nil {
			return err
		}
		if err := r.register(ctx, lake, c); err != nil {
			return err
		}
	}
	return errors.Join(show(r), f.checkWhole(r, lake))
}

// checkWhole fails if the live lake of a stopped cluster lacks records. A copy, and the lake of a running cluster, are always behind.
func (f *flags) checkWhole(r *report, lake *warehouse.Lake) error {
	isCopy := r.Copy && !f.shards.Contains(lake) // a lake that has moved with its store is still the backup
	if f.adopt || isCopy || f.shards.DataDir() == "" || *r.Missing == 0 {
		return nil
	}
	return fmt.Errorf("%w: export them with: exporter --once --data-dir %s --lake %s", readback.ErrMissingRecords, shell.Quote(f.shards.DataDir()), shell.Quote(f.lake))
}

// printReach says what a restore from the lake would bring back, and what not.
func (r *report) printReach(p *output.Printer) {
	if r.Sequence != nil {
		p.Line("it reaches up to your engine's transaction %d", *r.Sequence)
	}
	switch {
	case r.Stored == nil:
		p.Line("later records may exist: --shards or --data-dir shows what the lake lacks")
	case *r.Stored > r.GlobalSeq:
		p.Line("missing: records %d to %d are only in the shards", r.GlobalSeq+1, *r.Stored)
	case *r.Stored < r.GlobalSeq:
		p.Line("the shards lack records %d to %d: restore from this lake", *r.Stored+1, r.GlobalSeq)
	default:
		p.Line("it has every record of the shards")
	}
}

// register notes the id of an adopted lake, and makes it the backup of the shards, unless c is nil.
func (r *report) register(ctx context.Context, lake *warehouse.Lake, c *client.Client) error {
	head, err := lake.Head(ctx)
	if r.ID = head.ID; err != nil || c == nil || !slices.ContainsFunc(r.Streams, func(s streamReport) bool { return s.Compared > 0 }) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	if r.Backup, err = (custody.Lake{Client: c, ID: r.ID}).Transfer(ctx, r.GlobalSeq); err != nil {
		return fmt.Errorf("the lake is live, but not the backup yet: adopt it again, with an exporter's or operator's certificate if TLS is on: %w", err)
	}
	return nil
}

func (f *flags) print(p *output.Printer, r *report) error {
	if f.format == output.JSON {
		return p.JSON(r)
	}
	var rows [][]string
	for _, s := range r.Streams {
		rows = append(rows, []string{s.Instrument, output.Count(s.Records), s.Chain, output.Count(s.Compared)})
	}
	p.Table([]string{"stream", "records", "chain hash", "compared with shards"}, rows)
	p.Line("\nverified: %s records, up to number %d of %s", output.Count(r.Records), r.GlobalSeq, r.Time.Format("2006-01-02 15:04:05.000 UTC"))
	r.printReach(p)
	if r.Unfinished > 0 {
		p.Line("%s rows are not finished yet: a running exporter finishes them, and so does \"exporter --once\"", output.Count(r.Unfinished))
	}
	p.Line("lake %s, of history %s, with the end %s", r.ID, r.History.ID(), r.End)
	if r.Checkpoints > 0 {
		p.Line("checkpoints: %d, of cluster %q", r.Checkpoints, r.Cluster)
	}
	if r.Torn != "" {
		p.Line("%s", r.Torn)
	}
	switch {
	case r.Adopted:
		p.Line("%s is now a live lake: copy nothing into it any more", r.Lake)
	case r.Copy:
		p.Line("%s is a copy: it can be queried, restored and adopted", r.Lake)
	case f.adopt:
		p.Line("%s is a live lake already", r.Lake)
	}
	if r.Backup {
		p.Line("it is the backup: no other lake holds or releases trims")
	} else if f.adopt && !f.shards.Given() {
		p.Line("if running shards have another lake as their backup, adopt it with --shards")
	}
	return nil
}
