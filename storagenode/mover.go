package storagenode

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/move/pull"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/statemachine"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// moverLookEvery is how soon a new leader resumes a move that nobody asks about.
const moverLookEvery = time.Second

// mover carries out the arriving move while its member leads. It implements pull.Shards.
type mover struct {
	server  *Server
	started sync.Once
	wanted  chan struct{}
	puller  pull.Puller

	// Used only by the goroutine of run:

	peer   *storagepb.Peer
	source *client.Client // of peer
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
		task.Host{}.Wait(ctx, sleep.Left(moverLookEvery), m.wanted)
		for ctx.Err() == nil && m.due(ctx) {
			pause, _ := m.turn(ctx) // Status shows the error
			sleep.For(ctx, pause)
		}
		m.disconnect()
		m.puller.Rest()
	}
}

func (m *mover) turn(ctx context.Context) (time.Duration, error) {
	return m.puller.Turn(ctx, task.Host{}, m.server.replica.Logger(), m)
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
		m.source, err = client.New(m.server.mapOf(p), client.Options{TLS: m.server.opts.TLS, RetryPauseMax: pull.RetryPause})
	}
	return err
}

func (m *mover) disconnect() {
	if m.source != nil {
		_ = m.source.Close() // no call is left
		m.source = nil
	}
}

func (m *mover) Look(ctx context.Context) (pull.Target, error) {
	r := m.server.replica
	view, err := r.Read(ctx, false)
	if err != nil {
		return pull.Target{}, err
	}
	defer view.Release()
	s := view.Shard
	t := pull.Target{Shard: r.Shard(), Timeline: r.Timeline(), Moves: s.Moves(), Copies: s.Copies(), Newest: s.Newest(), History: s.Identity().Name()}
	if !s.HasJournal() {
		return t, nil
	}
	journal, _, err := m.server.storedJournal(s)
	t.Newest = max(t.Newest, journal.GetEnd())
	return t, err
}

func (m *mover) Step(ctx context.Context, after *storagepb.MoveState, step *storagepb.MoveStep) error {
	return m.server.stepMove(ctx, after, step)
}

func (m *mover) Copy(ctx context.Context, pieces []*storagepb.StreamPiece) error {
	if len(pieces) == 0 {
		return m.server.replica.CheckWritable()
	}
	entry, err := statemachine.MoveCopyEntry(pieces)
	if err != nil {
		return err
	}
	return m.server.replica.Commit(ctx, entry, record.MaxBatchRecords)
}

func (m *mover) Compare(ctx context.Context, end *storagepb.StreamEnd) (lacks uint64, differs bool, err error) {
	sym, err := record.MakeSymbol(end.Stream)
	if err != nil {
		return 0, false, err
	}
	view, err := m.server.replica.Read(ctx, true)
	if err != nil {
		return 0, false, err
	}
	defer view.Release()
	if last, err := view.Shard.LastSeq(sym); err != nil || last < end.Seq {
		return end.Seq - last, false, err
	}
	if _, err = view.Shard.PlanTrim(sym, end.Seq, end.Chain, "the source"); errors.Is(err, rpcerr.ErrCorrupt) { // a plan changes nothing
		return 0, true, nil
	}
	return 0, false, err
}

func (m *mover) Fetch(ctx context.Context, from *storagepb.Peer, req *storagepb.FetchRequest) (*storagepb.FetchResponse, error) {
	if err := m.connect(from); err != nil {
		return nil, err
	}
	return client.CallMoves(ctx, m.source, from.Shard, storagepb.MovesClient.Fetch, req)
}

func (m *mover) Finish(ctx context.Context, from *storagepb.Peer, req *storagepb.FinishRequest) error {
	if err := m.connect(from); err != nil {
		return err
	}
	_, err := client.CallMoves(ctx, m.source, from.Shard, storagepb.MovesClient.Finish, req)
	return err
}
