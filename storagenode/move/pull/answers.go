package pull

import (
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Accept returns the target's step for a call of that name, or nil. If it begins a move, the caller must check the streams.
func Accept(state *storagepb.MoveState, req *storagepb.Move, timeline uint64) (step *storagepb.MoveStep, begins bool) {
	old := state.GetArriving()
	next := &storagepb.Move{Id: req.Id, Peer: req.Peer, Streams: req.Streams, BytesPerSecond: req.BytesPerSecond, CalledOff: req.CalledOff}
	step = &storagepb.MoveStep{Action: storagepb.MoveAction_MOVE_ACTION_ACCEPT, Move: next}
	switch {
	case old == nil && state.GetLastId() == req.Id: // it has ended since the caller asked, or the source has lost its end
		next.SwitchedAt, next.CalledOff = state.LastArrival, false
		return step, false
	case old.GetId() != req.Id || old.Peer.Shard != req.Peer.Shard:
		if next.Timeline = &timeline; req.Switched() { // the source has frozen for this shard, which has forgotten that
			next.Timeline = new(uint64(math.MaxUint64))
		}
		return step, true
	}
	next.Streams, next.SwitchedAt, next.Timeline = old.Streams, old.SwitchedAt, old.Timeline
	if next.CalledOff = (old.CalledOff || req.CalledOff) && !old.Switched(); !req.CalledOff || !old.Switched() {
		next.Ends = old.Ends
	}
	if proto.Equal(old, next) {
		return nil, false
	}
	return step, false
}

// Source is what the source holds at one moment.
type Source struct {
	Moves    *storagepb.MoveState
	Identity *storagepb.Identity
	End      func(stream string) (seq uint64, chain uint32, err error)
}

// offered returns the leaving move if it has this id and target, or else nil.
func (s Source) offered(id uint64, target string) *storagepb.Move {
	if m := s.Moves.GetLeaving(); m != nil && m.Id == id && m.Peer.Shard == target {
		return m
	}
	return nil
}

func (s Source) dropped(id uint64) *storagepb.Move {
	for _, m := range s.Moves.GetDropped() {
		if m.Id == id {
			return m
		}
	}
	return nil
}

// Admit returns one of three: the move from which the target may fetch, how that move has ended, or a refusal.
func (s Source) Admit(req *storagepb.FetchRequest) (*storagepb.Move, *storagepb.Departure, error) {
	leaving, dropped := s.offered(req.Id, req.Shard), s.dropped(req.Id)
	own, target := s.Identity.Name(), lineage.Name(req.History)
	if err := s.checkTarget(req.Shard, target, req.Newest); err != nil {
		return nil, nil, err
	}
	switch {
	case leaving == nil && dropped != nil:
		return nil, &storagepb.Departure{Ends: dropped.Ends, IdentityBytes: s.Identity.Bytes()}, nil
	case own != target && (target != "" || req.Newest > 0) && !leaving.Switched(): // a new shard takes the source's name
		return nil, nil, rpcerr.New(storagepb.Code_CODE_FENCED, "the source has history %s, and shard %s has %s: wait until the exchange has given both the same name, or call the move off",
			own.ID(), req.Shard, target.ID())
	case leaving == nil:
		return nil, nil, s.errNotOffered(req)
	}
	return leaving, nil, nil
}

func (s Source) checkTarget(shard string, target lineage.Name, newest uint64) error {
	own := s.Identity.Name()
	if own.Check("", target, newest) == nil || target.Continues(own) {
		return nil
	}
	return rpcerr.New(storagepb.Code_CODE_FENCED, "the source belongs to history %s, and shard %s to %s: start the foreign shard on its own volumes, or call the move off",
		own.ID(), shard, target.ID())
}

// errNotOffered has CODE_NOT_OWNER if the streams have left for the caller's shard, and otherwise CODE_NOT_FOUND.
func (s Source) errNotOffered(req *storagepb.FetchRequest) error {
	for _, f := range s.Moves.GetDeparted() {
		if f.Peer.Shard == req.Shard && slices.ContainsFunc(req.Ends, func(e *storagepb.StreamEnd) bool { return e.Seq > 0 }) && slices.Contains(f.Streams, req.Ends[0].Stream) {
			return rpcerr.New(storagepb.Code_CODE_NOT_OWNER, "the streams have moved to shard %s", req.Shard)
		}
	}
	return rpcerr.New(storagepb.Code_CODE_NOT_FOUND, "no such move is offered to shard %q", req.Shard)
}

// Finish returns the source's step for a call of that name, or nil. It fails with CODE_NOT_OWNER if the target wants to
// drop the only copies.
func (s Source) Finish(req *storagepb.FinishRequest) (*storagepb.MoveStep, error) {
	leaving := s.offered(req.Id, req.Shard)
	switch {
	case leaving == nil && !req.Moved && s.dropped(req.Id) != nil:
		return nil, rpcerr.New(storagepb.Code_CODE_NOT_OWNER, "the streams have moved to shard %s", req.Shard)
	case leaving == nil && !req.Moved && req.History != "" && s.Identity.Name() == "":
		return nil, rpcerr.New(storagepb.Code_CODE_FENCED, "the source has no history yet, and shard %s may have the only copies: "+
			"start the source on its own volumes, or wait until the exchange has named it", req.Shard)
	case leaving == nil:
		return nil, s.checkTarget(req.Shard, lineage.Name(req.History), 0)
	case !req.Moved:
		return &storagepb.MoveStep{Action: storagepb.MoveAction_MOVE_ACTION_WITHDRAW}, nil
	}
	step := &storagepb.MoveStep{Action: storagepb.MoveAction_MOVE_ACTION_DROP}
	if !leaving.Switched() { // this shard has lost its freeze, so its ends are not those of the handover
		return step, nil
	}
	step.Move = &storagepb.Move{Id: req.Id}
	for _, stream := range leaving.Streams {
		seq, chain, err := s.End(stream)
		if err != nil {
			return nil, err
		}
		step.Move.Ends = append(step.Move.Ends, &storagepb.StreamEnd{Stream: stream, Seq: seq, Chain: chain})
	}
	return step, nil
}
