package orders

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/matching"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/lab/orderflow"
	"github.com/countinghouse/countinghouse/record"
)

// system is what requests are sent to.
type system interface {
	do(r *request)
	// refused counts the requests whose outcome, accepted or rejected, differs from the outcome when the flow was
	// generated.
	refused() int
	close() error
}

// opener opens a system that has carried out the flow's warm-up. dir is empty and
// on the disk that is measured.
type opener func(f *flow, dir string) (system, error)

// exchangeSystem is the core behind its router.
type exchangeSystem struct {
	router *router.Router
	sender sender
	lost   int
	end    func() error
}

func (s *exchangeSystem) do(r *request) {
	reason := s.sender.send(r, s.router).Reason
	if reason == risk.BacklogFull && s.lost == 0 {
		reason = s.retry(r)
	}
	if (reason == risk.OK) != r.taken {
		s.lost++
	}
}

// roomWaitMax bounds how long a request waits for the outbox's next segment.
const roomWaitMax = 30 * time.Second

// retry repeats a request until the outbox has room, so that the wait counts as its time.
func (s *exchangeSystem) retry(r *request) risk.Reason {
	reason := risk.BacklogFull
	for began := time.Now(); reason == risk.BacklogFull && time.Since(began) < roomWaitMax; runtime.Gosched() {
		reason = s.sender.send(r, s.router).Reason
	}
	return reason
}

func (s *exchangeSystem) refused() int { return s.lost }
func (s *exchangeSystem) close() error { return s.end() }

// quotaBytes is the outbox's size limit, enough for four million records.
const quotaBytes = 9 << 26

// openExchange opens an exchange that publishes to an outbox, as exchange.Open does. A reader discards the records
// instead of delivering them.
func openExchange(f *flow, dir string) (system, error) {
	const cursor = "reader"
	w, err := outbox.Open(filepath.Join(dir, "outbox"), outbox.Options{
		Cluster: "bench", QuotaBytes: quotaBytes, Cursors: []string{cursor},
	})
	if err != nil {
		return nil, err
	}
	r, err := outbox.OpenReader(w.Dir(), cursor)
	if err != nil {
		return nil, errors.Join(err, w.Close())
	}
	ctx, stop := context.WithCancel(context.Background())
	var reader sync.WaitGroup
	reader.Go(func() { discard(ctx, r) })
	end := func() error {
		stop()
		reader.Wait()
		return errors.Join(r.Close(), w.Close())
	}
	s, err := startExchange(f, w, end)
	if err != nil {
		return nil, errors.Join(err, end())
	}
	return s, nil
}

// discard moves the cursor past all published records, until ctx ends.
func discard(ctx context.Context, r *outbox.Reader) {
	for r.Wait(ctx) == nil {
		r.SetCursor(r.Published())
	}
}

// openUnpublished opens an exchange whose records go nowhere.
func openUnpublished(f *flow, _ string) (system, error) {
	return startExchange(f, &blindSink{}, func() error { return nil })
}

func startExchange(f *flow, sink gateway.Sink, end func() error) (*exchangeSystem, error) {
	ex := core.New(gateway.New(sink, gateway.Options{}))
	if err := f.prepare(ex); err != nil {
		return nil, err
	}
	s := &exchangeSystem{router: router.New(nil), end: end}
	s.router.Start(ex)
	for i := range f.warm {
		s.do(&f.warm[i])
	}
	if s.lost > 0 {
		return nil, fmt.Errorf("%d requests of the warm-up had another result than when they were drawn", s.lost)
	}
	return s, nil
}

// blindSink hands out the same few slots again and again.
type blindSink struct {
	slots     [64]record.Record
	globalSeq uint64
}

func (b *blindSink) Reserve(int) bool  { return true }
func (b *blindSink) Commit()           {}
func (b *blindSink) Published() uint64 { return b.globalSeq }

func (b *blindSink) Next() *record.Record {
	b.globalSeq++
	r := &b.slots[b.globalSeq%uint64(len(b.slots))]
	r.GlobalSeq = b.globalSeq
	return r
}

// matchingSystem is the books alone: no checks, no accounts, no records.
type matchingSystem struct {
	books map[record.Symbol]*matching.Book
	fills []matching.Fill
	lost  int
}

func openMatching(f *flow, _ string) (system, error) {
	s := &matchingSystem{books: map[record.Symbol]*matching.Book{}}
	arena := matching.NewArena()
	for _, t := range f.terms {
		s.books[t.Symbol] = arena.NewBook()
	}
	for i := range f.warm {
		s.do(&f.warm[i])
	}
	return s, nil
}

func (s *matchingSystem) do(r *request) {
	if !r.taken {
		return
	}
	b := s.books[r.order.Instrument]
	if r.kind == orderflow.Submit {
		s.submit(b, r)
		return
	}
	o := b.Find(r.id)
	if o == nil {
		s.lost++
		return
	}
	if r.kind == orderflow.Cancel {
		b.Remove(o)
		b.Release(o)
		return
	}
	s.amend(b, o, r)
}

func (s *matchingSystem) submit(b *matching.Book, r *request) {
	o := b.Acquire()
	o.ID, o.Side, o.Kind, o.TimeInForce = r.id, r.order.Side, r.order.Kind, r.order.TimeInForce
	o.Price, o.Volume, o.Remaining = r.order.Price, r.order.Volume, r.order.Volume
	s.match(b, o)
}

func (s *matchingSystem) match(b *matching.Book, o *order.Order) {
	s.fills = b.Match(o, s.fills[:0])
	for i := range s.fills {
		if s.fills[i].MakerDone {
			b.Release(s.fills[i].Maker)
		}
	}
	if o.Remaining == 0 || o.TimeInForce != record.GFD {
		b.Release(o)
		return
	}
	b.Rest(o)
}

func (s *matchingSystem) amend(b *matching.Book, o *order.Order, r *request) {
	price, remaining := o.Price, o.Remaining
	if r.order.Price != 0 {
		price = r.order.Price
	}
	if r.order.Volume != 0 {
		remaining = r.order.Volume
	}
	if price == o.Price && remaining <= o.Remaining {
		b.Amend(o, price, remaining)
		return
	}
	b.Remove(o)
	o.Price, o.Volume, o.Remaining = price, remaining, remaining
	s.match(b, o)
}

func (s *matchingSystem) refused() int { return s.lost }
func (s *matchingSystem) close() error { return nil }

// nothing ignores all requests. It measures the overhead of the clock and the machine.
type nothing struct{}

func openNothing(*flow, string) (system, error) { return nothing{}, nil }
func (nothing) do(*request)                     {}
func (nothing) refused() int                    { return 0 }
func (nothing) close() error                    { return nil }

// coreSystem is the exchange without a router, a clock and an outbox.
type coreSystem struct {
	ex   *core.Exchange
	lost int
}

func openCore(f *flow, _ string) (system, error) {
	s := &coreSystem{ex: core.New(gateway.New(&blindSink{}, gateway.Options{}))}
	if err := f.prepare(s.ex); err != nil {
		return nil, err
	}
	for i := range f.warm {
		s.do(&f.warm[i])
	}
	return s, nil
}

// do is like carryOut, but does not copy the result. Copying would take a tenth of the measured time.
func (s *coreSystem) do(r *request) {
	var reason risk.Reason
	switch o := &r.order; r.kind {
	case orderflow.Submit:
		reason = s.ex.Submit(1, o).Reason
	case orderflow.Cancel:
		reason = s.ex.Cancel(1, &core.CancelOrder{Instrument: o.Instrument, Account: o.Account, OrderID: r.id}).Reason
	default:
		reason = s.ex.Amend(1, &core.AmendOrder{Instrument: o.Instrument, Account: o.Account, OrderID: r.id, Price: o.Price, Open: o.Volume}).Reason
	}
	if (reason == risk.OK) != r.taken {
		s.lost++
	}
}

// carryOut sends a request straight to an exchange.
func carryOut(ex *core.Exchange, r *request) core.Result {
	switch r.kind {
	case orderflow.Submit:
		return ex.Submit(1, &r.order)
	case orderflow.Cancel:
		return ex.Cancel(1, &core.CancelOrder{Instrument: r.order.Instrument, Account: r.order.Account, OrderID: r.id})
	}
	return ex.Amend(1, &core.AmendOrder{Instrument: r.order.Instrument, Account: r.order.Account, OrderID: r.id, Price: r.order.Price, Open: r.order.Volume})
}

func (s *coreSystem) refused() int { return s.lost }
func (s *coreSystem) close() error { return nil }
