package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/placement"
)

// recordWriter prints records as they come: a line each, or a JSON object each.
type recordWriter struct {
	out    io.Writer
	format output.Format
	only   map[record.Type]bool // nil: all
	width  int                  // terminal width, to which lines are truncated; 0 for none
	voids  client.Voids
	names  placement.Names
	header bool
	cut    bool // a line was truncated
	some   bool // a record was written
}

func (w *recordWriter) yield(rs []record.Record) error {
	var b strings.Builder
	for i := range rs {
		r := &rs[i]
		if w.only != nil && !w.only[r.Type] {
			continue
		}
		w.some = true
		if w.format == output.JSON {
			js, err := r.MarshalJSON()
			if err != nil {
				return err
			}
			if r.Instrument.Derived() {
				stream := r.Instrument.String()
				name, _ := json.Marshal(w.names.Of(stream)) // a string cannot fail
				js = bytes.Replace(js, []byte(`"`+stream+`"`), name, 1)
			}
			if w.voids.CutOf(r.Seq) != nil {
				js = append(js[:len(js)-1], `,"void":true}`...)
			}
			b.Write(js)
			b.WriteByte('\n')
			continue
		}
		w.line(&b, r)
	}
	_, err := io.WriteString(w.out, output.Visible(b.String()))
	return err
}

// line formats a record for people. On a terminal it omits the global sequence number and the date, to leave room for
// the fields.
func (w *recordWriter) line(b *strings.Builder, r *record.Record) {
	head := fmt.Sprintf("%10s  %12s  %-30s  %-16s %s", "seq", "global_seq", "time", "type", "fields")
	line := fmt.Sprintf("%10d  %12d  %-30s  %-16s", r.Seq, r.GlobalSeq, clock(r.Time), r.Type)
	if w.width > 0 {
		head = fmt.Sprintf("%8s  %-15s  %-13s %s", "seq", "time", "type", "fields")
		line = fmt.Sprintf("%8d  %s  %-13s", r.Seq, time.Unix(0, r.Time).UTC().Format("15:04:05.000000"), r.Type)
	}
	if w.voids.CutOf(r.Seq) != nil {
		line += " VOID"
	}
	for _, f := range r.Fields() {
		line += fmt.Sprintf(" %s=%v", f.Name, f.Value)
	}
	if w.width > 0 && utf8.RuneCountInString(line) > w.width {
		line, w.cut = output.Clip(line, w.width), true
	}
	if !w.header {
		w.header = true
		fmt.Fprintln(b, head)
	}
	fmt.Fprintln(b, line)
}

// closing returns the note to print after the last record, or "".
func (w *recordWriter) closing() string {
	switch {
	case w.format == output.JSON:
		return ""
	case !w.some:
		return "no records"
	case w.cut:
		return "lines are cut to the width of the terminal; -o json prints every field"
	}
	return ""
}

// typesFlag selects record types by name.
type typesFlag struct{ names []string }

func (f *typesFlag) bind(cmd *cobra.Command) {
	cmd.Flags().StringSliceVar(&f.names, "type", nil, "print only records of these `types`, such as TradeExecuted")
}

func (f *typesFlag) set() (map[record.Type]bool, error) {
	if len(f.names) == 0 {
		return nil, nil
	}
	only := make(map[record.Type]bool)
	for _, name := range f.names {
		t, err := record.ParseType(name)
		if ofEvent, unknown := feed.ParseType(name); unknown == nil {
			t, err = ofEvent, nil
		}
		if err != nil {
			return nil, program.Exit(program.ExitUsage, err)
		}
		only[t] = true
		only[record.TypeRejection] = only[record.TypeRejection] || name == "rejection"
	}
	for general, foreign := range map[record.Type]record.Type{
		record.TypeAssetEntry: record.TypeWideAssetEntry, record.TypeCashAdjusted: record.TypeAssetAdjusted,
		record.TypeSettlement: record.TypeEngineSettlement, record.TypeTradingState: record.TypeDelisting,
		record.TypeTradeExecuted: record.TypeDecimalTrade, record.TypeTradeBusted: record.TypeDecimalBust,
		record.TypeOrderInsert: record.TypeDecimalOrder, record.TypeOrderTriggered: record.TypeDecimalTrigger,
		record.TypeOrderAmend: record.TypeDecimalAmend, record.TypeOrderCancel: record.TypeDecimalCancel,
	} {
		if only[general] {
			only[foreign], only[foreign.PresentType()] = true, true
		}
	}
	return only, nil
}

func newScan(s *settings) *cobra.Command {
	var t target
	var types typesFlag
	var r client.Range
	var from, to instant
	cmd := &cobra.Command{
		Use:   "scan INSTRUMENT",
		Short: "Print an instrument's records, by sequence number or time",
		Example: "  countinghouse scan IF2501 --shards shards.yaml --from 1 --limit 20\n" +
			"  countinghouse scan __ACCOUNT__ --shards shards.yaml -o json",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.FromTime, r.ToTime = int64(from), int64(to)
			if err := checkRange(r); err != nil {
				return program.Exit(program.ExitUsage, err)
			}
			return s.printRecords(cmd, &t, &types, args[0], func(ctx context.Context, c *client.Client, sym record.Symbol, yield client.Yield) error {
				return c.Scan(ctx, sym, r, t.from(), yield)
			})
		},
	}
	t.bind(cmd)
	types.bind(cmd)
	cmd.Flags().Uint64Var(&r.FromSeq, "from", 0, "first sequence `number`")
	cmd.Flags().Uint64Var(&r.ToSeq, "to", 0, "last sequence `number`")
	cmd.Flags().Var(&from, "since", "not before this `time`")
	cmd.Flags().Var(&to, "until", "not after this `time`")
	cmd.Flags().Uint64Var(&r.Limit, "limit", 0, "at most this `many` records are read")
	return cmd
}

// checkRange rejects an empty range.
func checkRange(r client.Range) error {
	switch {
	case r.ToSeq != 0 && r.FromSeq > r.ToSeq:
		return fmt.Errorf("--from %d --to %d: the range is empty", r.FromSeq, r.ToSeq)
	case r.ToTime != 0 && r.FromTime > r.ToTime:
		return fmt.Errorf("--since %s --until %s: the range is empty", clock(r.FromTime), clock(r.ToTime))
	}
	return nil
}

func newTail(s *settings) *cobra.Command {
	var t target
	var types typesFlag
	var fromSeq, last uint64
	var follow bool
	var all feedTail
	cmd := &cobra.Command{
		Use:   "tail [INSTRUMENT]",
		Short: "Print the last events of all instruments or the last records of one, and with -f every further one",
		Long: "Without an argument, prints the feed: the final events of all instruments and accounts in order, with decimals.\n" +
			"--from is then a global sequence number. With an instrument, prints its records as they are stored.",
		Example: "  countinghouse tail --shards shards.yaml -f --type trade\n" +
			"  countinghouse tail --server 127.0.0.1:8080 --after oldest --account 1000 -o json\n" +
			"  countinghouse tail IF2501 --shards shards.yaml",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return all.run(cmd, &t, all.request(cmd, types.names, fromSeq, follow), last, s.format)
			}
			if err := all.checkUnused(cmd); err != nil {
				return err
			}
			return s.printRecords(cmd, &t, &types, args[0], func(ctx context.Context, c *client.Client, sym record.Symbol, yield client.Yield) error {
				span := client.Range{FromSeq: fromSeq}
				if fromSeq == 0 {
					before, end, err := types.lastRecords(ctx, c, sym, t.from(), last, cmd.ErrOrStderr(), yield)
					if err != nil || before == end && !follow {
						return err
					}
					span = client.Range{FromSeq: before + 1, ToSeq: end}
				}
				if !follow {
					return c.Scan(ctx, sym, span, t.from(), yield)
				}
				err := c.Tail(cmd.Context(), sym, span.FromSeq, t.from(), yield)
				if errors.Is(err, context.Canceled) {
					return nil
				}
				return err
			})
		},
	}
	t.bindOptional(cmd)
	types.bind(cmd)
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "go on until interrupted")
	cmd.Flags().Uint64Var(&fromSeq, "from", 0, "start at this sequence `number`")
	cmd.Flags().Uint64VarP(&last, "last", "n", 10, "start with `this` many of the last records that pass the filters")
	all.bind(cmd)
	return cmd
}

// lastRecords returns the seq before the last n records of the chosen types, and the stream's end. That includes the
// records that are only in the journal so far, as a scan does. It calls answered without records.
func (f *typesFlag) lastRecords(ctx context.Context, c *client.Client, sym record.Symbol, from client.Replica, n uint64, notes io.Writer, answered client.Yield) (before, end uint64, err error) {
	only, err := f.set()
	if err != nil {
		return 0, 0, err
	}
	stream, err := c.Instrument(ctx, sym, from)
	if err != nil {
		return 0, 0, err
	}
	if end, err = c.LastSeq(ctx, sym, from); err != nil {
		return 0, 0, err
	}
	if only == nil || end == stream.TrimmedSeq {
		return max(end-min(n, end), stream.TrimmedSeq), end, nil
	}
	before, err = beforeLastMatches(end, n, notes, func(after uint64, match func(uint64)) (uint64, error) {
		after = max(after, stream.TrimmedSeq)
		return after, c.Scan(ctx, sym, client.Range{FromSeq: after + 1, ToSeq: end}, from, func(rs []record.Record) error {
			for i := range rs {
				if only[rs[i].Type] {
					match(rs[i].Seq)
				}
			}
			return answered(nil)
		})
	})
	return before, end, err
}

func newGet(s *settings) *cobra.Command {
	var t target
	var types typesFlag
	var id client.ByID
	cmd := &cobra.Command{
		Use:     "get INSTRUMENT",
		Short:   "Print all records of an order, a trade or an account",
		Example: "  countinghouse get IF2501 --shards shards.yaml --order 4711",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return s.printRecords(cmd, &t, &types, args[0], func(ctx context.Context, c *client.Client, sym record.Symbol, yield client.Yield) error {
				return c.Get(ctx, sym, id, t.from(), yield)
			})
		},
	}
	t.bind(cmd)
	types.bind(cmd)
	cmd.Flags().Uint64Var(&id.Order, "order", 0, "order `id`")
	cmd.Flags().Uint64Var(&id.Trade, "trade", 0, "trade `id`")
	cmd.Flags().Uint64Var(&id.Account, "account", 0, "account `id`")
	cmd.Flags().Uint64Var(&id.Limit, "limit", 0, "at most this `many` records")
	cmd.MarkFlagsOneRequired("order", "trade", "account")
	cmd.MarkFlagsMutuallyExclusive("order", "trade", "account")
	return cmd
}

// printRecords runs a read and prints its records. The timeout only bounds the wait for the first records, so that a
// long scan can finish.
func (s *settings) printRecords(cmd *cobra.Command, t *target, types *typesFlag, instrument string,
	read func(context.Context, *client.Client, record.Symbol, client.Yield) error,
) error {
	sym, err := instrumentArg(instrument)
	if err != nil {
		return err
	}
	only, err := types.set()
	if err != nil {
		return err
	}
	c, err := t.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	w := &recordWriter{out: cmd.OutOrStdout(), format: s.format, only: only}
	w.width, _ = output.Width(w.out)
	ctx, started := untilFirst(cmd.Context(), t.timeout.orDefault())
	if w.names, err = nameOfArg(ctx, c, t.from(), instrument); err != nil {
		return err
	}
	w.voids, err = c.Voids(ctx, sym, t.from())
	unmarked := err // a damaged index must not prevent a scan
	if ctx.Err() == nil {
		err = read(ctx, c, sym, func(rs []record.Record) error {
			started()
			return w.yield(rs)
		})
	} else if err == nil {
		err = ctx.Err()
	}
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, errNoAnswer) {
		err = fmt.Errorf("%w: %w", cause, err)
	}
	if unmarked != nil && w.some {
		fmt.Fprintf(cmd.ErrOrStderr(), "records that a takeover has voided are not marked: %v\n", unmarked)
	}
	if note := w.closing(); err == nil && note != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), note)
	}
	if err != nil && sym.Derived() {
		err = spelled{err, w.names}
	}
	return reached(err)
}
