package rebuild

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// flow sends random commands to an exchange. A few accounts, some of them poor, trade
// in a narrow range of prices, so that orders meet and every refusal occurs.
type flow struct {
	t        *testing.T
	rng      *rand.Rand
	ex       *core.Exchange
	sink     *sink
	symbols  []record.Symbol
	terms    []order.Instrument // as first listed
	accounts []uint64
	day      uint32
	now      int64
	owed     map[uint64]int64 // deposits − withdrawals
	refused  map[risk.Reason]int
	done     map[core.Status]int
	said     string // the last command and its answer
	opening  bool   // the last command was an opening order, or an amend of one, by account actor
	actor    uint64
	ok       bool
	asked    [32]asked               // accepted requests that had an id; the zero value where there is none
	brought  map[record.Symbol]asset // deposits − withdrawals
	phased   calendar.Phase          // the last phase that was asked for
	assets   []record.Symbol         // the assets that instruments name
	last     core.NewOrder           // if the last command was an order
	why      risk.Reason             // why it was refused
}

// asset is the net deposit of a spot instrument over all accounts.
type asset struct {
	lots int64
	cost int64 // minor units
}

// asked is a request with an id, and its answer. Only one of the request fields is set.
type asked struct {
	submit  core.NewOrder
	cancel  core.CancelOrder
	amend   core.AmendOrder
	move    move
	result  core.Result
	receipt core.Receipt
}

type move struct {
	account   uint64
	amount    int64 // minor units, or lots; below zero for a withdrawal
	reference uint64
	asset     record.Symbol // an instrument whose lots are moved, zero for money
	named     record.Symbol // an asset, else zero
}

// sink is a sink in memory whose room is limited now and then.
type sink struct {
	*gateway.Memory
	room int // records, 0 for no limit
	left int // of the last reservation
}

func (s *sink) Reserve(n int) bool {
	fits := (s.room == 0 || n <= s.room) && s.Memory.Reserve(n)
	if fits {
		s.left = n
	}
	return fits
}

// Next is as strict as the outbox, which has no slot beyond those reserved.
func (s *sink) Next() *record.Record {
	if s.left--; s.left < 0 {
		panic("a transaction writes more records than it has reserved")
	}
	return s.Memory.Next()
}

func newSink(published uint64) *sink { return &sink{Memory: gateway.NewMemory(1<<17, published)} }

// liveOrdersMax is so low that books are sometimes full.
const liveOrdersMax = 6

func newFlow(t *testing.T, seed uint64) *flow { return newFlowOf(t, seed, flowTerms(t)) }

func newFlowOf(t *testing.T, seed uint64, terms []order.Instrument, assets ...record.Symbol) *flow {
	f := &flow{
		t: t, rng: rand.New(rand.NewPCG(seed, 7)), sink: newSink(0), day: 20250101,
		owed: make(map[uint64]int64), refused: make(map[risk.Reason]int), done: make(map[core.Status]int),
		brought: make(map[record.Symbol]asset), terms: terms, assets: assets,
	}
	f.ex = core.New(gateway.New(f.sink, gateway.Options{HeadroomRecords: 8}))
	f.ex.SetLiveOrdersMax(liveOrdersMax)
	for i, terms := range f.terms {
		f.symbols = append(f.symbols, terms.Symbol)
		if _, err := f.ex.ListInstrument(int64(i), terms); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 12 {
		f.openAccount(uint64(100 - 7*i))
	}
	f.ex.Restrict(f.now, flowParticipants[1], 0, func(s *record.ParticipantState) { s.OrderLots, s.OrderValue = 9, 6000 })
	f.ex.Restrict(f.now, flowParticipants[2], 0, func(s *record.ParticipantState) { s.Margin = 3000 })
	return f
}

// flowTerms returns a plain instrument, one whose amounts are all odd, one with fees by turnover and costs by lot, two
// whose prices are around zero, and spot.
func flowTerms(t *testing.T) []order.Instrument {
	plain := order.Instrument{
		Symbol: record.MustSymbol("PLAIN"), TickValue: 10, TickSize: 1, PriceLimit: 1000,
		LongMargin: 100_000, ShortMargin: 120_000,
		FeeOpen: record.MakeFee(0, 2), FeeClose: record.MakeFee(0, 3), FeeCloseToday: record.MakeFee(0, 5),
		LowerLimit: 90, UpperLimit: 110, MaxOrderVolume: 40, PositionLimit: 40,
	}
	plain.MarginGroup = record.MustSymbol("pair")
	odd := plain
	odd.Symbol, odd.TickValue, odd.LongMargin, odd.ShortMargin = record.MustSymbol("ODD"), 7, 133_333, 77_777
	odd.Closing = record.CloseHistoryFirst
	turnover := odd
	turnover.Stated = order.Stated{Rounding: record.RoundNearest, CostByLot: true}
	turnover.Closing, turnover.Options, turnover.PositionLimit = record.CloseTodayFirst, record.PooledLimit, 90
	turnover.Symbol = record.MustSymbol("TURNOVER")
	turnover.FeeOpen, turnover.FeeClose, turnover.FeeCloseToday = record.MakeFee(1_234_000, 0), record.MakeFee(777_001, 1), record.MakeFee(12_345_678, 0)
	spread := plain
	spread.MarginGroup, spread.Floating = record.Symbol{}, record.FloatingBoth
	spread.Symbol, spread.Options, spread.PriceLimit = record.MustSymbol("SPREAD"), record.BelowZero|record.LimitInTicks|record.MarginPerLot, 10
	spread.LongMargin, spread.ShortMargin, spread.LowerLimit, spread.UpperLimit, spread.PositionLimit = 70, 80, -13, 7, 20
	oil := turnover
	oil.Symbol, oil.Options, oil.PriceLimit, oil.LowerLimit, oil.UpperLimit = record.MustSymbol("OIL"), record.BelowZero|record.MakerTaker, 30_000, -20, 10
	oil.Floating = record.FloatingNone
	spot := turnover
	spot.Symbol, spot.Options, spot.LongMargin, spot.Closing = record.MustSymbol("SPOT"), record.Spot, 1_000_000, record.CloseHistoryFirst
	all := []order.Instrument{plain, odd, turnover, spread, oil, spot}
	for _, terms := range all {
		if err := terms.Check(); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

func (f *flow) openAccount(id uint64) {
	if r := f.ex.OpenAccountOf(f.now, id, flowParticipants[id%uint64(len(flowParticipants))]); r.Reason != risk.OK {
		return
	}
	f.accounts = append(f.accounts, id)
	amount := int64(f.rng.IntN(40_000) + 1_000)
	if r := f.ex.Deposit(f.now, id, amount, 0); r.Reason == risk.OK {
		f.owed[id] += amount
	}
	for _, name := range f.assets {
		f.ex.MoveAsset(f.now, record.TypeDeposit, name, id, int64(f.rng.IntN(20_000)+1), 0)
	}
}

func (f *flow) symbol() record.Symbol { return f.symbols[f.rng.IntN(len(f.symbols))] }
func (f *flow) account() uint64       { return f.accounts[f.rng.IntN(len(f.accounts))] }
func (f *flow) near(in record.Symbol) int64 {
	view, _ := f.ex.Instrument(in)
	middle := (view.Terms.LowerLimit + view.Terms.UpperLimit) / 2
	return middle + int64(f.rng.IntN(13)) - 6
}

// step sends one random command and notes whether it was accepted.
func (f *flow) step() {
	f.now += int64(f.rng.IntN(1000))
	f.opening, f.ok, f.last = false, true, core.NewOrder{}
	f.sink.room = 0
	if f.rng.IntN(20) == 0 {
		f.sink.room = f.rng.IntN(24) + 1
	}
	switch n := f.rng.IntN(1000); {
	case n < 585:
		f.submit()
	case n < 600:
		f.restrict()
	case n < 620:
		f.phase()
	case n < 760:
		f.cancel()
	case n < 900:
		f.amend()
	case n < 935:
		f.move()
	case n < 955:
		f.sendAgain()
	case n < 970:
		f.halt()
	case n < 985:
		f.relist()
	case n < 990:
		f.openAccount(uint64(1000 + f.rng.IntN(50)))
	default:
		f.settle()
	}
}

func (f *flow) submit() {
	n := core.NewOrder{
		Instrument: f.symbol(), Account: f.account(), ClientOrderID: f.ownID(),
		Side: record.Side(1 + f.rng.IntN(2)), Offset: record.Offset(1 + f.rng.IntN(int(record.Reduce))),
		Kind: record.Limit, TimeInForce: record.TimeInForce(f.rng.IntN(6)), Volume: int64(1 + f.rng.IntN(12)), CancelOwn: f.rng.IntN(4) == 0,
	}
	n.Name = nameOf(n.ClientOrderID)
	if f.rng.IntN(5) > 1 {
		n.Offset = record.Open
	}
	if f.rng.IntN(3) > 0 {
		n.TimeInForce = record.GFD
	}
	if n.TimeInForce == record.GTD {
		n.ValidUntil = f.day + uint32(f.rng.IntN(4))
	}
	n.Price = f.near(n.Instrument)
	switch f.rng.IntN(25) {
	case 0:
		n.Kind, n.TimeInForce, n.ValidUntil = record.Market, record.IOC, 0
	case 1:
		n.Volume = int64(f.rng.IntN(60)) - 10
	case 2:
		n.Price += int64(f.rng.IntN(40)) - 20
	case 3:
		n.Account = 5555
	case 4, 5:
		n.Kind, n.TimeInForce, n.ValidUntil = record.PostOnly, record.GFD, 0
	}
	if f.rng.IntN(6) == 0 {
		view, _ := f.ex.Instrument(n.Instrument)
		n.Trigger, n.TriggerPrice = record.Trigger(1+f.rng.IntN(2)), view.Last+f.rng.Int64N(5)
		if n.Trigger == record.Fall {
			n.TriggerPrice = 2*view.Last - n.TriggerPrice
		}
	}
	if f.rng.IntN(5) == 0 { // IOC and FOK orders are refused with it
		n.Volume *= 1 + f.rng.Int64N(3)
		n.Display = 1 + f.rng.Int64N(5)
	}
	f.opening, f.actor = n.Offset == record.Open, n.Account
	if view, _ := f.ex.Instrument(n.Instrument); view.Terms.Spot() {
		f.opening = n.Side == record.Buy
	}
	res := f.ex.Submit(f.now, &n)
	f.last, f.why = n, res.Reason
	f.note(n, res)
	if res.Reason == risk.PositionLimit {
		f.checkPositionLimit(&n, &res)
	}
	f.keep(n.ClientOrderID, asked{submit: n, result: res})
}

// ownID returns a client order id: sometimes 0, and sometimes one that was used before.
func (f *flow) ownID() uint64 { return uint64(max(0, f.rng.IntN(4000)-500)) }

// nameOf returns the text that a client order id stands for, empty for half of them.
func nameOf(id uint64) string {
	if id%2 == 0 {
		return ""
	}
	return fmt.Sprintf("the request no. %d", id)
}

// keep notes an accepted request with an id.
func (f *flow) keep(id uint64, a asked) {
	if id != 0 && a.result.Reason == risk.OK && a.receipt.Reason == risk.OK {
		f.asked[f.rng.IntN(len(f.asked))] = a
	}
}

// sendAgain repeats a request. It must get the first answer and change nothing.
func (f *flow) sendAgain() {
	a := f.asked[f.rng.IntN(len(f.asked))]
	before, res, receipt := f.sink.Published(), core.Result{}, core.Receipt{}
	switch {
	case a.submit.Account != 0:
		a.submit.Resend = true
		res = f.ex.Submit(f.now, &a.submit)
	case a.cancel.Account != 0:
		res = f.ex.Cancel(f.now, &a.cancel)
	case a.amend.Account != 0:
		res = f.ex.Amend(f.now, &a.amend)
	case a.move.account != 0:
		receipt = f.send(a.move)
	}
	f.said = fmt.Sprintf("again %+v → %+v %+v", a, res, receipt)
	if res != a.result || receipt != a.receipt || f.sink.Published() != before {
		f.t.Fatal(f.said)
	}
}

func (f *flow) send(m move) core.Receipt {
	if m.named != (record.Symbol{}) {
		if m.amount < 0 {
			return f.ex.MoveAsset(f.now, record.TypeWithdraw, m.named, m.account, -m.amount, m.reference)
		}
		return f.ex.MoveAsset(f.now, record.TypeDeposit, m.named, m.account, m.amount, m.reference)
	}
	if m.asset != (record.Symbol{}) {
		if m.amount < 0 {
			return f.ex.MoveLots(f.now, record.TypeWithdraw, m.asset, m.account, -m.amount, m.reference)
		}
		return f.ex.MoveLots(f.now, record.TypeDeposit, m.asset, m.account, m.amount, m.reference)
	}
	if m.amount < 0 {
		return f.ex.Withdraw(f.now, m.account, -m.amount, m.reference)
	}
	return f.ex.Deposit(f.now, m.account, m.amount, m.reference)
}

func (f *flow) note(command any, r core.Result) {
	f.said = fmt.Sprintf("%+v → %+v", command, r)
	f.ok = r.Reason == risk.OK
	f.refused[r.Reason]++
	f.done[r.Status]++
}

// live returns a random live order, or an invented one.
func (f *flow) live() (record.Symbol, order.Order) {
	in := f.symbol()
	orders := append(f.ex.Orders(in, record.Buy), f.ex.Orders(in, record.Sell)...)
	all, _ := f.ex.LiveOrders(f.account(), in)
	for _, o := range all {
		if o.Trigger != 0 {
			orders = append(orders, o.Order)
		}
	}
	if len(orders) == 0 || f.rng.IntN(15) == 0 {
		return in, order.Order{ID: f.rng.Uint64N(300), Account: f.account(), Price: f.near(in)}
	}
	return in, orders[f.rng.IntN(len(orders))]
}

func (f *flow) cancel() {
	in, o := f.live()
	if f.rng.IntN(20) == 0 {
		n, why := f.ex.CancelAll(f.now, o.Account, in)
		f.said = fmt.Sprintf("cancel all of %d in %s → %d %s", o.Account, in, n, why)
		return
	}
	c := core.CancelOrder{Instrument: in, Account: o.Account, OrderID: o.ID, ClientOrderID: f.ownID()}
	c.Name = nameOf(c.ClientOrderID)
	res := f.ex.Cancel(f.now, &c)
	f.note(c, res)
	f.keep(c.ClientOrderID, asked{cancel: c, result: res})
}

func (f *flow) amend() {
	in, o := f.live()
	a := core.AmendOrder{Instrument: in, Account: o.Account, OrderID: o.ID, ClientOrderID: f.ownID()}
	a.Name = nameOf(a.ClientOrderID)
	if f.rng.IntN(2) == 0 {
		a.Price = o.Price + int64(f.rng.IntN(9)) - 4
		a.ToZero = a.Price == 0
	}
	if f.rng.IntN(2) == 0 {
		a.Volume = int64(f.rng.IntN(14))
	}
	f.opening, f.actor = o.Offset == record.Open, o.Account
	res := f.ex.Amend(f.now, &a)
	f.note(a, res)
	f.keep(a.ClientOrderID, asked{amend: a, result: res})
}

func (f *flow) move() {
	m := move{account: f.account(), amount: int64(f.rng.IntN(40_000)) - 20_000, reference: f.ownID()}
	if f.rng.IntN(2) == 0 {
		m.asset, m.amount = f.symbol(), int64(f.rng.IntN(30))-10
		if f.rng.IntN(4) > 0 {
			m.asset = record.MustSymbol("SPOT")
		}
	}
	if f.rng.IntN(10) == 0 {
		m.amount = 0
	}
	if len(f.assets) > 0 && f.rng.IntN(3) > 0 {
		m.asset, m.named = record.Symbol{}, f.assets[f.rng.IntN(len(f.assets))]
	}
	before := f.sink.Published()
	r := f.send(m)
	if f.ok = r.Reason == risk.OK; f.sink.Published() > before && m.named == (record.Symbol{}) {
		amount := m.amount
		if m.asset != (record.Symbol{}) {
			all := f.sink.Records()
			amount = all[len(all)-2].CashMove().Amount // before the account's update
			if m.amount < 0 {
				amount = -amount
			}
			b := f.brought[m.asset]
			f.brought[m.asset] = asset{b.lots + m.amount, b.cost + amount}
		}
		f.owed[m.account] += amount
	}
	f.refused[r.Reason]++
	f.keep(m.reference, asked{move: m, receipt: r})
	f.said = fmt.Sprintf("move %+v → %+v", m, r)
}

func (f *flow) halt() {
	in := f.symbol()
	r := f.ex.Resume(f.now, in)
	if f.rng.IntN(8) == 0 {
		r = f.ex.Halt(f.now, in)
	}
	f.said = fmt.Sprintf("halt or resume %s → %+v", in, r)
}

// flowParticipants are the owners of accounts. The zero symbol means none.
var flowParticipants = [...]record.Symbol{{}, record.MustSymbol("acme"), record.MustSymbol("beta"), {}, {}}

// restrict stops an account or a participant. Most are soon allowed to trade again.
func (f *flow) restrict() {
	all := slices.DeleteFunc(f.ex.Restrictions(), func(r record.Record) bool { return r.ParticipantState().Trading() == record.Allowed })
	var of record.ParticipantState
	switch {
	case len(all) > 0 && f.rng.IntN(4) > 0:
		of = *all[f.rng.IntN(len(all))].ParticipantState()
	case f.rng.IntN(3) == 0:
		of.Participant = flowParticipants[1+f.rng.IntN(2)]
	default:
		of.Account = f.account()
	}
	f.sink.room = 0 // else a later request cancels the rest, even if it is refused
	trading, own := record.Trading(f.rng.IntN(3)), f.rng.IntN(2) == 0
	if len(all) > 0 {
		trading = record.Allowed
	}
	res, canceled := f.ex.Restrict(f.now, of.Participant, of.Account, func(state *record.ParticipantState) {
		if own {
			state.Own = trading
		} else {
			state.Operator = trading
		}
	})
	f.said = fmt.Sprintf("restrict %s %d to %q (own %t) → %+v, %d cancelled", of.Participant, of.Account, trading, own, res, canceled)
}

// phase begins a phase of the trading day, most often continuous trading.
func (f *flow) phase() {
	in, to := f.symbol(), calendar.Phase{Next: record.Phase(f.rng.IntN(4)), Ends: f.now + 1<<40 + f.rng.Int64N(9)}
	if view, _ := f.ex.Instrument(in); view.Phase.Now != record.Closed {
		to.Now = record.Phase(f.rng.IntN(4))
	}
	for _, other := range f.symbols { // hardly anything happens in the other phases
		if view, _ := f.ex.Instrument(other); !view.Halted && view.Phase.Now != record.Continuous {
			in, to.Now = other, record.Continuous
		}
	}
	f.said = fmt.Sprintf("phase %+v of %s → %+v", to, in, f.ex.SetPhase(f.now, in, to))
	f.phased = to
	for i := range 12 { // orders for an auction; some of them cross
		if to.Now != record.Auction {
			break
		}
		f.ex.Submit(f.now, &core.NewOrder{
			Instrument: in, Account: f.account(), Side: record.Side(1 + i%2), Offset: record.Open, Price: f.near(in), Volume: int64(1 + f.rng.IntN(2)),
		})
	}
}

// relist changes an instrument's terms.
func (f *flow) relist() {
	i := f.rng.IntN(len(f.terms))
	for n := range f.terms {
		if _, listed := f.ex.Instrument(f.terms[n].Symbol); !listed {
			i = n
		}
	}
	view, listed := f.ex.Instrument(f.terms[i].Symbol)
	terms := view.Terms
	if !listed {
		terms = f.terms[i]
	}
	switch f.rng.IntN(6) {
	case 0:
		terms.TickValue++
	case 1:
		if !terms.Spot() {
			terms.LastDay = f.day + uint32(f.rng.IntN(3))
			terms.LastLimit = uint16(terms.LastDay % 3 * 1000)
		}
	case 2:
		var res core.Receipt
		var err error
		f.leaving(func() { res, err = f.ex.Delist(f.now, terms.Symbol) })
		f.ok = err == nil
		f.said = fmt.Sprintf("delist %s → %+v, %v", terms.Symbol, res, err)
		return
	case 3:
		terms.PositionLimit = int64(20 + f.rng.IntN(40))
		terms.UpperLimit += int64(f.rng.IntN(9)) - 4
		terms.LowerLimit += int64(f.rng.IntN(9)) - 4
	default:
		switch {
		case terms.Options.Has(record.MarginPerLot):
			terms.LongMargin = uint32(50 + f.rng.IntN(150))
		case terms.Spot():
			terms.Closing = record.Closing(2 * f.rng.IntN(2))
		default:
			terms.LongMargin = uint32(50_000 + f.rng.IntN(150_000))
			terms.MarginGroup = f.terms[f.rng.IntN(4)].MarginGroup
		}
		if terms.Symbol == f.terms[0].Symbol && f.rng.IntN(4) == 0 {
			terms.Options, terms.LowerLimit = record.BelowZero, -terms.UpperLimit
		}
		terms.FeeOpen = record.MakeFee(int64(f.rng.IntN(2)*f.rng.IntN(5_000_000)), int64(f.rng.IntN(9)))
	}
	res, err := f.ex.ListInstrument(f.now, terms)
	f.ok = err == nil
	f.refused[res.Reason]++
	f.said = fmt.Sprintf("list %+v → %v", terms, err)
}

// leaving calls do, and remembers what accounts had earned in the instruments that it delists.
func (f *flow) leaving(do func()) {
	earned := make(map[record.Symbol]map[uint64]int64)
	for _, id := range f.accounts {
		a, _ := f.ex.Account(id)
		for _, p := range a.Positions {
			if earned[p.Instrument] == nil {
				earned[p.Instrument] = make(map[uint64]int64)
			}
			earned[p.Instrument][id] = p.Realised - p.Fees
		}
	}
	do()
	for in, of := range earned {
		if _, listed := f.ex.Instrument(in); !listed {
			for id, amount := range of {
				f.owed[id] += amount
			}
			delete(f.brought, in)
		}
	}
}

func (f *flow) settle() {
	f.sink.room = 0
	f.day++
	if f.day%100 > 28 {
		f.day += 100 - 28
	}
	var prices []core.SettlementPrice
	for _, in := range f.symbols {
		view, listed := f.ex.Instrument(in)
		if !listed || view.Expired {
			continue
		}
		span := int(view.Terms.UpperLimit - view.Terms.LowerLimit + 1)
		price := core.SettlementPrice{Instrument: in, Price: view.Terms.LowerLimit + int64((f.rng.IntN(span)+span)/3)}
		if view.Terms.ExpiresBy(f.day) && f.rng.IntN(3) > 0 {
			price.Final = order.FinalPrice{Units: 100*price.Price + f.rng.Int64N(100), Decimals: 2}
		}
		prices = append(prices, price)
	}
	var r core.Settled
	f.leaving(func() { r = f.ex.Settle(f.now, f.day, prices) })
	f.refused[r.Reason]++
	if f.rng.IntN(2) == 0 {
		f.relist() // while no order is live
		f.ok = true
	}
	f.said = fmt.Sprintf("settle %d %v → %+v", f.day, prices, r)
}
