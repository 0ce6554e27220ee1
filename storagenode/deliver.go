package storagenode

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/statemachine"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store"
)

type deliveryStream = grpc.BidiStreamingServer[storagepb.Delivery, storagepb.ShardPosition]

// delivered is how far the last delivery to this member has completed the shard. It is ahead of the mark
// store.Delivered, and only in memory: a shard without traffic then writes next to nothing.
type delivered struct{ epoch, arrival, through uint64 }

// completeThrough returns the global sequence number up to which the shard has all its records. Call it before reading
// them.
func (s *Server) completeThrough(shard *store.Shard) uint64 {
	arrival := shard.Moves().GetLastArrival()
	through, epoch := shard.Mark(store.Delivered)
	if d := s.delivered.Load(); d != nil && d.epoch == epoch && d.arrival == arrival {
		return max(through, d.through)
	}
	return through
}

// trimWaitMillis is how long a trim waits for its last record.
const trimWaitMillis = 5000

// awaitDelivery waits for the records to trim, because the caller may have read them from the journal.
func (s *Server) awaitDelivery(ctx context.Context, trims []*storagepb.StreamTrim) {
	s.await(ctx, trimWaitMillis, false, func(uint64) bool {
		view, err := s.replica.Read(ctx, true)
		if err != nil {
			return true
		}
		defer view.Release()
		return !view.Shard.HasReserved() || !slices.ContainsFunc(trims, func(t *storagepb.StreamTrim) bool {
			sym, _ := record.MakeSymbol(t.Instrument) // the shard owns no invalid name
			last, err := view.Shard.LastSeq(sym)
			return err == nil && last < t.ThroughSeq
		})
	})
}

// Deliver serves storagepb.JournalServer.
func (j *journal) Deliver(stream deliveryStream) error {
	place, leave, err := j.server.enterAppend()
	if err != nil {
		return err
	}
	defer leave()
	ended := make(chan error, 1)
	go func() { ended <- j.takeDeliveries(stream, place) }() // it ends with the stream
	select {
	case err := <-ended:
		return asStatus(err)
	case <-place.evicted:
		return rpcerr.New(storagepb.Code_CODE_OVERLOADED, "member %s closed this idle stream to make room for another writer", j.server.replica.ID())
	case <-j.server.stopped.Done():
		return rpcerr.New(storagepb.Code_CODE_UNAVAILABLE, "member %s is stopping", j.server.replica.ID())
	}
}

func (j *journal) takeDeliveries(stream deliveryStream, place *appendStream) error {
	answer, moves, err := j.position(stream.Context())
	if err != nil {
		return err
	}
	for ; ; answer = new(storagepb.ShardPosition) {
		if err := stream.Send(answer); err != nil {
			return err
		}
		d, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		place.used.Store(j.server.appends.now())
		if err := j.takeDelivery(stream.Context(), d, moves); err != nil {
			return err
		}
		j.server.delivered.Store(&delivered{d.Epoch, moves.GetLastArrival(), d.Through})
	}
}

// position also returns the state of moves for which it holds.
func (j *journal) position(ctx context.Context) (*storagepb.ShardPosition, *storagepb.MoveState, error) {
	view, err := j.server.replica.Read(ctx, false)
	if err != nil {
		return nil, nil, err
	}
	defer view.Release()
	if _, err := j.ingest.admit(ctx, nil); err != nil {
		return nil, nil, err
	}
	moves := view.Shard.Moves()
	through := j.server.completeThrough(view.Shard)
	last, epoch := view.Shard.LastRecords()
	p := &storagepb.ShardPosition{
		Epoch: epoch, CompleteThrough: through, LastRecords: record.SliceBytes(last), HasStubs: view.Shard.HasStubs(),
		MovesIndex: moves.GetIndex(), HasJournal: view.Shard.HasJournal(), IdentityBytes: view.Shard.Identity().Bytes(),
	}
	for _, f := range store.Elsewhere(moves) {
		p.Elsewhere = append(p.Elsewhere, f.Streams...)
	}
	return p, moves, nil
}

func (j *journal) takeDelivery(ctx context.Context, d *storagepb.Delivery, moves *storagepb.MoveState) error {
	r, m, arrived := j.server.replica, j.server.metrics, time.Now()
	view, err := r.Read(ctx, r.IsLeader())
	if err != nil {
		return err
	}
	_, epoch := view.Shard.Mark(store.Delivered)
	reserved, stepped := view.Shard.HasReserved(), view.Shard.Moves().GetIndex() != moves.GetIndex()
	view.Release()
	switch {
	case stepped:
		return rpcerr.New(storagepb.Code_CODE_UNAVAILABLE, "streams are moving: connect again")
	case d.Epoch < epoch:
		e := rpcerr.New(storagepb.Code_CODE_FENCED, "a sender with epoch %d has replaced epoch %d", epoch, d.Epoch)
		e.Epoch = epoch
		return e
	case len(d.Batches) == 0 && !d.Persist && d.Epoch == epoch:
		return nil
	}
	entry, records, err := statemachine.DeliveryEntry(d.Epoch, d.Before, d.Batches)
	if err != nil {
		return rpcerr.New(storagepb.Code_CODE_CORRUPT, "%v", err)
	}
	if !reserved {
		if err := r.Commit(ctx, statemachine.ReserveEntry(), 0); err != nil {
			return err
		}
	}
	if err := r.Commit(ctx, statemachine.AfterArrival(entry, moves.GetLastArrival()), records); err != nil {
		m.batches.WithLabelValues(asRPCError(err).Code.String()).Add(float64(len(d.Batches)))
		return err
	}
	m.appendSeconds.Observe(time.Since(arrived).Seconds())
	m.batches.WithLabelValues("stored").Add(float64(len(d.Batches)))
	m.records.Add(float64(records))
	return nil
}
