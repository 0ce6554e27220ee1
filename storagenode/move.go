package storagenode

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/move/pull"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/statemachine"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// moves serves storagepb.MovesServer. Each call decides on a linearizable view, and its entry counts only if the shard's
// storagepb.MoveState is still the same.
type moves struct {
	storagepb.UnimplementedMovesServer
	server *Server
}

// Status serves storagepb.MovesServer.
func (m *moves) Status(ctx context.Context, _ *storagepb.MoveStatusRequest) (*storagepb.MoveStatus, error) {
	view, err := m.server.replica.Read(ctx, false)
	if err != nil {
		return nil, asStatus(err)
	}
	defer view.Release()
	state := view.Shard.Moves()
	out := &storagepb.MoveStatus{Leaving: state.GetLeaving(), Arriving: state.GetArriving()}
	if p := m.server.mover.puller.Shown.Load(); p != nil && p.ID == out.Arriving.GetId() {
		out.Records, out.Lacking, out.Problem = p.Records, p.Lacking, p.Problem
	}
	m.server.mover.attend(state)
	return out, nil
}

// Holdings serves storagepb.MovesServer.
func (m *moves) Holdings(ctx context.Context, _ *storagepb.HoldingsRequest) (*storagepb.ShardHoldings, error) {
	view, err := m.server.replica.Read(ctx, false)
	if err != nil {
		return nil, asStatus(err)
	}
	defer view.Release()
	m.server.mover.attend(view.Shard.Moves())
	return view.Shard.Holdings(), nil
}

// decision returns the step that follows a state, or nil for none.
type decision func(*store.Shard, *storagepb.MoveState) (*storagepb.MoveStep, error)

func (m *moves) decide(ctx context.Context, next decision) error {
	view, err := m.server.replica.Read(ctx, false)
	if err != nil {
		return asStatus(err)
	}
	state := view.Shard.Moves()
	step, err := next(view.Shard, state)
	if view.Release(); err == nil && step != nil {
		err = m.server.stepMove(ctx, state, step)
	}
	return asStatus(err)
}

func (s *Server) stepMove(ctx context.Context, after *storagepb.MoveState, step *storagepb.MoveStep) error {
	step.After = after.GetIndex()
	entry, err := statemachine.MoveStepEntry(step)
	if err != nil {
		return err
	}
	return s.replica.Commit(ctx, entry, 0)
}

// administer is decide for a call that names a move.
func (m *moves) administer(ctx context.Context, req *storagepb.Move, next decision) (*storagepb.MoveStatus, error) {
	if err := m.check(req); err != nil {
		return nil, rpcerr.New(storagepb.Code_CODE_INVALID, "%v", err)
	}
	if err := m.decide(ctx, next); err != nil {
		return nil, err
	}
	return m.Status(ctx, nil)
}

// peerBytesMax bounds the name and members of a move's other shard. Every snapshot holds them.
const peerBytesMax = 16 << 10

func (m *moves) check(req *storagepb.Move) error {
	switch n := len(req.Streams); {
	case req.Id == 0 || n == 0 || n > storagepb.MoveStreamsMax:
		return fmt.Errorf("id, streams: give an id above 0, and 1 to %d streams", storagepb.MoveStreamsMax)
	case req.Peer.GetShard() == m.server.replica.Shard() || proto.Size(req.Peer) > peerBytesMax:
		return fmt.Errorf("peer: name another shard, in at most %d bytes", peerBytesMax)
	}
	for i, name := range req.Streams {
		sym, err := record.MakeSymbol(name)
		if err != nil {
			return err
		}
		if store.IsReserved(sym) || sym == restoreStream || i > 0 && name <= req.Streams[i-1] {
			return fmt.Errorf("streams: %s is reserved, or out of order", name)
		}
	}
	return m.server.mapOf(req.Peer).Check()
}

// checkBegin returns an error unless a move can begin in which the shard holds all of the streams, or none.
func checkBegin(shard *store.Shard, busy, req *storagepb.Move, holds bool) error {
	switch state := shard.Moves(); {
	case busy != nil:
		return rpcerr.New(storagepb.Code_CODE_FENCED, "another move with shard %s is under way: wait for it, or call it off", busy.Peer.Shard)
	case shard.Knows(restoreStream):
		return rpcerr.New(storagepb.Code_CODE_INVALID, "the shard is being restored from a backup: wait for that")
	case proto.Size(state) > sharddir.MovesBytesMax/2: // the rest is for the moves under way
		return rpcerr.New(storagepb.Code_CODE_INVALID, "the shard remembers %d bytes of moved names, which is its limit: use other shards", proto.Size(state))
	}
	for _, name := range req.Streams {
		_, arriving := slices.BinarySearch(shard.Moves().GetArriving().GetStreams(), name)
		if has := shard.Holds(record.MustSymbol(name)); has && !holds {
			return rpcerr.New(storagepb.Code_CODE_INVALID, "the target has records of %s already", name)
		} else if holds && (!has || arriving) {
			return rpcerr.New(storagepb.Code_CODE_INVALID, "the source has no records of %s yet", name)
		}
	}
	return nil
}

// Offer serves storagepb.MovesServer.
func (m *moves) Offer(ctx context.Context, req *storagepb.Move) (*storagepb.MoveStatus, error) {
	return m.administer(ctx, req, func(shard *store.Shard, state *storagepb.MoveState) (*storagepb.MoveStep, error) {
		if state.GetLeaving().GetId() == req.Id {
			return nil, nil
		}
		if !shard.HasReserved() {
			return nil, rpcerr.New(storagepb.Code_CODE_INVALID, "no journal has delivered to this shard: start the exchange or writer first")
		}
		offer := &storagepb.Move{Id: req.Id, Peer: req.Peer, Streams: req.Streams}
		return &storagepb.MoveStep{Action: storagepb.MoveAction_MOVE_ACTION_OFFER, Move: offer}, checkBegin(shard, state.GetLeaving(), req, true)
	})
}

// Withdraw serves storagepb.MovesServer.
func (m *moves) Withdraw(ctx context.Context, req *storagepb.Move) (*storagepb.MoveStatus, error) {
	return m.administer(ctx, req, func(_ *store.Shard, state *storagepb.MoveState) (*storagepb.MoveStep, error) {
		switch leaving := state.GetLeaving(); {
		case leaving.GetId() != req.Id:
			return nil, nil
		case leaving.Switched():
			return nil, rpcerr.New(storagepb.Code_CODE_FENCED, "shard %s may have taken over: call the move off there", leaving.Peer.Shard)
		}
		return &storagepb.MoveStep{Action: storagepb.MoveAction_MOVE_ACTION_WITHDRAW}, nil
	})
}

// Accept serves storagepb.MovesServer.
func (m *moves) Accept(ctx context.Context, req *storagepb.Move) (*storagepb.MoveStatus, error) {
	return m.administer(ctx, req, func(shard *store.Shard, state *storagepb.MoveState) (*storagepb.MoveStep, error) {
		step, begins := pull.Accept(state, req, m.server.replica.Timeline())
		if !begins {
			return step, nil
		}
		if why := m.server.mover.puller.Failure.Swap(nil); why != nil && !req.CalledOff {
			return nil, rpcerr.New(storagepb.Code_CODE_INVALID, "the last move to this shard has failed: %s", *why)
		}
		return step, checkBegin(shard, state.GetArriving(), req, false)
	})
}

// Fetch serves storagepb.MovesServer.
func (m *moves) Fetch(ctx context.Context, req *storagepb.FetchRequest) (out *storagepb.FetchResponse, err error) {
	for out == nil && err == nil {
		err = m.decide(ctx, func(shard *store.Shard, _ *storagepb.MoveState) (*storagepb.MoveStep, error) {
			leaving, departure, err := sourceOf(shard).Admit(req)
			if leaving == nil {
				if err == nil {
					out = &storagepb.FetchResponse{Departure: departure}
				}
				return nil, err
			}
			if req.Freeze && !leaving.Switched() {
				through, _ := shard.Mark(store.Delivered)
				return &storagepb.MoveStep{Action: storagepb.MoveAction_MOVE_ACTION_FREEZE, Handover: &storagepb.Handover{Through: through}}, nil
			}
			out, err = m.fetch(shard, leaving, req)
			return nil, err
		})
	}
	return out, err
}

func (m *moves) fetch(shard *store.Shard, leaving *storagepb.Move, req *storagepb.FetchRequest) (*storagepb.FetchResponse, error) {
	out, err := shard.Fetch(leaving, req.Ends, int(min(req.RecordsMax, record.MaxBatchRecords)))
	if errors.Is(err, rpcerr.ErrTrimmed) || errors.Is(err, rpcerr.ErrNotOwner) {
		err = rpcerr.New(storagepb.Code_CODE_UNAVAILABLE, "a stream has changed meanwhile: call again")
	}
	if err != nil || out.Handover == nil {
		return out, err
	}
	// A delivery with a record of a frozen stream fails, so the shard's position never passes such a record.
	out.Handover.Through = m.server.completeThrough(shard)
	if slices.Contains(leaving.Streams, record.AccountStream) {
		journal, _, err := m.server.storedJournal(shard)
		if err != nil {
			return nil, err
		}
		out.Handover.JournalOpen = journal.IsOpen()
	}
	return out, nil
}

// Finish serves storagepb.MovesServer.
func (m *moves) Finish(ctx context.Context, req *storagepb.FinishRequest) (*storagepb.FinishResponse, error) {
	return new(storagepb.FinishResponse), m.decide(ctx, func(shard *store.Shard, _ *storagepb.MoveState) (*storagepb.MoveStep, error) {
		return sourceOf(shard).Finish(req)
	})
}

func sourceOf(shard *store.Shard) pull.Source {
	return pull.Source{Moves: shard.Moves(), Identity: shard.Identity(), End: func(stream string) (uint64, uint32, error) {
		st, err := shard.Stats(record.MustSymbol(stream))
		return st.LastSeq, st.Chain, err
	}}
}
