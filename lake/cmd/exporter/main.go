// Command exporter copies an exchange's records from the shards to the lake.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/localuser"
	"github.com/countinghouse/countinghouse/internal/system/wallclock"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/internal/backup"
	"github.com/countinghouse/countinghouse/lake/internal/space"
	"github.com/countinghouse/countinghouse/lake/reach"
	restorecommand "github.com/countinghouse/countinghouse/lake/restore/command"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/trim"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/version"
)

func main() {
	boundGarbage()
	os.Exit(program.Run(context.Background(), newCommand(), os.Args[1:], os.Stdout, os.Stderr))
}

// trimGrace gives a starting exchange time to read the records between two checkpoints of the
// lake.
const trimGrace = 5 * time.Minute

// quickCheckFilesMax is how many files can be checked while "up" stops. A running exporter checks any number.
const quickCheckFilesMax = 50_000

// keepSnapshotsMax is a century.
const keepSnapshotsMax = 100 * 365 * 24 * time.Hour

type flags struct {
	shards        reach.Shards
	log           program.Log
	lake          string
	catalog       warehouse.Options
	once          bool
	onlyRecords   bool
	scrub         bool
	format        output.Format
	interval      time.Duration
	keep          time.Duration
	keepSnapshots time.Duration
	metrics       reach.Metrics
	catalogListen string
	catalogToken  string
	keepHot       time.Duration
	checkpoints   string
	insecure      program.Insecure
	users         localuser.Users
}

func newCommand() *cobra.Command {
	f := flags{format: output.Human}
	cmd := &cobra.Command{
		Use:   "exporter --shards FILE --lake DIR|URL",
		Short: "Export an exchange's records from the shards to an Iceberg lake",
		Long: "Continuously copies every record of the shards to Apache Iceberg tables, exactly once; with --once, only\n" +
			"the current records. It can be killed at any time, and several may run: one is active, the others stand by.\n" +
			"On SIGTERM or Ctrl-C it first exports the rest, for up to 20 s.\n\n" +
			"The lake is a directory or s3://BUCKET/PREFIX. For S3 it reads the usual variables: AWS_ACCESS_KEY_ID,\n" +
			"AWS_SECRET_ACCESS_KEY, AWS_REGION, and AWS_ENDPOINT_URL for storage that is not Amazon's.",
		Example: "  exporter --shards shards.yaml --lake /data/lake --once\n" +
			"  exporter --shards shards.yaml --lake s3://lakes/exchange",
		Version: version.String(), Args: program.FlagsOnly,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	cmd.CompletionOptions.HiddenDefaultCmd = true
	cmd.AddCommand(restorecommand.New(), backup.Command(), newCatalogCommand())
	f.shards.Bind(cmd)
	f.log.Bind(cmd.Flags())
	f.metrics.Bind(cmd)
	fs := cmd.Flags()
	fs.StringVar(&f.lake, "lake", "", "`directory or URL` (s3://BUCKET/PREFIX) of the lake, which is created if missing")
	reach.BindCatalog(cmd, &f.catalog)
	fs.BoolVar(&f.once, "once", false, "export what the shards hold now, finish the lake's rows, and end; without shards, only check and finish the rows")
	fs.BoolVar(&f.onlyRecords, "only-records", false, "with --once: leave older rows unfinished, as \"up\" does when it stops")
	fs.BoolVar(&f.scrub, "scrub", false, "read all files of the lake at the scrub's rate, mend what is damaged, and end; without shards, only what the lake itself can mend")
	fs.VarP(&f.format, "output", "o", "with --once: \"table\" for people, \"json\" for machines")
	fs.DurationVar(&f.interval, "interval", 3*time.Second, "`time` between two commits while records come")
	fs.DurationVar(&f.keep, "keep-files", time.Hour, "`time` to keep unreferenced files for running queries; they stay at least 10m")
	fs.DurationVar(&f.keepSnapshots, "keep-snapshots", 5*time.Minute, "`time` for which other engines can query earlier states of the tables, such as 24h; beyond 500 snapshots a table, the older ones are thinned out")
	f.bindCatalogServer(cmd)
	fs.DurationVar(&f.keepHot, "keep-hot", 0, "trim records from the shards after this `time`, such as 168h, once they are verified in the lake (default: never)")
	fs.StringVar(&f.checkpoints, "checkpoint-listen", "", "`host:port` where exchanges ask whether the lake is empty, and fetch trimmed records or the checkpoint that replaces them, and where lookups find trimmed records (default: none)")
	return cmd
}

func (f *flags) check() error {
	switch {
	case f.interval <= 0:
		return fmt.Errorf("%w: --interval: %v: use more than 0, such as 3s", program.ErrUsage, f.interval)
	case f.keep < time.Minute:
		return fmt.Errorf("%w: --keep-files: %v: use at least 1m: queries need their files", program.ErrUsage, f.keep)
	case f.keepSnapshots < time.Minute || f.keepSnapshots > keepSnapshotsMax:
		return fmt.Errorf("%w: --keep-snapshots: %v: use 1m to %v", program.ErrUsage, f.keepSnapshots, keepSnapshotsMax)
	case f.keepHot != 0 && f.keepHot < time.Second:
		return fmt.Errorf("%w: --keep-hot: %v: use at least 1s, preferably days: trimmed records can be read only from the lake", program.ErrUsage, f.keepHot)
	case f.scrub && (f.once || f.keepHot != 0):
		return fmt.Errorf("%w: --scrub: cannot be combined with --once or --keep-hot", program.ErrUsage)
	case f.keepHot != 0 && f.once:
		return fmt.Errorf("%w: --keep-hot: cannot be combined with --once", program.ErrUsage)
	case f.catalogToken != "" && f.catalogListen == "":
		return fmt.Errorf("%w: --catalog-listen-token-file: needs --catalog-listen", program.ErrUsage)
	case f.format == output.JSON && !f.once:
		return fmt.Errorf("%w: --output: needs --once", program.ErrUsage)
	}
	if _, err := warehouse.Location(f.lake); err != nil {
		return fmt.Errorf("%w: --lake: %w", program.ErrUsage, err)
	}
	return f.checkExposure()
}

func (f *flags) run(cmd *cobra.Command) error {
	if err := f.check(); err != nil {
		return err
	}
	log, err := f.log.Logger(cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	ctx := cmd.Context()
	go wallclock.Watch(ctx, log)
	lake, err := reach.OpenLake(ctx, f.lake, f.catalog)
	if err != nil {
		return f.reported(ctx, log, err)
	}
	if f.scrub {
		return f.scrubOnce(ctx, lake, log)
	}
	if f.once && !f.shards.Given() {
		return f.finishEnded(ctx, cmd, lake, log)
	}
	if err := f.prepare(ctx, lake, log); err != nil {
		return f.reported(ctx, log, err)
	}
	catalog, err := f.serveCatalog(lake, log)
	if err != nil {
		return err
	}
	if catalog != nil {
		defer catalog.Close()
	}
	certificates, err := f.shards.Certificates(log)
	if err != nil {
		return err
	}
	if certificates != nil {
		go certificates.Run(ctx)
		f.metrics.MustRegister(certificates)
	}
	stopCheckpoints, err := f.serveCheckpoints(lake, certificates, log)
	if err != nil {
		return err
	}
	defer stopCheckpoints()
	f.metrics.MustRegister(space.Collector(lake.Root()))
	stop, err := f.metrics.Serve(log) // start last: once the probes answer, the exporter counts as ready
	if err != nil {
		return err
	}
	defer stop()
	return f.shards.Follow(ctx, log, func(ctx context.Context, c *client.Client) error {
		x := f.newExporter(c, lake, log)
		if f.once {
			return f.exportOnce(ctx, cmd, x)
		}
		f.metrics.MustRegister(x.Collector())
		defer f.metrics.Unregister(x.Collector())
		log.Info("exporting", "lake", lake.Root())
		if f.keepHot != 0 {
			t := trim.New(trim.Config{Client: c, Lake: lake, KeepHot: f.keepHot, Grace: min(trimGrace, f.keepHot/10), ForeignOnly: f.checkpoints == "", Idle: x.IsStandby, Damage: x.Damage, Log: log})
			if err := t.CheckEngine(ctx); err != nil {
				return fmt.Errorf("%w: %w", program.ErrUsage, err)
			}
			f.metrics.MustRegister(t.Collector())
			defer f.metrics.Unregister(t.Collector())
			var beside sync.WaitGroup
			defer beside.Wait()
			beside.Go(func() { t.Run(ctx) })
		}
		x.Run(ctx)
		return x.Finish(ctx)
	})
}

// newExporter takes nil for a lake without shards.
func (f *flags) newExporter(c *client.Client, lake *warehouse.Lake, log *slog.Logger) *export.Exporter {
	return export.New(export.Config{
		Client: c, Lake: lake, Interval: f.interval, Keep: f.keep, KeepSnapshots: f.keepSnapshots, Log: log,
		Checkpoints: trim.Checkpoints{Client: c, Lake: lake, Log: log},
	})
}

func (f *flags) scrubOnce(ctx context.Context, lake *warehouse.Lake, log *slog.Logger) error {
	if state, err := lake.State(ctx); err == nil && state.ID == "" && len(state.Ahead) == 0 {
		return fmt.Errorf("%w: --lake: %s has no lake", program.ErrUsage, lake.Root())
	}
	lake, err := lake.Repairable(ctx)
	if err != nil {
		return err
	}
	if !f.shards.Given() {
		return f.newExporter(nil, lake, log).Scrub(ctx)
	}
	return f.shards.Follow(ctx, log, func(ctx context.Context, c *client.Client) error {
		x := f.newExporter(c, lake, log)
		damage := x.Scrub(ctx)
		if lake.IsRedirected() { // a copy takes no records
			return damage
		}
		_, err := x.Once(ctx) // a repair may have set the lake back by a commit, and leaves its rows unfinished
		return cmp.Or(damage, err)
	})
}

// checkWritable refuses a copy, and a directory without rights. Storage that is away passes, because the export checks again.
func checkWritable(ctx context.Context, lake *warehouse.Lake) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if err := lake.CheckLive(ctx); errors.Is(err, warehouse.ErrMoved) {
		return fmt.Errorf("%w: --lake: %w", program.ErrUsage, err)
	}
	if err := lake.MakeRoot(); err != nil {
		return fmt.Errorf("%w: --lake: %w: name a directory where this user may create files", program.ErrUsage, err)
	}
	return nil
}

// result is what --once prints.
type result struct {
	Lake    string       `json:"lake"`
	Through uint64       `json:"through"`
	Seconds float64      `json:"seconds"`
	Tables  []tableState `json:"tables"`
}

type tableState struct {
	Name  string `json:"name"`
	Rows  int64  `json:"rows"`
	Files int    `json:"files"`
	Bytes int64  `json:"bytes"`
}

func (f *flags) exportOnce(ctx context.Context, cmd *cobra.Command, x *export.Exporter) error {
	began := time.Now()
	var damage error
	if !f.onlyRecords {
		damage = x.Mend(ctx)
	}
	through, err := x.Export(ctx)
	if err != nil {
		return errors.Join(err, damage)
	}
	if !f.onlyRecords {
		err = x.FinishRows(ctx)
	}
	return errors.Join(err, cmp.Or(f.report(ctx, cmd, x, through, began), damage))
}

// finishEnded finishes the rows of a lake whose shards are gone.
func (f *flags) finishEnded(ctx context.Context, cmd *cobra.Command, lake *warehouse.Lake, log *slog.Logger) error {
	began := time.Now()
	if err := lake.CheckLive(ctx); err != nil {
		return fmt.Errorf("%w: --lake: %w", program.ErrUsage, err)
	}
	through, err := lake.Complete(ctx)
	if err != nil {
		return err
	}
	if through == 0 {
		return fmt.Errorf("%w: --shards: is required: name the shard map's file", program.ErrUsage)
	}
	log.Warn("without --shards or --data-dir nothing is exported: the lake's rows are only checked and finished")
	x := f.newExporter(nil, lake, log)
	return errors.Join(x.RepairRows(ctx), f.report(ctx, cmd, x, through, began))
}

func (f *flags) report(ctx context.Context, cmd *cobra.Command, x *export.Exporter, through uint64, began time.Time) error {
	r := result{Lake: x.Lake.Root(), Through: through, Seconds: time.Since(began).Seconds()}
	files := 0
	for _, t := range tables.All {
		loaded, err := x.Lake.Table(ctx, t)
		if err != nil {
			return err
		}
		state := tableState{Name: t.Name}
		if state.Files, state.Rows, state.Bytes, err = warehouse.Size(ctx, loaded); err != nil {
			return err
		}
		r.Tables, files = append(r.Tables, state), files+state.Files
	}
	err := f.print(cmd, &r)
	if f.onlyRecords && files > quickCheckFilesMax {
		return err
	}
	return errors.Join(err, x.Check(ctx))
}
