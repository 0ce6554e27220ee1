package core

import (
	"errors"
	"fmt"
	"maps"

	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/recorded"
	"github.com/countinghouse/countinghouse/exchange/snapshot"
)

type (
	// Snapshot is a copy of an exchange.
	Snapshot = snapshot.Snapshot
	// Market is the copy of an instrument's market.
	Market = snapshot.Market
	// Former is what is kept of a delisted instrument.
	Former = snapshot.Former
	// State is an exchange's state in canonical form, for comparisons.
	State = snapshot.State
)

// Snapshot copies the exchange.
func (e *Exchange) Snapshot() *Snapshot { return e.snapshot(e.published()) }

// snapshot copies the exchange at once. Unlike a Copier it only reads, so queries may run beside it.
func (e *Exchange) snapshot(globalSeq uint64) *Snapshot {
	s := e.copyListed()
	e.copyCounters(s, globalSeq)
	for _, m := range e.markets {
		e.copyMarket(s, m)
	}
	s.OlderAnswers, s.OlderCash = e.answers.View().Older(), e.cash.View().Older()
	ledger := e.ledger.View()
	copyLedger(s, &ledger)
	return s
}

// copyListed begins a snapshot with the parts that no order changes.
func (e *Exchange) copyListed() *Snapshot {
	s := &Snapshot{
		Day: e.day, Money: e.money, Participants: e.participants.All(),
		States:  append(e.participants.States(), e.countdowns.Records()...),
		Markets: make([]Market, len(e.markets)), Former: maps.Clone(e.former),
	}
	for _, h := range e.lateUpdates {
		m := &s.Markets[h.market.Index]
		m.Late = append(m.Late, h.account)
	}
	return s
}

// copyCounters also shares the remembered answers with s.
func (e *Exchange) copyCounters(s *Snapshot, globalSeq uint64) {
	s.GlobalSeq, s.LastOrderID, s.LastTradeID, s.Orders, s.Trades = globalSeq, e.lastOrderID, e.lastTradeID, e.orders, e.trades
	s.AccountSeq = e.accounts.Seq // a rejected order may leave a note there
	s.Answers, s.Cash = e.answers.Recent().Chunks(), e.cash.Recent().Chunks()
}

// copyMarket copies a market without its positions.
func (e *Exchange) copyMarket(s *Snapshot, m *market.Market) {
	copied := m.Snapshot(e.marks[m.Index], e.ledger.LotWorth(m.Index), e.ledger.Opened(m.Index))
	copied.Late = s.Markets[m.Index].Late
	s.Markets[m.Index] = copied
}

// copyLedger completes a snapshot whose markets are copied.
func copyLedger(s *Snapshot, v *account.View) {
	s.Accounts, s.Assets = v.Accounts(), v.Assets()
	v.Positions(func(n int) *[]account.Row[account.Position] {
		s.Pace()
		return &s.Markets[n].Positions
	})
}

// ErrSnapshot means that a snapshot describes a state that no exchange can reach.
var ErrSnapshot = errors.New("impossible state")

// Restore returns a replayer that continues after the snapshot. It takes only balances, positions and orders from the
// snapshot, and recalculates frozen amounts, margins and the worth of lots, so that these are always consistent. Errors
// wrap ErrSnapshot.
func Restore(s *Snapshot) (*Replayer, error) {
	e := empty()
	e.lastOrderID, e.lastTradeID, e.day, e.accounts.Seq = s.LastOrderID, s.LastTradeID, s.Day, s.AccountSeq
	e.orders, e.trades, e.money = s.Orders, s.Trades, s.Money
	if s.Former != nil {
		e.former = maps.Clone(s.Former)
	}
	for i := range s.Accounts {
		s.Pace()
		if err := e.open(s.Accounts[i].ID, s.Participant(i)); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrSnapshot, err)
		}
		e.ledger.Account(uint32(i)).Balance = s.Accounts[i].Balance
	}
	for i := range s.States {
		if err := e.restoreState(&s.States[i]); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrSnapshot, err)
		}
	}
	if err := e.ledger.RestoreAssets(s.Assets); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	for i := range s.Markets {
		if err := e.restore(&s.Markets[i], s.Pace); err != nil {
			return nil, fmt.Errorf("%w: instrument %s: %w", ErrSnapshot, s.Markets[i].Terms.Name(), err)
		}
	}
	for _, m := range e.markets {
		if m.Phase == calendar.Begun && m.Book.Crossed() { // if the book is not crossed, the auction has already been matched
			e.matched = m
		}
	}
	if err := e.ledger.CheckLocked(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	find := func(id uint64) (uint32, bool) {
		s.Pace()
		return e.ledger.Find(id)
	}
	if err := errors.Join(e.answers.Restore(s.Answers, &s.OlderAnswers, find), e.cash.Restore(s.Cash, &s.OlderCash, find)); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	p := &Replayer{e: e, globalSeq: s.GlobalSeq, time: s.Time, pause: new(s.Pause), answersHash: s.AnswersHash, restoredAt: s.GlobalSeq}
	p.followFirstRelease(s.FirstRelease)
	return p, nil
}

func (e *Exchange) restore(s *Market, pace func()) error {
	pace()
	if err := s.Terms.Check(); err != nil {
		return err
	}
	if e.bySymbol.Get(&s.Terms.Symbol) != nil {
		return errors.New("it is listed twice")
	}
	if err := e.ledger.CheckPair(&s.Terms.Pair); err != nil {
		return err
	}
	m := e.list(s.Terms)
	e.enter(m, s.Phase)
	m.Stream.Seq, m.Halted, m.Expired, m.Settled, m.Settlement, m.Final, e.marks[m.Index] = s.Seq, s.Halted, s.Expired, s.Settled, s.Settlement, s.Final, s.Last
	if err := e.ledger.RestorePositions(m.Index, s.LotWorth, s.AllPositions(), s.Opened); err != nil {
		return err
	}
	for _, i := range s.Late {
		if int(i) >= e.ledger.Len() {
			return fmt.Errorf("an update is owed to account number %d of %d", i, e.ledger.Len())
		}
		e.lateUpdates = append(e.lateUpdates, holding{m, i})
	}
	m.Traffic.Volume, m.Traffic.Turnover, m.DaySeq = s.Volume, s.Turnover, s.DaySeq
	for _, p := range s.AllPositions() {
		m.Traffic.OpenInterest += p.Long.Volume()
	}
	for _, side := range [][]order.Order{s.Bids, s.Asks} {
		for i := range side {
			pace()
			if err := e.restoreOrder(m, s.Stated(&side[i])); err != nil {
				return fmt.Errorf("order %d: %w", side[i].ID, err)
			}
		}
	}
	for i := range s.Stops {
		stop := s.Stops[i]
		err := e.checkOwner(m, &stop.Order)
		if err == nil {
			err = recorded.Stop(&stop)
		}
		if err != nil {
			return fmt.Errorf("order %d: %w", stop.ID, err)
		}
		m.Stops.Add(&stop)
	}
	return nil
}

// checkOwner checks that o has an unused, valid order id and an open account.
func (e *Exchange) checkOwner(m *market.Market, o *order.Order) error {
	switch {
	case o.ID == 0 || o.ID > e.lastOrderID || m.Book.Find(o.ID) != nil || m.Stops.Get(o.ID) != nil:
		return fmt.Errorf("the id is not that of one order up to %d", e.lastOrderID)
	case int(o.AccountIndex) >= e.ledger.Len() || e.ledger.Account(o.AccountIndex).ID != o.Account:
		return fmt.Errorf("account %d is not open", o.Account)
	}
	return nil
}

func (e *Exchange) restoreOrder(m *market.Market, o order.Stop) error {
	if err := e.checkOwner(m, &o.Order); err != nil {
		return err
	}
	if err := recorded.Resting(&o, e.day); err != nil {
		return err
	}
	if m.Book.Crosses(&o.Order) {
		return fmt.Errorf("it would rest at %d across the other side", o.Price)
	}
	resting := m.Book.Acquire()
	*resting = o.Order
	m.Keep(resting, &o)
	e.ledger.Freeze(m.Index, resting)
	e.rest(m, resting)
	return nil
}

// State returns the state in canonical form. It takes time and memory in proportion to accounts and live orders, so it
// is meant for comparisons, not for the trading path. Most of the time goes into formatting. To format without blocking
// the exchange, take a Snapshot and call its State.
func (e *Exchange) State() State { return e.Snapshot().State() }

// StateHash returns the hash of the exchange's state.
func (e *Exchange) StateHash() string { return e.Snapshot().Hash() }
