package sidecar

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/ports"
)

// up is a sidecar with an embedded node for each engine, and the lake's programs beside it.
type up struct {
	localEngine // in --dir itself; the others start from a copy of its flags
	engineFlags []string
	given       []engineTerms // parsed from engineFlags
	rootEngine  string        // the name of the engine in --dir itself, if enrol has found one
	pg          string
	ports       ports.Set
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
			"It listens on loopback. If a default port is in use, it takes a free one.\n\n" +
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
	u.listen = map[string]*string{
		"listen":      fs.String("listen", "127.0.0.1:7070", "host:port for publishing and the feed over gRPC"),
		"http-listen": fs.String("http-listen", "127.0.0.1:7071", "host:port for the same over HTTP"),
	}
	fs.StringVar(&u.pg, "pg-listen", "127.0.0.1:7072", "host:port for PostgreSQL clients")
	u.log.Bind(fs)
	fs.Lookup("log-level").DefValue, u.log.Level = "warn", "warn"
	return cmd
}

func usage(err error) error { return fmt.Errorf("%w: %w", program.ErrUsage, err) }

func (u *up) check() (err error) {
	if u.Dir == "" {
		return errors.New("--dir: name a directory for the records")
	}
	u.given, err = parseEngines(u.engineFlags)
	return err
}

func (u *up) claimPorts(cmd *cobra.Command) error {
	for flag, address := range map[string]*string{"listen": u.listen["listen"], "http-listen": u.listen["http-listen"], "pg-listen": &u.pg} {
		_, port, err := net.SplitHostPort(*address)
		if err != nil || !isLoopback(*address) {
			return fmt.Errorf("--%s %s: give a port of this machine, such as %s; for other machines, run countinghouse sidecar with certificates",
				flag, *address, cmd.Flag(flag).DefValue)
		}
		if port != "0" && u.ports.Claim(*address) {
			continue
		}
		if port != "0" && cmd.Flags().Changed(flag) {
			return fmt.Errorf("--%s %s: the port is in use: stop the other process or choose another port", flag, *address)
		}
		free, err := u.ports.Free(1)
		if err != nil {
			return err
		}
		*address = free[0]
	}
	return nil
}

// runAlone serves the engine in --dir itself, without a list of clusters.
func (u *up) runAlone(cmd *cobra.Command, p *output.Printer) error {
	if err := u.claimPorts(cmd); err != nil {
		return usage(err)
	}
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
	u.beside = func(ctx context.Context, r ready) error { return u.serveLake(ctx, p, r) }
	err := u.run(cmd.Context(), p)
	return errors.Join(err, u.exportRest(p))
}

// serveLake runs the lake's programs until ctx ends.
func (u *up) serveLake(ctx context.Context, p *output.Printer, r ready) error {
	steps, source := firstSteps{ready: r}, []string{"--shards", r.Shards}
	var running sync.WaitGroup
	defer running.Wait()
	if err := u.startExporter(ctx, &running, r.Shards); err != nil {
		steps.lacks("lake", err)
	} else {
		steps.Lake, source = u.lake(), append(source, "--lake", u.lake())
	}
	return u.serveSQL(ctx, p, steps, source...)
}

// serveSQL runs the SQL server until ctx ends. It prints the first steps once that answers, or has failed.
func (u *up) serveSQL(ctx context.Context, p *output.Printer, steps firstSteps, source ...string) error {
	var running sync.WaitGroup
	defer running.Wait()
	server, err := u.child("countinghouse-sql", append(source, "--pg-listen", u.pg)...)
	if err == nil {
		running.Go(func() { server.keep(ctx) })
		err = server.awaitListener(ctx, u.pg)
	}
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		steps.lacks("SQL", err)
	} else {
		steps.SQL = "postgresql://reader@" + u.pg + "/countinghouse"
	}
	return steps.print(p)
}
