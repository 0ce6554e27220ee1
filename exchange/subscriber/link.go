package subscriber

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

const (
	pollMin = 20 * time.Microsecond
	pollMax = time.Millisecond
)

// link is a session's stream to the shard's leader, with the batches in flight.
type link struct {
	stream  Stream
	cancel  context.CancelFunc
	answers chan answer // has room for all answers, so that receive never blocks
	flight  []sent      // in the order of sending; at most Options.Window
	// watch ends the stream when an answer is overdue: a Send that waits for a
	// hung leader returns then, too.
	watch   *time.Timer
	timeout time.Duration
	overdue atomic.Bool // the watch has ended the stream
}

type sent struct {
	stream         *stream
	firstSeq       uint64
	lastSeq        uint64
	firstGlobalSeq uint64
	batch          []byte
}

type answer struct {
	ack client.Ack
	err error
}

// connect starts a stream to the leader.
func (sd *sender) connect(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	late := time.AfterFunc(sd.options.OpenTimeout, cancel)
	stream, err := sd.storage.Append(ctx, sd.shard)
	if !late.Stop() && err == nil {
		stream.Close()
		err = context.DeadlineExceeded
	}
	if err != nil {
		cancel()
		return fmt.Errorf("append: %w", err)
	}
	k := &link{stream: stream, cancel: cancel, answers: make(chan answer, sd.options.Window+1), timeout: sd.options.AckTimeout}
	k.watch = time.AfterFunc(k.timeout, k.late)
	k.watch.Stop()
	sd.link = k
	go k.receive()
	return nil
}

// receive forwards answers until the stream ends: at most one per batch in flight, and one
// error.
func (k *link) receive() {
	for {
		ack, err := k.stream.Recv()
		select {
		case k.answers <- answer{ack, err}:
		default:
			return // more answers than batches; the sender notices from the first extra one
		}
		if err != nil {
			return
		}
	}
}

func (k *link) late() {
	k.overdue.Store(true)
	k.cancel()
	k.stream.Close()
}

// close ends the stream and the goroutine that receives from it.
func (k *link) close() {
	k.watch.Stop()
	k.cancel()
	k.stream.Close()
}

func (k *link) oldest() (uint64, bool) {
	lowest, found := uint64(0), false
	for i := range k.flight {
		if g := k.flight[i].firstGlobalSeq; !found || g < lowest {
			lowest, found = g, true
		}
	}
	return lowest, found
}

func (sd *sender) inFlight() int {
	if sd.link == nil {
		return 0
	}
	return len(sd.link.flight)
}

// flush sends the batches that are due, as far as the window allows, and returns their number.
func (sd *sender) flush(ctx context.Context, now time.Time) (int, error) {
	idle, n := sd.inFlight() == 0, 0
	for sd.inFlight() < sd.options.Window {
		s := sd.batcher.due(now, idle)
		if s == nil {
			break
		}
		if err := sd.send(ctx, s); err != nil {
			return n, err
		}
		n++
	}
	return n, nil
}

// send sends a stream's group.
func (sd *sender) send(ctx context.Context, s *stream) error {
	if sd.link == nil {
		if err := sd.connect(ctx); err != nil {
			return err
		}
	}
	g := sd.batcher.remove(s)
	batch, err := g.seal(Epoch(sd.incarnation, sd.session))
	if err != nil {
		return fmt.Errorf("%w: %w", ErrOutbox, err)
	}
	k := sd.link
	k.flight = append(k.flight, sent{
		stream: s, firstSeq: g.firstSeq, lastSeq: g.firstSeq + uint64(g.count) - 1,
		firstGlobalSeq: g.firstGlobalSeq, batch: batch,
	})
	sd.stats.inFlight.Store(int64(len(k.flight)))
	if len(k.flight) == 1 {
		k.watch.Reset(k.timeout)
	}
	if err := k.stream.Send(batch); err != nil {
		return sd.sendError(err)
	}
	return nil
}

// sendError prefers the reason that Recv gives: Send often knows only that the
// stream has ended.
func (sd *sender) sendError(err error) error {
	wait := time.NewTimer(sd.options.RetryMin)
	defer wait.Stop()
	for {
		select {
		case a := <-sd.link.answers:
			if failed := sd.takeAnswer(a); failed != nil {
				return failed
			}
		case <-wait.C:
			return fmt.Errorf("send: %w", err)
		}
	}
}

// takeAnswers handles the answers received so far and returns their number.
func (sd *sender) takeAnswers() (int, error) {
	if sd.link == nil {
		return 0, nil
	}
	for n := 0; ; n++ {
		select {
		case a := <-sd.link.answers:
			if err := sd.takeAnswer(a); err != nil {
				return n, err
			}
		default:
			return n, nil
		}
	}
}

func (sd *sender) takeAnswer(a answer) error {
	k := sd.link
	if a.err != nil {
		return sd.answerError(a.err)
	}
	if len(k.flight) == 0 {
		return fmt.Errorf("answer for %s seq %d: no batch is in flight", a.ack.Instrument, a.ack.FirstSeq)
	}
	head := k.flight[0]
	if err := sd.refused(a.ack, head); err != nil {
		return err
	}
	k.flight = append(k.flight[:0], k.flight[1:]...)
	sd.stats.inFlight.Store(int64(len(k.flight)))
	sd.stats.batches.Add(1)
	sd.batcher.recycle(head.batch)
	head.stream.durable = max(head.stream.durable, head.lastSeq)
	sd.countDurable(head.stream)
	if len(k.flight) > 0 {
		k.watch.Reset(k.timeout)
	} else {
		k.watch.Stop()
	}
	return nil
}

// answerError prefers the sender's own reason for ending a stream.
func (sd *sender) answerError(err error) error {
	if sd.link.overdue.Load() {
		return fmt.Errorf("no answer within %v: %w", sd.link.timeout, err)
	}
	if r := rpcerr.FromError(err); r != nil {
		return sd.explain(r)
	}
	return fmt.Errorf("append: %w", err)
}

// refused returns an error unless ack confirms the batch head. A duplicate counts as
// confirmed: the shard has the batch.
func (sd *sender) refused(ack client.Ack, head sent) error {
	r := ack.Error
	switch {
	case r != nil && !errors.Is(r, rpcerr.ErrDuplicate):
		return sd.explain(r)
	case ack.Instrument != head.stream.sym || ack.FirstSeq != head.firstSeq || ack.LastSeq < head.lastSeq:
		return fmt.Errorf("answer for %s seq %d to %d: expected %s seq %d to %d", ack.Instrument, ack.FirstSeq, ack.LastSeq,
			head.stream.sym, head.firstSeq, head.lastSeq)
	}
	return nil
}

func (sd *sender) explain(r *rpcerr.Error) error {
	if errors.Is(r, rpcerr.ErrFenced) && sd.superseded(r.Epoch) {
		return fmt.Errorf("%w: shard %s: %w", ErrSuperseded, sd.shard, r)
	}
	if errors.Is(r, rpcerr.ErrFenced) && IncarnationOf(r.Epoch) > sd.incarnation {
		return fmt.Errorf("%w: it has incarnation %d, this process has %d: %w", ErrFenced, IncarnationOf(r.Epoch), sd.incarnation, r)
	}
	return fmt.Errorf("append: %w", r)
}

// rests reports whether the sender is idle until a new record or the next check of the shard.
func (sd *sender) rests(active time.Time) bool {
	_, gathered := sd.batcher.oldest()
	return sd.grown != nil && time.Since(active) >= outbox.RestAfter && !gathered && sd.inFlight() == 0 && sd.asked == nil &&
		sd.reader.Position() == sd.reader.Published()
}

// wait blocks until an answer arrives, grown is closed, pause has passed or a group's linger time is over. If a
// full group is blocked, it waits only for an answer; the watch timer guarantees one.
func (sd *sender) wait(ctx context.Context, pause time.Duration, blocked bool, grown <-chan struct{}) error {
	var answers chan answer
	if sd.link != nil {
		answers = sd.link.answers
	}
	if blocked {
		pause, grown = sd.options.AckTimeout, nil
	}
	if sd.inFlight() < sd.options.Window {
		if d, ok := sd.batcher.untilDue(time.Now()); ok {
			pause = min(pause, d)
		}
	}
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case a := <-answers:
		err := sd.takeAnswer(a)
		sd.moveCursor()
		return err
	case <-grown:
	case <-timer.C:
	}
	return nil
}
