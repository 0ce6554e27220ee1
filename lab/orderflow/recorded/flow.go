package recorded

import (
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/orderflow"
	"github.com/countinghouse/countinghouse/lab/orderflow/internal/databento"
	"github.com/countinghouse/countinghouse/record"
)

// Exchange receives the recorded orders.
type Exchange interface {
	Submit(*core.NewOrder) core.Result
	Cancel(*core.CancelOrder) core.Result
	Amend(*core.AmendOrder) core.Result
	// Order returns an order of an account. ok is false if it is not live any more.
	Order(instrument record.Symbol, account, id uint64) (o order.Stop, ok bool)
}

// backlogPause is the pause before a retry when the outbox is full. No recorded order may be dropped.
const backlogPause = time.Millisecond

// Flow sends a recording to an exchange. It is for one goroutine, except for Clock.
type Flow struct {
	// Follow cancels lots that were filled in the recording but not by the exchange.
	Follow bool
	// Speed is a multiple of the recorded speed; 0 means as fast as possible.
	Speed float64
	// Gone counts events for orders that are no longer live. Refused counts the exchange's rejections, by reason.
	Gone    uint64
	Refused map[risk.Reason]uint64
	Books   Books

	accounts uint64
	turns    [record.Sell + 1]uint64 // orders by side
	orders   uint64                  // submitted so far; the client order id, because a recording's ids are unique only within its file
	streams  []*stream
	first    int64
	clock    atomic.Int64 // time of the event that is being replayed
}

// stream is the flow of one instrument.
type stream struct {
	symbol record.Symbol
	source orderflow.Source
	close  func()
	next   orderflow.Event
	more   bool
	live   map[uint64]core.CancelOrder // by the recording's order id
}

func (s *stream) advance() (err error) {
	s.more, err = s.source.Next(&s.next)
	return err
}

// Play starts a replay; the caller must close the flow. Recordings name no accounts, so Play spreads buy orders over
// accounts 1 to n and sell orders over n+1 to 2n, where n is accounts. That way no account trades with itself.
func (r *Recording) Play(accounts int) (*Flow, error) {
	f := &Flow{Refused: map[risk.Reason]uint64{}, accounts: uint64(accounts)}
	for _, in := range r.Instruments {
		source, done, err := r.open(in, nil, func(d *databento.Depth) { f.Books.compare(in, d) })
		if err != nil {
			f.Close()
			return nil, err
		}
		if in.lot > 1 {
			source = rounded{source, in}
		}
		s := &stream{symbol: in.Terms.Symbol, source: source, close: done, live: map[uint64]core.CancelOrder{}}
		f.streams = append(f.streams, s)
		if err := s.advance(); err != nil {
			f.Close()
			return nil, err
		}
		if s.more && (f.first == 0 || s.next.Time < f.first) {
			f.first = s.next.Time
		}
	}
	f.clock.Store(f.first)
	return f, nil
}

// Close closes the files.
func (f *Flow) Close() {
	for _, s := range f.streams {
		s.close()
	}
}

// Clock returns the recorded time in Unix nanoseconds.
func (f *Flow) Clock() int64 { return f.clock.Load() }

// Due returns when the next event is due: its time since the first event, divided by Speed.
func (f *Flow) Due() time.Duration {
	s := f.earliest()
	if s == nil || f.Speed == 0 {
		return 0
	}
	return time.Duration(float64(s.next.Time-f.first) / f.Speed)
}

// earliest returns the stream whose next event comes first, nil at the end.
func (f *Flow) earliest() *stream {
	var first *stream
	for _, s := range f.streams {
		if s.more && (first == nil || s.next.Time < first.next.Time) {
			first = s
		}
	}
	return first
}

// Step replays the next event. It returns false if there are no more.
func (f *Flow) Step(to Exchange) (bool, error) {
	s := f.earliest()
	if s == nil {
		return false, nil
	}
	f.clock.Store(s.next.Time)
	if s.next.Kind == orderflow.Submit {
		f.submit(to, s)
	} else {
		f.change(to, s)
	}
	return true, s.advance()
}

func (f *Flow) submit(to Exchange, s *stream) {
	ev := &s.next
	// Accounts take turns. Recorded ids would not spread evenly: nearly half of Bitstamp's are multiples of 64.
	account := 1 + f.turns[ev.Side]%f.accounts
	f.turns[ev.Side]++
	if ev.Side == record.Sell {
		account += f.accounts
	}
	f.orders++
	n := core.NewOrder{
		Instrument: s.symbol, Account: account, ClientOrderID: f.orders, Side: ev.Side, Offset: record.Open,
		Kind: ev.OrderKind, TimeInForce: ev.TimeInForce, Price: ev.Price, Volume: ev.Volume,
	}
	res := f.retry(func() core.Result { return to.Submit(&n) })
	if res.Status == core.Resting || res.Status == core.PartlyFilled {
		s.live[ev.Order] = core.CancelOrder{Instrument: s.symbol, Account: account, OrderID: res.OrderID}
	}
}

// retry repeats a request while the outbox is full.
func (f *Flow) retry(request func() core.Result) core.Result {
	res := request()
	for res.Reason == risk.BacklogFull {
		time.Sleep(backlogPause)
		res = request()
	}
	if res.Reason != risk.OK {
		f.Refused[res.Reason]++
	}
	return res
}

// change replays an event about an order that was submitted before.
func (f *Flow) change(to Exchange, s *stream) {
	ev := &s.next
	if ev.Kind == orderflow.Observe && !f.Follow {
		return
	}
	ref, ok := s.live[ev.Order]
	var now order.Stop
	if ok {
		now, ok = to.Order(s.symbol, ref.Account, ref.OrderID)
	}
	if !ok {
		if ev.Kind != orderflow.Observe {
			f.Gone++
		}
		delete(s.live, ev.Order)
		return
	}
	open := now.Remaining
	switch ev.Kind {
	case orderflow.Cancel:
		open = 0
	case orderflow.Reduce:
		open = max(open-ev.Volume, 0)
	case orderflow.Observe:
		if open = ev.Volume; open >= now.Remaining {
			return
		}
	case orderflow.Amend:
		if ev.Volume != 0 {
			open = ev.Volume
		}
	}
	if open == 0 {
		f.retry(func() core.Result { return to.Cancel(&ref) })
		delete(s.live, ev.Order)
		return
	}
	amend := core.AmendOrder{Instrument: s.symbol, Account: ref.Account, OrderID: ref.OrderID, Volume: now.Volume - now.Remaining + open}
	if ev.Kind == orderflow.Amend {
		amend.Price = ev.Price
	}
	// An amended order that crosses may be filled at once.
	if res := f.retry(func() core.Result { return to.Amend(&amend) }); res.Status == core.Filled || res.Status == core.Canceled {
		delete(s.live, ev.Order)
	}
}
