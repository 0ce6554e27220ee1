package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/shards/clusters"
	"github.com/countinghouse/countinghouse/internal/writer"
	"github.com/countinghouse/countinghouse/internal/writer/decimal"
	"github.com/countinghouse/countinghouse/internal/writer/tradefile"
)

type flags struct {
	tradefile.Options
	dir, server, tlsDir string
	engine              string
	namesEngine         bool // --engine was given
	base, quote         string
	tickText, lotText   string
	tick, lot           decimal.Decimal
	equalRows           string
	merge, dryRun       bool
}

// Command returns the command "import".
func Command(format *output.Format) *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use:   "import --dir DIR | --server HOST:PORT FILE...",
		Short: "Load trades from CSV or JSON Lines, also in gzip or zip",
		Long: "Load trades from CSV or JSON Lines, also in gzip or zip.\n\n" +
			"It finds the columns, the unit of time, the tick and the lot, and checks all rows before it stores one.\n" +
			"It skips the trades that are stored already, so after an interruption, run it again.\n" +
			"The trades get a cluster of their own, which \"up --dir DIR\" serves beside your engine's.",
		Example: "  countinghouse import --dir data BTCUSDT-trades-2025-01.zip\n" +
			"  countinghouse import --dir data --instrument ABC --columns time=1,price=2,quantity=3 trades.csv",
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, paths []string) error {
			f.namesEngine = cmd.Flags().Changed("engine")
			if err := f.complete(); err != nil {
				return fmt.Errorf("%w: %w", program.ErrUsage, err)
			}
			j := newJob(&f, output.New(*format, cmd.OutOrStdout(), cmd.ErrOrStderr()))
			defer j.sorter.close()
			defer j.print.Done()
			if err := j.run(cmd.Context(), paths, cmd.ErrOrStderr()); err != nil {
				return err
			}
			return j.showResult()
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&f.dir, "dir", "", "`directory` of up, which may be running; it is created if it is missing")
	fs.StringVar(&f.server, "server", "", "`host:port` of a sidecar for imports, instead of --dir")
	fs.StringVar(&f.tlsDir, "tls-dir", "", "`directory` with tls.crt, tls.key and ca.crt of the role exchange, for --server")
	fs.StringVar(&f.engine, "engine", writer.ImportEngine, "`name` of the cluster: history, or one that begins with history-")
	fs.BoolVar(&f.dryRun, "dry-run", false, "only check the files and show what was found; no store is read")
	fs.StringVar(&f.Instrument, "instrument", "", "`name` of the instrument (default: from a column, or the file's name)")
	fs.Func("columns", "`ROLE=COLUMN,...` with a heading, a number from 1, or nothing for none; the roles are "+strings.Join(tradefile.Roles(), ", "), f.addColumns)
	fs.Func("time-zone", "`zone` of the times that name none, such as Europe/London (default: UTC)", func(name string) (err error) {
		f.Zone, err = time.LoadLocation(name)
		return err
	})
	fs.StringVar(&f.DateOrder, "date-order", "", "`dmy or mdy`, for dates like 01/02/2025")
	fs.BoolVar(&f.Floats, "floats", false, "take the noise off printed floating-point numbers: read 236.61000000000001 as 236.61")
	fs.StringVar(&f.tickText, "tick", "", "`step` of prices (default: their last decimal)")
	fs.StringVar(&f.lotText, "lot", "", "`quantity` of a volume of 1, which never changes (default: 0.00000001 if that fits)")
	fs.StringVar(&f.base, "base", "", "`asset` of the quantities (default: none is stated)")
	fs.StringVar(&f.quote, "quote", "", "`asset` of the prices (default: none is stated)")
	fs.BoolVar(&f.merge, "merge", false, "add a file's trades although the store or another file has other trades of that instrument in the same time")
	fs.StringVar(&f.equalRows, "equal-rows", "", "`same or distinct`: whether equal rows without ids are one trade, where one file ends and another begins (default: refuse them)")
	program.Once(fs, "server", "instrument", "base", "quote")
	return cmd
}

// parseStep returns zero for a flag that was not given.
func parseStep(flag, text string) (step decimal.Decimal, err error) {
	if text == "" {
		return step, nil
	}
	step, err = parseExact(text)
	if err != nil || step.Units <= 0 || strings.Contains(text, ",") {
		return step, fmt.Errorf("--%s %s: write it like 0.01, with at most 12 decimals", flag, text)
	}
	return step, nil
}

func (f *flags) addColumns(list string) error {
	if f.Columns == nil {
		f.Columns = make(map[string]string)
	}
	for pair := range strings.SplitSeq(list, ",") {
		role, column, hasSign := strings.Cut(strings.TrimSpace(pair), "=")
		if !hasSign || !slices.Contains(tradefile.Roles(), role) {
			return fmt.Errorf("write it like time=1,price=Rate; the roles are %s", strings.Join(tradefile.Roles(), ", "))
		}
		f.Columns[role] = column
	}
	return nil
}

func (f *flags) complete() (err error) {
	if f.tick, err = parseStep("tick", f.tickText); err != nil {
		return err
	}
	if f.lot, err = parseStep("lot", f.lotText); err != nil {
		return err
	}
	hasOneTarget := (f.dir == "") != (f.server == "")
	switch {
	case !hasOneTarget && !f.dryRun:
		return errors.New("give either --dir or --server")
	case f.tlsDir != "" && f.server == "":
		return errors.New("--tls-dir needs --server")
	case !writer.IsForImports(f.engine) || clusters.CheckName(f.engine) != nil:
		return fmt.Errorf("--engine %s: use history, or a name like history-binance; other names are those of live engines", f.engine)
	case !slices.Contains([]string{"", "dmy", "mdy"}, f.DateOrder):
		return fmt.Errorf("--date-order %s: use dmy or mdy", f.DateOrder)
	case !slices.Contains([]string{"", equalAreSame, equalAreDistinct}, f.equalRows):
		return fmt.Errorf("--equal-rows %s: use same or distinct", f.equalRows)
	case strings.Contains(f.Instrument, "="):
		return fmt.Errorf("--instrument %s: give only the name, and the tick with --tick", f.Instrument)
	}
	return nil
}

func (j *job) run(ctx context.Context, paths []string, stderr io.Writer) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	log := slog.New(slog.NewTextHandler(stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	var server *store
	switch {
	case j.dryRun:
		j.sorter.dir = ""
	case j.server != "":
		server, err = j.connect(ctx, log)
	default:
		err = j.prepareDirectory()
	}
	if err != nil {
		return err
	}
	if err := j.readFiles(ctx, paths); err != nil {
		return refusal(ctx, err)
	}
	if j.base != "" && len(j.markets) > 1 {
		return refusal(ctx, fmt.Errorf("--base is for one instrument, and the files have %d", len(j.markets)))
	}
	if server != nil {
		return j.load(ctx, server)
	}
	if !j.dryRun {
		return j.intoDirectory(ctx, stderr, log)
	}
	if err := j.check(ctx); err != nil {
		return refusal(ctx, err)
	}
	j.showMarkets()
	return nil
}

// refusal is the error for a fault in the files.
func refusal(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return program.Exit(program.ExitUsage, fmt.Errorf("%w. Nothing was stored", err))
}
