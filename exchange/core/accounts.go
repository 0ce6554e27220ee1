package core

import (
	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// OpenAccount opens an account that belongs to no participant.
func (e *Exchange) OpenAccount(now int64, id uint64) Receipt {
	return e.OpenAccountOf(now, id, record.Symbol{})
}

// OpenAccountOf opens an empty account for a participant. The caller chooses the id, above zero. An account never
// changes its owner.
func (e *Exchange) OpenAccountOf(now int64, id uint64, participant record.Symbol) Receipt {
	if r := e.checkOpen(id); r != risk.OK {
		return Receipt{Reason: r}
	}
	if !e.gw.Begin(1, gateway.Urgent) {
		return Receipt{Reason: risk.BacklogFull}
	}
	if err := e.open(id, participant); err != nil {
		return Receipt{Reason: risk.BadAccount}
	}
	e.money = e.gw.Money()
	e.gw.Opened(&e.accounts, now, id, participant)
	globalSeq := e.gw.End()
	return Receipt{Seq: e.accounts.Seq, GlobalSeq: globalSeq}
}

func (e *Exchange) checkOpen(id uint64) risk.Reason {
	if id == 0 || id == record.CutAccount || e.ledger.Len() >= account.MaxAccounts {
		return risk.BadAccount
	}
	if _, exists := e.ledger.Find(id); exists {
		return risk.AccountExists
	}
	return risk.OK
}

func (e *Exchange) open(id uint64, participant record.Symbol) error {
	_, err := e.ledger.Open(id)
	if err == nil {
		e.stamps = append(e.stamps, 0)
		e.answers.Open(participant)
		e.cash.Open(participant)
		e.participants.Open(participant)
		if i := uint32(e.ledger.Len() - 1); e.participants.Limits(i) != nil || participant != (record.Symbol{}) && e.ledger.Pools() {
			e.ledger.Own(i, participant)
		}
	}
	return err
}

// Deposit adds amount minor units to an account. reference is the caller's idempotency key, 0 for none. A deposit that
// repeats a reference gets the first answer again.
func (e *Exchange) Deposit(now int64, id uint64, amount int64, reference uint64) Receipt {
	if res, known := e.movedBefore(record.TypeDeposit, accountSymbol, id, amount, reference); known {
		return res
	}
	i, ok := e.ledger.Find(id)
	switch {
	case !ok:
		return Receipt{Reason: risk.UnknownAccount}
	case e.isClockInDoubt():
		return Receipt{Reason: risk.ClockInDoubt}
	case amount <= 0 || amount > account.MaxBalance || e.ledger.Account(i).Balance > account.MaxBalance-amount:
		return Receipt{Reason: risk.BadAmount}
	case !e.gw.Begin(1, gateway.Urgent):
		return Receipt{Reason: risk.BacklogFull}
	}
	e.ledger.Deposit(i, amount)
	return e.moved(now, record.TypeDeposit, i, accountSymbol, amount, &gateway.CashMove{Amount: amount, Reference: reference})
}

// Withdraw takes amount minor units off an account. amount may not exceed the available
// funds less the floating losses of the account's positions at the last prices. reference
// is as in Deposit.
func (e *Exchange) Withdraw(now int64, id uint64, amount int64, reference uint64) Receipt {
	if res, known := e.movedBefore(record.TypeWithdraw, accountSymbol, id, amount, reference); known {
		return res
	}
	i, ok := e.ledger.Find(id)
	switch {
	case !ok:
		return Receipt{Reason: risk.UnknownAccount}
	case e.isClockInDoubt():
		return Receipt{Reason: risk.ClockInDoubt}
	case amount <= 0:
		return Receipt{Reason: risk.BadAmount}
	case amount > e.ledger.Withdrawable(i, e.marks):
		return Receipt{Reason: risk.InsufficientFunds}
	case !e.gw.Begin(1, gateway.Urgent):
		return Receipt{Reason: risk.BacklogFull}
	}
	e.ledger.Withdraw(i, amount)
	return e.moved(now, record.TypeWithdraw, i, accountSymbol, amount, &gateway.CashMove{Amount: amount, Reference: reference})
}

// moved records a deposit or withdrawal of amount minor units. in names the asset, or is accountSymbol for money.
func (e *Exchange) moved(now int64, typ record.Type, i uint32, in record.Symbol, amount int64, c *gateway.CashMove) Receipt {
	a := e.ledger.Account(i)
	c.Account, c.Balance = a.ID, a.Balance
	e.gw.CashMoved(&e.accounts, now, typ, c)
	res := Receipt{Balance: a.Balance, Seq: e.accounts.Seq, GlobalSeq: e.gw.End()}
	e.rememberCash(typ, in, a.ID, amount, c.Reference, &res)
	return res
}

// MoveAsset deposits or withdraws amount minor units of an instrument's base or quote asset, depending on typ. An
// amount that live orders have locked cannot be withdrawn. reference is as in Deposit.
func (e *Exchange) MoveAsset(now int64, typ record.Type, name record.Symbol, id uint64, amount int64, reference uint64) Receipt {
	if res, known := e.movedBefore(typ, name, id, amount, reference); known {
		return res
	}
	i, ok := e.ledger.Find(id)
	if !ok {
		return Receipt{Reason: risk.UnknownAccount}
	}
	if e.isClockInDoubt() {
		return Receipt{Reason: risk.ClockInDoubt}
	}
	asset := e.ledger.Asset(name)
	if r := risk.Move(asset, typ, i, amount); r != risk.OK {
		return Receipt{Reason: r}
	}
	if !e.gw.Begin(1, gateway.Urgent) {
		return Receipt{Reason: risk.BacklogFull}
	}
	return e.moved(now, typ, i, name, amount, &gateway.CashMove{Volume: amount, Asset: name, AssetBalance: asset.Move(typ, i, amount), Reference: reference})
}

// MoveLots deposits or withdraws lots of a spot instrument, depending on typ. Deposited lots are valued at the last
// price, or at the middle of the daily limits if there is none. Withdrawn lots are valued at their cost. Balance and
// margin both change by that value, so available funds do not. reference is as in Deposit.
func (e *Exchange) MoveLots(now int64, typ record.Type, instrument record.Symbol, id uint64, volume int64, reference uint64) Receipt {
	if res, known := e.movedBefore(typ, instrument, id, volume, reference); known {
		return res
	}
	m := e.bySymbol.Get(&instrument)
	if m == nil {
		return Receipt{Reason: risk.UnknownInstrument}
	}
	i, ok := e.ledger.Find(id)
	if !ok {
		return Receipt{Reason: risk.UnknownAccount}
	}
	if e.isClockInDoubt() {
		return Receipt{Reason: risk.ClockInDoubt}
	}
	if !e.finish(now) {
		return Receipt{Reason: risk.BacklogFull}
	}
	worth, reason := e.checkLots(m, typ, i, volume)
	if reason != risk.OK {
		return Receipt{Reason: reason}
	}
	if !e.gw.Begin(2, gateway.Urgent) {
		return Receipt{Reason: risk.BacklogFull}
	}
	e.moveLots(m, typ, i, volume, worth)
	a := e.ledger.Account(i)
	e.gw.CashMoved(&m.Stream, now, typ, &gateway.CashMove{Account: id, Amount: worth, Balance: a.Balance, Reference: reference, Volume: volume})
	e.ledger.Update(m.Index, i, e.gw.Account(&m.Stream, now))
	res := Receipt{Balance: a.Balance, Seq: m.Stream.Seq, GlobalSeq: e.gw.End()}
	e.rememberCash(typ, instrument, id, volume, reference, &res)
	return res
}

// checkLots checks a deposit or withdrawal of lots, and returns their value in minor units.
func (e *Exchange) checkLots(m *market.Market, typ record.Type, i uint32, volume int64) (worth int64, reason risk.Reason) {
	a, h := e.ledger.Account(i), &e.ledger.Peek(m.Index, i).Long
	switch {
	case m.Expired:
		return 0, risk.Expired
	case !m.Terms.Spot() || m.Terms.Paired():
		return 0, risk.NotAnAsset
	case volume <= 0:
		return 0, risk.BadVolume
	case typ == record.TypeWithdraw && volume > h.Free(m.Terms.Closing, record.Close):
		return 0, risk.InsufficientPosition
	case typ == record.TypeWithdraw:
		return e.ledger.CostOf(m.Index, i, volume), risk.OK
	case risk.Worth(a, e.ledger.LotWorth(m.Index), record.Open, volume) != risk.OK:
		return 0, risk.BadAmount
	}
	if worth = m.Terms.Turnover(e.reference(m) * volume); worth > account.MaxBalance-max(a.Balance, 0) {
		return 0, risk.BadAmount
	}
	return worth, risk.OK
}

func (e *Exchange) moveLots(m *market.Market, typ record.Type, i uint32, volume, worth int64) {
	if typ == record.TypeWithdraw {
		m.Traffic.OpenInterest -= volume
		e.ledger.TakeLots(m.Index, i, volume)
		return
	}
	if e.marks[m.Index] == 0 {
		e.marks[m.Index] = worth / volume / m.Terms.TickValue
	}
	m.Traffic.OpenInterest += volume
	e.ledger.AddLots(m.Index, i, volume, worth)
}
