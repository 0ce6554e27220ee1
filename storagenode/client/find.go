package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/internal/nearby"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// followerWait is how long a follower may take to search. Then the leader is asked.
	followerWait = time.Second
	// followersRest is how long only leaders search after a follower has failed, or has been too far behind.
	followersRest = 5 * time.Second
)

var (
	errBehind    = errors.New("it is too far behind the journal: it is catching up, or being filled again")
	errNotOpen   = errors.New("the journal is not open, so the shards may lack records until a writer has repaired it")
	errElsewhere = errors.New("the shard does not have the streams that the map gives it")
)

// Found is the answer of Find.
type Found struct {
	// Parts may overlap. If they do, the earlier one has all of an event's details.
	Parts []*storagepb.Findings
	// These are as in storagepb.FindResponse. Without a journal End is 0, and OpeningsThrough is the highest number.
	End, Origin, TermsThrough, OpeningsThrough uint64
}

// followers says when followers may search.
type followers struct {
	restUntil atomic.Pointer[time.Time]
	// settled is the map under which all leaders have answered together. A follower that is at the same step of moves as
	// its leader was then has the same streams. So no stream is missed, however far behind it is.
	settled atomic.Pointer[Map]
}

// Find searches all records that were durable when the call began. It asks a member of each shard, and then the journal's
// leader for the records that those members may lack. So any member will do, and followers are preferred.
//
// It waits out elections, moves and shards that are behind, until ctx is done.
func (c *Client) Find(ctx context.Context, q *storagepb.FindQuery) (*Found, error) {
	if _, err := finding.QueryOf(q); err != nil {
		return nil, err
	}
	c.seekHistory(ctx)
	rest := c.followers.restUntil.Load()
	f := &lookup{Client: c, query: q, asksOwner: q.Instrument != "", asksFollowers: rest == nil || time.Now().After(*rest)}
	pauses := pauser{min: c.o.RetryPauseMin, max: c.o.RetryPauseMax}
	for {
		f.routes, f.usedFollower = c.Map(), false
		found, err := f.attempt(ctx)
		switch {
		case ctx.Err() != nil && err != nil:
			return nil, err
		case c.Map() != f.routes: // see AskAll
		case err == nil:
			return found, nil
		case errors.Is(err, errElsewhere) && f.asksOwner:
			f.asksOwner = false
		case f.usedFollower:
			f.asksFollowers = false
			c.followers.rest()
		case !errors.Is(err, errBehind) && !errors.Is(err, errNotOpen), pauses.wait(ctx) != nil:
			return nil, err
		}
	}
}

// JournalEnd returns the End and Origin that Find would, without a search. End is 0 unless the journal is open.
func (c *Client) JournalEnd(ctx context.Context) (*Found, error) {
	c.seekHistory(ctx)
	f := &lookup{Client: c, query: &storagepb.FindQuery{Sought: finding.Trades, Id: 1, Before: 1, Limit: 1}} // which wants nothing
	last, err := f.askJournal(ctx, &storagepb.FindRequest{Query: f.query, Journal: true, JournalAfter: math.MaxUint64})
	if err != nil {
		return nil, err
	}
	if !last.IsOpen {
		return &Found{Origin: last.Origin}, nil
	}
	return &Found{End: last.End, Origin: last.Origin}, nil
}

func (f *followers) rest() { f.restUntil.Store(new(time.Now().Add(followersRest))) }

// lookup is one call of Find.
type lookup struct {
	*Client
	query         *storagepb.FindQuery
	asksOwner     bool // only the shard of the query's instrument is searched
	asksFollowers bool

	// Of the present attempt.
	routes       *Map
	usedFollower bool
}

// errand is the search of one shard's streams.
type errand struct {
	shard    *shard
	follower string // its address; empty for the leader
	answer   *storagepb.FindResponse
}

// plan returns the shards to ask first, and whether the journal's leader searches its streams too.
func (f *lookup) plan() (errands []errand, leaderSearches bool, err error) {
	journal, owner := f.JournalShard(), f.ShardOf(f.query.Instrument)
	if f.asksOwner && owner == nil {
		f.asksOwner = false
	}
	mayFollow := f.asksFollowers && (f.asksOwner || f.followers.settled.Load() == f.routes)
	for i := range f.routes.Shards {
		name := f.routes.Shards[i].Name
		hasJournal := journal != nil && name == journal.Name
		if f.asksOwner && hasJournal { // a search of two streams costs less than another call
			leaderSearches = true
			continue
		}
		if f.asksOwner && name != owner.Name {
			continue
		}
		var e errand
		if e.shard, err = f.shardByName(name); err != nil {
			return nil, false, err
		}
		if mayFollow {
			e.follower = e.shard.follower()
		}
		if hasJournal && e.follower == "" {
			leaderSearches = true
			continue
		}
		errands, f.usedFollower = append(errands, e), f.usedFollower || e.follower != ""
	}
	return errands, leaderSearches, nil
}

func (f *lookup) attempt(ctx context.Context) (*Found, error) {
	errands, leaderSearches, err := f.plan()
	if err == nil {
		err = f.runAll(ctx, errands)
	}
	if err != nil {
		return nil, err
	}
	req := &storagepb.FindRequest{Query: f.query, Streams: leaderSearches, Journal: true, JournalAfter: math.MaxUint64}
	slowest := f.JournalShard()
	for _, e := range errands {
		req.Trades = e.answer.Streams.AppendTradeKeys(req.Trades)
		if e.answer.CompleteThrough < req.JournalAfter {
			req.JournalAfter, slowest = e.answer.CompleteThrough, e.shard.def
		}
	}
	last, err := f.askJournal(ctx, req)
	if err != nil {
		return nil, err
	}
	if last.CompleteThrough < req.JournalAfter {
		slowest = f.JournalShard()
	}
	if last.IsOpen && last.Journal == nil {
		return nil, fmt.Errorf("shard %s: %w", slowest.Name, errBehind)
	}
	answers := []*storagepb.FindResponse{last}
	for _, e := range errands {
		answers = append(answers, e.answer)
	}
	if err := f.checkWhole(answers); err != nil {
		return nil, err
	}
	if !f.asksOwner && !f.usedFollower {
		f.followers.settled.Store(f.routes)
	}
	found := &Found{Parts: []*storagepb.Findings{last.Journal}, End: last.End, Origin: last.Origin, TermsThrough: last.TermsThrough, OpeningsThrough: last.OpeningsThrough}
	for _, answer := range answers {
		found.Parts = append(found.Parts, answer.Streams)
	}
	found.Parts = slices.DeleteFunc(found.Parts, func(p *storagepb.Findings) bool { return p == nil })
	if !last.IsOpen {
		found.End, found.OpeningsThrough = 0, math.MaxUint64
	}
	return found, nil
}

// checkWhole fails unless the answers cover all durable records. The first is that of the journal's leader.
func (f *lookup) checkWhole(answers []*storagepb.FindResponse) error {
	journal := answers[0]
	hadJournal := slices.ContainsFunc(answers, func(a *storagepb.FindResponse) bool { return a.CompleteThrough > 0 })
	switch {
	case f.asksOwner && !slices.ContainsFunc(answers, (*storagepb.FindResponse).GetHasInstrument):
		return errElsewhere
	case !journal.IsOpen && (hadJournal || journal.End > 0 || f.usedFollower):
		return errNotOpen
	}
	return nil
}

func (f *lookup) runAll(ctx context.Context, errands []errand) error {
	switch len(errands) {
	case 0:
		return nil
	case 1:
		return f.run(ctx, &errands[0])
	}
	all, ctx := errgroup.WithContext(ctx)
	for i := range errands {
		all.Go(func() error { return f.run(ctx, &errands[i]) })
	}
	return all.Wait()
}

func (f *lookup) run(ctx context.Context, e *errand) error {
	req := &storagepb.FindRequest{Query: f.query, Streams: true, Stale: e.follower != ""}
	call := func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		e.answer, err = f.call(ctx, conn, req)
		return err
	}
	if e.follower == "" {
		if err := f.onLeader(ctx, e.shard, call); err != nil {
			return err
		}
		return f.noteMoves(ctx, e.shard.def.Name, e.answer.MovesIndex)
	}
	ctx, cancel := context.WithTimeout(ctx, followerWait)
	defer cancel()
	if err := e.shard.on(ctx, e.follower, call); err != nil {
		return fmt.Errorf("shard %s: %w", e.shard.def.Name, typed(err))
	}
	f.mu.RLock()
	defer f.mu.RUnlock()
	if !f.asksOwner && e.answer.MovesIndex != e.shard.movesIndex {
		return errElsewhere
	}
	return nil
}

func (f *lookup) askJournal(ctx context.Context, req *storagepb.FindRequest) (answer *storagepb.FindResponse, err error) {
	if f.JournalShard() == nil {
		return new(storagepb.FindResponse), nil
	}
	var asked *shard
	err = f.onOwner(ctx, accountStream, func(ctx context.Context, s *shard, conn *grpc.ClientConn) (err error) {
		asked = s
		answer, err = f.call(ctx, conn, req)
		return err
	})
	if err != nil {
		return nil, err
	}
	f.pin.observe((&storagepb.JournalState{IdentityBytes: answer.IdentityBytes}).GetIdentity())
	return answer, f.noteMoves(ctx, asked.def.Name, answer.MovesIndex)
}

func (f *lookup) call(ctx context.Context, conn *grpc.ClientConn, req *storagepb.FindRequest) (*storagepb.FindResponse, error) {
	if find := nearby.At(addressOf(conn)).Find; find != nil { // no network can lose the call, so it needs no time-out of its own
		return find(ctx, req)
	}
	asking, cancel := f.Client.attempt(ctx)
	defer cancel()
	answer, err := storagepb.NewFinderClient(conn).Find(asking, req)
	return fromAnyRelease(f.query, answer, err)
}

// follower returns the address of a member other than the leader, or "" if there is none or no leader is known.
func (s *shard) follower() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	leader := slices.IndexFunc(s.members, func(m Member) bool { return m.Address == s.leader })
	if leader < 0 || len(s.members) < 2 {
		return ""
	}
	return s.members[(leader+1+rand.N(len(s.members)-1))%len(s.members)].Address
}
