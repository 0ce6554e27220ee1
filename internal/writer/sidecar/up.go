package sidecar

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/internal/writer"
	foreign "github.com/countinghouse/countinghouse/internal/writer/engine"
)

// up is a sidecar with an embedded node for each engine, and the lake's programs beside it.
type up struct {
	localEngine   // in --dir itself; the others start from a copy of its flags
	engineFlags   []string
	given         []engineTerms // parsed from engineFlags
	rootEngine    string        // the name of the engine in --dir itself, if enrol has found one
	host          string        // of the addresses that no flag gives
	pg, metricsAt string
	monitor       monitor
	ports         ports.Set
}

// Up returns the command "up".
func Up(format *output.Format) *cobra.Command {
	var u up
	cmd := &cobra.Command{
		Use:   "up --dir DIR [--engine NAME]...",
		Short: "Run the whole storage on this machine: publishing, the feed, the lake and SQL",
		Long: "Run the whole storage on this machine: publishing, the feed, the lake and SQL.\n\n" +
			"It prints commands that publish, follow and query, and runs until Ctrl-C. The next start goes on from there.\n" +
			"DIR/lake is the backup. A stop completes it, and a start that finds only the lake restores from it.\n" +
			"It listens on loopback, and takes a free port if a default one is in use. In a container, give --host 0.0.0.0 --insecure.\n\n" +
			"Each --engine gets its own cluster and lake in DIR/NAME, and DIR/clusters.yaml lists them. All share the ports: a request\n" +
			"names its engine, and feed and SQL cover every cluster of the list. Later starts run them all, named or not. To add an\n" +
			"engine while the others trade, give this command in a second terminal.",
		Example: "  countinghouse up --dir data\n  countinghouse up --dir venue --engine spot,currency=USDT --engine futures,instrument=IF2501=0.2",
		Args:    program.FlagsOnly,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			u.stderr = cmd.ErrOrStderr()
			if u.Log, err = u.log.Logger(u.stderr); err != nil {
				return err
			}
			if err := u.check(); err != nil {
				return usage(err)
			}
			if err := u.checkAddresses(cmd.Flags()); err != nil {
				return usage(err)
			}
			if err := foreign.CheckNotRetired(u.Dir); err != nil {
				return err
			}
			defer u.ports.Release()
			p := output.New(*format, cmd.OutOrStdout(), u.stderr)
			alone, err := u.isAlone(cmd.Context(), p)
			if err != nil {
				return err
			}
			if alone {
				return u.runAlone(cmd, p)
			}
			return u.runVenue(cmd, p)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&u.Dir, "dir", "", "`directory` for all records and the lake; it is created if it is missing")
	fs.StringSliceVar(&u.engineFlags, "engine", nil, "an engine to run, as `NAME`, or with terms of its own as NAME,currency=USDT,minor-unit=0.0001,instrument=ABC=0.01; may be repeated")
	u.bindTerms(fs)
	program.Once(fs, "currency", "minor-unit") // one after each --engine would give all engines the last, for good
	u.bindAddresses(fs)
	fs.DurationVar(&u.keepHot, "keep-hot", 0, "trim records from the store after this `time`, such as 168h; the lake then has their only copy (default: never)")
	u.log.Bind(fs)
	fs.Lookup("log-level").DefValue, u.log.Level = "warn", "warn"
	return cmd
}

func usage(err error) error { return fmt.Errorf("%w: %w", program.ErrUsage, err) }

func (u *up) check() (err error) {
	if u.Dir == "" {
		return errors.New("--dir: name a directory for the records")
	}
	if u.keepHot != 0 && u.keepHot < time.Second {
		return fmt.Errorf("--keep-hot %v: use at least 1s, preferably days: trimmed records can be read only from the lake", u.keepHot)
	}
	u.given, err = parseEngines(u.engineFlags)
	return err
}

// runAlone serves the engine in --dir itself, without a list of clusters.
func (u *up) runAlone(cmd *cobra.Command, p *output.Printer) error {
	release, err := u.claimPorts(cmd.Flags())
	if err != nil {
		return err
	}
	defer release()
	if len(u.given) > 0 {
		u.given[0].applyTo(&u.flags)
	}
	if err := u.complete(); err != nil {
		return usage(err)
	}
	if err := u.restore(cmd.Context(), p); err != nil {
		return err
	}
	u.noteUnlisted(p, nil)
	u.beside = func(ctx context.Context, r ready, w *writer.Writer) error { return u.serveLake(ctx, p, r, w) }
	err = u.run(cmd.Context(), p)
	return errors.Join(err, u.exportRest(p))
}

// serveLake runs the lake's programs until ctx ends.
func (u *up) serveLake(ctx context.Context, p *output.Printer, r ready, w *writer.Writer) error {
	steps, source := firstSteps{ready: r}, []string{"--shards", r.Shards}
	var running sync.WaitGroup
	defer running.Wait()
	if err := u.startExporter(ctx, &running, r.Shards); err != nil {
		steps.lacks("lake", err)
	} else {
		steps.Lake, source = u.lake(), append(source, "--lake", u.lake())
	}
	u.monitor.watch(func() []part { return engineParts(rootCluster, "", w, u.exporterAt) })
	return u.serveSQL(ctx, p, steps, source...)
}

// serveSQL runs the SQL server until ctx ends. It prints the first steps once that answers, or has failed.
func (u *up) serveSQL(ctx context.Context, p *output.Printer, steps firstSteps, source ...string) error {
	var running sync.WaitGroup
	defer running.Wait()
	server, err := u.sqlServer(source)
	if err == nil {
		running.Go(func() { server.keep(ctx) })
		err = server.awaitListener(ctx, reachable(u.pg))
	}
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		steps.lacks("SQL", err)
	} else {
		steps.SQL = "postgresql://reader@" + reachable(u.pg) + "/countinghouse"
	}
	steps.GRPC, steps.HTTP, steps.Metrics = reachable(steps.GRPC), reachable(steps.HTTP), reachable(u.metricsAt)
	steps.Open, steps.trims = u.openAddresses(), u.keepHot != 0
	u.monitor.isServing.Store(true)
	defer u.monitor.isServing.Store(false)
	if err := steps.print(p); err != nil {
		return err
	}
	<-ctx.Done()
	p.Note("Stopping. The backup is not whole until a line says that the lake has all records.") // a supervisor may not wait for that
	return nil
}

func (u *up) sqlServer(source []string) (*child, error) {
	args := append(source, "--pg-listen", u.pg)
	if !isLoopback(u.pg) {
		args = append(args, "--insecure")
	}
	if u.hasMetrics {
		free, err := u.ports.Free(1)
		if err != nil {
			return nil, err
		}
		args = append(args, "--metrics-listen", free[0])
		u.monitor.watch(func() []part { return []part{childPart(partLabels("sql", "sql"), free[0])} })
	}
	return u.child("countinghouse-sql", args...)
}
