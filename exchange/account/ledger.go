package account

import (
	"errors"
	"fmt"
	"slices"
	"unsafe"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/internal/prefetch"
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

// Resting returns how many orders accounts have in an instrument's book.
func (l *Ledger) Resting(instrument int, accounts ...uint32) (orders int) {
	for _, i := range accounts {
		p := &l.books[instrument].positions[i]
		orders += int(p.Bids.Orders + p.Asks.Orders)
	}
	return orders
}

// Holding returns the side of the position that an order increases or reduces.
func (p *Position) Holding(side record.Side, offset record.Offset) *Holding {
	if offset.Opens() {
		side = side.Opposite()
	}
	return [2]*Holding{&p.Long, &p.Short}[side&record.Buy] // no branch: the side is unpredictable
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
	accounts []Account
	index    idIndex
	books    []book
	// held has a bit for each instrument in which an account has lots: by the instrument's
	// index / 64, then by account index.
	held   [][]uint64
	groups []*group
	owners owners
	assets []*Asset // in the order in which instruments named them
	pools  bool     // whether any instrument has ever had a pooled position limit

	costsInTicks bool // see RoundCostsToTicks
}

// RoundCostsToTicks makes Fill round the cost of closed lots down to whole ticks, as release 715613b did. It is for
// replays of that release's records.
func (l *Ledger) RoundCostsToTicks(on bool) { l.costsInTicks = on }

// book holds the positions in one instrument, by account index.
//
// Invariant: len(positions) == len(Ledger.accounts).
type book struct {
	terms     *order.Instrument
	group     *group // nil for none
	base      *Asset // nil if lots are positions
	quote     *Asset // nil for the exchange's currency
	positions []Position
	pool      pooled
	opened    Opened // nil until lots are opened under CostByLot
	// lotWorth is the highest LotWorth of the terms since the last settlement, because
	// lots may have been opened at the earlier, higher limits.
	lotWorth int64
	sides    int64 // terms.Sides() at the time lotWorth was calculated
}

// NewLedger returns an empty ledger.
func NewLedger() *Ledger { return &Ledger{index: newIDIndex()} }

// AddInstrument adds an instrument and returns its index. The ledger keeps the pointer
// and reads the current terms through it.
func (l *Ledger) AddInstrument(terms *order.Instrument) int {
	l.books = append(l.books, book{terms: terms, group: l.groupOf(terms), positions: make([]Position, len(l.accounts), cap(l.accounts)), sides: terms.Sides()})
	l.Pair(len(l.books) - 1)
	if len(l.books) > 64*len(l.held) {
		l.held = append(l.held, make([]uint64, len(l.accounts), cap(l.accounts)))
	}
	return len(l.books) - 1
}

// RemoveInstrument removes an instrument in which nobody has a position or an order. The indexes of later instruments
// go down by one.
func (l *Ledger) RemoveInstrument(instrument int) {
	l.books = slices.Delete(l.books, instrument, instrument+1)
	l.dropGroups()
	for i := range l.accounts {
		word, bit := instrument/64, instrument%64
		below := uint64(1)<<bit - 1
		l.held[word][i] = l.held[word][i]&below | l.held[word][i]>>1&^below
		for word++; word < len(l.held); word++ {
			l.held[word-1][i] |= l.held[word][i] << 63
			l.held[word][i] >>= 1
		}
	}
	l.held = l.held[:(len(l.books)+63)/64]
}

// note keeps held up to date after a change of a position.
func (l *Ledger) note(instrument int, i uint32) {
	bits, bit := &l.held[instrument/64][i], uint64(1)<<(instrument%64)
	if l.books[instrument].positions[i].Empty() {
		*bits &^= bit
	} else {
		*bits |= bit
	}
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
	if len(l.accounts) == MaxAccounts {
		return 0, fmt.Errorf("account %d: %w", id, ErrFull)
	}
	i := uint32(len(l.accounts))
	l.accounts = append(l.accounts, Account{ID: id})
	for b := range l.books {
		l.books[b].positions = append(l.books[b].positions, Position{})
	}
	for n := range l.held {
		l.held[n] = append(l.held[n], 0)
	}
	for _, g := range l.groups {
		g.accounts = append(g.accounts, sides{})
	}
	l.index.put(id, i)
	return i, nil
}

// Find returns the index of an account.
func (l *Ledger) Find(id uint64) (uint32, bool) { return l.index.get(id) }

// Len returns the number of accounts.
func (l *Ledger) Len() int { return len(l.accounts) }

// Account returns an account; the pointer is valid until the next Open.
func (l *Ledger) Account(i uint32) *Account { return &l.accounts[i] }

// Position returns an account's position; the pointer is valid until the next Open.
func (l *Ledger) Position(instrument int, i uint32) *Position {
	return &l.books[instrument].positions[i]
}

// Prefetch starts to load an account's position into the CPU cache. It is not a method of Position, because the
// compiler's nil check would read the position and stall on the cache miss.
func (l *Ledger) Prefetch(instrument int, i uint32) {
	p := unsafe.Pointer(&l.books[instrument].positions[i])
	const last = unsafe.Sizeof(Position{}) - 1
	prefetch.Lines(p, unsafe.Add(p, last/3), unsafe.Add(p, last*2/3), unsafe.Add(p, last))
}

// IDs returns the ids of all accounts, by their indexes.
func (l *Ledger) IDs() []uint64 {
	ids := make([]uint64, len(l.accounts))
	for i := range l.accounts {
		ids[i] = l.accounts[i].ID
	}
	return ids
}

// Holders returns the indexes of the accounts with a position in an instrument.
func (l *Ledger) Holders(instrument int) (held []uint32) {
	for i := range l.accounts {
		if !l.books[instrument].positions[i].Empty() {
			held = append(held, uint32(i))
		}
	}
	return held
}

// Accounts returns a copy of all accounts, by their indexes.
func (l *Ledger) Accounts() []Account { return slices.Clone(l.accounts) }

// Positions returns a copy of all positions in an instrument, by account index.
func (l *Ledger) Positions(instrument int) []Position {
	return slices.Clone(l.books[instrument].positions)
}

// Deposit adds amount, which must be positive, to the balance. If the balance would
// exceed MaxBalance, it changes nothing and returns false.
func (l *Ledger) Deposit(i uint32, amount int64) bool {
	a := &l.accounts[i]
	if amount <= 0 || amount > MaxBalance || a.Balance > MaxBalance-amount {
		return false
	}
	a.Balance += amount
	return true
}

// Withdraw takes amount, which must be positive, off the balance. The caller must have
// checked that the account may withdraw it.
func (l *Ledger) Withdraw(i uint32, amount int64) { l.accounts[i].Balance -= amount }
