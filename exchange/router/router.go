// Package router serializes concurrent calls to the exchange, and enforces its lease.
package router

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/answers"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/internal/system/wallclock"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/lease"
)

// Router is the exchange's entry point for any number of callers. It runs their requests one after the other and
// timestamps each one. docs/decisions/0002-core-entry.md says why it is a lock and not a queue.
//
// Before Start and after Close a Router answers requests with risk.Unavailable and
// queries with nothing.
type Router struct {
	mu     sync.Mutex
	ex     *core.Exchange // nil until Start and after Close
	clock  func() int64
	last   int64        // time of the last request; times never go back
	lease  *lease.Lease // nil without a standby
	copier *core.Copier // nil unless Snapshot is fixing markets

	// control is locked before mu by every change but an order, an amend or a cancel. Snapshot holds it until the
	// markets are fixed, and Scan throughout.
	control   sync.Mutex
	snapshots sync.RWMutex // read-locked by snapshots and long queries, which use the exchange until they return
	closing   atomic.Int32 // calls of Close that wait for them

	refused [riskReasons]atomic.Uint64
}

// riskReasons is the size of a table indexed by risk.Reason.
const riskReasons = 64

// New returns a router without an exchange. clock returns Unix nanoseconds
// and is called under the lock; nil means wallclock.Fast.
func New(clock func() int64) *Router {
	if clock == nil {
		clock = wallclock.Fast()
	}
	return &Router{clock: clock}
}

// Bind makes the router accept requests only while the lease is valid. Call it before Start.
func (r *Router) Bind(l *lease.Lease) { r.lease = l }

// Start begins to pass requests to ex. From then on, only the Router may use ex.
func (r *Router) Start(ex *core.Exchange) {
	r.control.Lock()
	defer r.control.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ex = ex
	if r.lease.Holds() {
		ex.ActivateElected(r.now())
	}
}

// ActivateElected calls Exchange.ActivateElected if requests are accepted and the outbox has
// room for orders; the headroom is for cancels. It reports whether work may remain even
// without new requests.
func (r *Router) ActivateElected() (unfinished bool) {
	began := r.do(func(now int64, e *core.Exchange) {
		if r.lease.Holds() && e.Unfinished() && e.Gateway().HasRoom(1, gateway.Orders) {
			e.ActivateElected(now)
		}
		unfinished = e.Unfinished()
	})
	return unfinished || !began
}

// Close waits for the running request, stops passing requests on, and returns the exchange, or nil if there was none.
func (r *Router) Close() *core.Exchange {
	r.closing.Add(1)
	defer r.closing.Add(-1)
	r.snapshots.Lock()
	defer r.snapshots.Unlock()
	r.control.Lock()
	defer r.control.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	ex := r.ex
	r.ex = nil
	return ex
}

// Takes reports whether the router accepts requests.
func (r *Router) Takes() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ex != nil && r.lease.Holds()
}

// Exclusive calls change while no request runs. A standby uses it to apply records.
func (r *Router) Exclusive(change func()) {
	r.control.Lock()
	defer r.control.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

// now returns the time, never earlier than the previous request's. The caller holds the lock.
func (r *Router) now() int64 {
	r.last = max(r.last, r.clock())
	return r.last
}

// Now returns the exchange's time in Unix nanoseconds. No request had a later one.
func (r *Router) Now() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.now()
}

// ClockOffset returns how far the exchange's time is ahead of the system's clock. It is positive while the time stands
// still after a step back, and negative while a jump ahead is not followed.
func (r *Router) ClockOffset() time.Duration { return time.Until(time.Unix(0, r.Now())) }

// Submit is Exchange.Submit.
func (r *Router) Submit(n *core.NewOrder) (res core.Result) {
	r.mu.Lock()
	if r.ex != nil && r.lease.Holds() {
		r.before(&n.Instrument)
		res = r.ex.Submit(r.now(), n)
		r.sureOf(&res)
	} else {
		res = core.Result{ClientOrderID: n.ClientOrderID, Reason: risk.Unavailable}
	}
	r.mu.Unlock()
	r.count(res.Reason)
	return res
}

// Cancel is Exchange.Cancel.
func (r *Router) Cancel(c *core.CancelOrder) (res core.Result) {
	r.mu.Lock()
	if r.ex != nil && r.lease.Holds() {
		r.before(&c.Instrument)
		res = r.ex.Cancel(r.now(), c)
		r.sureOf(&res)
	} else {
		res = core.Result{OrderID: c.OrderID, Reason: risk.Unavailable}
	}
	r.mu.Unlock()
	r.count(res.Reason)
	return res
}

// CancelAll is Exchange.CancelAll.
func (r *Router) CancelAll(account uint64, instrument record.Symbol) (canceled int, reason risk.Reason) {
	reason = r.In(instrument, func(now int64, e *core.Exchange) (why risk.Reason) {
		canceled, why = e.CancelAll(now, account, instrument)
		return why
	})
	return canceled, reason
}

// Amend is Exchange.Amend.
func (r *Router) Amend(a *core.AmendOrder) (res core.Result) {
	r.mu.Lock()
	if r.ex != nil && r.lease.Holds() {
		r.before(&a.Instrument)
		res = r.ex.Amend(r.now(), a)
		r.sureOf(&res)
	} else {
		res = core.Result{OrderID: a.OrderID, Reason: risk.Unavailable}
	}
	r.mu.Unlock()
	r.count(res.Reason)
	return res
}

// Refuse is Exchange.Refuse. The counters include it like any other refusal.
func (r *Router) Refuse(n *core.NewOrder, why risk.Reason) core.Result {
	r.mu.Lock()
	res := core.Result{ClientOrderID: n.ClientOrderID, Reason: why}
	if r.ex != nil {
		res = r.ex.Refuse(r.now(), n, why)
	}
	r.mu.Unlock()
	r.count(res.Reason)
	return res
}

// RefuseChange is Exchange.RefuseChange, counted likewise.
func (r *Router) RefuseChange(instrument record.Symbol, account, id uint64, why risk.Reason) core.Result {
	r.mu.Lock()
	res := core.Result{OrderID: id, Reason: why}
	if r.ex != nil {
		res = r.ex.RefuseChange(r.now(), instrument, account, id, why)
	}
	r.mu.Unlock()
	r.count(res.Reason)
	return res
}

// sure turns OK into Uncertain if the lease expired during the request, and is not renewed. Another exchange may have
// taken over without knowing of the request. It may release the lock for a while, so it is a request's last step.
func (r *Router) sure(why *risk.Reason) {
	if *why == risk.OK && !r.lease.Holds() && !r.awaitRenewal() {
		*why = risk.Uncertain
	}
}

// renewalWaitMax is shorter than the 5 s that a standby waits for the answer to a forwarded request.
const renewalWaitMax = 3 * time.Second

// awaitRenewal reports whether the lease becomes valid again. An executed request is then as safe as a new one.
func (r *Router) awaitRenewal() bool {
	renewal := r.lease.Renewal()
	r.mu.Unlock()
	defer r.mu.Lock()
	select {
	case renewed := <-renewal:
		return renewed
	case <-time.After(renewalWaitMax):
		return false
	}
}

// sureOf is sure for orders. An uncertain result keeps only the order's ids.
func (r *Router) sureOf(res *core.Result) {
	if r.sure(&res.Reason); res.Reason == risk.Uncertain {
		*res = core.Result{OrderID: res.OrderID, ClientOrderID: res.ClientOrderID, Reason: risk.Uncertain}
	}
}

func (r *Router) count(why risk.Reason) {
	if why != risk.OK {
		r.refused[why%riskReasons].Add(1)
	}
}

// Refused returns how many orders, cancels and amends were refused for a reason.
func (r *Router) Refused(why risk.Reason) uint64 { return r.refused[why%riskReasons].Load() }

// do runs a request outside the trading path. It returns false if there is no exchange.
func (r *Router) do(request func(now int64, e *core.Exchange)) bool {
	r.control.Lock()
	defer r.control.Unlock()
	return r.locked(request)
}

// before lets a running Snapshot fix an instrument's market before a request changes it.
func (r *Router) before(instrument *record.Symbol) {
	if r.copier != nil {
		r.copier.Before(instrument)
	}
}

// locked is do for queries, which need not wait for Snapshot.
func (r *Router) locked(request func(now int64, e *core.Exchange)) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ex == nil {
		return false
	}
	request(r.now(), r.ex)
	return true
}

func (r *Router) receipt(request func(now int64, e *core.Exchange) core.Receipt) core.Receipt {
	res := core.Receipt{Reason: risk.Unavailable}
	r.do(func(now int64, e *core.Exchange) {
		if r.lease.Holds() {
			res = request(now, e)
			r.sure(&res.Reason)
		}
	})
	return res
}

// AccountRequest executes a request and returns the account's state after it, under one lock. With two calls, the
// exchange could stop between them, and an executed request would look as if it had failed.
func (r *Router) AccountRequest(id uint64, request func(now int64, e *core.Exchange) core.Receipt) (res core.Receipt, view core.AccountView) {
	res = r.receipt(func(now int64, e *core.Exchange) core.Receipt {
		res := request(now, e)
		if res.Reason == risk.OK {
			view, _ = e.Account(id)
		}
		return res
	})
	return res, view
}

// OpenAccount is Exchange.OpenAccount.
func (r *Router) OpenAccount(id uint64) core.Receipt {
	return r.receipt(func(now int64, e *core.Exchange) core.Receipt { return e.OpenAccount(now, id) })
}

// Deposit is Exchange.Deposit.
func (r *Router) Deposit(id uint64, amount int64, reference uint64) core.Receipt {
	return r.receipt(func(now int64, e *core.Exchange) core.Receipt { return e.Deposit(now, id, amount, reference) })
}

// Withdraw is Exchange.Withdraw.
func (r *Router) Withdraw(id uint64, amount int64, reference uint64) core.Receipt {
	return r.receipt(func(now int64, e *core.Exchange) core.Receipt { return e.Withdraw(now, id, amount, reference) })
}

// Restrict is Exchange.Restrict.
func (r *Router) Restrict(participant record.Symbol, account uint64, change func(*record.ParticipantState)) (res core.Receipt, canceled int) {
	res = r.receipt(func(now int64, e *core.Exchange) core.Receipt {
		res, n := e.Restrict(now, participant, account, change)
		canceled = n
		return res
	})
	return res, canceled
}

// Halt is Exchange.Halt.
func (r *Router) Halt(instrument record.Symbol) core.Receipt {
	return r.receipt(func(now int64, e *core.Exchange) core.Receipt { return e.Halt(now, instrument) })
}

// Resume is Exchange.Resume.
func (r *Router) Resume(instrument record.Symbol) core.Receipt {
	return r.receipt(func(now int64, e *core.Exchange) core.Receipt { return e.Resume(now, instrument) })
}

// Control carries out a request that consists of several calls, or depends on the time.
func (r *Router) Control(request func(now int64, e *core.Exchange) core.Receipt) core.Receipt {
	return r.receipt(request)
}

// ListInstrument is Exchange.ListInstrument.
func (r *Router) ListInstrument(terms order.Instrument) (core.Receipt, error) {
	res, err := core.Receipt{Reason: risk.Unavailable}, error(&risk.Error{Reason: risk.Unavailable})
	r.do(func(now int64, e *core.Exchange) {
		if r.lease.Holds() {
			res, err = e.ListInstrument(now, terms)
			r.sure(&res.Reason)
		}
	})
	return res, err
}

// Delist is Exchange.Delist.
func (r *Router) Delist(instrument record.Symbol) (core.Receipt, error) {
	res, err := core.Receipt{Reason: risk.Unavailable}, error(&risk.Error{Reason: risk.Unavailable})
	r.do(func(now int64, e *core.Exchange) {
		if r.lease.Holds() {
			res, err = e.Delist(now, instrument)
			r.sure(&res.Reason)
		}
	})
	return res, err
}

// Settle is Exchange.Settle.
func (r *Router) Settle(day uint32, prices []core.SettlementPrice) core.Settled {
	res := core.Settled{Reason: risk.Unavailable}
	r.do(func(now int64, e *core.Exchange) {
		if r.lease.Holds() {
			res = e.Settle(now, day, prices)
			r.sure(&res.Reason)
		}
	})
	return res
}

// Day is Exchange.Day.
func (r *Router) Day() (day uint32) {
	r.locked(func(_ int64, e *core.Exchange) { day = e.Day() })
	return day
}

// Instruments is Exchange.Instruments; nil without an exchange.
func (r *Router) Instruments() (views []core.InstrumentView) {
	r.Scan(func(_ int64, e *core.Exchange) { views = e.Instruments() })
	return views
}

// Instrument is Exchange.Instrument.
func (r *Router) Instrument(instrument record.Symbol) (view core.InstrumentView, ok bool) {
	r.locked(func(_ int64, e *core.Exchange) { view, ok = e.Instrument(instrument) })
	return view, ok
}

// FormerTick is Exchange.FormerTick.
func (r *Router) FormerTick(instrument record.Symbol) (terms order.Instrument, ok bool) {
	r.locked(func(_ int64, e *core.Exchange) { terms, ok = e.FormerTick(instrument) })
	return terms, ok
}

// Book is Exchange.Book.
func (r *Router) Book(instrument record.Symbol, depth int) (view core.BookView, ok bool) {
	r.locked(func(_ int64, e *core.Exchange) { view, ok = e.Book(instrument, depth) })
	return view, ok
}

// Order is Exchange.Order.
func (r *Router) Order(instrument record.Symbol, id uint64) (o order.Stop, ok bool) {
	r.locked(func(_ int64, e *core.Exchange) { o, ok = e.Order(instrument, id) })
	return o, ok
}

// Answer is Exchange.Answer.
func (r *Router) Answer(account, id uint64) (a answers.Answer, ok bool) {
	r.locked(func(_ int64, e *core.Exchange) { a, ok = e.Answer(account, id) })
	return a, ok
}

// TooOld is Exchange.TooOld.
func (r *Router) TooOld(account, id uint64) (old bool) {
	r.locked(func(_ int64, e *core.Exchange) { old = e.TooOld(account, id) })
	return old
}

// Orders is Exchange.Orders.
func (r *Router) Orders(instrument record.Symbol, side record.Side) (orders []order.Order) {
	r.inSteps(func(_ int64, e *core.Exchange) { orders = e.Orders(instrument, side) })
	return orders
}

// LiveOrders is Exchange.LiveOrders.
func (r *Router) LiveOrders(account uint64, instrument record.Symbol) (orders []order.Stop, seq uint64) {
	r.inSteps(func(_ int64, e *core.Exchange) { orders, seq = e.LiveOrders(account, instrument) })
	return orders, seq
}

// Account is Exchange.Account.
func (r *Router) Account(id uint64) (view core.AccountView, ok bool) {
	r.locked(func(_ int64, e *core.Exchange) { view, ok = e.Account(id) })
	return view, ok
}

// Asset is Exchange.Asset.
func (r *Router) Asset(name record.Symbol) (asset *order.Asset) {
	r.locked(func(_ int64, e *core.Exchange) { asset = e.Asset(name) })
	return asset
}

// Participant is Exchange.Participant.
func (r *Router) Participant(id uint64) (participant record.Symbol, ok bool) {
	r.locked(func(_ int64, e *core.Exchange) { participant, ok = e.Participant(id) })
	return participant, ok
}

// Restrictions is Exchange.Restrictions.
func (r *Router) Restrictions() (states []record.Record) {
	r.Scan(func(_ int64, e *core.Exchange) { states = e.Restrictions() })
	return states
}

// CloseOuts is Exchange.CloseOuts.
func (r *Router) CloseOuts(after uint64, limit int) (list []account.CloseOut, more, ok bool) {
	r.inSteps(func(_ int64, e *core.Exchange) { list, more, ok = e.CloseOuts(after, limit) })
	return list, more, ok
}

// AccountIDs is Exchange.AccountIDs.
func (r *Router) AccountIDs() (ids []uint64) {
	r.inSteps(func(_ int64, e *core.Exchange) { ids = e.AccountIDs() })
	return ids
}

// Owners is Exchange.Owners.
func (r *Router) Owners() (owners []record.Symbol) {
	r.locked(func(_ int64, e *core.Exchange) { owners = e.Owners() })
	return owners
}

// State is Exchange.State. Other callers wait only as they do for Snapshot.
func (r *Router) State() (s core.State, ok bool) {
	copied, _ := r.Snapshot()
	if copied == nil {
		return core.State{}, false
	}
	return copied.State(), true
}

// Snapshot is Exchange.Snapshot; nil without an exchange. It blocks orders and queries only for short steps; took is
// their sum.
func (r *Router) Snapshot() (s *core.Snapshot, took time.Duration) { return r.PacedSnapshot(nil) }

// PacedSnapshot is Snapshot for work in the background. It calls pause, unless that is nil, between steps for
// which nobody waits. pause also becomes the snapshot's Pause.
func (r *Router) PacedSnapshot(pause func()) (s *core.Snapshot, took time.Duration) {
	r.snapshots.RLock()
	defer r.snapshots.RUnlock()
	c, took := r.fixMarkets()
	if c == nil {
		return nil, 0
	}
	c.Pause = func() {
		if pause != nil && r.closing.Load() == 0 {
			pause()
		}
	}
	for more := true; more; c.Pause() {
		took += r.step(func() { more = c.Step() })
	}
	s = c.Snapshot()
	s.Pause = pause
	return s, took + r.step(c.End)
}

// fixMarkets begins a snapshot. It returns nil if there is no exchange.
func (r *Router) fixMarkets() (c *core.Copier, took time.Duration) {
	r.control.Lock()
	defer r.control.Unlock()
	if r.ex == nil {
		return nil, 0
	}
	c = core.NewCopier(r.ex)
	took = r.step(func() {
		c.Begin()
		r.copier = c
	})
	for r.copier != nil {
		took += r.step(func() {
			if c.Step(); c.Fixed() {
				r.copier = nil
			}
		})
	}
	return c, took
}

// step lets waiting requests go first, and then runs work under the lock. It returns how long work took.
func (r *Router) step(work func()) time.Duration {
	runtime.Gosched()
	r.mu.Lock()
	defer r.mu.Unlock()
	began := time.Now()
	work()
	return time.Since(began)
}

// Totals is Exchange.Totals; all zero without an exchange.
func (r *Router) Totals() (t core.Totals) {
	r.locked(func(_ int64, e *core.Exchange) { t = e.Totals() })
	return t
}

// Fanout returns the exchange's fanout to local listeners; nil without an exchange.
func (r *Router) Fanout() (f *gateway.Fanout) {
	r.locked(func(_ int64, e *core.Exchange) { f = e.Gateway().Fanout() })
	return f
}
