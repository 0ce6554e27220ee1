package core

import (
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/answers"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/recorded"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// AdjustCash corrects a balance as a says, and the counterparty's by the opposite amount. It ignores the header and the
// balances of a. Unlike a withdrawal, it may leave an account owing money. The reference is as in Deposit.
func (e *Exchange) AdjustCash(now int64, a record.CashAdjusted) Receipt {
	if res, known := e.movedBefore(record.TypeCashAdjusted, adjustedIn(&a), a.Account, a.Amount+a.Volume, a.Reference); known {
		if i, _ := e.ledger.Find(a.Account); res.Reason == risk.OK && !repeats(&a, e.cash.Find(i, a.Account, a.Reference)) {
			return Receipt{Reason: risk.DuplicateID}
		}
		return res
	}
	if e.isClockInDoubt() {
		return Receipt{Reason: risk.ClockInDoubt}
	}
	parts := []*record.CashAdjusted{&a}
	if a.Counterparty != 0 { // its record comes first, so that the one with the reference ends the transaction
		parts = []*record.CashAdjusted{{Account: a.Counterparty, Counterparty: a.Account, Amount: -a.Amount, Volume: -a.Volume, Asset: a.Asset, TradeID: a.TradeID}, &a}
	}
	for _, part := range parts {
		if why := e.checkAdjustment(part); why != risk.OK {
			return Receipt{Reason: why}
		}
	}
	if !e.gw.Begin(len(parts), gateway.Urgent) {
		return Receipt{Reason: risk.BacklogFull}
	}
	for _, part := range parts {
		part.Balance, part.AssetBalance = e.adjust(part)
		e.gw.Adjusted(&e.accounts, now, *part)
	}
	a.Seq, a.GlobalSeq = e.accounts.Seq, e.gw.End()
	return e.rememberAdjustment(&a)
}

// repeats reports whether an adjustment has the counterparty and the trade of the first one with its reference.
func repeats(a *record.CashAdjusted, first *answers.Answer) bool {
	isOtherTrade := first.About != 0 && first.About != a.TradeID+1
	return first.OrderID == a.Counterparty && !isOtherTrade
}

func adjustedIn(a *record.CashAdjusted) record.Symbol {
	if a.Asset == (record.Symbol{}) {
		return accountSymbol
	}
	return a.Asset
}

func (e *Exchange) checkAdjustment(a *record.CashAdjusted) risk.Reason {
	i, open := e.ledger.Find(a.Account)
	amount, unused := a.Amount, a.Volume
	if a.Asset != (record.Symbol{}) {
		amount, unused = unused, amount
	}
	switch {
	case !open:
		return risk.UnknownAccount
	case a.Counterparty == a.Account:
		return risk.BadAccount
	case amount == 0 || unused != 0 || amount > account.MaxBalance || amount < -account.MaxBalance:
		return risk.BadAmount
	case a.Volume > 0:
		return risk.Move(e.ledger.Asset(a.Asset), record.TypeDeposit, i, amount)
	case a.Volume < 0:
		return risk.Move(e.ledger.Asset(a.Asset), record.TypeWithdraw, i, -amount)
	}
	if after := e.ledger.PeekAccount(i).Balance + amount; amount > 0 && after > account.MaxBalance || amount < 0 && after < -account.MaxBalance {
		return risk.BadAmount
	}
	return risk.OK
}

// adjust applies one account's part, and returns its balances.
func (e *Exchange) adjust(a *record.CashAdjusted) (balance, assetBalance int64) {
	i, _ := e.ledger.Find(a.Account)
	if a.Volume != 0 {
		assetBalance = e.ledger.Asset(a.Asset).Move(record.TypeCashAdjusted, i, a.Volume)
	}
	e.ledger.Account(i).Balance += a.Amount
	return e.ledger.PeekAccount(i).Balance, assetBalance
}

// rememberAdjustment keeps the answer to a recorded adjustment, with the counterparty in place of an order's id.
func (e *Exchange) rememberAdjustment(a *record.CashAdjusted) Receipt {
	res := Receipt{Balance: a.Balance, Seq: a.Seq, GlobalSeq: a.GlobalSeq}
	if kept := e.rememberCash(record.TypeCashAdjusted, adjustedIn(a), a.Account, a.Amount+a.Volume, a.Reference, &res); kept != nil {
		kept.OrderID, kept.About = a.Counterparty, a.TradeID+1
	}
	return res
}

func (p *Replayer) applyAdjustment(a *record.CashAdjusted) error {
	if why := p.e.checkAdjustment(a); why != risk.OK {
		return fmt.Errorf("account %d cannot be adjusted: %s", a.Account, why)
	}
	balance, assetBalance := p.e.adjust(a)
	p.e.rememberAdjustment(a)
	return errors.Join(recorded.Same("balance", balance, a.Balance), recorded.Same("balance of the asset", assetBalance, a.AssetBalance))
}
