package core

import (
	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/answers"
	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/internal/countdown"
	"github.com/countinghouse/countinghouse/exchange/internal/firstrelease"
	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/exchange/matching"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/participant"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/exchange/trigger"
	"github.com/countinghouse/countinghouse/record"
)

// Exchange holds books, accounts and numbering. See the package's documentation.
type Exchange struct {
	gw       *gateway.Gateway
	ledger   *account.Ledger
	markets  []*market.Market // in the order of listing
	bySymbol market.Index
	books    *matching.Arena
	stops    trigger.Total  // of all markets
	accounts gateway.Stream // the account stream
	marks    []int64        // ticks, by market: last trade or settlement price, 0 before the first

	lastOrderID uint64
	lastTradeID uint64
	orders      uint64 // accepted
	trades      uint64
	day         uint32 // yyyymmdd, the last settled day
	money       order.Asset

	liveOrdersMax int                      // per book
	former        map[record.Symbol]Former // delisted instruments

	calendars    calendar.Source // see Follow
	newDay       NewDay          // see OnNewDay
	phaseChanges uint64          // see PhaseChanges
	versions     versions
	stepping     stepping

	firstListings map[record.Symbol]firstrelease.Listing // for Replayer.HasHash

	// Scratch of one transaction.
	fills       []matching.Fill
	touched     []uint32 // account indexes of makers, in the order of their first fill
	stamps      []uint64 // by account index: transaction that touched it last
	transaction uint64

	firstID      uint64 // lowest order id and trade id of this incarnation; see BeginIDs
	answers      answers.Memory
	cash         answers.Memory // answers to deposits and withdrawals
	sentAfter    uint64         // see SentAfter
	participants participant.List
	// sweeping is set while stopped accounts may still have orders to cancel.
	sweeping bool
	// lateUpdates lists the positions that the last settlement changed and whose AccountUpdate is not written yet.
	lateUpdates []holding
	matched     *market.Market                 // the market whose auction is being uncrossed, or nil; see finish
	lateCancels map[uint64]record.CancelReason // by id, of orders in matched; see cancelAfterAuction

	countdowns   countdown.List
	countdownsAt uint64      // no record of a countdown has a higher global sequence number
	clockDoubt   func() bool // see AwaitClock
	byOperator   bool        // see As
}

var accountSymbol = record.MustSymbol(record.AccountStream)

// New returns an empty exchange that writes through gw, whose sink must not have
// published anything. To rebuild an exchange, use a Replayer.
func New(gw *gateway.Gateway) *Exchange {
	e := empty()
	e.gw = gw
	gw.KeepRoomForEnds(e.live)
	return e
}

// live returns the number of resting orders, stop orders and countdowns. The end of each will need a record.
func (e *Exchange) live() int { return e.books.Len() + e.stops.Orders + e.countdowns.Len() }

// lacksRoomForEnd reports whether even a drained outbox could not keep a record free for one more order.
func (e *Exchange) lacksRoomForEnd() bool { return e.live() >= e.gw.EndsMax() }

func empty() *Exchange {
	ledger := account.NewLedger()
	ledger.KeepLosses()
	return &Exchange{
		ledger:   ledger,
		cash:     answers.Memory{Filtered: true},
		bySymbol: market.NewIndex(),
		books:    matching.NewArena(),
		former:   make(map[record.Symbol]Former),
		accounts: gateway.Stream{Symbol: accountSymbol}, calendars: calendar.None{},

		liveOrdersMax: DefaultLiveOrdersMax,
	}
}

// DefaultLiveOrdersMax is the default limit of resting orders per book. An order takes
// 128 bytes, and 16 to 32 in the table of ids.
const DefaultLiveOrdersMax = 1 << 20

// SetLiveOrdersMax limits the resting orders per book. Orders that rest already stay. A
// replay ignores the limit, because it repeats accepted orders.
func (e *Exchange) SetLiveOrdersMax(n int) { e.liveOrdersMax = n }

// Gateway returns the gateway that the exchange writes through.
func (e *Exchange) Gateway() *gateway.Gateway { return e.gw }

// ListInstrument lists an instrument or changes the terms of a listed one. Tick size and tick value can never change,
// not even after a delisting. Margins and fees can change only while the book has no day orders; GTC and GTD orders are
// taken off the book and put back. New margins apply to positions at once. The error, if any, is a *risk.Error or wraps
// order.ErrTerms.
func (e *Exchange) ListInstrument(now int64, terms order.Instrument) (Receipt, error) {
	if !e.finish(now) {
		return Receipt{Reason: risk.BacklogFull}, &risk.Error{Reason: risk.BacklogFull, Detail: terms.Name()}
	}
	if err := e.checkName(&terms); err != nil {
		return Receipt{Reason: risk.BadTerms}, err
	}
	m, name := e.bySymbol.Get(&terms.Symbol), record.NameNotes(terms.LongName)
	pause := m != nil && !m.Terms.SameCharges(&terms) && m.Book.Len() > 0 && m.AllOutlive() && m.Phase.Now != record.Match && e.gw.HasRoom(2+len(name), gateway.Urgent)
	if err := e.checkListing(&terms, pause); err != nil {
		return Receipt{Reason: risk.BadTerms}, err
	}
	paused := true
	if pause {
		defer e.activateElected(now, m)
		_, paused = e.takeOff(now, m, m.Book.All(), gateway.Urgent, risk.Because(record.CancelCarried))
	}
	if !paused || !e.gw.Begin(2+len(name), gateway.Urgent) {
		return Receipt{Reason: risk.BacklogFull}, &risk.Error{Reason: risk.BacklogFull, Detail: terms.Name()}
	}
	listed, before := m != nil, gateway.TradingState{}
	if listed {
		before = m.State()
	}
	if m = e.list(terms); !listed {
		e.enter(m, e.calendars.At(terms.Symbol, now))
	}
	e.gw.Listed(&m.Stream, now, &terms)
	if m.State() != before {
		e.gw.Stated(&m.Stream, now, m.State())
	}
	e.gw.Spelled(&m.Stream, now, name)
	globalSeq := e.gw.End()
	return Receipt{Seq: m.Stream.Seq, GlobalSeq: globalSeq}, nil
}

// list applies a listing that has been checked.
func (e *Exchange) list(terms order.Instrument) *market.Market {
	if m := e.bySymbol.Get(&terms.Symbol); m != nil {
		m.Terms = terms
		e.ledger.Remargin(m.Index)
		e.pool(m)
		return m
	}
	m := market.New(&terms, e.former[terms.Symbol].Seq, e.books)
	m.Stops.Total = &e.stops
	delete(e.former, terms.Symbol)
	m.Index = e.ledger.AddInstrument(&m.Terms)
	e.markets = append(e.markets, m)
	e.bySymbol.Put(m)
	e.marks = append(e.marks, 0)
	e.pool(m)
	return m
}

// pool makes the ledger add up each participant's lots, if the instrument's position limit applies per participant.
func (e *Exchange) pool(m *market.Market) {
	if m.Terms.Options.Has(record.PooledLimit) && !e.ledger.Pools() { // once it pools, it knows all owners
		for i, of := range e.participants.All() {
			if of != (record.Symbol{}) {
				e.ledger.Own(uint32(i), of)
			}
		}
	}
	e.ledger.Pool(m.Index)
}

// Follow sets the calendars for listings and settlements. Without calendars, a new instrument trades at once.
func (e *Exchange) Follow(c calendar.Source) { e.calendars = c }

// Halt stops trading in an instrument. Orders and amends are refused, cancels are
// accepted. Halting a halted instrument changes nothing.
func (e *Exchange) Halt(now int64, instrument record.Symbol) Receipt {
	return e.setHalted(now, instrument, true)
}

// Resume undoes Halt.
func (e *Exchange) Resume(now int64, instrument record.Symbol) Receipt {
	return e.setHalted(now, instrument, false)
}

func (e *Exchange) setHalted(now int64, instrument record.Symbol, halted bool) Receipt {
	m := e.bySymbol.Get(&instrument)
	switch {
	case m == nil:
		return Receipt{Reason: risk.UnknownInstrument}
	case m.Expired:
		return Receipt{Reason: risk.Expired}
	case m.Halted == halted:
		return Receipt{Seq: m.Stream.Seq}
	case !e.finish(now), !e.gw.Begin(1, gateway.Urgent):
		return Receipt{Reason: risk.BacklogFull}
	}
	m.Halted = halted
	e.gw.Stated(&m.Stream, now, m.State())
	res := Receipt{Seq: m.Stream.Seq, GlobalSeq: e.gw.End()}
	e.activateElected(now, m)
	return res
}

// BeginIDs makes order ids and trade ids start in the range of an incarnation (counted from 1). An earlier incarnation
// may have given ids to clients and then lost the records, and those ids must not be used again.
func (e *Exchange) BeginIDs(incarnation uint64) { e.firstID = order.FirstID(incarnation) }

// Day returns the last settled day as yyyymmdd, 0 before the first.
func (e *Exchange) Day() uint32 { return e.day }

// Money returns the currency of the accounts' money. It is zero before the first account.
func (e *Exchange) Money() order.Asset { return e.money }

// LastOrderID returns the id of the last accepted order. It is at least the number of
// accepted orders.
func (e *Exchange) LastOrderID() uint64 { return e.lastOrderID }

// LastTradeID returns the id of the last trade. It is at least the number of trades.
func (e *Exchange) LastTradeID() uint64 { return e.lastTradeID }
