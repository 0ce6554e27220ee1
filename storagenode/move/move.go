// Package move moves streams from one shard to another while they trade.
//
// The shards keep all state, and the target's leader does the work. This package only begins each round of a move, and
// reports on it. So every function returns soon and can be repeated, and its caller may die at any time. Give each call a
// deadline, and a client of the whole shard map.
//
// The target must be in the shard map first. Give it a name once Progress.Moved has it; until then, clients follow the
// source's forwarding.
package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// DefaultBytesPerSecond is the default of Request.BytesPerSecond.
const DefaultBytesPerSecond = 32 << 20

// Request says what to move. The journal moves with record.AccountStream.
type Request struct {
	From, To string
	Streams  []string
	All      bool // all that From holds, including the stubs of released streams
	// BytesPerSecond limits how fast history is copied, at 128 bytes a record. New records come on top.
	BytesPerSecond uint64
}

// Phase is the state of a move.
type Phase string

// The phases.
const (
	Waiting   Phase = "Waiting" // nothing is being copied
	Copying   Phase = "Copying"
	Switching Phase = "Switching"
	Done      Phase = "Done"
)

// Progress says how far a Request has come.
type Progress struct {
	Phase  Phase  `json:"phase"`
	Reason string `json:"reason,omitempty"` // what holds it up
	// Moved are the streams that belong to the target now. That includes names without records, which only have to change
	// the shards' lists. Left are the others.
	Moved []string `json:"moved"`
	Left  []string `json:"left"`
	// Records counts the untrimmed records of Left, and Copied those that the target has.
	Records uint64 `json:"records"`
	Copied  uint64 `json:"copied"`
	// JournalBytes is the size of the journal, if that is among what waits to move.
	JournalBytes uint64 `json:"journal_bytes,omitempty"`
	// BytesPerSecond is the limit of the round that is under way.
	BytesPerSecond uint64 `json:"bytes_per_second,omitempty"`
}

// Preview returns the progress, and changes nothing.
func Preview(ctx context.Context, c *client.Client, r Request) (Progress, error) {
	s, err := takeSurvey(ctx, c, r)
	if err != nil {
		return Progress{}, err
	}
	return s.progress, nil
}

// Step begins or resumes the next round of a move. Repeat it until the phase is Done.
func Step(ctx context.Context, c *client.Client, r Request) (Progress, error) {
	s, err := takeSurvey(ctx, c, r)
	if err != nil {
		return Progress{}, err
	}
	round := s.leaving
	if len(s.next) > 0 {
		round = &storagepb.Move{Id: rand.Uint64() | 1, Streams: s.next}
		if round.Peer, err = peerOf(ctx, c, r.To); err == nil {
			_, err = client.CallMoves(ctx, c, r.From, storagepb.MovesClient.Offer, round)
		}
	}
	if round = cmp.Or(s.arriving, round); err != nil || round == nil || s.targetBusy() {
		return s.progress, err
	}
	round.BytesPerSecond = cmp.Or(r.BytesPerSecond, DefaultBytesPerSecond)
	if err = accept(ctx, c, r.From, r.To, round); err == nil && s.progress.Phase == Waiting && !round.CalledOff {
		s.progress.Phase = Copying
	}
	return s.progress, err
}

// accept tells the target about a round, and where the source's members are now.
func accept(ctx context.Context, c *client.Client, from, to string, round *storagepb.Move) (err error) {
	if round.Peer, err = peerOf(ctx, c, from); err == nil {
		_, err = client.CallMoves(ctx, c, to, storagepb.MovesClient.Accept, round)
	}
	return err
}

// peerOf returns the addresses under which a shard's members reach each other. Those of the caller may be a proxy's.
func peerOf(ctx context.Context, c *client.Client, shard string) (*storagepb.Peer, error) {
	leader, err := c.Leader(ctx, shard)
	p := &storagepb.Peer{Shard: shard, Members: make(map[string]string)}
	for _, m := range leader.GetMembers() {
		p.Members[m.Id] = m.Address
	}
	return p, err
}

// CallOff ends the round that is under way between two shards. Repeat it until it is done. Streams that the target has
// taken over stay there. The target must answer only while the source is frozen. Otherwise it drops its copies by itself
// when it is back.
func CallOff(ctx context.Context, c *client.Client, from, to string) (done bool, err error) {
	source, err := statusOf(ctx, c, from)
	if err != nil {
		return false, err
	}
	leaving := with(source.Leaving, to)
	if leaving != nil && !leaving.Switched() { // this needs no answer from the target
		if _, err = client.CallMoves(ctx, c, from, storagepb.MovesClient.Withdraw, leaving); !errors.Is(err, rpcerr.ErrFenced) {
			return false, err
		}
	}
	asking, cancel := context.WithTimeout(ctx, memberWait)
	defer cancel()
	if leaving != nil {
		asking = ctx
	}
	target, err := statusOf(asking, c, to)
	if err != nil && leaving != nil {
		return false, fmt.Errorf("shard %s may have taken over: it must be in the shard map and run, without data if that is lost: %w", to, err)
	}
	round := cmp.Or(with(target.GetArriving(), from), leaving)
	if round == nil {
		return true, nil
	}
	round.CalledOff = true
	return false, accept(ctx, c, from, to, round)
}

// Pending returns the rounds under way from and to a shard.
func Pending(ctx context.Context, c *client.Client, shard string) (rounds []Request, err error) {
	st, err := statusOf(ctx, c, shard)
	if m := st.GetLeaving(); m != nil {
		rounds = append(rounds, Request{From: shard, To: m.Peer.Shard, Streams: m.Streams})
	}
	if m := st.GetArriving(); m != nil {
		rounds = append(rounds, Request{From: m.Peer.Shard, To: shard, Streams: m.Streams, BytesPerSecond: m.BytesPerSecond})
	}
	return rounds, err
}

// Holds returns the sorted names of a shard's streams that have records, in the shard or so far only in the journal, and
// of its stubs.
func Holds(ctx context.Context, c *client.Client, shard string) ([]string, error) {
	content, err := contentOf(ctx, c, shard)
	return slices.Sorted(maps.Keys(content.records)), err
}

// Deletable returns why a shard must not be deleted, or "" if it may be.
func Deletable(ctx context.Context, c *client.Client, shard string) (whyNot string, err error) {
	rounds, err := Pending(ctx, c, shard)
	if err != nil {
		return "", err
	}
	if len(rounds) > 0 {
		return fmt.Sprintf("a move from %s to %s is under way: wait for it, or call it off", rounds[0].From, rounds[0].To), nil
	}
	has, err := contentOf(ctx, c, shard)
	if err != nil {
		return "", err
	}
	if len(has.records) == 0 {
		return doubt(ctx, c, shard, has)
	}
	held := slices.Sorted(maps.Keys(has.records))
	return fmt.Sprintf("shard %s holds the history of %s: move that to another shard first", shard, Names(held)), nil
}

// Names lists the first few names, for a message.
func Names(names []string) string {
	const most = 8
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}
