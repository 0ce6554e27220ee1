package sidecar

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/ports"
)

// up is a sidecar with an embedded node, and the lake's programs beside it.
type up struct {
	flags
	pg      string
	stderr  io.Writer
	ports   ports.Set
	exports bool // the exporter was started
}

// Up returns the command "up".
func Up(format *output.Format) *cobra.Command {
	var u up
	cmd := &cobra.Command{
		Use:   "up --dir DIR",
		Short: "Run the whole storage on this machine: publishing, the feed, the lake and SQL",
		Long: "Run the whole storage on this machine: publishing, the feed, the lake and SQL.\n\n" +
			"It prints commands that publish, follow and query, and runs until Ctrl-C. The next start goes on from there.\n" +
			"DIR/lake is the backup. A stop completes it, and a start that finds only the lake restores from it.\n" +
			"It listens on loopback. If a default port is in use, it takes a free one.",
		Example: "  countinghouse up --dir data",
		Args:    program.FlagsOnly,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			u.stderr = cmd.ErrOrStderr()
			if u.Log, err = u.log.Logger(u.stderr); err != nil {
				return err
			}
			defer u.ports.Release()
			if err := u.check(cmd); err != nil {
				return fmt.Errorf("%w: %w", program.ErrUsage, err)
			}
			p := output.New(*format, cmd.OutOrStdout(), u.stderr)
			u.beside = func(ctx context.Context, r ready) error { return u.serveLake(ctx, p, r) }
			if err := u.restore(cmd.Context(), p); err != nil {
				return err
			}
			err = u.run(cmd.Context(), p)
			return errors.Join(err, u.exportRest(p))
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&u.Dir, "dir", "", "`directory` for all records and the lake; it is created if it is missing")
	u.bindTerms(fs)
	u.listen = map[string]*string{
		"listen":      fs.String("listen", "127.0.0.1:7070", "host:port for publishing and the feed over gRPC"),
		"http-listen": fs.String("http-listen", "127.0.0.1:7071", "host:port for the same over HTTP"),
	}
	fs.StringVar(&u.pg, "pg-listen", "127.0.0.1:7072", "host:port for PostgreSQL clients")
	u.log.Bind(fs)
	fs.Lookup("log-level").DefValue, u.log.Level = "warn", "warn"
	return cmd
}

func (u *up) check(cmd *cobra.Command) error {
	if u.Dir == "" {
		return errors.New("--dir: name a directory for the records")
	}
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
	return u.complete()
}

// serveLake runs the lake's programs until ctx ends. It prints the first steps once SQL answers, or has failed.
func (u *up) serveLake(ctx context.Context, p *output.Printer, r ready) error {
	steps := firstSteps{ready: r, Lake: u.lake(), SQL: "postgresql://reader@" + u.pg + "/countinghouse"}
	exporter, exporterErr := program.Beside("exporter")
	sql, sqlErr := program.Beside("countinghouse-sql")
	common := []string{"--shards", r.Shards, "--log-level", u.log.Level, "--log-format", u.log.Format}
	var running sync.WaitGroup
	defer running.Wait()
	if exporterErr == nil {
		u.exports = true
		common = append(common, "--lake", steps.Lake)
		running.Go(func() { newChild(exporter, common, u.stderr, u.Log).keep(ctx) })
	} else {
		steps.Lake, steps.Missing = "", append(steps.Missing, "There is no lake: "+exporterErr.Error())
	}
	if sqlErr == nil {
		server := newChild(sql, append([]string{"--pg-listen", u.pg}, common...), u.stderr, u.Log)
		running.Go(func() { server.keep(ctx) })
		sqlErr = server.awaitListener(ctx, u.pg)
	}
	if sqlErr != nil {
		steps.SQL, steps.Missing = "", append(steps.Missing, "There is no SQL: "+sqlErr.Error())
	}
	if ctx.Err() != nil {
		return nil
	}
	return steps.print(p)
}

// firstSteps is what the command prints.
type firstSteps struct {
	ready
	Lake     string   `json:"lake,omitempty"`
	SQL      string   `json:"sql,omitempty"`
	Missing  []string `json:"missing,omitempty"`
	Commands struct {
		Publish string `json:"publish"`
		Follow  string `json:"follow"`
		Query   string `json:"query,omitempty"`
	} `json:"commands"`
}

func (s firstSteps) print(p *output.Printer) error {
	const post = `-sS -H 'Content-Type: application/json' http://%s%s -d '%s'`
	trade := fmt.Sprintf(`{"transactions": [{"sequence": %[1]d, "events": [{"instrument": "DEMO", `+
		`"trade": {"tradeId": %[1]d, "price": "100.25", "volume": 3, "takerSide": "SIDE_BUY"}}]}], "durable": true}`, *s.Sequence+1)
	c := &s.Commands
	c.Publish = fmt.Sprintf("curl "+post+" --next "+post, s.HTTP, listPath, `{"listings": [{"instrument": "DEMO", "tick": "0.01"}]}`, s.HTTP, publishPath, trade)
	c.Follow = fmt.Sprintf("curl -sSN 'http://%s/v1/feed?corrections=true'", s.HTTP)
	if s.SQL != "" {
		c.Query = fmt.Sprintf("psql %s -c 'select time, instrument, price, volume from trades order by time desc limit 10'", s.SQL)
	}
	if p.Format == output.JSON {
		return p.JSON(s)
	}
	p.Line("Countinghouse is up until Ctrl-C. It continues after sequence %d, and takes gRPC on %s.", *s.Sequence, s.GRPC)
	p.Line("\nList an instrument and publish a trade:\n\n    %s\n\nFollow all transactions:\n\n    %s", c.Publish, c.Follow)
	if c.Query != "" {
		p.Line("\nQuery:\n\n    %s", c.Query)
	}
	for _, why := range s.Missing {
		p.Line("\n%s", why)
	}
	return nil
}
