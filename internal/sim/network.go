package sim

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/journal"
	"github.com/countinghouse/countinghouse/internal/journal/frame"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	latencyMax  = 2 * time.Millisecond
	callTimeout = 200 * time.Millisecond
	lateMax     = 5 * callTimeout
)

var (
	errTimeout = errors.New("no answer")
	errBroken  = errors.New("the connection broke")
)

// transmit carries a message one way. A partition that lasts until cutUntil drops it, or holds it back.
func (w *world) transmit(cutUntil time.Duration, arrive func()) {
	delay := w.upTo(latencyMax)
	switch cut, unlucky := cutUntil > w.now, w.lossyUntil > w.now && w.oneIn(8); {
	case (cut || unlucky) && w.oneIn(2):
		return
	case cut:
		delay += cutUntil - w.now
	case unlucky:
		delay += w.upTo(lateMax)
	}
	w.after(delay, arrive)
}

// connection leads to one process of a shard.
type connection struct {
	from  *host
	ctx   context.Context
	shard *shard
	to    process
}

// dial searches for a shard's leader.
func (h *host) dial(ctx context.Context, s *shard) connection {
	if s.downUntil > h.now {
		h.sleep(ctx, min(callTimeout, (s.downUntil-h.now)*11/10))
	}
	return connection{h, ctx, s, s.leader}
}

// call runs serve on the shard. After an error, serve may have run, or may still run.
func (c connection) call(what string, serve func() error) error {
	if err := c.ctx.Err(); err != nil {
		return err
	}
	h, s, answered, answer := c.from, c.shard, false, errBroken
	h.transmit(h.cutUntil[s.index], func() {
		if s.downUntil <= h.now && s.leader == c.to {
			answer = serve()
		}
		h.noteCall(what, s, answer)
		h.transmit(h.cutUntil[s.index], func() { answered = true })
	})
	if !h.await(c.ctx, callTimeout, func() bool { return answered }) {
		return errTimeout
	}
	return answer
}

// onJournal runs serve on the journal's shard, and returns the state after it.
func (h *host) onJournal(ctx context.Context, what string, serve func(*shard) error) (*journal.State, error) {
	var state *journal.State
	if err := h.dial(ctx, h.shards[0]).call(what, func() error {
		err := serve(h.shards[0])
		state = h.journal()
		return err
	}); err != nil {
		return nil, err
	}
	return state, nil
}

// fetch returns what a shard holds.
func (h *host) fetch(ctx context.Context, s *shard) (store, error) {
	var held store
	err := h.dial(ctx, s).call("fetch", func() error { held = s.store; return nil })
	return held, err
}

func (h *host) State(ctx context.Context) (*journal.State, error) {
	return h.onJournal(ctx, "state", func(*shard) error { return nil })
}

func (h *host) Open(ctx context.Context, r *storagepb.JournalOpenRequest) (*journal.State, error) {
	return h.onJournal(ctx, "open", func(s *shard) error { return s.openJournal(r) })
}

func (*host) Owner(instrument record.Symbol) string {
	return shardNames[slices.Index(symbols, instrument)%shardCount]
}

// Read follows client.ReadJournal. A stream may break at any carrier, and is then resumed.
func (h *host) Read(ctx context.Context, r client.JournalRange, yield client.Yield) (*journal.State, error) {
	d, s := &frame.Decoder{After: r.After, Last: r.Last}, h.shards[0]
	for conn, read := h.dial(ctx, s), (&journalRead{JournalRange: r}); ; {
		if err := conn.call("read", func() error { return read.step(s) }); err != nil || !read.readable {
			return read.state, err
		}
		breaks := len(read.carriers) > 0 && h.oneIn(16)
		if breaks {
			read.carriers = read.carriers[:h.rand.IntN(len(read.carriers))]
		}
		switch err := d.Add(read.carriers, yield); {
		case errors.Is(err, record.ErrCorrupt):
			h.must(err)
			return nil, err
		case err != nil || !breaks && !r.Follow:
			return read.state, err
		case breaks:
			d.Restart()
			conn, read.After, read.next = h.dial(ctx, s), d.After, 0
		default:
			h.await(ctx, callTimeout, func() bool { return s.carriers.records.end() >= read.next })
		}
	}
}

// journalRead follows storagenode's type of that name.
type journalRead struct {
	client.JournalRange
	next     uint64
	state    *journal.State
	readable bool
	carriers []record.Record
}

func (r *journalRead) step(s *shard) (err error) {
	state, carriers := s.state()
	first := r.next == 0
	r.state, r.readable = state, (state.IsOpen() || r.Sealed && state.IsSealed()) && (first && state.Covers(r.After) || r.next > carriers.First)
	if r.readable && first {
		r.next, err = carriers.Seek(r.After)
	}
	if r.readable && err == nil {
		r.carriers, r.next = s.carriers.records[r.next-1:], carriers.Last+1
	}
	return err
}

type link[Message any] func(Message) error

func (l link[Message]) Send(m Message) error { return l(m) }

func (link[Message]) Close() {}

func (h *host) Deliver(ctx context.Context, name string) (journal.Link[*storagepb.Delivery], *storagepb.ShardPosition, error) {
	s := h.shards[slices.Index(shardNames, name)]
	conn := h.dial(ctx, s)
	var position *storagepb.ShardPosition
	if err := conn.call("connect", func() error { position = s.position(); return nil }); err != nil {
		return nil, nil, err
	}
	return link[*storagepb.Delivery](func(d *storagepb.Delivery) error {
		return conn.call("deliver", func() error { return s.deliver(d) })
	}), position, nil
}

// Append completes journal.Storage for an exchange. The checks learn from its outbox what the frames stand for.
func (x *exchange) Append(ctx context.Context) (journal.Link[[][]byte], error) {
	conn := x.dial(ctx, x.shards[0])
	return link[[][]byte](func(frames [][]byte) error {
		var source history
		if x.outbox != nil {
			source = x.outbox.records
		}
		return conn.call("append", func() error {
			for _, f := range frames {
				before := x.journal()
				if err := conn.shard.appendFrame(f); err != nil {
					return err
				}
				if x.checkFrame(before, source); x.lossyUntil > x.now && x.oneIn(8) {
					return errBroken
				}
			}
			return nil
		})
	}), conn.call("connect", func() error { return nil })
}
