package account

import (
	"errors"
	"fmt"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/internal/cow"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Account is one account's money, in minor units.
//
// Invariants: FrozenMargin and FrozenFee are the sums over the account's live orders, and Margin is the sum over its
// positions. In a margin group only the larger side counts; see group. Worth is the sum of LotWorth over the lots it
// holds and those its live orders will open. None is negative, and Worth is at most order.MaxAmount.
type Account struct {
	ID           uint64
	Balance      int64
	FrozenMargin int64
	FrozenFee    int64
	Margin       int64
	Worth        int64
}

// Available returns the funds that the account can still commit, ignoring floating losses; see Ledger.Free. It is
// negative if a settlement or a close at a loss took more than was available.
func (a *Account) Available() int64 {
	return a.Balance - a.Margin - a.FrozenMargin - a.FrozenFee
}

// Frozen returns the amount frozen for live orders.
func (a *Account) Frozen() int64 { return a.FrozenMargin + a.FrozenFee }

// Leg is one part of a position: today's or history.
//
// Invariant: 0 ≤ Frozen ≤ Volume; Cost is 0 when Volume is.
type Leg struct {
	Volume int64 // lots
	Cost   int64 // minor units
	Frozen int64 // lots that live closing orders will take
}

// Free returns the lots that another closing order may take.
func (l *Leg) Free() int64 { return l.Volume - l.Frozen }

// Holding is one side of an account's position in an instrument, with its orders: long,
// built by buying, or short, built by selling.
type Holding struct {
	Opening int64 // lots of live opening orders
	Closing int64 // lots of live closing orders that may take either leg
	Today   Leg
	History Leg
	Margin  int64 // minor units
}

// Volume returns the lots held.
func (h *Holding) Volume() int64 { return h.Today.Volume + h.History.Volume }

// Cost returns the cost of the lots held, in minor units.
func (h *Holding) Cost() int64 { return h.Today.Cost + h.History.Cost }

// Leg returns the part of the holding that a closing order with the given offset takes.
func (h *Holding) Leg(offset record.Offset) *Leg {
	if offset == record.Close {
		return &h.History
	}
	return &h.Today
}

// Free returns the lots that another closing order may take under a rule.
func (h *Holding) Free(rule record.Closing, offset record.Offset) int64 {
	free := h.Volume() - h.Today.Frozen - h.History.Frozen - h.Closing
	if rule != record.CloseAsAsked || offset == record.CloseAny {
		return free
	}
	return min(h.Leg(offset).Free(), free)
}

// Unordered returns the lots that no live order will close. For spot, it returns those that can be sold today.
func (h *Holding) Unordered(terms *order.Instrument) int64 {
	if terms.Spot() {
		return h.Free(terms.Closing, record.Close)
	}
	return h.Free(terms.Closing, record.CloseAny)
}

// split divides a fill of a closing order between the two legs. An order that may take either leg leaves alone the lots
// that other orders have frozen.
func (h *Holding) split(rule record.Closing, offset record.Offset, volume int64) (today, history int64) {
	switch {
	case rule == record.CloseTodayFirst:
		today = min(volume, h.Today.Volume)
	case rule == record.CloseHistoryFirst:
		today = volume - min(volume, h.History.Volume)
	case offset == record.CloseToday:
		today = volume
	case offset == record.CloseAny:
		today = volume - min(volume, h.History.Free())
	}
	return today, volume - today
}

// Position is an account's position in one instrument, with its orders and results.
//
// The field order lets an opening order write only one cache line, which holds its side's Quotes and Opening.
type Position struct {
	Bids     Quotes
	Long     Holding
	Realised int64 // total realised profit in minor units; saturates
	Asks     Quotes
	Short    Holding
	Fees     int64 // total fees paid in minor units; saturates
}

// Quotes sums up an account's resting orders on one side of a book. With it, most
// orders need no search for a self-trade.
//
// Invariant: no resting order of the account is better than Best. Best may be better
// than all of them after the best one was removed.
type Quotes struct {
	Orders int64
	Best   int64 // ticks; meaningless when Orders is 0
}

// Quotes returns the summary of the account's orders on one side of the book.
func (p *Position) Quotes(side record.Side) *Quotes {
	return [2]*Quotes{&p.Asks, &p.Bids}[side&record.Buy]
}

// Add counts an order that rests at price.
func (q *Quotes) Add(side record.Side, price int64) {
	flip := -int64(side & record.Buy) // reverses the order of bids, so that neither side needs a branch
	best := min(price^flip, q.Best^flip) ^ flip
	if q.Orders == 0 {
		best = price
	}
	q.Best = best
	q.Orders++
}

// Remove subtracts one order.
func (q *Quotes) Remove() { q.Orders-- }

// Holding returns the side of the position that an order increases or reduces.
func (p *Position) Holding(side record.Side, offset record.Offset) *Holding {
	if offset.Opens() {
		side = side.Opposite()
	}
	return [2]*Holding{&p.Long, &p.Short}[side&record.Buy] // no branch: the side is unpredictable
}

// Net returns how many lots an order of the given side must trade to bring long less short lots to zero. It is negative
// if such an order would enlarge that net position.
func (p *Position) Net(side record.Side) int64 {
	return p.Holding(side, record.Close).Volume() - p.Holding(side, record.Open).Volume()
}

// Floating returns the unrealised profit if one lot is worth lot. Both are in minor units.
func (p *Position) Floating(lot int64) int64 {
	return lot*p.Long.Volume() - p.Long.Cost() + p.Short.Cost() - lot*p.Short.Volume()
}

// lots returns the lots that count for Account.Worth.
func (p *Position) lots() int64 {
	return p.Long.Volume() + p.Long.Opening + p.Short.Volume() + p.Short.Opening
}

// Empty reports whether the account holds no lots.
func (p *Position) Empty() bool { return p.Long.Volume() == 0 && p.Short.Volume() == 0 }

// Limits of the ledger.
const (
	// MaxAccounts bounds the accounts of one ledger.
	MaxAccounts = 1 << 24
	// MaxBalance is the maximum balance after a deposit, in minor units.
	MaxBalance = order.MaxAmount
	// BalanceBound is how far from zero a balance may be, in minor units, when the
	// account opens a position and after a settlement.
	BalanceBound = 2 * order.MaxAmount
)

// Errors of a ledger.
var (
	ErrExists = errors.New("account exists")
	ErrFull   = errors.New("no room for another account")
	ErrID     = errors.New("account id 0 is not usable")
)

// Ledger holds all accounts and their positions. It is not safe for concurrent use.
//
// Accounts and instruments have dense indexes, in the order in which they were added.
type Ledger struct {
	accounts cow.Array[Account]
	index    idIndex
	books    []*book
	indexOf  []uint32 // instrument index by book.id
	freeIDs  []uint32 // of removed books

	positions cow.Array[Position] // by row; see positions.go
	links     cow.Array[link]     // by row
	first     cow.Array[uint32]   // by account index: the first row of its ring, 0 for none
	freeRows  []uint32

	groups map[record.Symbol]*group
	netted []*group // scratch for free
	wide   wideLosses
	owners owners
	assets []*Asset // in the order in which instruments named them
	pools  bool     // whether any instrument has ever had a pooled position limit

	costsInTicks bool // see RoundCostsToTicks
}

// RoundCostsToTicks makes Fill round the cost of closed lots down to whole ticks, as release 715613b did. It is for
// replays of that release's records.
func (l *Ledger) RoundCostsToTicks(on bool) { l.costsInTicks = on }

// book lists the positions in one instrument.
//
// Invariant: rows and entries hold the same pairs.
type book struct {
	terms *order.Instrument
	group *group // nil for none
	base  *Asset // nil if lots are positions
	quote *Asset // nil for the exchange's currency
	// lotWorth is the highest LotWorth of the terms since the last settlement, because
	// lots may have been opened at the earlier, higher limits.
	lotWorth int64
	rows     rowIndex
	entries  []entry
	pool     pooled
	opened   Opened    // nil until lots are opened under CostByLot
	copies   []*Opened // of opened, under way; see ReadOpened
	sides    int64     // terms.Sides() at the time lotWorth was calculated
	id       uint32    // unlike the instrument's index, it never changes
}

// NewLedger returns an empty ledger.
func NewLedger() *Ledger {
	l := &Ledger{index: newIDIndex(), groups: make(map[record.Symbol]*group)}
	l.positions.Extend(1)
	l.links.Extend(1)
	return l
}

// AddInstrument adds an instrument and returns its index. The ledger keeps the pointer
// and reads the current terms through it.
func (l *Ledger) AddInstrument(terms *order.Instrument) int {
	b, instrument := &book{terms: terms, sides: terms.Sides()}, len(l.books)
	if n := len(l.freeIDs); n > 0 {
		b.id, l.freeIDs = l.freeIDs[n-1], l.freeIDs[:n-1]
	} else {
		b.id, l.indexOf = uint32(len(l.indexOf)), append(l.indexOf, 0)
	}
	l.books, l.indexOf[b.id] = append(l.books, b), uint32(instrument)
	l.join(b, l.groupOf(terms))
	l.pair(b)
	return instrument
}

// RemoveInstrument removes an instrument in which nobody has a position or an order. The indexes of later instruments
// go down by one.
func (l *Ledger) RemoveInstrument(instrument int) { l.RemoveInstruments(instrument) }

// RemoveInstruments is RemoveInstrument for several instruments. It renumbers the others once.
func (l *Ledger) RemoveInstruments(instruments ...int) {
	l.wide.forget()
	from := len(l.books)
	for _, n := range instruments {
		b := l.books[n]
		for _, e := range b.entries {
			l.freeRow(b, e)
		}
		l.join(b, nil)
		l.books[n], l.freeIDs, from = nil, append(l.freeIDs, b.id), min(from, n)
	}
	later := slices.DeleteFunc(l.books[from:], func(b *book) bool { return b == nil })
	for n, b := range later {
		l.indexOf[b.id] = uint32(from + n)
	}
	l.books = l.books[:from+len(later)]
}

// LotWorth returns what one lot of the instrument adds to Account.Worth.
func (l *Ledger) LotWorth(instrument int) int64 { return l.books[instrument].lotWorth }

// Open adds an account and returns its index. Errors wrap ErrExists, ErrFull or ErrID.
func (l *Ledger) Open(id uint64) (uint32, error) {
	if id == 0 {
		return 0, ErrID
	}
	if _, ok := l.index.get(id); ok {
		return 0, fmt.Errorf("account %d: %w", id, ErrExists)
	}
	if l.Len() == MaxAccounts {
		return 0, fmt.Errorf("account %d: %w", id, ErrFull)
	}
	i := l.accounts.Append(Account{ID: id})
	l.first.Append(0)
	l.index.put(id, i)
	return i, nil
}

// Find returns the index of an account.
func (l *Ledger) Find(id uint64) (uint32, bool) { return l.index.get(id) }

// Len returns the number of accounts.
func (l *Ledger) Len() int { return int(l.accounts.Len()) }

// Account returns an account; the pointer is valid until the next Share.
func (l *Ledger) Account(i uint32) *Account { return l.accounts.Edit(i) }

// PeekAccount returns an account for reading. The pointer is valid until the ledger changes.
func (l *Ledger) PeekAccount(i uint32) *Account { return l.accounts.Get(i) }

// IDs returns the ids of all accounts, by their indexes.
func (l *Ledger) IDs() []uint64 {
	ids := make([]uint64, l.Len())
	for i := range l.accounts.Len() {
		ids[i] = l.accounts.Get(i).ID
	}
	return ids
}

// Accounts returns a copy of all accounts, by their indexes.
func (l *Ledger) Accounts() []Account { return l.accounts.Slice() }

// Deposit adds amount, which must be positive, to the balance. If the balance would
// exceed MaxBalance, it changes nothing and returns false.
func (l *Ledger) Deposit(i uint32, amount int64) bool {
	a := l.accounts.Edit(i)
	if amount <= 0 || amount > MaxBalance || a.Balance > MaxBalance-amount {
		return false
	}
	a.Balance += amount
	return true
}

// Withdraw takes amount, which must be positive, off the balance. The caller must have
// checked that the account may withdraw it.
func (l *Ledger) Withdraw(i uint32, amount int64) { l.accounts.Edit(i).Balance -= amount }
