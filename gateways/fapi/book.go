package fapi

import (
	"context"
	"sync"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/prices"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// bookPause is the minimum time between two messages about a book.
const bookPause = 100 * time.Millisecond

// book is an order book whose changes are published. A client fetches a snapshot and applies the deltas that follow.
// The snapshot must match the state after some delta, so snapshots of a published book are served from here.
type book struct {
	in *instrument

	mu        sync.Mutex
	now       *pb.BookSnapshot // the newest snapshot; guarded by mu
	published *pb.BookSnapshot // the state after the last message; guarded by mu
	ready     chan struct{}    // closed when the first snapshot has arrived
}

func newBook(in *instrument) *book { return &book{in: in, ready: make(chan struct{})} }

// book returns an instrument's book if somebody follows it, else nil.
func (a *topics) book(ctx context.Context, name string) *pb.BookSnapshot {
	a.mu.Lock()
	t := a.known[name+"@depth"]
	a.mu.Unlock()
	if t == nil {
		return nil
	}
	select {
	case <-t.book.ready:
	case <-time.After(time.Second): // the exchange may not answer
		return nil
	case <-ctx.Done():
		return nil
	}
	t.book.publishChanges(t.publish)
	t.book.mu.Lock()
	defer t.book.mu.Unlock()
	return t.book.published
}

// followBook publishes the changes of a book.
func (s *Server) followBook(ctx context.Context, b *book, publish func(any)) error {
	updates, err := s.market.Books(ctx, &pb.BookRequest{Instrument: b.in.Name, Depth: depthMax, NumbersOnly: true})
	if err != nil {
		return err
	}
	failed := make(chan error, 1)
	go func() {
		for {
			u, err := updates.Recv()
			if err != nil {
				failed <- err
				return
			}
			b.take(u.Book)
		}
	}()
	tick := time.NewTicker(bookPause)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			b.publishChanges(publish)
		case err := <-failed:
			return err
		}
	}
}

func (b *book) take(now *pb.BookSnapshot) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.now = now; b.published == nil {
		b.published = now
		close(b.ready)
	}
}

// publishChanges publishes the changes since the last message. A client starts with a message whose first update id is
// at most its snapshot's id. So each message's first id is the previous message's last.
func (b *book) publishChanges(publish func(any)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.published == nil || b.now.Seq == b.published.Seq {
		return
	}
	bids, asks := prices.Changes(b.in, b.published.Bids, b.now.Bids), prices.Changes(b.in, b.published.Asks, b.now.Asks)
	if len(bids)+len(asks) == 0 {
		return
	}
	at := time.Now().UnixMilli()
	publish(object{"e": "depthUpdate", "E": at, "T": at, "s": b.in.Name, "U": b.published.Seq, "u": b.now.Seq, "pu": b.published.Seq, "b": bids, "a": asks})
	b.published = b.now
}

// tops maps each top-of-book stream to its number of levels.
var tops = map[string]uint32{"bookTicker": 1, "depth5": 5, "depth10": 10, "depth20": 20}

// followTop publishes the best levels of a book whenever they change.
func (s *Server) followTop(ctx context.Context, in *instrument, kind string, publish func(any)) error {
	updates, err := s.market.Books(ctx, &pb.BookRequest{Instrument: in.Name, Depth: tops[kind], NumbersOnly: true})
	if err != nil {
		return err
	}
	var before uint64
	for {
		u, err := updates.Recv()
		if err != nil {
			return err
		}
		b, at := u.Book, time.Now().UnixMilli()
		out := object{"e": "depthUpdate", "E": at, "T": at, "s": in.Name, "U": before + 1, "u": b.Seq, "pu": before}
		if kind == "bookTicker" {
			out = topEvent(in, b)
		} else {
			out["b"], out["a"] = prices.Levels(in, b.Bids, depthMax), prices.Levels(in, b.Asks, depthMax)
		}
		publish(out)
		before = b.Seq
	}
}

func topEvent(in *instrument, b *pb.BookSnapshot) object {
	at := time.Now().UnixMilli()
	out := object{"e": "bookTicker", "E": at, "T": at, "s": in.Name, "u": b.Seq}
	prices.Best(in, out, b, "b", "B", "a", "A")
	return out
}

// followAllTops publishes the best prices of the instruments with new records. It polls, because following each book
// would cost a stream from the exchange.
func (s *Server) followAllTops(ctx context.Context, t *topic) error {
	seen := map[string]uint64{}
	for more := true; more; more = sleep.For(ctx, tickerEvery) {
		all, err := s.listed.Known(ctx, listed.Fresh)
		if err != nil {
			return err
		}
		for _, in := range all.Distinct {
			if seq, has := seen[in.Name]; has && seq == in.LastSeq {
				continue
			}
			b, err := s.market.Book(ctx, &pb.BookRequest{Instrument: in.Name, Depth: 1, NumbersOnly: true})
			if err != nil {
				return err
			}
			seen[in.Name] = in.LastSeq
			t.publish(topEvent(in, b))
		}
	}
	return ctx.Err()
}
