package fix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fix/outlet"
	"github.com/countinghouse/countinghouse/gateways/fix/past"
	"github.com/countinghouse/countinghouse/gateways/fix/reports"
	"github.com/countinghouse/countinghouse/gateways/fix/sent"
	"github.com/countinghouse/countinghouse/gateways/fix/unread"
	"github.com/countinghouse/countinghouse/gateways/names"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
)

const (
	// accountsMax bounds the accounts that are followed.
	accountsMax = 1024
	// doneMax bounds the orders of an account that are remembered after they are done.
	doneMax = 10_000
	// loadEvery is the pause before the exchange is asked for resting orders again.
	loadEvery = 100 * time.Millisecond
)

type (
	state     = reports.Order
	execution = reports.Execution
)

// account holds an account's orders, built from its records, and the clients that get its reports.
type account struct {
	server *Server
	id     uint64
	began  time.Time     // when the gateway began to follow it
	ready  chan struct{} // closed when the exchange has shown or refused the account

	allowed atomic.Bool // the exchange has shown the account, so it is the participant's
	pending atomic.Bool // its list of orders was not durable, so orders lacks the older ones
	unread  unread.Orders
	sent    sent.List

	mu       sync.Mutex
	taking   map[string]*sync.Mutex // by instrument, see takes; guarded by mu, like what follows
	refused  error                  // why the exchange refuses access to the account
	orders   map[uint64]*state      // all live orders, and the most recently finished
	byClient map[uint64]uint64      // order ids by latest client order id
	done     []uint64               // ids of finished orders, oldest first

	sendMu  sync.Mutex       // taken with mu or records.mu held, and only for a moment
	clients map[*trader]bool // true if the login itself is for this account; guarded by sendMu
}

// takes returns the lock that is held while a record of an instrument is applied. That may wait for the instrument's
// shard, and must not block the account's other instruments. Lock it before mu.
func (a *account) takes(instrument string) *sync.Mutex {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.taking == nil {
		a.taking = map[string]*sync.Mutex{}
	}
	if a.taking[instrument] == nil {
		a.taking[instrument] = new(sync.Mutex)
	}
	return a.taking[instrument]
}

// await waits until the account's resting orders are loaded. refused means that the exchange denies access to them.
func (a *account) await(ctx context.Context) (refused bool, err error) {
	select {
	case <-a.ready:
	case <-ctx.Done():
		return false, status.Error(codes.Unavailable, "the exchange does not report the account's orders")
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.refused != nil, a.refused
}

// join subscribes a client to an account's reports.
func (s *Server) join(id uint64, c *trader, own bool) (*account, error) {
	s.records.mu.Lock()
	defer s.records.mu.Unlock()
	a, err := s.followed(id)
	if err != nil {
		return nil, err
	}
	a.sendMu.Lock()
	defer a.sendMu.Unlock()
	a.clients[c] = own
	return a, nil
}

// leave undoes join. An account without clients is not followed any more.
func (s *Server) leave(a *account, c *trader) {
	s.records.mu.Lock()
	defer s.records.mu.Unlock()
	a.sendMu.Lock()
	defer a.sendMu.Unlock()
	delete(a.clients, c)
	if len(a.clients) == 0 && s.records.accounts[a.id] == a {
		delete(s.records.accounts, a.id)
	}
}

// followed returns an account, and starts to follow it if necessary. REQUIRES: records.mu held.
func (s *Server) followed(id uint64) (*account, error) {
	if a := s.records.accounts[id]; a != nil {
		return a, nil
	}
	if len(s.records.accounts) >= accountsMax {
		return nil, fmt.Errorf("%d accounts trade here already: use another gateway", accountsMax)
	}
	a := &account{server: s, id: id, began: time.Now(), ready: make(chan struct{}), orders: map[uint64]*state{}, byClient: map[uint64]uint64{}, clients: map[*trader]bool{}}
	s.records.accounts[id] = a
	s.working.Go(a.load)
	return a, nil
}

// unfollow drops an account that the exchange refuses.
func (s *Server) unfollow(a *account) {
	s.records.mu.Lock()
	defer s.records.mu.Unlock()
	if s.records.accounts[a.id] == a {
		delete(s.records.accounts, a.id)
	}
}

// load fetches the account's resting orders. A takeover can undo a list that is not durable, and no record would say so.
// Such a list only lets the account trade and cancel, until a durable one comes.
func (a *account) load() {
	var cut, named []*state
	ready := sync.OnceFunc(func() { close(a.ready) })
	defer func() {
		ready()
		for _, o := range cut {
			a.complete(o)
		}
	}()
	for {
		live, durable, err := a.resting(a.server.running)
		if err == nil {
			if durable {
				cut, live = a.begin(live), nil
			}
			a.rename(named, live)
			a.pending.Store(!durable)
			a.allowed.Store(true)
			if named = live; durable || a.server.follower(a.id) != a {
				return
			}
			ready()
		}
		switch status.Code(err) {
		case codes.NotFound, codes.InvalidArgument, codes.PermissionDenied, codes.Unauthenticated:
		default:
			if sleep.For(a.server.running, loadEvery) {
				continue
			}
		}
		a.server.unfollow(a)
		a.mu.Lock()
		defer a.mu.Unlock()
		a.refused = err
		return
	}
}

// resting returns the account's orders that rest.
func (a *account) resting(ctx context.Context) (all []*state, durable bool, err error) {
	if err := a.server.followRecords(ctx); err != nil {
		return nil, false, err
	}
	durable = true
	for after := uint64(0); ; {
		got, err := a.server.entry.LiveOrders(ctx, &pb.LiveOrdersRequest{Account: a.id, AfterOrderId: after, Current: true, Durable: durable})
		if err != nil {
			return nil, false, err
		}
		for _, l := range got.Orders {
			in, err := a.server.instrument(ctx, l.Instrument)
			if err != nil {
				return nil, false, err
			}
			all, after = append(all, reports.Resting(l, a.id, in)), l.OrderId
		}
		if durable = durable && !got.NotDurable; !got.More {
			return all, durable, nil
		}
	}
}

// recallMax bounds how long a response waits for an order's fill prices.
const recallMax = 300 * time.Millisecond

// recall reads the fill prices of an order that came from the list of live orders, or that has trimmed fills. o must be the caller's own copy. If
// retry is set, it keeps trying, because a report made from a record must be the same every time. It returns false if
// the shard does not answer.
func (a *account) recall(o *state, retry bool) bool {
	if !o.Owed && o.Priced == o.Filled {
		return true
	}
	return a.recallFrom(&a.server.past, o, retry)
}

func (a *account) recallFrom(from *past.Reader, o *state, retry bool) bool {
	end, ask := a.unread.Until(o.ID)
	for ask {
		stored, err := a.traded(from, o, retry)
		switch {
		case stored:
			return true
		case !retry:
			return false
		case !time.Now().Before(end), errors.Is(err, past.ErrSilent): // the report is left out
			a.unread.Add(o.ID)
			a.server.options.Log.Error("the prices of an order's trades are not known: the shard can not read its records", "instrument", o.In.Name, "order", o.ID, "error", err)
			return false
		}
		ask = sleep.For(a.server.running, loadEvery)
	}
	return false
}

// traded is one attempt of recall.
func (a *account) traded(from *past.Reader, o *state, retry bool) (stored bool, err error) {
	ctx := a.server.running
	if !retry {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, a.server.recallWait)
		defer cancel()
	}
	was, err := from.History(ctx, o.In, o.ID, o.Seq+1)
	if err != nil || was == nil {
		return false, err
	}
	if stored = was.Filled == o.Filled; was.Cut { // the first trades may have been trimmed
		stored, err = from.Has(ctx, o.In, o.Seq)
	}
	if stored {
		o.Cost, o.Priced, o.Last, o.Owed = was.Cost, was.Priced, was.Last, false
		o.Busted, o.BustedCost = was.Busted, was.BustedCost
	}
	return stored, err
}

// begin adds the resting orders, except those already known from a record, which is newer. It returns the orders whose
// first records are missing.
func (a *account) begin(live []*state) (cut []*state) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, o := range live {
		if now := a.orders[o.ID]; now == nil {
			a.keep(o)
		} else if now.Cut {
			cut = append(cut, o)
		}
	}
	return cut
}

// complete adds the fills that precede an order's oldest record in the shard. o comes from the list of live orders,
// which has the total filled volume.
func (a *account) complete(o *state) {
	taking := a.takes(o.In.Name)
	taking.Lock()
	defer taking.Unlock()
	isRecalled := !o.Owed || a.recallFrom(a.server.past.WithoutLake(), o, true) // otherwise the fills that the shard has would count twice
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.orders[o.ID]
	if !isRecalled || now == nil || !now.Cut {
		return
	}
	before := o.Filled - o.Priced
	now.Filled, now.Volume, now.Cut = now.Filled+before, now.Volume+before, false
	if now.Status == reports.New && now.Filled > 0 {
		now.Status = reports.PartlyFilled
	}
}

// take applies a record of one of the account's orders, and reports it. name is the client order id in the record, and
// basis belongs to it if it is a bust. A nil account ignores it.
func (a *account) take(in *instrument, id uint64, r *record.Record, name names.Name, basis *record.Record) {
	if a == nil {
		return
	}
	taking := a.takes(in.Name)
	taking.Lock()
	defer taking.Unlock()
	o := a.find(id, 0)
	switch {
	case o != nil && r.Seq <= o.Seq: // the list of live orders was faster than the shard
		a.late(in, id, r, name, basis)
		return
	case o == nil && r.Type == record.TypeOrderInsert:
		o = &state{In: in, Announced: time.Now()}
	case o == nil: // the order predates the subscription
		if o = a.before(in, id, r); o == nil {
			a.tellLeftOut(in, id)
			return
		}
	}
	a.recall(o, true)
	e := o.Apply(r, name)
	e.Refer(basis)
	a.mu.Lock()
	defer a.mu.Unlock()
	if e == nil {
		a.keep(o)
		return
	}
	if e.Trade == 0 {
		a.sent.Recorded(o.Name.Number)
	}
	if e.Kind != reports.Untraded || !o.Done() {
		a.change(o, e)
	} else if a.orders[id] != nil { // it had ended before, and another order may have its client order id by now
		a.orders[id] = o
	}
	a.sendReport(r, o, e)
}

// change stores an order after an execution. REQUIRES: mu held.
func (a *account) change(o *state, e *execution) {
	delete(a.byClient, e.Before.Number)
	a.keep(o)
	if o.Done() {
		if a.done = append(a.done, o.ID); len(a.done) > doneMax {
			a.drop(a.done[0])
			a.done = a.done[1:]
		}
	}
}

// late sends the report for a record that is already part of the order's state.
func (a *account) late(in *instrument, id uint64, r *record.Record, name names.Name, basis *record.Record) {
	was := &state{In: in}
	if r.Type != record.TypeOrderInsert {
		was = a.before(in, id, r)
	}
	if was == nil {
		a.tellLeftOut(in, id)
		return
	}
	e := was.Apply(r, name)
	e.Refer(basis)
	a.mu.Lock()
	defer a.mu.Unlock()
	if e == nil || e.Trade == 0 {
		a.sent.Recorded(name.Number)
	}
	if e != nil {
		a.sendReport(r, was, e)
	}
}

// sendReport sends a record's report to the account's clients.
func (a *account) sendReport(r *record.Record, o *state, e *execution) {
	again := r.Time < a.server.records.started.Load() // another gateway may have sent it
	kind, body := o.Message(e)
	report := outlet.Report{Account: a.id, Instrument: o.In.Name, Seq: r.Seq, Kind: kind, Body: body, Again: again, More: e.More}
	a.sendMu.Lock()
	defer a.sendMu.Unlock()
	for c, own := range a.clients {
		if own || a.allowed.Load() { // other logins may name any account
			routed := report
			routed.Body = c.routed(o, report.Body)
			c.out.Send(routed)
		}
	}
}

// tellLeftOut tells the account's clients that a report of an order can not be made.
func (a *account) tellLeftOut(in *instrument, id uint64) {
	if a.server.running.Err() == nil { // otherwise the next process makes it
		a.tellGap(in, fmt.Sprintf("the earlier records of order %d can not be read: ask for its status", id))
	}
}

// tellGap tells the account's clients that they may lack reports.
func (a *account) tellGap(in *instrument, why string) {
	a.sendMu.Lock()
	defer a.sendMu.Unlock()
	for c, own := range a.clients {
		if own || a.allowed.Load() {
			c.tellGap(a.id, in, why)
		}
	}
}

// before returns an order as it was before a record.
func (a *account) before(in *instrument, id uint64, r *record.Record) *state {
	end, ask := a.unread.Until(id)
	for ask {
		o, err := a.server.past.Before(a.server.running, a.id, in, id, r, a.allowed.Load() && !a.pending.Load())
		if err == nil {
			if o == nil {
				a.server.options.Log.Error("an execution report is left out: the first record of the order was trimmed", "instrument", in.Name, "order", id, "seq", r.Seq)
			}
			return o
		}
		if !time.Now().Before(end) && !errors.Is(err, past.ErrSilent) { // an outage only delays the report
			a.unread.Add(id)
			a.server.options.Log.Error("execution reports of an order are left out: the shard can not read its records", "instrument", in.Name, "order", id, "seq", r.Seq, "error", err)
			return nil
		}
		a.server.options.Log.Warn("execution reports wait for the records of an order", "instrument", in.Name, "order", id, "error", err)
		ask = sleep.For(a.server.running, repeatEvery)
	}
	return nil
}

// keep stores an order and indexes its client order id. REQUIRES: mu held.
func (a *account) keep(o *state) {
	a.orders[o.ID] = o
	if o.Name.Number != 0 {
		a.byClient[o.Name.Number] = o.ID
	}
}

// drop forgets an order, unless a history cut has revived it. REQUIRES: mu held.
func (a *account) drop(id uint64) {
	if o := a.orders[id]; o != nil && o.Done() {
		delete(a.orders, id)
		delete(a.byClient, o.Name.Number)
	}
}

// find returns a copy of an order by its id or, if id is 0, by its client order id; nil if it is unknown here.
func (a *account) find(id, number uint64) *state {
	if a == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if id == 0 {
		id = a.byClient[number]
	}
	if o := a.orders[id]; o != nil {
		cp := *o
		return &cp
	}
	return nil
}

// exact is find by id, with the prices of all fills.
func (a *account) exact(id uint64) *state {
	o := a.find(id, 0)
	if o != nil {
		a.recall(o, true)
	}
	return o
}

// idOf returns the id of an order by its client order id, 0 if it is unknown here.
func (a *account) idOf(number uint64) uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.byClient[number]
}

// learn notes the id of an order whose record has not come yet.
func (a *account) learn(number, id uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.orders[id] == nil {
		a.byClient[number] = id
	}
}

// unlearn undoes learn for an order that may be lost.
func (a *account) unlearn(number uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.orders[a.byClient[number]] == nil {
		delete(a.byClient, number)
	}
}

// rename replaces the client order ids that were learned from one list by those of another.
func (a *account) rename(before, now []*state) {
	kept := map[uint64]bool{}
	for _, o := range now {
		if kept[o.Name.Number] = true; o.Name.Number != 0 {
			a.learn(o.Name.Number, o.ID)
		}
	}
	for _, o := range before {
		if !kept[o.Name.Number] {
			a.unlearn(o.Name.Number)
		}
	}
}

// statusMax bounds the orders in one mass status response.
const statusMax = 10_000

// showLive calls visit with the resting orders of an instrument, or of all if it is empty, in id order. No other report of
// the account is interleaved.
func (a *account) showLive(ctx context.Context, instrument string, visit func([]*state) error) error {
	ctx, cancel := context.WithTimeout(ctx, recordMax)
	defer cancel()
	for a.pending.Load() {
		if !sleep.For(ctx, reachEvery) {
			return errNotFinal
		}
	}
	if !a.server.confirm(ctx, a.server.recallWait) {
		return errNotFinal
	}
	a.mu.Lock()
	var vague []state
	for _, o := range a.live(instrument) {
		if o.Ahead || o.LacksFills() {
			vague = append(vague, *o)
		}
	}
	a.mu.Unlock()
	away := map[string]bool{} // instruments whose shards do not answer
	for i := range vague {
		in := vague[i].In.Name
		away[in] = away[in] || !a.refresh(ctx, vague[i])
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	all := a.live(instrument)
	if len(all) > statusMax {
		return fmt.Errorf("%d orders rest: ask for one Symbol (55), with MassStatusReqType (585) 1", len(all))
	}
	if slices.ContainsFunc(all, a.provisional) {
		return errNotFinal
	}
	for _, o := range all {
		o.Ahead = false
	}
	return visit(all)
}

var errOwed = unsure("the prices of an order's earlier trades are not read yet, because its shard does not answer: ask again later")

// checkFills refuses the status of an order whose AvgPx or CumQty is unknown.
func checkFills(o *state) error {
	switch {
	case o.Owed:
		return errOwed
	case o.LacksFills():
		return errOrderTrimmed
	}
	return nil
}

var errNotFinal = unsure("an order's last changes are not known to be stored yet: ask for its status later")

// provisional reports whether an order's state comes from the exchange, and reflects records that are not reported yet.
func (a *account) provisional(o *state) bool { return o.Ahead && !a.server.reached(o.In.Name, o.Seq) }

// live returns the orders that rest, ascending by id; of one instrument, or of all if it is empty. REQUIRES: mu held.
func (a *account) live(instrument string) (all []*state) {
	for _, o := range a.orders {
		if !o.Done() && (instrument == "" || o.In.Name == instrument) {
			all = append(all, o)
		}
	}
	slices.SortFunc(all, func(x, y *state) int { return cmp.Compare(x.ID, y.ID) })
	return all
}

// show calls visit with an order. It returns false if the id is unknown here. No other report of the account is
// interleaved.
func (a *account) show(ctx context.Context, id uint64, visit func(*state)) (bool, error) {
	o := a.find(id, 0)
	if o == nil {
		return false, nil
	}
	if !a.server.confirm(ctx, a.server.recallWait) {
		return true, errNotFinal
	}
	a.refresh(ctx, *o)
	a.mu.Lock()
	defer a.mu.Unlock()
	if now := a.orders[id]; now != nil { // otherwise it has finished and been dropped meanwhile
		o = now
	}
	if a.provisional(o) {
		return true, errNotFinal
	}
	if err := checkFills(o); err != nil {
		return true, err
	}
	visit(o)
	return true, nil
}

// refresh waits until all records that an order reflects have been reported, and reads its fill prices. It returns
// false if the shard does not answer in time.
func (a *account) refresh(ctx context.Context, o state) bool {
	ahead := o.Ahead && !a.server.reach(ctx, o.In.Name, o.Seq)
	complete := !ahead && a.recall(&o, false)
	a.mu.Lock()
	defer a.mu.Unlock()
	if now := a.orders[o.ID]; now != nil && now.Seq == o.Seq {
		now.Ahead = ahead
		now.Cost, now.Priced, now.Last, now.Owed = o.Cost, o.Priced, o.Last, o.Owed
		now.Busted, now.BustedCost = o.Busted, o.BustedCost
	}
	return complete
}
