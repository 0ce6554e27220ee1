// Command countinghouse-sql answers SQL over an exchange's whole history: the records in
// a lake, and the newer ones in the shards.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/duckdb/duckdb-go/v2"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lake/internal/venue"
	"github.com/countinghouse/countinghouse/lake/query"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
	"github.com/countinghouse/countinghouse/lake/reach"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/version"
)

func main() {
	// A reader such as head may exit before the output ends. Temporary files must still be removed.
	program.CatchBrokenPipe()
	err := program.Execute(context.Background(), newCommand())
	if errors.Is(err, syscall.EPIPE) {
		err = nil
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "countinghouse-sql: %s\n", output.Visible(err.Error()))
	}
	os.Exit(program.ExitCode(err))
}

// contents lists the tables and functions for the help.
const contents = "Tables: trades, fills, busts, orders, order_events, rejections, accounts, account_updates, asset_entries,\n" +
	"instruments, terms, trading_states, settlements, audit_trail, acts, for our exchange countdowns, and for your engine\n" +
	"other_events and transactions. \"describe trades;\" shows the columns of one, and \"show tables from stored;\" lists the lake's own.\n" +
	"Functions: orders_at(), book_at(INSTRUMENT), positions_at(), balances_at() and assets_at(), which also take a time;\n" +
	"find_order(ID), order_life(ID), statement(ACCOUNT), bars('1m'), bars('1d', ZONE), daily_bars(), daily_bars(ZONE, '21:00'),\n" +
	"as in \"from bars('1m') where instrument = 'IF2501';\". The dialect is PostgreSQL's, with DuckDB's additions."

const (
	// With less memory, ordinary queries fail.
	memoryMin  = 64 << 20
	threadsMax = 1024
)

type flags struct {
	shards   reach.Shards
	log      program.Log
	lake     string
	clusters string
	catalog  warehouse.Options
	commands []string
	file     string
	format   format
	out      string
	raw      bool
	zone     string
	memory   int64
	copies   int64
	threads  int
	timeout  time.Duration
	serve    serving

	unfinishedImports bool
}

func newCommand() *cobra.Command {
	f := flags{format: "table"}
	cmd := &cobra.Command{
		Use:   "countinghouse-sql --lake DIR|URL [--shards FILE] | --clusters FILE",
		Short: "Query an exchange's whole history with SQL",
		Long: "Runs SQL over a lake and the newer records in the shards, each row once. Without --command or --file it\n" +
			"reads queries from standard input, or prompts for them on a terminal.\n" +
			"With --clusters, every table and function has the columns cluster and currency, and \"set skip_clusters = 'a, b';\" leaves some out.\n\n" +
			contents,
		Example: "  countinghouse-sql --lake /data/lake -c \"from bars('1m') where instrument = 'IF2501'\"\n" +
			"  countinghouse-sql --lake /data/lake -c \"from bars('1m')\" -o svg --out bars.svg\n" +
			"  countinghouse-sql --lake s3://lakes/exchange --shards shards.yaml --pg-listen 127.0.0.1:5432",
		Version: version.String(), Args: program.FlagsOnly,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	cmd.CompletionOptions.HiddenDefaultCmd = true
	f.shards.Bind(cmd)
	f.log.Bind(cmd.Flags())
	f.serve.bind(cmd)
	cmd.AddCommand(newPasswordCommand())
	fs := cmd.Flags()
	fs.StringVar(&f.lake, "lake", "", "`directory or URL` (s3://BUCKET/PREFIX) of the lake")
	fs.StringVar(&f.clusters, "clusters", "", "`file` that lists several clusters (YAML), to query them together; it may change at any time; beside --shards, which join it as main, it may be missing")
	reach.BindCatalog(cmd, &f.catalog)
	fs.StringArrayVarP(&f.commands, "command", "c", nil, "`query` to run; for several, separate them by semicolons or repeat the flag")
	fs.StringVarP(&f.file, "file", "f", "", "`file` with queries to run")
	fs.VarP(&f.format, "output", "o", "table, csv, json, parquet, or svg for a picture of prices over time")
	fs.StringVar(&f.out, "out", "", "`file` to write the result to (default: standard output; parquet needs a file)")
	fs.BoolVar(&f.unfinishedImports, "unfinished-imports", false, "also show what an import has stored that is still running, or was interrupted")
	fs.BoolVar(&f.raw, "raw", false, "write csv without the apostrophe that keeps a text such as =1+1 from being a formula in a spreadsheet")
	fs.StringVar(&f.zone, "time-zone", "", "`name` of the time zone in which times are read and shown, such as Asia/Shanghai (default: $PGTZ, or UTC; for servers UTC)")
	program.Sizes{FlagSet: fs}.BytesVar(&f.memory, "memory", 1<<30, "memory limit for queries, in bytes or with KiB, MiB or GiB; the rest spills to disk, but long strings and lists can double it")
	program.Sizes{FlagSet: fs}.BytesVar(&f.copies, "copies", 10<<30, "disk limit for local copies of a lake in S3; the lake may be larger")
	fs.IntVar(&f.threads, "threads", 0, "number of `threads` for queries (default: one for each processor)")
	fs.DurationVar(&f.timeout, "timeout", 0, "give up a query after this `time` (default: never)")
	return cmd
}

func (f *flags) run(cmd *cobra.Command) error {
	given := cmd.Flags().Changed
	switch {
	case f.memory < memoryMin:
		return fmt.Errorf("%w: --memory: %d bytes: use at least 64MiB", program.ErrUsage, f.memory)
	case f.copies <= 0:
		return fmt.Errorf("%w: --copies: %d: use a size above zero", program.ErrUsage, f.copies)
	case slices.ContainsFunc(f.commands, func(c string) bool { return strings.TrimSpace(c) == "" }):
		return fmt.Errorf("%w: --command: there is no query in it", program.ErrUsage)
	case f.commands != nil && f.file != "":
		return fmt.Errorf("%w: --command: cannot be combined with --file", program.ErrUsage)
	case f.serve.wanted() && (f.commands != nil || f.file != ""):
		return fmt.Errorf("%w: --command, --file: cannot be combined with --pg-listen or --flight-listen", program.ErrUsage)
	case f.serve.wanted() && (given("output") || given("out") || given("timeout")):
		return fmt.Errorf("%w: --output, --out, --timeout: cannot be combined with --pg-listen or --flight-listen; servers use --statement-timeout", program.ErrUsage)
	case !f.serve.wanted() && (given("password-file") || given("metrics-listen") || given("connections-max") || given("statement-timeout")):
		return fmt.Errorf("%w: --password-file, --metrics-listen, --connections-max, --statement-timeout: need --pg-listen or --flight-listen", program.ErrUsage)
	case f.threads < 0 || f.threads > threadsMax:
		return fmt.Errorf("%w: --threads: %d: use 1 to %d, or 0 for one for each processor", program.ErrUsage, f.threads, threadsMax)
	case f.raw && f.format != "csv":
		return fmt.Errorf("%w: --raw: needs --output csv", program.ErrUsage)
	case f.timeout < 0:
		return fmt.Errorf("%w: --timeout: %v: use more than 0, such as 30s", program.ErrUsage, f.timeout)
	}
	if f.format == "parquet" {
		if f.out == "" {
			return fmt.Errorf("%w: --output parquet: name a file with --out", program.ErrUsage)
		}
		if _, err := os.Stat(filepath.Dir(f.out)); err != nil {
			return fmt.Errorf("%w: --out: %w", program.ErrUsage, err)
		}
	}
	if err := f.serve.check(); err != nil {
		return err
	}
	if err := f.checkSource(cmd); err != nil {
		return err
	}
	log, err := f.log.Logger(cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	p := output.New(output.Human, cmd.OutOrStdout(), cmd.ErrOrStderr())
	config := query.Config{MemoryBytes: f.memory, CopyBytes: f.copies, Threads: f.threads, TimeZone: f.timeZone(), Progress: p.Progress, ShowsUnfinishedImports: f.unfinishedImports}
	ctx := cmd.Context()
	if f.clusters != "" {
		list, err := f.takeList()
		if err == nil {
			config.Clusters, err = venue.Open(list, f.catalog, log)
		}
		if err != nil {
			return fmt.Errorf("%w: --clusters: %w", program.ErrUsage, err)
		}
		defer config.Clusters.Close()
	}
	if f.lake != "" {
		f.catalog.OnlySource = !f.shards.Given()
		if config.Lake, err = reach.OpenLake(ctx, f.lake, f.catalog); err != nil {
			return err
		}
		if err := f.checkLake(ctx, config.Lake); err != nil {
			return err
		}
	}
	answer := func(ctx context.Context, c *client.Client) error {
		config.Client = c
		e, err := query.Open(config)
		if err != nil {
			return err
		}
		defer e.Close()
		if f.serve.wanted() {
			return f.serve.run(ctx, e, &f.shards, log)
		}
		conn, err := e.Connect()
		if err != nil {
			return err
		}
		defer conn.Close()
		return f.answer(ctx, cmd, &asker{flags: f, engine: e, conn: conn, printer: p, errors: cmd.ErrOrStderr()})
	}
	if f.serve.wanted() { // a prompt catches signals only during a query
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, program.StopSignals...)
		defer stop()
	}
	if f.shards.Given() {
		return f.shards.Follow(ctx, log, answer)
	}
	return answer(ctx, nil)
}

// timeZone returns the name of the time zone. PGTZ is a client's setting, so servers ignore their own.
func (f *flags) timeZone() string {
	if f.zone != "" || f.serve.wanted() {
		return f.zone
	}
	return os.Getenv("PGTZ")
}

// checkLake returns an error if there is no lake at the given place. With a mistyped name
// all tables would otherwise look empty.
func (f *flags) checkLake(ctx context.Context, lake *warehouse.Lake) error {
	if f.shards.Given() {
		return nil // the lake may not exist yet
	}
	through, err := lake.Complete(ctx)
	if err == nil && through == 0 {
		return fmt.Errorf("%w: --lake: %s holds no records: an exporter makes a lake", program.ErrUsage, lake.Root())
	}
	return err
}

// answer runs the queries from the flags or standard input, or prompts for them on a
// terminal.
func (f *flags) answer(ctx context.Context, cmd *cobra.Command, a *asker) error {
	out := cmd.OutOrStdout()
	if f.out != "" && f.format != "parquet" {
		file, err := os.OpenFile(f.out, os.O_CREATE|os.O_WRONLY, 0o644)
		if err != nil {
			return fmt.Errorf("%w: --out: %w", program.ErrUsage, err)
		}
		defer file.Close()
		out = &lateFile{file: file}
	}
	a.out = out
	switch {
	case f.commands != nil:
		return a.all(ctx, strings.Join(f.commands, "\n;\n"))
	case f.file != "":
		text, err := os.ReadFile(f.file)
		if err != nil {
			return fmt.Errorf("%w: --file: %w", program.ErrUsage, err)
		}
		return a.all(ctx, string(text))
	}
	if in, ok := cmd.InOrStdin().(*os.File); ok && term.IsTerminal(int(in.Fd())) {
		return a.prompt(ctx)
	}
	text, err := io.ReadAll(cmd.InOrStdin())
	if err != nil {
		return err
	}
	return a.all(ctx, string(text))
}

// lateFile truncates a file at the first write, so that a query that fails leaves the old content intact.
type lateFile struct {
	file  *os.File
	begun bool
}

func (f *lateFile) Write(b []byte) (int, error) {
	if !f.begun {
		f.begun = true
		_ = f.file.Truncate(0) // fails on devices
	}
	return f.file.Write(b)
}

// asker runs queries on a connection and prints the results.
type asker struct {
	*flags
	engine  *query.Engine
	conn    *query.Conn
	printer *output.Printer
	out     io.Writer
	errors  io.Writer
	skipped string // the value of query.SkipSetting
}

// all runs queries that are separated by semicolons, up to the first error.
func (a *asker) all(ctx context.Context, text string) error {
	statements := sqltext.Statements(sqltext.Tokens(text))
	queries := len(slices.DeleteFunc(slices.Clone(statements), isSkipSetting))
	if queries > 1 && a.format != "table" && a.format != "csv" {
		return fmt.Errorf("%w: --output %s: takes one query, and there are %d", program.ErrUsage, a.format, queries)
	}
	for _, tokens := range statements {
		if err := a.one(ctx, strings.TrimSpace(sqltext.Join(tokens))); err != nil {
			return err
		}
	}
	return nil
}

// one runs one query. Ctrl-C cancels it.
func (a *asker) one(ctx context.Context, q string) error {
	ctx, stop := signal.NotifyContext(ctx, program.StopSignals...)
	defer stop()
	if a.timeout == 0 {
		return a.ask(ctx, q)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, a.timeout, fmt.Errorf("the query took longer than %v (--timeout)", a.timeout))
	defer cancel()
	err := a.ask(ctx, q)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

func (a *asker) ask(ctx context.Context, q string) error {
	if tokens := sqltext.Tokens(q); isSkipSetting(tokens) {
		return a.setSkipped(tokens)
	}
	ctx = query.Skipping(ctx, a.skipped)
	if a.format == "parquet" {
		rows, err := a.engine.WriteParquet(ctx, q, a.flags.out)
		if err == nil {
			a.printer.Note("%s rows in %s", output.Count(rows), a.flags.out)
		}
		return err
	}
	done := sync.OnceFunc(a.progress())
	defer done()
	statement, err := a.conn.Prepare(ctx, q, nil)
	if err == nil && len(statement.Parameters) > 0 {
		err = errors.New("a query here has no parameters")
	}
	var r *query.Result
	if err == nil {
		r, err = a.conn.Run(ctx, statement, nil)
	}
	if err != nil {
		return stripPrefix(err)
	}
	defer r.Close()
	return stripPrefix(a.format.write(&answerWriter{a.out, done}, r, a.raw)) // most of the query runs here
}

// answerWriter clears the progress line before the first rows are printed.
type answerWriter struct {
	io.Writer
	done func()
}

func (a *answerWriter) Write(b []byte) (int, error) {
	a.done()
	return a.Writer.Write(b)
}

// stripPrefix strips DuckDB's prefix from an error that a view has raised.
func stripPrefix(err error) error {
	var database *duckdb.Error
	if errors.As(err, &database) {
		if text, ok := strings.CutPrefix(database.Msg, "Invalid Input Error: "); ok {
			return errors.New(text)
		}
	}
	return err
}

// progress shows the progress of a long query until done is called.
func (a *asker) progress() (done func()) {
	quit, ended := make(chan struct{}), make(chan struct{})
	began := time.Now()
	go func() {
		defer close(ended)
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			select {
			case <-quit:
				return
			case <-tick.C:
				done := "running"
				if percent := a.conn.Progress(); percent >= 0 {
					done = fmt.Sprintf("%3.0f %%", percent)
				}
				a.printer.Progress("%s  %.0f s", done, time.Since(began).Seconds())
			}
		}
	}()
	return func() {
		close(quit)
		<-ended
		a.printer.Done()
	}
}
