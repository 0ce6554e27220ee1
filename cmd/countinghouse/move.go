package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/mapedit"
	"github.com/countinghouse/countinghouse/storagenode/move"
	"github.com/countinghouse/countinghouse/storagenode/placement"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// moveEvery is how often the command asks how far a move is.
const moveEvery = 100 * time.Millisecond

// moveCommand is one run of "countinghouse move".
type moveCommand struct {
	target
	wanted          move.Request
	dryRun, callOff bool

	client *client.Client
	file   *client.Map // as it was read
	given  []string    // the instruments, as they were typed
	p      *output.Printer
}

// moveReport is the result for one source.
type moveReport struct {
	From string `json:"from"`
	To   string `json:"to"`
	move.Progress
	Deletable bool `json:"deletable,omitempty"`  // with --all
	CalledOff bool `json:"called_off,omitempty"` // a round was under way
}

func newMove(s *settings) *cobra.Command {
	var m moveCommand
	cmd := &cobra.Command{
		Use:   "move --to SHARD (INSTRUMENT... | --from SHARD --all)",
		Short: "Move instruments and their history to another shard while they trade",
		Long: "The target copies the history, compares the chain hashes, and takes over. The command then changes the shard map's\n" +
			"file. The journal moves with __ACCOUNT__. If the command is interrupted, the shards go on: run it again to finish,\n" +
			"or with --call-off. On Kubernetes use \"kubectl countinghouse move\".",
		RunE: func(cmd *cobra.Command, names []string) (err error) {
			m.given, m.wanted.Streams, m.p = names, placement.Streams(names), s.printer(cmd)
			if m.client, err = m.connect(); err != nil {
				return err
			}
			defer m.client.Close()
			m.file = m.client.Map()
			if err := m.check(); err != nil {
				return program.Exit(program.ExitUsage, err)
			}
			reports, err := m.run(cmd.Context())
			if m.p.Done(); err != nil {
				return reached(spelled{err, m.names(cmd.Context(), placement.DerivedIn(err.Error()))})
			}
			for i := range reports {
				r := &reports[i]
				long := m.names(cmd.Context(), slices.Concat(r.Moved, r.Left, placement.DerivedIn(r.Reason)))
				r.Moved, r.Left, r.Reason = long.All(r.Moved), long.All(r.Left), long.Text(r.Reason)
			}
			if s.format == output.JSON {
				return m.p.JSON(reports)
			}
			m.print(reports)
			return nil
		},
	}
	m.bind(cmd)
	f := cmd.Flags()
	f.StringVar(&m.wanted.To, "to", "", "the `shard` that takes the instruments; it must be in the shard map")
	f.StringVar(&m.wanted.From, "from", "", "the `shard` that has them; needed only with --all")
	f.BoolVar(&m.wanted.All, "all", false, "move all that --from has, with its patterns and expired contracts, so that it can be deleted")
	f.Uint64Var(&m.wanted.BytesPerSecond, "bytes-per-second", move.DefaultBytesPerSecond, "copy at most so many `bytes` of history a second, at 128 a record")
	f.BoolVar(&m.dryRun, "dry-run", false, "show what would move, or how far a move is, and change nothing")
	f.BoolVar(&m.callOff, "call-off", false, "end the move; what the target has taken over stays there")
	return cmd
}

// names returns the long names of streams.
func (m *moveCommand) names(ctx context.Context, streams []string) placement.Names {
	given := placement.NamesIn(m.given)
	names := longNames(ctx, m.client, m.file, slices.DeleteFunc(slices.Clone(streams), func(stream string) bool { return given[stream] != "" }))
	maps.Copy(names, given)
	return names
}

func (m *moveCommand) check() error {
	switch r, shards := m.wanted, m.client.Map(); {
	case m.replica != "":
		return errors.New("--replica: only leaders move instruments")
	case shards.Shard(r.To) == nil && (!m.callOff || r.To == ""):
		return fmt.Errorf("--to: %s has no shard %q: start the shard, and add it without instruments", m.shards, r.To)
	case r.From == r.To, (r.All || r.From != "") && shards.Shard(r.From) == nil:
		return fmt.Errorf("--from: name a shard of %s other than --to", m.shards)
	case r.All == (len(r.Streams) > 0):
		return errors.New("name the instruments, or give --from and --all")
	case m.dryRun && m.callOff:
		return errors.New("--dry-run, --call-off: give one of them")
	case r.BytesPerSecond < record.Size:
		return fmt.Errorf("--bytes-per-second: give at least %d", record.Size)
	}
	return nil
}

func (m *moveCommand) run(ctx context.Context) ([]moveReport, error) {
	requests, err := m.requests(ctx)
	if err == nil && !m.dryRun { // before anything moves, find out whether the file can follow
		err = mapedit.Edit(m.shards, func(*client.Map) error { return nil })
	}
	reports := make([]moveReport, len(requests))
	for i := 0; i < len(requests) && err == nil; i++ {
		if m.callOff {
			reports[i], err = m.end(ctx, requests[i])
		} else {
			reports[i], err = m.carryOut(ctx, requests[i])
		}
	}
	return reports, err
}

// carryOut repeats step until it is done. It gives up if the move cannot begin within the timeout.
func (m *moveCommand) carryOut(ctx context.Context, r move.Request) (moveReport, error) {
	report, active := moveReport{From: r.From, To: r.To}, time.Now()
	for {
		done, err := m.step(ctx, r, &report)
		switch {
		case errors.Is(err, rpcerr.ErrFenced): // another move has begun just now
		case err != nil:
			return report, fmt.Errorf("move from %s to %s: %w", r.From, r.To, err)
		case done:
			return report, nil
		case report.Phase != move.Waiting:
			active = time.Now()
		case time.Since(active) > m.timeout.orDefault():
			return report, program.Exit(program.ExitFailed, fmt.Errorf("%s cannot move to %s: %s", cmp.Or(move.Names(report.Left), "shard "+r.From), r.To, report.Reason))
		}
		m.p.Progress("%s to %s: %s, %d of %d streams moved, %s of %s records copied %s", r.From, r.To, report.Phase,
			len(report.Moved), len(report.Moved)+len(report.Left), output.Count(report.Copied), output.Count(report.Records), report.Reason)
		if !sleep.For(ctx, moveEvery) {
			return report, fmt.Errorf("the shards go on with the move; run the command again to finish it, or with --call-off: %w", ctx.Err())
		}
	}
}

func (m *moveCommand) step(ctx context.Context, r move.Request, report *moveReport) (done bool, err error) {
	ctx, cancel := m.bounded(ctx)
	defer cancel()
	next, before := move.Step, len(report.Moved)
	if m.dryRun {
		next = move.Preview
	}
	if report.Progress, err = next(ctx, m.client, r); err != nil || m.dryRun {
		return true, err
	}
	if done = report.Phase == move.Done; done || len(report.Moved) != before {
		err = m.settle(ctx, r, report.Moved, done)
	}
	if err != nil || !done || !r.All {
		return done, err
	}
	whyNot, err := move.Deletable(ctx, m.client, r.From) // a pattern may have brought it another contract
	if report.Deletable = whyNot == ""; !report.Deletable {
		report.Phase, report.Reason = move.Waiting, whyNot
	}
	return report.Deletable, err
}

func (m *moveCommand) print(reports []moveReport) {
	if len(reports) == 0 {
		m.p.Line("shard %s has %s already", m.wanted.To, move.Names(m.given))
	}
	for _, r := range reports {
		switch {
		case m.callOff && !r.CalledOff:
			m.p.Line("no move from %s to %s is under way", r.From, r.To)
		case len(r.Left) > 0 && m.callOff:
			m.p.Line("called off: shard %s keeps %s", r.From, move.Names(r.Left))
		case len(r.Left) > 0:
			rest := (r.Records-r.Copied)*record.Size + r.JournalBytes
			m.p.Line("to move from %s to %s: %s; %s of %s records are copied, and the rest takes about %v", r.From, r.To, move.Names(r.Left),
				output.Count(r.Copied), output.Count(r.Records), time.Duration(rest/cmp.Or(r.BytesPerSecond, m.wanted.BytesPerSecond)+1)*time.Second)
			if r.JournalBytes > 0 {
				m.p.Line("the journal of %s moves too: durable answers wait while it is handed over", output.Bytes(r.JournalBytes))
			}
		}
		if r.Reason != "" {
			m.p.Line("it waits, because %s", r.Reason)
		}
		if len(r.Moved) > 0 && len(r.Left) == 0 && !m.dryRun {
			m.p.Line("moved from %s to %s: %s", r.From, r.To, move.Names(r.Moved))
		} else if len(r.Moved) > 0 {
			m.p.Line("moved already, or without records: %s", move.Names(r.Moved))
		}
		if r.Deletable {
			m.p.Line("shard %s is empty: take it out of every copy of the shard map, and then stop its members", r.From)
		}
	}
}
