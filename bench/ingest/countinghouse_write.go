package ingest

import (
	"context"
	"fmt"

	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/replica"
)

// pendingMax bounds the batches that a Countinghouse writer has in flight. The driver's window is smaller.
const pendingMax = 1024

// houseStream is an append stream of the public client.
type houseStream struct {
	appender *client.Appender
	pending  chan pendingBatch // in the order of sending
	free     chan []byte       // acknowledged batches; an exchange reuses their memory, too
	ended    chan struct{}
}

type pendingBatch struct {
	batch   []byte
	lastSeq uint64
	done    func(error)
}

func appendOverGRPC(ctx context.Context, h *houses, s *houseShard) (houseWriter, error) {
	a, err := h.client.Append(ctx, s.name)
	if err != nil {
		return nil, err
	}
	w := &houseStream{appender: a, pending: make(chan pendingBatch, pendingMax), free: make(chan []byte, pendingMax), ended: make(chan struct{})}
	go w.receive()
	return w, nil
}

func (w *houseStream) buffer(size int) []byte {
	select {
	case b := <-w.free:
		return b[:0]
	default:
		return make([]byte, 0, size)
	}
}

func (w *houseStream) submit(batch []byte, lastSeq uint64, done func(error)) {
	w.pending <- pendingBatch{batch, lastSeq, done}
	// If Send fails, Recv fails too, and reports the cause.
	_ = w.appender.Send(batch)
}

func (w *houseStream) receive() {
	defer close(w.ended)
	for p := range w.pending {
		ack, err := w.appender.Recv()
		switch {
		case err != nil:
		case ack.Error != nil:
			err = ack.Error
		case ack.LastSeq != p.lastSeq:
			err = fmt.Errorf("acknowledged up to seq %d, not %d", ack.LastSeq, p.lastSeq)
		default:
			w.free <- p.batch
		}
		p.done(err)
	}
}

func (w *houseStream) close() {
	w.appender.Close()
	close(w.pending)
	<-w.ended
}

// houseProposer proposes at the leader.
type houseProposer struct {
	ctx     context.Context
	replica *replica.Replica
}

func proposeInProcess(ctx context.Context, _ *houses, s *houseShard) (houseWriter, error) {
	return &houseProposer{ctx: ctx, replica: s.leader()}, nil
}

// buffer returns new memory, because the leader keeps the batch.
func (w *houseProposer) buffer(size int) []byte { return make([]byte, 0, size) }

func (w *houseProposer) submit(batch []byte, lastSeq uint64, done func(error)) {
	p := w.replica.ProposeBatch(w.ctx, batch)
	go func() {
		last, err := p.Wait()
		if err == nil && last < lastSeq {
			err = fmt.Errorf("stored up to seq %d, not %d", last, lastSeq)
		}
		done(err)
	}()
}

func (w *houseProposer) close() {}
