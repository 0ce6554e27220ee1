// Package pull decides the steps of a move: the turns of the target's leader, and the source's answers. It blocks only
// through Shards, so the simulator runs it.
package pull

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	turnTimeout = 10 * time.Second
	// RetryPause follows a turn that has failed.
	RetryPause = 100 * time.Millisecond
	// turnsPerSecond is into how many entries a throttled second is divided at least.
	turnsPerSecond = 10
)

// Target is what the target holds at one moment.
type Target struct {
	Shard    string
	Timeline uint64
	History  lineage.Name
	Newest   uint64 // see storagepb.FetchRequest
	Moves    *storagepb.MoveState
	Copies   []*storagepb.StreamEnd
}

// Shards is the target, and its way to the source.
type Shards interface {
	Look(context.Context) (Target, error)
	// Step commits a step, which counts only if the state is still after.
	Step(ctx context.Context, after *storagepb.MoveState, step *storagepb.MoveStep) error
	// Copy commits pieces. Without any, it checks that the target has room.
	Copy(context.Context, []*storagepb.StreamPiece) error
	// Compare returns how many records up to end the target lacks, or else whether their chain differs.
	Compare(ctx context.Context, end *storagepb.StreamEnd) (lacks uint64, differs bool, err error)
	Fetch(context.Context, *storagepb.Peer, *storagepb.FetchRequest) (*storagepb.FetchResponse, error)
	Finish(context.Context, *storagepb.Peer, *storagepb.FinishRequest) error
}

// Puller is one leader's memory of the arriving move. Each turn starts from the shard's state, so any other leader can
// take the next one. The zero value is ready. Only one task calls Turn and Rest.
type Puller struct {
	Shown   atomic.Pointer[Progress] // after the last turn
	Failure atomic.Pointer[string]   // why it has called off a move by itself, until a caller is told
	now     Progress
}

// Progress is what a leader has learned about a move.
type Progress struct {
	ID               uint64
	Records, Lacking uint64
	Problem          string
	grown            uint64 // records that the source gained during the last turn
	freeze           bool   // the copies have caught up
	proven           int    // of Move.Ends
}

// Rest forgets the progress, when the move or the leadership has ended.
func (p *Puller) Rest() { p.now = Progress{} }

// Turn commits at most one entry in the target, and returns the pause before the next.
func (p *Puller) Turn(ctx context.Context, host task.Host, log *slog.Logger, shards Shards) (pause time.Duration, err error) {
	ctx, cancel := host.WithTimeout(ctx, turnTimeout)
	defer cancel()
	target, err := shards.Look(ctx)
	if m := target.Moves.GetArriving(); err == nil && m != nil {
		if p.now.ID != m.Id {
			p.now = Progress{ID: m.Id}
		}
		pause, err = (&turn{shards, target, &p.now, m, &p.Failure, log}).take(ctx, host)
	}
	if p.now.Problem = ""; err != nil {
		p.now.Problem, p.now.freeze, pause = err.Error(), false, RetryPause
	}
	p.Shown.Store(new(p.now))
	return pause, err
}

type turn struct {
	Shards
	Target
	*Progress
	move    *storagepb.Move
	failure *atomic.Pointer[string]
	log     *slog.Logger
}

func (t *turn) take(ctx context.Context, host task.Host) (time.Duration, error) {
	if t.move.Switched() || t.move.CalledOff {
		if err := t.finish(ctx); !errors.Is(err, rpcerr.ErrNotOwner) { // else it is too late to call off
			return 0, err
		}
	}
	began := host.Now()
	gained, err := t.pull(ctx)
	if t.move.BytesPerSecond == 0 || t.freeze {
		return 0, err
	}
	pause := time.Duration(gained * record.Size * uint64(time.Second) / t.move.BytesPerSecond)
	return min(pause, time.Second) - host.Since(began), err
}

// finish tells the source what this shard has committed, and then forgets the move.
func (t *turn) finish(ctx context.Context) error {
	req := &storagepb.FinishRequest{Id: t.ID, Shard: t.Shard, Moved: t.move.Switched()}
	if req.Moved || t.mayHaveLostTakeover() { // the copies may be the only ones, so a foreign source must not answer
		req.History = string(t.History)
	}
	if err := t.Finish(ctx, t.move.Peer, req); err != nil {
		return err
	}
	if err := t.prove(ctx); err != nil {
		return err
	}
	return t.Step(ctx, t.Moves, &storagepb.MoveStep{Action: storagepb.MoveAction_MOVE_ACTION_CLOSE})
}

// prove fails until the streams that were taken over with records missing have the source's chains.
func (t *turn) prove(ctx context.Context) error {
	const remedy = "restore this shard from the lake, or call the move off if a loss was accepted"
	for ; t.move.Switched() && t.proven < len(t.move.Ends); t.proven++ {
		end := t.move.Ends[t.proven]
		switch lacks, differs, err := t.Compare(ctx, end); {
		case err != nil:
			return err
		case lacks > 0:
			return fmt.Errorf("shard %s has lost %d records of %s since it took over: the exchange delivers them again if the journal has them; otherwise %s", t.Shard, lacks, end.Stream, remedy)
		case differs:
			return fmt.Errorf("the records of %s up to seq %d in shard %s are not those that left shard %s: %s", end.Stream, end.Seq, t.Shard, t.move.Peer.Shard, remedy)
		}
	}
	return nil
}

// pull fetches once, and acts on the answer. It returns by how many records the copies have gained on the source. Only
// those are throttled, so that a move ends however fast its streams grow.
func (t *turn) pull(ctx context.Context) (gained uint64, err error) {
	req := &storagepb.FetchRequest{
		Id: t.ID, Shard: t.Shard, Ends: t.Copies, RecordsMax: record.MaxBatchRecords, Freeze: t.freeze, History: string(t.History), Newest: t.Newest,
	}
	share := uint64(record.MaxBatchRecords)
	if rate := t.move.BytesPerSecond; rate > 0 && !t.freeze {
		share = min(share, max(rate/record.Size/turnsPerSecond, 1))
		req.RecordsMax = uint32(min(share+t.grown, record.MaxBatchRecords))
	}
	got, err := t.Fetch(ctx, t.move.Peer, req)
	switch {
	case errors.Is(err, rpcerr.ErrNotFound):
		return 0, t.callOff(ctx)
	case errors.Is(err, rpcerr.ErrNotOwner):
		t.log.Error("this shard has lost its takeover, and the source no longer knows the chains: verify the shard against the lake", "source", t.move.Peer.Shard)
		return 0, t.takeOverAgain(ctx, nil)
	case err == nil && got.Departure != nil:
		return 0, t.takeOverAgain(ctx, got.Departure)
	case err == nil:
		err = t.store(ctx, got)
	}
	if err != nil {
		// Frozen streams must not wait for a person.
		if errors.Is(err, rpcerr.ErrCorrupt) || got.GetFrozen() && needsPerson(err) {
			t.failure.Store(new(err.Error()))
			t.log.Error("the move is called off", "source", t.move.Peer.Shard, "error", err)
			err = errors.Join(err, t.callOff(ctx))
		}
		return 0, err
	}
	if gained = share; t.Records > 0 {
		gained, t.grown = min(share, t.Lacking-min(t.Lacking, got.Lacking)), got.Records-min(got.Records, t.Records)
	}
	t.Records, t.Lacking, t.freeze = got.Records, got.Lacking, got.Frozen || got.Lacking == 0
	return gained, nil
}

func needsPerson(err error) bool {
	return errors.Is(err, rpcerr.ErrDiskFull) || errors.Is(err, rpcerr.ErrInvalid) || errors.Is(err, record.ErrCorrupt)
}

func (t *turn) store(ctx context.Context, got *storagepb.FetchResponse) error {
	switch {
	case got.Handover != nil:
		return t.takeOver(ctx, got.Handover)
	case len(got.Restart) > 0:
		return t.restart(ctx, got.Restart)
	}
	return t.Copy(ctx, got.Pieces)
}

func (t *turn) restart(ctx context.Context, streams []string) error {
	return t.Step(ctx, t.Moves, &storagepb.MoveStep{Action: storagepb.MoveAction_MOVE_ACTION_RESTART, Streams: streams})
}

// mayHaveLostTakeover reports whether this shard has lost its quorum during the move.
func (t *turn) mayHaveLostTakeover() bool {
	return t.move.Timeline != nil && *t.move.Timeline != t.Timeline
}

func (t *turn) takeOver(ctx context.Context, h *storagepb.Handover) error {
	if t.mayHaveLostTakeover() { // a lost takeover may have been followed by frames
		h.JournalOpen = false
	}
	err := t.Step(ctx, t.Moves, &storagepb.MoveStep{Action: storagepb.MoveAction_MOVE_ACTION_TAKE_OVER, Handover: h, Timeline: t.Timeline})
	if err == nil {
		t.log.Info("streams have arrived", "source", t.move.Peer.Shard, "streams", len(t.move.Streams), "records", t.Records)
	}
	return err
}

// takeOverAgain follows a takeover that this shard has lost with its quorum. The source has dropped the streams, so only
// this shard can take their records. A copy that contradicts the source is dropped. A short one is noted for prove.
func (t *turn) takeOverAgain(ctx context.Context, d *storagepb.Departure) error {
	copies := make(map[string]*storagepb.StreamEnd)
	for _, c := range t.Copies {
		copies[c.Stream] = c
	}
	var wrong []string
	next := proto.CloneOf(t.move)
	next.Ends = nil
	for _, end := range d.GetEnds() {
		switch c := copies[end.Stream]; {
		case c.GetSeq() < end.Seq:
			next.Ends = append(next.Ends, end)
		case c.GetSeq() > end.Seq || c.GetChain() != end.Chain:
			wrong = append(wrong, end.Stream)
		}
	}
	switch {
	case len(wrong) > 0:
		return t.restart(ctx, wrong)
	case !proto.Equal(next, t.move):
		return t.Step(ctx, t.Moves, &storagepb.MoveStep{Action: storagepb.MoveAction_MOVE_ACTION_ACCEPT, Move: next})
	}
	return t.takeOver(ctx, &storagepb.Handover{IdentityBytes: d.GetIdentity().Bytes()})
}

func (t *turn) callOff(ctx context.Context) error {
	next := proto.CloneOf(t.move)
	next.CalledOff = true
	return t.Step(ctx, t.Moves, &storagepb.MoveStep{Action: storagepb.MoveAction_MOVE_ACTION_ACCEPT, Move: next})
}
