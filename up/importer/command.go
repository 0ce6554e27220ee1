package importer

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/record/decimal"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/up/tradefile"
	"github.com/countinghouse/countinghouse/writer/engine"
)

var errSides = errors.New("--sides takes the word for buy, the word for sell, and perhaps one for neither, such as 1,2,0")

type flags struct {
	tradefile.Options
	dir, server, tlsDir string
	engine              string
	namesEngine         bool // --engine was given
	base, quote         string
	tickText, lotText   string
	tick, lot           decimal.Decimal
	equalRows           string
	order               string
	merge, dryRun       bool
	ownVenue            bool
	skipsBadRows        bool
	lists, replace      bool
	undo                []string

	reading string // the last path that was opened
}

// Command returns the command "import". typed is the program's whole command line, which it prints again with further flags.
func Command(format *output.Format, typed []string) *cobra.Command {
	f := flags{Options: tradefile.Options{Columns: make(map[string]string), Scale: make(map[string]int)}}
	cmd := &cobra.Command{
		Use:   "import --dir DIR | --server HOST:PORT FILE...",
		Short: "Load trades from CSV, JSON or Parquet, or take an import back",
		Long: "Load trades from CSV, JSON or Parquet, or take an import back.\n\n" +
			"Files may be in gzip or zip, and - is standard input.\n" +
			"Unless a file has a known layout or only plain headings, it shows the columns and prints the command that reads them. At a terminal it asks.\n" +
			"It checks all rows before it stores one.\n" +
			"It skips the trades that are stored already, so after an interruption, run it again.\n" +
			"The trades get a cluster of their own, which \"up --dir DIR\" serves beside your engine's.",
		Example: "  countinghouse import --dir data BTCUSDT-trades-2025-01.zip\n" +
			"  countinghouse import --dir data --instrument ABC --columns time=1,price=2,quantity=3 trades.csv\n" +
			"  countinghouse import --dir data --list\n" +
			"  countinghouse import --dir data --undo 2",
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, paths []string) error {
			return f.converse(cmd, *format, cutLine(typed, paths), paths)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&f.dir, "dir", "", "`directory` of up, which may be running; it is created if it is missing")
	fs.StringVar(&f.server, "server", "", "`host:port` of a sidecar for imports, instead of --dir")
	fs.StringVar(&f.tlsDir, "tls-dir", "", "`directory` with tls.crt, tls.key and ca.crt of the role exchange, for --server")
	fs.StringVar(&f.engine, "engine", engine.ImportEngine, "`name` of the cluster: history, or for another venue's trades one that begins with history-")
	fs.BoolVar(&f.ownVenue, "own-venue", false, "the trades are your own venue's, so your engine continues their markets (default: if each file overlaps the trades of your engine in --dir, and agrees with them)")
	fs.BoolVar(&f.dryRun, "dry-run", false, "only check the files and show what was found; no store is read")
	fs.BoolVar(&f.lists, "list", false, "show the imports, with their numbers")
	fs.StringSliceVar(&f.undo, "undo", nil, "`imports` to take back, by their numbers or files; any files that you name take their place")
	fs.BoolVar(&f.replace, "replace", false, "let each file take the place of its earlier import")
	fs.BoolVar(&f.skipsBadRows, "skip-bad-rows", false, "leave out the rows that are damaged, and save them to a file in --dir; with --dry-run or --server, in the working directory")
	fs.Func("only", "`COLUMN=WORD,...`: read only the rows with one of these words, and count the others; repeat it for further columns", f.addChoice)
	fs.StringVar(&f.Instrument, "instrument", "", "`name` of the instrument (default: from a column)")
	fs.BoolVar(&f.FromName, "instrument-from-name", false, "take the instrument from the beginning of each file's name, as for a venue's public dump")
	fs.Func("columns", "`ROLE=COLUMN,...` with a heading, a number from 1, or nothing for none; suffix, fields and ignore take several, as in a+b; the roles are "+strings.Join(tradefile.Roles(), ", "), f.addColumns)
	fs.Func("time-zone", "`zone` of the times that name none, such as UTC, +08:00 or Europe/London", f.setZone)
	fs.StringVar(&f.DateOrder, "date-order", "", "`dmy or mdy`, for dates like 01/02/2025")
	fs.StringVar(&f.Date, "date", "", "`day` of times without one, such as 2025-01-31, or \"name\" for the date in each file's name")
	fs.Func("time-format", "`pattern` of the times, as for strftime: %d.%m.%Y %H:%M:%S.%f; %3f is milliseconds, and %s the seconds since midnight", func(text string) (err error) {
		f.TimeFormat, err = tradefile.ParsePattern(text)
		return err
	})
	fs.Var(&f.Encoding, "encoding", table.EncodingHelp)
	fs.Func("scale", "`ROLE=UNIT,...` if price or quantity counts a power of ten, such as price=1e-9", f.addScales)
	fs.BoolFunc("signed-quantity", "read a quantity below 0 as a taker's sale, and the others as purchases; with =own, as one account's, which says nothing of the taker; with =false, such a row is bad", f.setSigns)
	fs.Func("sides", "`BUY,SELL[,NEITHER]`: the file's words for the sides, such as 1,2,0 or B+BC,S+SS; a column side is then the taker's", f.setSides)
	fs.BoolVar(&f.ZeroPrices, "zero-prices", false, "take rows with the price 0 for trades")
	fs.StringVar(&f.order, "order", "", "`ids or lines`: what orders the trades of one time (default: ids if they rise with the time)")
	fs.BoolVar(&f.Floats, "floats", false, "take the noise off printed floating-point numbers: read 236.61000000000001 as 236.61")
	fs.BoolVar(&f.Round, "round", false, "round prices and quantities to what can be stored, 12 decimals and 18 digits, but never to 0")
	fs.StringVar(&f.Mark, "decimal-mark", "", "`mark` before the decimals, a point or a comma (default: as the numbers show)")
	fs.StringVar(&f.tickText, "tick", "", "`step` of prices (default: their last decimal)")
	fs.StringVar(&f.lotText, "lot", "", "`quantity` of a volume of 1, which never changes (default: 0.00000001 if that fits)")
	fs.StringVar(&f.base, "base", "", "`asset` of the quantities (default: none is stated)")
	fs.StringVar(&f.quote, "quote", "", "`asset` of the prices (default: none is stated)")
	fs.BoolVar(&f.merge, "merge", false, "add a file's trades although the store, your engine or another file has other trades of that instrument in the same time, or the same file was read in another way")
	fs.StringVar(&f.equalRows, "equal-rows", "", "`same or distinct`: whether equal rows are one trade: without ids where two files meet, or with one id at two times; distinct also admits a file that is mostly pairs (default: refuse them)")
	program.Once(fs, "server", "instrument", "base", "quote")
	return cmd
}

// converse runs the command. After a proposal it prints the command that works, or at a terminal asks and runs that.
func (f *flags) converse(cmd *cobra.Command, format output.Format, line commandLine, paths []string) error {
	stdin, isFile := cmd.InOrStdin().(*os.File)
	_, isWatched := output.Width(cmd.ErrOrStderr())
	asks := isFile && term.IsTerminal(int(stdin.Fd())) && isWatched && format == output.Human && !slices.Contains(paths, tradefile.Stdin)
	p, replies := output.New(format, cmd.OutOrStdout(), cmd.ErrOrStderr()), bufio.NewScanner(cmd.InOrStdin())
	for {
		err := f.runOnce(cmd, p, paths)
		proposal, isProposal := errors.AsType[*tradefile.Proposal](err)
		if !isProposal {
			return err
		}
		if f.reading != paths[0] && len(proposal.Flags) > 0 { // the flags would not fit the files before it
			p.Note("%s has other columns than the files before it. Import the other files with a command of their own.", f.reading)
			line, paths = line.only(f.reading, paths), []string{f.reading}
		}
		switch {
		case format == output.JSON:
			return errors.Join(err, p.JSON(map[string]any{"proposal": proposal, "commands": offers(proposal, line)}))
		case !asks:
			return fmt.Errorf("%w.\n\n%s", err, explain(proposal, line))
		}
		p.Note("%v.\n", err)
		more, err := interview(cmd.Context(), proposal, line, replies, cmd.ErrOrStderr())
		if err == nil {
			line, err = line.with(more...), cmd.Flags().Parse(more)
		}
		if err != nil {
			return program.Exit(program.ExitUsage, err)
		}
	}
}

func (f *flags) runOnce(cmd *cobra.Command, p *output.Printer, paths []string) error {
	f.namesEngine = cmd.Flags().Changed("engine")
	if cmd.Flags().Changed("own-venue") && !f.ownVenue {
		return fmt.Errorf("%w: --own-venue=false: give another venue's trades a cluster of their own, with --engine history-NAME", program.ErrUsage)
	}
	if err := cmp.Or(f.checkTask(paths), f.complete()); err != nil {
		return fmt.Errorf("%w: %w", program.ErrUsage, err)
	}
	j := newJob(f, p)
	j.stdin = cmd.InOrStdin()
	defer j.sorter.close()
	defer p.Done()
	if err := j.run(cmd.Context(), paths, cmd.ErrOrStderr()); err != nil {
		return err
	}
	return j.showResult()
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
	for pair := range strings.SplitSeq(list, ",") {
		role, column, hasSign := strings.Cut(strings.TrimSpace(pair), "=")
		if !hasSign || !slices.Contains(tradefile.Roles(), role) {
			return fmt.Errorf("write it like time=1,price=Rate; the roles are %s", strings.Join(tradefile.Roles(), ", "))
		}
		isList := role == "suffix" || role == "fields" || role == "ignore"
		if isList && column != "" && f.Columns[role] != "" {
			column = f.Columns[role] + "+" + column
		}
		f.Columns[role] = column
	}
	return nil
}

func (f *flags) addChoice(text string) error {
	column, list, hasSign := strings.Cut(text, "=")
	if !hasSign || column == "" {
		return errors.New("write it like 'Action=Market buy,Limit sell'")
	}
	words := []string{list} // a word may have a comma
	for word := range strings.SplitSeq(list, ",") {
		words = append(words, strings.TrimSpace(word))
	}
	f.Only = append(f.Only, tradefile.Choice{Column: column, Words: words})
	return nil
}

// setSides lets a later list replace an earlier one. Single words add up.
func (f *flags) setSides(list string) error {
	if strings.Contains(list, ",") {
		f.Sides = nil
	}
	for word := range strings.SplitSeq(list, ",") {
		if len(f.Sides) == 3 || slices.Contains(f.Sides, strings.ToLower(word)) {
			return errSides
		}
		f.Sides = append(f.Sides, strings.ToLower(word))
	}
	return nil
}

func (f *flags) setSigns(text string) (err error) {
	f.SignedQuantity, f.OwnSigns, f.NoSales = false, text == "own", false
	if !f.OwnSigns {
		f.SignedQuantity, err = strconv.ParseBool(text)
		f.NoSales = !f.SignedQuantity
	}
	return err
}

func (f *flags) addScales(list string) error {
	for pair := range strings.SplitSeq(list, ",") {
		role, text, _ := strings.Cut(strings.TrimSpace(pair), "=")
		unit, _ := table.Parse(text)
		isPowerOfTen := strings.Trim(unit.String(), "0.") == "1"
		if !isPowerOfTen || !slices.Contains([]string{"price", "quantity"}, role) {
			return errors.New("write it like price=1e-9,quantity=100")
		}
		f.Scale[role] = max(unit.Magnitude()-1, 0) - unit.Decimals()
	}
	return nil
}

func (f *flags) setZone(name string) (err error) {
	if f.Zone = tradefile.ZoneNamed(name); f.Zone != nil {
		return nil
	}
	f.Zone, err = time.LoadLocation(name)
	if err != nil || name == "" {
		return errors.New("write it like UTC, +08:00 or America/New_York")
	}
	return nil
}

func (f *flags) checkTask(paths []string) error {
	asksLedger := f.lists || len(f.undo) > 0
	needsFiles := f.replace || !asksLedger
	switch {
	case f.lists && len(paths)+len(f.undo) > 0:
		return errors.New("--list takes neither files nor --undo")
	case needsFiles && len(paths) == 0:
		return errors.New("name the files to import, or - for standard input")
	case asksLedger && f.dryRun:
		return errors.New("--dry-run reads no store, so it cannot list or undo imports")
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
	_, dateErr := time.Parse(time.DateOnly, f.Date)
	switch {
	case dateErr != nil && f.Date != "" && f.Date != tradefile.DateInName:
		return fmt.Errorf("--date %s: write it like 2025-01-31", f.Date)
	case !slices.Contains([]string{"", byIDs, byLines}, f.order):
		return fmt.Errorf("--order %s: use ids or lines", f.order)
	case !slices.Contains([]string{"", ".", ","}, f.Mark):
		return fmt.Errorf("--decimal-mark %s: use '.' or ','", f.Mark)
	case len(f.Sides) == 1:
		return errSides
	case !hasOneTarget && !f.dryRun:
		return errors.New("give either --dir or --server")
	case f.tlsDir != "" && f.server == "":
		return errors.New("--tls-dir needs --server")
	case !engine.IsForImports(f.engine) || clusters.CheckName(f.engine) != nil:
		return fmt.Errorf("--engine %s: use history, or a name like history-binance; other names are those of live engines", f.engine)
	case f.ownVenue && f.engine != engine.ImportEngine:
		return errors.New("--own-venue is for the cluster history: leave out --engine")
	case !slices.Contains([]string{"", "dmy", "mdy"}, f.DateOrder):
		return fmt.Errorf("--date-order %s: use dmy or mdy", f.DateOrder)
	case !slices.Contains([]string{"", equalAreSame, equalAreDistinct}, f.equalRows):
		return fmt.Errorf("--equal-rows %s: use same or distinct", f.equalRows)
	case f.Instrument == "NAME":
		return errors.New("--instrument: write the instrument's name in place of NAME")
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
		j.sorter.dir, j.bad.dir = "", ""
	case j.server != "":
		server, err = j.connect(ctx, log)
	default:
		return j.runInDirectory(ctx, paths, stderr, log)
	}
	if err != nil {
		return err
	}
	if err := j.readFiles(ctx, paths); err != nil {
		return j.refusal(ctx, err)
	}
	if server != nil {
		return j.load(ctx, server)
	}
	if err := j.check(ctx); err != nil {
		return j.refusal(ctx, err)
	}
	j.showSummary()
	return nil
}

// refusal is the error for a fault in the files.
func (j *job) refusal(ctx context.Context, err error) error {
	j.bad.discard()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return program.Exit(program.ExitUsage, fmt.Errorf("%w. Nothing was stored", err))
}
