package fapi

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/socket"
	"github.com/countinghouse/countinghouse/gateways/names"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
)

const (
	// tradersMax bounds the accounts that are followed.
	tradersMax = 10_000
	// doneMax bounds the orders of an account that are remembered after they are done. All accounts share allDoneMax.
	doneMax    = 10_000
	allDoneMax = 64 * doneMax
	// loadsMax bounds the accounts that ask the exchange for their orders at once. After a failover all of them do.
	loadsMax = 64
	// tradersKept is how long an account is followed after its last call.
	tradersKept = 10 * time.Minute
	// followAgain is the pause after the exchange has ended a stream, refusedAgain after it has refused one.
	followAgain  = 100 * time.Millisecond
	refusedAgain = time.Second
)

// traders has the accounts whose orders are followed.
type traders struct {
	server   *Server
	loads    chan struct{} // has an element for each account that is being loaded
	updates  chan struct{} // and for each whose balances are being read; also at most loadsMax
	doneEach atomic.Int64  // each account's share of allDoneMax

	mu     sync.Mutex
	known  map[uint64]*trader // by account; guarded by mu, like events
	events *dropCopy          // nil while no account is followed
}

// trader tracks an account's orders through its events in the drop copy. It applies an event once its record is
// final.
type trader struct {
	*Server
	account    uint64
	end        func()          // stops following the account
	noticed    chan struct{}   // has one element when there are notices
	statement  *statement      // nil without Storage; only follow and take use it
	era        context.Context // of the finished orders; likewise
	unanswered time.Time       // when a shard last failed to answer for an event; likewise

	mu       sync.Mutex
	used     time.Time                 // guarded by mu, like what follows
	orders   map[uint64]*state         // all live orders, and the most recently finished
	byClient map[uint64]uint64         // order ids by client order id
	done     []finished                // oldest first
	fresh    chan struct{}             // closed while orders is in sync with the exchange
	changed  chan struct{}             // closed by the next change
	refused  error                     // the exchange's permanent error for this account, if any
	sockets  map[*socket.Socket]string // subscribers, with their listen keys
	entered  map[string]bool           // instruments in which the account has had orders
	open     offers                    // of the orders in orders
	notices  []notice                  // not sent yet
}

// finished identifies an order that is done.
type finished struct{ id, first, client uint64 }

// trader returns an account's trader once it knows the account's live orders.
func (s *Server) trader(ctx context.Context, account uint64) (*trader, error) {
	t, err := s.traders.get(account)
	if err != nil {
		return nil, err
	}
	for {
		t.mu.Lock()
		fresh, changed, refused := t.fresh, t.changed, t.refused
		t.mu.Unlock()
		if refused != nil {
			return nil, refused
		}
		select {
		case <-fresh:
			return t, nil
		case <-changed:
		case <-ctx.Done():
			return nil, errcode.FailWith(http.StatusServiceUnavailable, errcode.Busy, "the exchange does not report the account's orders: try again")
		}
	}
}

func (a *traders) get(account uint64) (*trader, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	t := a.known[account]
	if t == nil {
		if len(a.known) >= tradersMax {
			return nil, errcode.FailWith(http.StatusServiceUnavailable, errcode.Busy, "%d accounts trade here already: use another gateway", tradersMax)
		}
		t = &trader{
			Server: a.server, account: account, noticed: make(chan struct{}, 1), orders: map[uint64]*state{}, byClient: map[uint64]uint64{},
			fresh: make(chan struct{}), changed: make(chan struct{}), sockets: map[*socket.Socket]string{}, entered: map[string]bool{},
		}
		if a.events == nil {
			a.known, a.events = map[uint64]*trader{}, newDropCopy()
			go a.serve(a.events)
		}
		a.known[account] = t
		a.share()
		ctx, end := context.WithCancel(t.running)
		t.end = end
		go t.run(ctx, a.events)
	}
	t.mu.Lock()
	t.used = time.Now()
	t.mu.Unlock()
	return t, nil
}

// share divides allDoneMax among the accounts. REQUIRES: mu held.
func (a *traders) share() { a.doneEach.Store(int64(min(doneMax, allDoneMax/max(len(a.known), 1)))) }

// serve reads the drop copy as long as any account is followed.
func (a *traders) serve(events *dropCopy) {
	ctx, cancel := context.WithCancel(a.server.running)
	defer cancel()
	go events.run(ctx, a.server.market)
	for more := true; more; {
		more = sleep.For(ctx, tradersKept/10) && a.sweep(time.Now().Add(-tradersKept))
	}
}

// sweep drops the accounts that nobody has used since a time, and holds the others to their share of finished orders.
// It reports whether any account is left.
func (a *traders) sweep(since time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	for account, t := range a.known {
		t.mu.Lock()
		if t.trimDone(); len(t.sockets) == 0 && t.used.Before(since) {
			t.end()
			delete(a.known, account)
		}
		t.mu.Unlock()
	}
	if a.share(); len(a.known) == 0 {
		a.events = nil
	}
	return a.events != nil
}

// run follows the account until ctx ends.
func (t *trader) run(ctx context.Context, events *dropCopy) {
	go t.publishAccount(ctx)
	for pause := followAgain; ctx.Err() == nil; pause = min(2*pause, refusedAgain) {
		err := t.contain(func() error { return t.follow(ctx, events) })
		if t.inSync() {
			pause = followAgain
		}
		if t.lose(err) {
			pause = refusedAgain
		}
		sleep.For(ctx, pause)
	}
}

// inSync reports whether the trader knows the account's live orders.
func (t *trader) inSync() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	select {
	case <-t.fresh:
		return true
	default:
		return false
	}
}

// follow applies the account's events until they end or have a gap.
func (t *trader) follow(ctx context.Context, events *dropCopy) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if t.options.Storage != nil {
		t.enter(t.feed().Era())
		defer context.AfterFunc(t.era, cancel)()
	}
	own, err := events.open(ctx, t.account)
	if err != nil {
		return err
	}
	defer own.close()
	if err := t.begin(ctx, cancel); err != nil {
		return err
	}
	for {
		e, err := own.next(ctx)
		if err != nil {
			return err
		}
		if err := t.take(ctx, e); err != nil {
			return err
		}
	}
}

// begin asks the exchange for the account's state. The exchange refuses an account that the gateway may not use.
func (t *trader) begin(ctx context.Context, failed func()) (err error) {
	select {
	case t.traders.loads <- struct{}{}:
		defer func() { <-t.traders.loads }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if t.statement, err = t.openStatement(ctx, failed); err != nil {
		return err
	}
	return t.load(ctx)
}

// enter forgets the finished orders of an earlier era, whose ids other orders may have now.
func (t *trader) enter(era context.Context) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.era != era {
		t.era, t.done = era, nil
		clear(t.byClient)
	}
}

// load learns the orders that are live.
func (t *trader) load(ctx context.Context) error {
	live, err := t.liveOrders(ctx, t.account, "")
	if err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open = offers{}
	for _, o := range live {
		t.open.add(o, 1)
		t.keep(o)
	}
	t.refused = nil
	close(t.fresh)
	t.change() // a waiting call may find its order now
	return nil
}

// keep adds an order. REQUIRES: mu held.
func (t *trader) keep(o *state) {
	t.orders[o.ID], o.first = o, cmp.Or(o.first, o.Name.Number)
	t.entered[o.In.Name] = true
	if o.Name.Number != 0 {
		t.byClient[o.Name.Number] = o.ID
	}
}

// lose handles the end of the event stream. It forgets the orders, whose state is now unknown, and disconnects the
// subscribers so that they resynchronize. It reports whether the error is permanent.
func (t *trader) lose(err error) (refused bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if permanent(err) {
		t.refused = err
		t.change()
	}
	select {
	case <-t.fresh:
		t.fresh = make(chan struct{})
	default:
	}
	for id, o := range t.orders {
		if !o.Done() {
			t.drop(id, o.first, o.Name.Number)
		} else if t.options.Storage != nil { // a failover can undo fills and cancels, so the shards know better
			delete(t.orders, id)
		}
	}
	for k := range t.sockets {
		k.End(fmt.Sprintf("the exchange's events had a gap, ask for orders and positions: %v", err))
	}
	return t.refused != nil
}

// change wakes the goroutines that wait for a change. REQUIRES: mu held.
func (t *trader) change() {
	close(t.changed)
	t.changed = make(chan struct{})
}

// drop forgets an order. REQUIRES: mu held.
func (t *trader) drop(id, first, client uint64) {
	t.unname(id, first)
	t.unname(id, client)
	delete(t.orders, id)
}

// unname forgets a client order id, if it still belongs to an order. REQUIRES: mu held.
func (t *trader) unname(id, client uint64) {
	if t.byClient[client] == id {
		delete(t.byClient, client)
	}
}

// idOf returns the id of an order by its client order id, 0 if it is unknown here.
func (t *trader) idOf(client uint64) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byClient[client]
}

// find returns a copy of an order by its id, or by its client order id if that is not 0; nil if it is unknown here.
func (t *trader) find(id, client uint64) (o *state, changed <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if client != 0 {
		id = t.byClient[client]
	}
	if known := t.orders[id]; known != nil {
		cp := *known
		o = &cp
	}
	return o, t.changed
}

const (
	// lagMax is how long a query waits for an order that the exchange may have but whose event has not arrived.
	lagMax = time.Second
	// awaitMax bounds the wait for an event. It includes the time to resubscribe after a failover.
	awaitMax = 5 * time.Second
)

// await returns an order once holds is true of it, or nil on timeout. Calls that change an order wait here, so that
// later calls see the change.
func (t *trader) await(ctx context.Context, in *instrument, id uint64, holds func(*state) bool) *state {
	if o := t.awaitEvent(ctx, id, lagMax, holds); o != nil {
		return o
	}
	// After a failover, earlier events are not replayed: read the shard too. The event ends the wait for a shard that is down.
	asking, cancel := context.WithCancel(ctx)
	defer cancel()
	fromEvent := make(chan *state, 1)
	go func() {
		defer cancel()
		fromEvent <- t.awaitEvent(asking, id, awaitMax, holds)
	}()
	if o, err := t.stored(asking, t.account, in, id, math.MaxUint64); err == nil && o != nil && o.Done() {
		return o
	}
	return <-fromEvent
}

func (t *trader) awaitEvent(ctx context.Context, id uint64, timeout time.Duration, holds func(*state) bool) *state {
	late := time.After(timeout)
	for {
		o, changed := t.find(id, 0)
		if o != nil && holds(o) {
			return o
		}
		select {
		case <-changed:
		case <-late:
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}

// take applies an event, and publishes it to the account's streams.
func (t *trader) take(ctx context.Context, e *pb.Execution) error {
	r := recordOf(e)
	if carried(r) {
		return nil
	}
	in, err := t.instrument(ctx, e.Instrument)
	if err != nil {
		return err
	}
	stored, err := t.confirm(ctx, e)
	if err != nil {
		return err
	}
	profit := ""
	if e.Kind == pb.ExecutionKind_EXECUTION_KIND_TRADE && t.statement != nil {
		if profit, err = t.profit(ctx, in, stored.TradeExecuted()); err != nil {
			return err
		}
	}
	t.recallFills(ctx, e)
	t.mu.Lock()
	defer t.mu.Unlock()
	defer t.change()
	if e.Kind == pb.ExecutionKind_EXECUTION_KIND_TRADE {
		if e.MakerAccount == t.account {
			t.fill(in, e, e.MakerOrderId, e.MakerFeeDecimal, profit, true)
		}
		if e.TakerAccount == t.account {
			t.fill(in, e, e.TakerOrderId, e.TakerFeeDecimal, profit, false)
		}
		return nil
	}
	if e.Kind == pb.ExecutionKind_EXECUTION_KIND_BUSTED {
		t.bust(e, r)
		return nil
	}
	name := names.Name{Number: e.Order.ClientOrderId, Text: e.Order.ClientOrderText}
	o := t.orders[e.Order.OrderId]
	if o == nil && r.Type == record.TypeOrderInsert {
		o = blank(in)
	} else if o == nil || e.Seq <= o.Seq {
		return nil // the list of live orders reflects it already
	}
	if o.Name.Number != o.first { // each amend may bring a new id
		t.unname(o.ID, o.Name.Number)
	}
	forced := o.Forced || e.Order.Forced
	t.apply(o, r, name)
	o.Forced = forced
	t.keep(o)
	what := "NEW"
	switch r.Type {
	case record.TypeOrderAmend:
		what = "AMENDMENT"
	case record.TypeOrderCancel:
		what = o.status()
	}
	t.publishOrder(in, e, o, what, nil)
	return nil
}

// fill applies a trade to one of the account's orders. REQUIRES: mu held.
func (t *trader) fill(in *instrument, e *pb.Execution, id uint64, fee, profit string, maker bool) {
	t.notify("ORDER", e.Instrument, nil)
	o := t.orders[id]
	if o == nil || e.Seq <= o.Seq {
		return
	}
	t.apply(o, recordOf(e), names.Name{})
	t.publishOrder(in, e, o, "TRADE", &fillUpdate{
		LastFilled: e.Volume, Price: e.PriceDecimal, Worth: in.Worth(e.PriceDecimal, e.Volume), Trade: e.TradeId, Maker: maker, Fee: fee, FeeAsset: in.Currency, Profit: profit,
	})
}

// bust takes a trade back. The API has no event for that, so clients get only the new position. REQUIRES: mu held.
func (t *trader) bust(e *pb.Execution, r *record.Record) {
	t.notify(adjustment, e.Instrument, nil)
	for _, id := range []uint64{e.MakerOrderId, e.TakerOrderId} {
		if o := t.orders[id]; o != nil && e.Seq > o.Seq {
			t.apply(o, r, names.Name{})
		}
	}
}

// publishOrder publishes an order update. REQUIRES: mu held.
func (t *trader) publishOrder(in *instrument, e *pb.Execution, o *state, what string, fill *fillUpdate) {
	if o.Done() {
		t.done = append(t.done, finished{o.ID, o.first, o.Name.Number})
		t.trimDone()
	}
	if len(t.sockets) == 0 {
		return
	}
	// Clients keep one entry for both events, because the ids are equal. The event with the fills must come last.
	resized := o.closesPosition() && what == "AMENDMENT" // it is about to trigger
	if o.trigger != 0 && !resized && (o.waits() || o.Done() || e.Kind == pb.ExecutionKind_EXECUTION_KIND_TRIGGERED) {
		t.send("ALGO_UPDATE", o.conditionalEvent())
	}
	if !o.waits() {
		t.send("ORDER_TRADE_UPDATE", o.event(in, what, fill, t.open[in.Name]))
	}
}

// trimDone forgets the oldest finished orders beyond the account's share. REQUIRES: mu held.
func (t *trader) trimDone() {
	for ; int64(len(t.done)) > t.traders.doneEach.Load(); t.done = t.done[1:] {
		if oldest := t.orders[t.done[0].id]; oldest == nil || oldest.Done() { // a failover may have revived it
			t.drop(t.done[0].id, t.done[0].first, t.done[0].client)
		}
	}
}

// apply applies a record to an order, and keeps the value of the open orders up to date. REQUIRES: mu held.
func (t *trader) apply(o *state, r *record.Record, name names.Name) {
	t.open.add(o, -1)
	o.apply(r, name)
	t.open.add(o, 1)
}

// send sends an event of a type to the account's streams. REQUIRES: mu held.
func (t *trader) send(kind string, event any) {
	text := encode(event)
	for k, listenKey := range t.sockets {
		if k.Wants(kind) {
			k.Send(listenKey, text)
		}
	}
}

// join subscribes a connection, unless the account's events have a gap at the moment.
func (t *trader) join(k *socket.Socket, listenKey string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	select {
	case <-t.fresh:
		t.sockets[k] = listenKey
		return true
	default:
		return false
	}
}

func (t *trader) leave(k *socket.Socket) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.sockets, k)
	t.used = time.Now()
}
