package feed

// This file finds the cluster that has given a position. Names can change, so only histories and checksums decide.

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// search is the answer of some clusters to the question which of them has given a position.
type search struct {
	giver  *cluster   // nil if none is known to
	silent []*cluster // without a giver: those that may have
}

// findGiver prefers the earlier of two candidates. A bare number has no giver.
func findGiver(ctx context.Context, candidates []*cluster, p position) (s search) {
	if p.isNumber() {
		return s
	}
	for _, cl := range candidates {
		if cl.isKnownToHaveGiven(p) {
			return search{giver: cl}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, lookEvery)
	defer cancel()
	answers, faults := make([]bool, len(candidates)), make([]error, len(candidates))
	var asking sync.WaitGroup
	for i, cl := range candidates {
		asking.Go(func() { answers[i], faults[i] = cl.askIfGiven(ctx, p) })
	}
	asking.Wait()
	for i, cl := range candidates {
		if answers[i] {
			return search{giver: cl}
		}
		if faults[i] != nil {
			s.silent = append(s.silent, cl)
		}
	}
	return s
}

// isKnownToHaveGiven asks nobody. What the feed knows of a cluster may be a second old, so only a yes counts.
func (cl *cluster) isKnownToHaveGiven(p position) bool { return p.isOf(cl.state.Load().name) }

var errUnanswered = errors.New("it has not answered yet")

// askIfGiven does not wait for shards that have missed the last question.
func (cl *cluster) askIfGiven(ctx context.Context, p position) (bool, error) {
	state := cl.state.Load()
	_, hasShards := state.origin.(Source)
	switch {
	case state.fault != nil:
		return false, state.fault
	case hasShards && !state.isUp:
		return false, errUnanswered
	}
	return state.origin.hasGiven(ctx, p)
}

func (s Source) hasGiven(ctx context.Context, p position) (bool, error) {
	journal, err := s.Storage.Journal(ctx)
	if err != nil {
		return false, err
	}
	name := journal.GetIdentity().Name()
	if p.history != "" {
		return p.isOf(name), nil
	}
	if author(name, p.globalSeq) != "" { // its positions have that id
		return false, nil
	}
	own := s.identify(ctx, position{globalSeq: p.globalSeq}, name, false)
	return own == p, ctx.Err()
}

// endedAt returns the only ended cluster that may have given a position, or nil. That is enough for a position which no other
// cluster has given: an ended cluster gives no transactions, and leaves the position as it is.
func endedAt(candidates []*cluster, p position) (found *cluster) {
	for _, cl := range candidates {
		ended, is := cl.state.Load().origin.(endedCluster)
		if !is || !ended.mayHaveGiven(p) {
			continue
		}
		if found != nil {
			return nil
		}
		found = cl
	}
	return found
}

// awaitAsked waits until clusters that were just listed have answered, or are absent.
func awaitAsked(ctx context.Context, all []*cluster, patience time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, cl := range all {
		sleep.Until(ctx, cl.asked)
	}
}
