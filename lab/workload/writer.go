package workload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/oracle"
	"github.com/countinghouse/countinghouse/lab/outage"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

const (
	windowBatches = 8
	sessionPause  = 30 * time.Millisecond
	burstMax      = 300 * time.Millisecond // maximum backlog that a writer makes up for
)

var (
	// errFenced means that a writer with a higher incarnation has taken over.
	errFenced = errors.New("fenced by a higher incarnation")
	// errOwnEpoch means that an earlier attempt has opened the stream, but its answer was
	// lost.
	errOwnEpoch = errors.New("fenced by its own epoch")
)

// writer is one incarnation of a writer for some instruments of a shard. It follows the
// protocol. After any error it opens its streams with the next session and continues
// after the last stored seq. When a higher incarnation has fenced it, it stops.
type writer struct {
	work        *Workload
	shard       *shard
	ledgers     []*oracle.Ledger
	incarnation uint64
	session     uint64
	conn        connection
	random      *rand.Rand // used only by the sending goroutine
	waiting     waiting
	due         time.Time // when the next batch is due
	fenced      bool      // whether it ended fenced; valid after run
}

func (w *writer) epoch() uint64 { return w.incarnation<<32 | w.session }

func (w *writer) name() string { return fmt.Sprintf("writer %d at %s", w.incarnation, w.conn.host) }

// run writes until ctx ends or the writer is fenced.
func (w *writer) run(ctx context.Context) {
	defer w.conn.close()
	w.waiting.more(1)
	defer w.waiting.none()
	for ctx.Err() == nil {
		err := w.oneSession(ctx)
		if errors.Is(err, errFenced) {
			w.fenced = true
			w.work.counts.fenced.Add(1)
			w.work.Event("%s is fenced", w.name())
			w.waiting.none()
			w.sendWhileFenced(ctx)
			return
		}
		if ctx.Err() == nil && err != nil && !errors.Is(err, errOwnEpoch) && !explainedByFaults(err) {
			w.work.Findings.Add(oracle.Broken, 1, "%s, epoch %s: %v", w.name(), oracle.EpochName(w.epoch()), err)
		}
		sleep.For(ctx, between(w.random, sessionPause/2, sessionPause*3/2))
	}
}

// oneSession opens the streams and appends until the first error. When it is called and
// when it returns, the writer counts as waiting for the shard.
func (w *writer) oneSession(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	w.session++
	c, err := w.conn.client()
	if err != nil {
		return err
	}
	next, err := w.open(ctx, c)
	if err != nil {
		return err
	}
	given := time.AfterFunc(w.work.patience(), cancel)
	a, err := c.Append(ctx, w.shard.name)
	if !given.Stop() || err != nil {
		return err
	}
	defer a.Close()
	w.work.counts.sessions.Add(1)
	w.waiting.more(-1) // no batch is in flight yet
	s := &appending{
		w: w, a: a, epoch: w.epoch(), next: next, expected: make(chan expectation, windowBatches),
		timeout: between(w.random, w.work.Timeout, 3*w.work.Timeout),
	}
	return s.run(ctx)
}

// open opens the streams of all instruments and returns the next seq of each.
func (w *writer) open(ctx context.Context, c *client.Client) ([]uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, w.work.patience())
	defer cancel()
	next := make([]uint64, len(w.ledgers))
	for i, l := range w.ledgers {
		known := l.Known()
		l.Opening(w.epoch())
		opened, err := c.OpenStream(ctx, l.Symbol(), w.epoch())
		if err != nil {
			return nil, w.openError(l, known, err)
		}
		if opened.Epoch != w.epoch() {
			return nil, fmt.Errorf("OpenStream of %s answers for epoch %s", l.Symbol(), oracle.EpochName(opened.Epoch))
		}
		l.Opened(oracle.Position{Epoch: opened.Epoch, Seq: opened.LastSeq}, opened.LastRecord)
		next[i] = opened.LastSeq + 1
	}
	return next, nil
}

// openError interprets an error of OpenStream. If an earlier attempt succeeded but its
// answer was lost, the writer is fenced by its own epoch.
func (w *writer) openError(l *oracle.Ledger, known oracle.Position, err error) error {
	r := rpcerr.FromError(err)
	if r == nil || !errors.Is(r, rpcerr.ErrFenced) {
		return err
	}
	sawRefusal(l, known, r)
	if r.Epoch>>32 > w.incarnation {
		return errFenced
	}
	if r.Epoch != w.epoch() {
		return fmt.Errorf("%s can not be opened: %w", l.Symbol(), r)
	}
	return errOwnEpoch
}

// sawRefusal checks the state of the stream that a refusal shows, if any.
func sawRefusal(l *oracle.Ledger, known oracle.Position, r *rpcerr.Error) {
	if errors.Is(r, rpcerr.ErrFenced) || errors.Is(r, rpcerr.ErrDuplicate) || errors.Is(r, rpcerr.ErrGap) {
		l.Saw(known, oracle.Position{Epoch: r.Epoch, Seq: r.LastSeq}, "a refusal with "+r.Code.String())
	}
}

// expectation describes an outstanding answer.
type expectation struct {
	ledger      *oracle.Ledger
	epoch       uint64
	first, last uint64
	known       oracle.Position // before the batch was sent
	probe       probe           // how the batch is deliberately wrong
	after       uint64          // for a probe: the last seq that was sent before it
}

// appending is the append stream of one session.
type appending struct {
	w        *writer
	a        *client.Appender
	epoch    uint64
	next     []uint64 // by instrument; used only by the sending goroutine
	expected chan expectation
	timeout  time.Duration // limit for one answer
	sent     []byte        // the last batch, for sending it again
	sentAs   expectation
}

// run returns the first error. The writer then counts as waiting for the shard.
func (s *appending) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var sending sync.WaitGroup
	sending.Go(func() {
		defer close(s.expected)
		s.send(ctx)
	})
	err := s.receive()
	s.w.waiting.more(1)
	cancel()
	s.a.Close()
	for range s.expected {
		s.w.waiting.more(-1)
	}
	sending.Wait()
	return err
}

// send sends batches at the writer's rate until the stream breaks or ctx ends. The
// capacity of expected is the window.
func (s *appending) send(ctx context.Context) {
	for s.w.pace(ctx) {
		batch, e, err := s.build()
		if err != nil {
			s.w.work.Findings.Add(oracle.Broken, 1, "%s: %v", s.w.name(), err)
			return
		}
		e.known = e.ledger.Known()
		s.w.waiting.more(1)
		select {
		case s.expected <- e:
		case <-ctx.Done():
			s.w.waiting.more(-1)
			return
		}
		if s.a.Send(batch) != nil {
			return // the receiving goroutine gets the error
		}
	}
}

func (s *appending) build() ([]byte, expectation, error) {
	if p := s.w.drawProbe(); p != probeNone && s.sent != nil {
		return s.wrongBatch(p)
	}
	i := s.w.random.IntN(len(s.next))
	n := s.w.drawSize()
	e := expectation{ledger: s.w.ledgers[i], epoch: s.epoch, first: s.next[i], last: s.next[i] + n - 1}
	batch, err := e.batch()
	if err != nil {
		return nil, e, err
	}
	e.ledger.Sending(s.epoch, e.last)
	s.next[i] = e.last + 1
	s.sent, s.sentAs = batch, e
	s.w.advance(n)
	return batch, e, nil
}

// batch encodes the records from e.first to e.last. Those of a probe differ from any that may be stored.
func (e expectation) batch() ([]byte, error) {
	content := oracle.Origin{Epoch: e.epoch, Seq: e.first}
	if e.probe != probeNone {
		content.Epoch += neverOpened
	}
	return content.Batch(e.ledger.Symbol(), e.epoch, int(e.last-e.first+1))
}

func (w *writer) drawSize() uint64 {
	small := uint64(w.work.SmallBatch)
	switch k := w.random.IntN(100); {
	case k < 80:
		return 1 + w.random.Uint64N(small)
	case k < 98:
		return small + w.random.Uint64N(10*small)
	}
	return 10*small + w.random.Uint64N(100*small)
}

// pace waits until the next batch is due. It returns false if ctx has ended.
func (w *writer) pace(ctx context.Context) bool {
	if late := time.Now().Add(-burstMax); w.due.Before(late) {
		w.due = late
	}
	wait := time.Until(w.due)
	if wait <= 0 {
		return ctx.Err() == nil
	}
	return sleep.For(ctx, wait)
}

// advance delays the next batch as the rate demands after n records.
func (w *writer) advance(n uint64) {
	perWriter := float64(w.work.Rate) / float64(len(w.work.slots))
	w.due = w.due.Add(time.Duration(float64(n) / perWriter * float64(time.Second)))
}

// receive receives the answers in order and returns the first error.
func (s *appending) receive() error {
	for e := range s.expected {
		// Give up the stream if the leader does not answer in time.
		silent := time.AfterFunc(s.timeout, s.a.Close)
		ack, err := s.a.Recv()
		silent.Stop()
		s.w.waiting.more(-1)
		if errors.Is(err, io.EOF) {
			return context.Canceled // the node has ended the stream
		}
		if err == nil {
			err = s.answer(e, ack)
		}
		if err != nil {
			return err
		}
	}
	return context.Canceled
}

func (s *appending) answer(e expectation, ack client.Ack) error {
	// The answer to a corrupt batch can not say which batch it was.
	if e.probe != probeCorrupt && (ack.Instrument != e.ledger.Symbol() || ack.Epoch != e.epoch || ack.FirstSeq != e.first || ack.Error == nil && ack.LastSeq != e.last) {
		return fmt.Errorf("the batch of %s from seq %d to %d was answered by %s, epoch %s, seq %d to %d",
			e.ledger.Symbol(), e.first, e.last, ack.Instrument, oracle.EpochName(ack.Epoch), ack.FirstSeq, ack.LastSeq)
	}
	if r := ack.Error; r != nil {
		sawRefusal(e.ledger, e.known, r)
		if errors.Is(r, rpcerr.ErrFenced) && r.Epoch>>32 > s.w.incarnation {
			return errFenced
		}
	}
	if e.probe != probeNone {
		return s.refused(e, ack)
	}
	if r := ack.Error; r != nil {
		// A correct batch is never rejected as a gap or a duplicate, so the caller reports these errors too.
		return fmt.Errorf("batch of %s from seq %d to %d: %w", e.ledger.Symbol(), e.first, e.last, r)
	}
	e.ledger.Acknowledged(oracle.Position{Epoch: s.epoch, Seq: e.last})
	s.w.shard.outages.Acknowledged()
	s.w.work.counts.batches.Add(1)
	return nil
}

// waiting tells the shard's outage log whether a writer is waiting for the shard. A writer waits while it opens its
// streams and while it has batches in flight.
type waiting struct {
	outages *outage.Log

	mu sync.Mutex
	n  int
}

func (w *waiting) more(n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.set(w.n + n)
}

func (w *waiting) none() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.set(0)
}

func (w *waiting) set(n int) {
	switch {
	case w.n == 0 && n > 0:
		w.outages.Wait()
	case w.n > 0 && n == 0:
		w.outages.Rest()
	}
	w.n = n
}
