package core

import (
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/exchange/answers"
	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/exchange/matching"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/recorded"
	"github.com/countinghouse/countinghouse/exchange/request"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/ordered"
)

// Replayer rebuilds an exchange from its records. It applies results: it neither
// matches nor checks risk again. It compares the amounts that a record states, such as
// an order's remaining lots, frozen amounts and account balances, with its own state.
//
// After an error the state is unusable.
type Replayer struct {
	e         *Exchange
	globalSeq uint64
	time      int64   // of the last record applied
	pause     *func() // of the snapshot that it was restored from; the pointer keeps a Replayer comparable

	// answersHash is that snapshot's AnswersHash. It holds while globalSeq equals restoredAt.
	answersHash string
	restoredAt  uint64

	// firstRelease is set while the records follow the rules of the first release; see replay_first_release.go.
	firstRelease bool

	// incoming is the order that the current transaction inserted or moved. It enters the
	// book only when the transaction ends.
	incoming       *order.Order
	incomingMarket *market.Market

	named   record.OrderNamed // the latest OrderNamed, which applies to that order's next record
	spelled string            // the pieces of a long name so far
	basis   record.BustBasis  // the latest
	auction matching.Auction  // the auction being uncrossed; zero before the transaction's first trade

	// answer is the answer to the current transaction's request. Its ID is 0 if the request had no client order id.
	answer   answers.Answer
	answerTo uint32 // account index
}

// NewReplayer returns a replayer whose exchange is empty.
func NewReplayer() *Replayer { return &Replayer{e: empty()} }

// GlobalSeq returns the global sequence number of the last record applied.
func (p *Replayer) GlobalSeq() uint64 { return p.globalSeq }

// Money is Exchange.Money.
func (p *Replayer) Money() order.Asset { return p.e.money }

// State returns the state after the applied records. If the last of them ended a
// transaction, the exchange was once in this state.
func (p *Replayer) State() State { return p.Snapshot().State() }

// Snapshot returns a copy of the exchange after the applied records. The last of them must
// have ended a transaction.
func (p *Replayer) Snapshot() *Snapshot {
	s := p.snapshot()
	s.FirstRelease = p.firstRelease
	return s
}

func (p *Replayer) snapshot() *Snapshot {
	if p.pause == nil || *p.pause == nil {
		return p.e.snapshot(p.globalSeq)
	}
	c := NewCopier(p.e)
	c.Pause = *p.pause
	c.begin(p.globalSeq)
	defer c.End()
	for c.Step() {
		c.Pause()
	}
	return c.Snapshot()
}

// Apply applies the next record. The caller must have checked its header, and that it
// is next in its stream and in the global sequence. Errors wrap ErrReplay.
func (p *Replayer) Apply(r *record.Record) error {
	if err := p.apply(r); err != nil {
		return fmt.Errorf("%w: %w", ordered.ErrReplay, err)
	}
	p.globalSeq, p.time = r.GlobalSeq, r.Time
	if r.Flags&record.FlagLast == 0 {
		return nil
	}
	if err := p.placeIncoming(); err != nil {
		return fmt.Errorf("%w: %w", ordered.ErrReplay, err)
	}
	p.remember(r)
	return nil
}

// remember keeps the answer to the request whose transaction ends with r.
func (p *Replayer) remember(r *record.Record) {
	if a := &p.answer; a.ID != 0 && !p.firstRelease {
		request.End(a, r)
		p.e.keep(p.answerTo, a)
	}
	p.answer, p.auction, p.spelled = answers.Answer{}, matching.Auction{}, ""
}

// Watch returns the exchange for queries while the replay goes on. The caller must not query it during Apply. gw must
// have no room, so that all requests are rejected.
func (p *Replayer) Watch(gw *gateway.Gateway) *Exchange {
	p.e.gw = gw
	return p.e
}

// Finish returns the exchange, which continues to write through gw. The sink of gw must
// have published exactly the applied records. If the first release wrote them, Finish records the upgrade.
func (p *Replayer) Finish(gw *gateway.Gateway) (*Exchange, error) {
	if p.incoming != nil {
		return nil, fmt.Errorf("%w: the transaction of order %d has no end", ordered.ErrReplay, p.incoming.ID)
	}
	if at := gw.Published(); at != p.globalSeq {
		return nil, fmt.Errorf("%w: the outbox continues after record %d, the replay ends with %d", ordered.ErrReplay, at, p.globalSeq)
	}
	p.e.gw, p.e.countdownsAt = gw, p.globalSeq
	gw.KeepRoomForEnds(p.e.live)
	if err := p.upgrade(); err != nil {
		return nil, err
	}
	return p.e, nil
}

func (p *Replayer) apply(r *record.Record) error {
	if r.Type == record.TypeHistoryCut {
		p.applyCut(r)
		return nil
	}
	if r.Instrument == accountSymbol {
		p.e.accounts.Seq = r.Seq
		return p.applyAccount(r)
	}
	if r.Type == record.TypeInstrumentListed {
		return p.applyListing(r)
	}
	m := p.e.bySymbol.Get(&r.Instrument)
	if m == nil {
		return fmt.Errorf("instrument %s is not listed", r.Instrument)
	}
	m.Stream.Seq = r.Seq
	switch r.Type {
	case record.TypeOrderInsert:
		return p.applyInsert(m, r.OrderInsert())
	case record.TypeOrderTriggered:
		return p.applyTriggered(m, r.OrderInsert())
	case record.TypeOrderCancel:
		return p.applyCancel(m, r.OrderCancel())
	case record.TypeOrderAmend:
		return p.applyAmend(m, r.OrderAmend())
	case record.TypeTradeExecuted:
		return p.applyTrade(m, r.TradeExecuted())
	case record.TypeBustBasis:
		p.basis = *r.BustBasis()
		return nil
	case record.TypeTradeBusted:
		return p.applyBust(m, r.TradeExecuted())
	case record.TypeAccountUpdate:
		return p.compare(m, r)
	case record.TypeDeposit, record.TypeWithdraw:
		return p.applyLots(m, r.Type, r.CashMove())
	case record.TypeTradingState:
		return p.applyState(m, r.TradingState())
	case record.TypeSettlement:
		return p.applySettlement(m, r.Settlement())
	case record.TypeOrderNamed:
		if r.IsNote() && r.Note().Topic == record.TopicName {
			return p.applyName(m, r.Note().Piece())
		}
		p.named = *r.OrderNamed()
		return nil
	}
	return fmt.Errorf("a record of type %s does not belong in an instrument's stream", r.Type)
}

// applyCut skips the records that a history cut voids. The caller must have checked that the cut starts at the replay's
// position.
func (p *Replayer) applyCut(r *record.Record) {
	m := p.e.bySymbol.Get(&r.Instrument)
	switch {
	case r.Instrument == accountSymbol:
		p.e.accounts.Seq = r.Seq
	case m == nil:
		f := p.e.former[r.Instrument]
		f.Seq = r.Seq
		p.e.former[r.Instrument] = f
	default:
		m.Stream.Seq = r.Seq
	}
	b := r.HistoryCut()
	p.e.lastOrderID = max(p.e.lastOrderID, b.LastOrderID)
	p.e.lastTradeID = max(p.e.lastTradeID, b.LastTradeID)
}

func (p *Replayer) applyAccount(r *record.Record) error {
	switch r.Type {
	case record.TypeAccountOpened:
		if r.IsSequenceMark() {
			return errors.New("a foreign engine has written these records: give this exchange a cluster of its own")
		}
		b := r.AccountOpened()
		upgrades := b.Account == upgradeAccount && (p.firstRelease || p.undecided() && p.e.ledger.Len() > 0)
		p.e.money = order.Asset{Decimals: b.Decimals}
		copy(p.e.money.Name[:], b.Currency[:])
		if upgrades {
			p.followFirstRelease(false)
			return nil
		}
		return p.e.open(b.Account, b.Participant)
	case record.TypeDeposit, record.TypeWithdraw:
		return p.applyCash(r.Type, r.CashMove())
	case record.TypeCashAdjusted:
		return p.applyAdjustment(r.CashAdjusted())
	case record.TypeParticipantState:
		return p.e.restoreState(r)
	}
	if r.IsNote() {
		return nil
	}
	return fmt.Errorf("a record of type %s does not belong in the account stream", r.Type)
}

func (p *Replayer) applyCash(typ record.Type, b *record.CashMove) error {
	i, ok := p.e.ledger.Find(b.Account)
	if !ok {
		return fmt.Errorf("account %d is not open", b.Account)
	}
	if b.Asset != (record.Symbol{}) {
		asset := p.e.ledger.Asset(b.Asset)
		if r := risk.Move(asset, typ, i, b.Volume); r != risk.OK {
			return fmt.Errorf("%d minor units of %s can not be moved: %s", b.Volume, b.Asset, r)
		}
		p.e.rememberCash(typ, b.Asset, b.Account, b.Volume, b.Reference, &Receipt{Balance: b.Balance, Seq: b.Seq, GlobalSeq: b.GlobalSeq})
		return recorded.Same("balance of "+b.Asset.String(), asset.Move(typ, i, b.Volume), b.AssetBalance)
	}
	switch {
	case b.Amount <= 0:
		return fmt.Errorf("amount %d is not positive", b.Amount)
	case typ == record.TypeWithdraw:
		p.e.ledger.Withdraw(i, b.Amount)
	case !p.e.ledger.Deposit(i, b.Amount):
		return fmt.Errorf("account %d cannot hold the deposit of %d", b.Account, b.Amount)
	}
	p.e.rememberCash(typ, accountSymbol, b.Account, b.Amount, b.Reference, &Receipt{Balance: b.Balance, Seq: b.Seq, GlobalSeq: b.GlobalSeq})
	return recorded.Same("balance", p.e.ledger.Account(i).Balance, b.Balance)
}

// applyLots applies a deposit or withdrawal of lots.
func (p *Replayer) applyLots(m *market.Market, typ record.Type, b *record.CashMove) error {
	i, ok := p.e.ledger.Find(b.Account)
	if !ok {
		return fmt.Errorf("account %d is not open", b.Account)
	}
	worth, reason := p.e.checkLots(m, typ, i, b.Volume)
	if reason != risk.OK {
		return fmt.Errorf("%d lots can not be moved: %s", b.Volume, reason)
	}
	if err := recorded.Same("cost", worth, b.Amount); err != nil {
		return err
	}
	p.e.moveLots(m, typ, i, b.Volume, worth)
	// The account's update, the next record, ends the transaction.
	p.e.rememberCash(typ, b.Instrument, b.Account, b.Volume, b.Reference, &Receipt{Balance: b.Balance, Seq: b.Seq + 1, GlobalSeq: b.GlobalSeq + 1})
	return recorded.Same("balance", p.e.ledger.Account(i).Balance, b.Balance)
}

func (p *Replayer) applyListing(r *record.Record) error {
	terms, err := p.readListing(r.InstrumentListed())
	if err != nil {
		return err
	}
	terms.LongName = p.e.longName(terms.Symbol) // at a first listing, the notes that follow state it
	terms.Pair = p.e.former[terms.Symbol].Pair  // the TradingState that follows confirms it
	if m := p.e.bySymbol.Get(&terms.Symbol); m != nil {
		terms.Stated = m.Terms.Stated
	}
	if err := p.e.checkListing(&terms, false); err != nil {
		return err
	}
	p.e.list(terms).Stream.Seq = r.Seq
	return nil
}

func (p *Replayer) applyState(m *market.Market, b *record.TradingState) error {
	terms := m.Terms
	terms.Stated = order.FromState(b)
	if err := errors.Join(terms.Check(), p.e.ledger.CheckPair(&terms.Pair)); err != nil {
		return err
	}
	named := terms.Pair != m.Terms.Pair
	if named && (m.Terms.Paired() || p.e.checkUnused(m) != nil) {
		return fmt.Errorf("instrument %s: its assets change after its listing", terms.Name())
	}
	if err := recorded.State(b, m, &terms, p.e.day); err != nil {
		return err
	}
	m.Halted, m.Terms = b.Halted != 0, terms
	if named {
		p.e.ledger.Pair(m.Index)
	}
	p.e.ledger.Regroup(m.Index)
	p.e.enter(m, calendar.Phase{Now: b.Phase, Next: b.NextPhase, Ends: b.PhaseEnds})
	if b.Delisted == 0 {
		return nil
	}
	if err := p.e.checkUnused(m); err != nil {
		return err
	}
	p.e.remove(m)
	return nil
}

func (p *Replayer) applySettlement(m *market.Market, b *record.Settlement) error {
	if live := m.Book.Len() + int(b.Final)*m.Stops.Len(); live > 0 || p.incoming != nil {
		return fmt.Errorf("%d orders are live at the settlement", live)
	}
	if err := recorded.Same("previous settlement price", m.Settlement, b.Previous); err != nil {
		return err
	}
	if m.Expired {
		return fmt.Errorf("a settlement of day %d follows the final one", b.Day)
	}
	if p.e.mayGoBack(b.Time, b.Day) {
		p.e.day = 0
	}
	if b.Day > p.e.day {
		p.e.lateUpdates = nil // it may point to markets that are removed now
		p.e.remove(p.e.expired()...)
	}
	if b.Final != 0 {
		return p.applyFinal(m, b)
	}
	if b.Day < p.e.day || b.Price < m.Terms.LowerLimit || b.Price > m.Terms.UpperLimit {
		return fmt.Errorf("settlement of day %d at %d, after day %d with limits %d … %d", b.Day, b.Price, p.e.day, m.Terms.LowerLimit, m.Terms.UpperLimit)
	}
	if max(b.UpperLimit, -b.LowerLimit) > p.e.ledger.PriceMax(m.Index) {
		return fmt.Errorf("settlement of day %d: within the limits %d … %d an account's lots can be worth too much", b.Day, b.LowerLimit, b.UpperLimit)
	}
	next := m.Terms
	next.LowerLimit, next.UpperLimit = b.LowerLimit, b.UpperLimit
	if err := next.Check(); err != nil {
		return err
	}
	p.e.settle(m, &gateway.Settlement{
		Day: b.Day, Price: b.Price, Previous: b.Previous, Lower: b.LowerLimit, Upper: b.UpperLimit,
	})
	return nil
}

func (p *Replayer) applyFinal(m *market.Market, b *record.Settlement) error {
	final := order.FinalPrice{Units: b.FinalPrice, Decimals: b.FinalDecimals}
	lot, price, ok := m.Terms.FinalWorth(final)
	if !ok || max(lot, -lot) > p.e.ledger.WorthLimit(m.Index) || b.Day < p.e.day || !m.Terms.ExpiresBy(b.Day) {
		return fmt.Errorf("final settlement of day %d at %s, after day %d, with the last trading day %d", b.Day, final, p.e.day, m.Terms.LastDay)
	}
	if err := recorded.Same("final price in ticks", price, b.Price); err != nil {
		return err
	}
	p.e.settle(m, &gateway.Settlement{
		Day: b.Day, Price: b.Price, Previous: b.Previous, Lower: m.Terms.LowerLimit, Upper: m.Terms.UpperLimit, Final: final,
	})
	return nil
}

// compare checks an AccountUpdate against the state.
func (p *Replayer) compare(m *market.Market, r *record.Record) error {
	id := r.AccountUpdate().Account
	i, ok := p.e.ledger.Find(id)
	if !ok {
		return fmt.Errorf("account %d is not open", id)
	}
	have := record.Record{Header: r.Header}
	p.e.ledger.Update(m.Index, i, have.AccountUpdate())
	if late := p.e.lateUpdates; len(late) > 0 && late[0] == (holding{m, i}) {
		p.e.lateUpdates = late[1:]
	}
	return recorded.Update(r, &have)
}
