package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/move"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// end calls a move off. It asks only the source what has moved, because the target may be dead, or gone from the map.
func (m *moveCommand) end(ctx context.Context, r move.Request) (report moveReport, err error) {
	ctx, cancel := m.bounded(ctx)
	defer cancel()
	report = moveReport{From: r.From, To: r.To, Progress: move.Progress{Phase: move.Waiting}}
	if report.CalledOff, err = m.underWay(ctx, r); err != nil {
		return report, err
	}
	for done := false; !done; sleep.For(ctx, moveEvery) {
		if done, err = move.CallOff(ctx, m.client, r.From, r.To); err != nil && !errors.Is(err, rpcerr.ErrFenced) {
			return report, fmt.Errorf("call off the move from %s to %s: %w", r.From, r.To, err)
		}
	}
	h, err := m.client.Holdings(ctx, r.From)
	if err != nil {
		return report, err
	}
	for _, f := range h.Elsewhere {
		if f.Peer.GetShard() != r.To {
			continue
		}
		for _, name := range f.Streams {
			if owner := m.client.ShardOf(name); r.All && owner != nil && owner.Name == r.From || slices.Contains(r.Streams, name) {
				report.Moved = append(report.Moved, name)
			}
		}
	}
	if report.Left = except(r.Streams, report.Moved); r.All {
		report.Left = append(except(report.Left, h.Held), h.Held...)
	}
	if len(report.Left) == 0 {
		report.Phase = move.Done
	}
	if len(report.Moved) == 0 {
		return report, nil
	}
	return report, m.editMap(ctx, r, report.Moved, false)
}

// underWay reports whether the source has a round of r. It fails if only the target or only the names are that round's.
func (m *moveCommand) underWay(ctx context.Context, r move.Request) (bool, error) {
	rounds, err := move.Pending(ctx, m.client, r.From)
	i := slices.IndexFunc(rounds, func(round move.Request) bool { return round.From == r.From })
	if i < 0 {
		return false, err
	}
	round := rounds[i]
	named := r.All || len(except(round.Streams, r.Streams)) < len(round.Streams)
	if named != (round.To == r.To) {
		return false, program.Exit(program.ExitUsage, fmt.Errorf("nothing was called off: shard %s moves %s to %s: name that move", r.From, move.Names(round.Streams), round.To))
	}
	return named, nil
}
