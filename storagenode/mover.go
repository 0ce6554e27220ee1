package storagenode

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/statemachine"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// moverLookEvery is how soon a new leader resumes a move that nobody asks about.
	moverLookEvery = time.Second
	// moverTimeout bounds one turn, and moverPause follows one that has failed.
	moverTimeout = 10 * time.Second
	moverPause   = 100 * time.Millisecond
	// moverTurns is into how many entries a throttled second is divided at least.
	moverTurns = 10
)

// mover carries out the arriving move while its member leads. Each turn starts from the shard's state, so any other
// leader can take the next one.
type mover struct {
	server  *Server
	started sync.Once
	wanted  chan struct{}
	shown   atomic.Pointer[moveProgress]
	failure atomic.Pointer[string] // why it has called off a move by itself, until a caller is told

	// Used only by the goroutine of run:

	peer   *storagepb.Peer
	source *client.Client // of peer
	moveProgress
}

// moveProgress is what this leader has learned about a move.
type moveProgress struct {
	id               uint64
	records, lacking uint64
	problem          string
	grown            uint64 // records that the source gained during the last turn
	freeze           bool   // the copies have caught up
}

// attend has a move resumed without delay.
func (m *mover) attend(state *storagepb.MoveState) {
	if state.GetArriving() != nil {
		select {
		case m.wanted <- struct{}{}:
		default:
		}
	}
}

func (m *mover) run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-m.wanted:
		case <-time.After(sleep.Left(moverLookEvery)):
		case <-ctx.Done():
		}
		for ctx.Err() == nil && m.due(ctx) {
			pause, err := m.turn(ctx)
			if m.problem = ""; err != nil {
				m.problem, m.freeze, pause = err.Error(), false, moverPause
			}
			m.shown.Store(new(m.moveProgress))
			sleep.For(ctx, pause)
		}
		m.disconnect()
		m.moveProgress = moveProgress{}
	}
}

func (m *mover) due(ctx context.Context) bool {
	view, err := m.server.replica.Read(ctx, true)
	if err != nil {
		return false
	}
	defer view.Release()
	return view.Shard.Moves().GetArriving() != nil && m.server.replica.IsLeader()
}

func (s *Server) mapOf(p *storagepb.Peer) *client.Map {
	return &client.Map{Cluster: s.replica.Cluster(), Shards: []client.Shard{client.ShardOfPeer(p)}}
}

func (m *mover) connect(p *storagepb.Peer) (err error) {
	if m.source == nil || !proto.Equal(p, m.peer) {
		m.disconnect()
		m.peer = p
		m.source, err = client.New(m.server.mapOf(p), client.Options{TLS: m.server.opts.TLS, RetryPauseMax: moverPause})
	}
	return err
}

func (m *mover) disconnect() {
	if m.source != nil {
		_ = m.source.Close() // no call is left
		m.source = nil
	}
}

// turn commits at most one entry here, and returns the pause before the next.
func (m *mover) turn(ctx context.Context) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, moverTimeout)
	defer cancel()
	view, err := m.server.replica.Read(ctx, false)
	if err != nil {
		return 0, err
	}
	state, copies := view.Shard.Moves(), view.Shard.Copies()
	view.Release()
	arriving := state.GetArriving()
	if arriving == nil {
		return 0, nil
	}
	if m.id != arriving.Id {
		m.moveProgress = moveProgress{id: arriving.Id}
	}
	if err := m.connect(arriving.Peer); err != nil {
		return 0, err
	}
	if arriving.Switched() || arriving.CalledOff {
		return 0, m.finish(ctx, state)
	}
	began := time.Now()
	gained, err := m.pull(ctx, state, copies)
	if arriving.BytesPerSecond == 0 || m.freeze {
		return 0, err
	}
	pause := time.Duration(gained * record.Size * uint64(time.Second) / arriving.BytesPerSecond)
	return min(pause, time.Second) - time.Since(began), err
}

// finish tells the source what this shard has committed, and then forgets the move.
func (m *mover) finish(ctx context.Context, state *storagepb.MoveState) error {
	req := &storagepb.FinishRequest{Id: m.id, Shard: m.server.replica.Shard(), Moved: state.Arriving.Switched()}
	if _, err := client.CallMoves(ctx, m.source, m.peer.Shard, storagepb.MovesClient.Finish, req); err != nil {
		return err
	}
	return m.server.stepMove(ctx, state, &storagepb.MoveStep{Action: storagepb.MoveAction_MOVE_ACTION_CLOSE})
}

// pull fetches once, and acts on the answer. It returns by how many records the copies have gained on the source. Only
// those are throttled, so that a move ends however fast its streams grow.
func (m *mover) pull(ctx context.Context, state *storagepb.MoveState, copies []*storagepb.StreamEnd) (gained uint64, err error) {
	r := m.server.replica
	req := &storagepb.FetchRequest{Id: m.id, Shard: r.Shard(), Ends: copies, RecordsMax: record.MaxBatchRecords, Freeze: m.freeze}
	share := uint64(record.MaxBatchRecords)
	if rate := state.Arriving.BytesPerSecond; rate > 0 && !m.freeze {
		share = min(share, max(rate/record.Size/moverTurns, 1))
		req.RecordsMax = uint32(min(share+m.grown, record.MaxBatchRecords))
	}
	got, err := client.CallMoves(ctx, m.source, m.peer.Shard, storagepb.MovesClient.Fetch, req)
	switch {
	case errors.Is(err, rpcerr.ErrNotFound):
		return 0, m.callOff(ctx, state)
	case errors.Is(err, rpcerr.ErrNotOwner): // this shard has lost its takeover with its quorum, and has the only copy
		got, err = &storagepb.FetchResponse{Frozen: true, Handover: new(storagepb.Handover)}, nil
	}
	if err == nil {
		err = m.store(ctx, state, got)
	}
	if err != nil {
		// Frozen streams must not wait for a person.
		if errors.Is(err, rpcerr.ErrCorrupt) || got.GetFrozen() && needsPerson(err) {
			m.failure.Store(new(err.Error()))
			r.Logger().Error("the move is called off", "source", m.peer.Shard, "error", err)
			err = errors.Join(err, m.callOff(ctx, state))
		}
		return 0, err
	}
	if gained = share; m.records > 0 {
		gained, m.grown = min(share, m.lacking-min(m.lacking, got.Lacking)), got.Records-min(got.Records, m.records)
	}
	m.records, m.lacking, m.freeze = got.Records, got.Lacking, got.Frozen || got.Lacking == 0
	return gained, nil
}

func needsPerson(err error) bool {
	return errors.Is(err, rpcerr.ErrDiskFull) || errors.Is(err, rpcerr.ErrInvalid) || errors.Is(err, record.ErrCorrupt)
}

func (m *mover) store(ctx context.Context, state *storagepb.MoveState, got *storagepb.FetchResponse) error {
	r := m.server.replica
	switch {
	case got.Handover != nil:
		err := m.server.stepMove(ctx, state, &storagepb.MoveStep{Action: storagepb.MoveAction_MOVE_ACTION_TAKE_OVER, Handover: got.Handover, Timeline: r.Timeline()})
		if err == nil {
			r.Logger().Info("streams have arrived", "source", m.peer.Shard, "streams", len(state.Arriving.Streams), "records", got.Records)
		}
		return err
	case len(got.Restart) > 0:
		return m.server.stepMove(ctx, state, &storagepb.MoveStep{Action: storagepb.MoveAction_MOVE_ACTION_RESTART, Streams: got.Restart})
	case len(got.Pieces) == 0:
		return r.CheckWritable()
	}
	entry, err := statemachine.MoveCopyEntry(got.Pieces)
	if err != nil {
		return err
	}
	return r.Commit(ctx, entry, record.MaxBatchRecords)
}

func (m *mover) callOff(ctx context.Context, state *storagepb.MoveState) error {
	next := proto.CloneOf(state.Arriving)
	next.CalledOff = true
	return m.server.stepMove(ctx, state, &storagepb.MoveStep{Action: storagepb.MoveAction_MOVE_ACTION_ACCEPT, Move: next})
}
