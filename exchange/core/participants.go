package core

import (
	"errors"

	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// Restrict changes what a participant may do, or one account if account is not 0. It cancels the live orders that are
// no longer allowed, and returns their number. If the outbox fills up, the reason is BacklogFull, and the rest are
// cancelled as soon as there is room, before anything else trades. If the participant is restricted more than the
// account, the reason says who stopped it. The receipt has the GlobalSeq of the last record, even if nothing changed.
func (e *Exchange) Restrict(now int64, participant record.Symbol, account uint64, change func(*record.ParticipantState)) (res Receipt, canceled int) {
	i, why := e.known(participant, account)
	if why != risk.OK {
		return Receipt{Reason: why}, 0
	}
	before := e.participants.State(participant, account, i)
	state := before
	if change(&state); state != before {
		class := gateway.Urgent
		if state.Trading() > before.Trading() { // a stop cancels orders
			class = gateway.Ends
		}
		if !e.gw.Begin(1, class) {
			return Receipt{Reason: risk.BacklogFull}, 0
		}
		e.gw.Restricted(&e.accounts, now, &state)
		e.setParticipant(&state, i)
		e.gw.End()
	}
	if !e.sweeping && state.Trading() > before.Trading() {
		e.sweeping = true
		canceled = e.cancelStopped(now)
	} else {
		canceled = e.sweep(now)
	}
	switch {
	case e.sweeping && state.Trading() != record.Allowed:
		res.Reason = risk.BacklogFull
	case account != 0 && e.participants.Trading(i) > state.Trading():
		res.Reason = e.restriction(i, record.Open)
	}
	res.Seq, res.GlobalSeq = e.accounts.Seq, e.gw.Published()
	return res, canceled
}

// known checks that the account exists, or the participant if account is 0. It returns the account's index.
func (e *Exchange) known(participant record.Symbol, account uint64) (i uint32, why risk.Reason) {
	i, open := e.ledger.Find(account)
	switch {
	case account != 0 && !open:
		return 0, risk.UnknownAccount
	case account == 0 && !e.participants.Has(participant):
		return 0, risk.UnknownParticipant
	}
	return i, risk.OK
}

// restriction returns the reason for rejecting an order of a restricted account: who restricted it.
func (e *Exchange) restriction(i uint32, offset record.Offset) risk.Reason {
	if e.participants.ByOperator(i, offset) {
		return risk.StoppedByOperator
	}
	return risk.StoppedByParticipant
}

// restrict applies a ParticipantState record.
func (e *Exchange) restrict(state *record.ParticipantState) error {
	i, why := e.known(state.Participant, state.Account)
	if why != risk.OK {
		return &risk.Error{Reason: why}
	}
	if state.Trading() > record.Stopped || min(state.OrderLots, state.OrderValue, state.Margin) < 0 {
		return errors.New("the participant state is invalid")
	}
	e.setParticipant(state, i)
	e.sweeping = e.participants.Stopped() > 0
	return nil
}

// setParticipant applies a state. If it has a margin limit, the ledger starts to sum the participant's margins.
func (e *Exchange) setParticipant(state *record.ParticipantState, i uint32) {
	e.participants.Set(*state, i)
	if state.Margin <= 0 {
		return
	}
	for i, of := range e.participants.All() {
		if of == state.Participant {
			e.ledger.Own(uint32(i), of)
		}
	}
}

// overLimit checks an order against its participant's limits. It returns the limit that is exceeded, and the amounts
// needed and available. old is the order that o replaces, or nil.
func (e *Exchange) overLimit(m *market.Market, o, old *order.Order) (why risk.Reason, needed, available int64) {
	limits := e.participants.Limits(o.AccountIndex)
	if limits == nil || o.Forced { // the common case, which must be fast
		return risk.OK, 0, 0
	}
	value := m.Terms.Turnover(m.Book.Farthest(o, &m.Terms) * o.Remaining)
	value = max(value, -value)
	switch {
	case limits.OrderLots > 0 && o.Remaining > limits.OrderLots:
		return risk.OrderLots, o.Remaining, limits.OrderLots
	case m.Terms.InCurrency() && limits.OrderValue > 0 && value > limits.OrderValue: // it is in the exchange's currency
		return risk.OrderValue, value, limits.OrderValue
	}
	return e.overMargin(m, o, old)
}

// overMargin is overLimit for the limit of margin alone.
func (e *Exchange) overMargin(m *market.Market, o, old *order.Order) (why risk.Reason, needed, available int64) {
	limits := e.participants.Limits(o.AccountIndex)
	if limits == nil || limits.Margin == 0 || !o.Offset.Opens() || !m.Terms.InCurrency() {
		return risk.OK, 0, 0
	}
	needed = e.ledger.Commits(m.Index, o, old) - o.FrozenFee
	if old != nil {
		needed += old.FrozenFee
	}
	if available = max(0, limits.Margin-e.ledger.OwnerMargin(limits.Participant)); needed > available {
		return risk.CreditLimit, needed, available
	}
	return risk.OK, 0, 0
}

// sweep cancels the remaining orders of stopped accounts, and returns their number.
func (e *Exchange) sweep(now int64) (canceled int) {
	if e.sweeping { // rare; the check must be cheap
		canceled = e.resumeSweep(now)
	}
	return canceled
}

// resumeSweep finishes the cancels of an earlier request, so they are no part of the running act.
func (e *Exchange) resumeSweep(now int64) (canceled int) {
	defer e.gw.Sign(e.gw.Sign(nil))
	return e.cancelStopped(now)
}

// cancelStopped cancels all live orders that a restriction forbids. If the outbox fills up, sweeping stays set.
func (e *Exchange) cancelStopped(now int64) (canceled int) {
	if !e.finish(now) {
		return 0
	}
	refused := func(o *order.Order) bool { return e.participants.Refuses(o.AccountIndex, o.Offset) && !o.Forced }
	resting := make([]int, len(e.markets))
	for _, i := range e.participants.Restricted() {
		for _, n := range e.ledger.Instruments(i) {
			resting[n] += e.ledger.Resting(n, i)
		}
	}
	for _, m := range e.markets {
		orders := m.Book.Of(resting[m.Index], refused)
		n, ok := e.cancelAll(now, m, append(orders, m.Stops.Which(refused)...), risk.Because(record.CancelStopped))
		if canceled += n; !ok {
			return canceled
		}
	}
	e.sweeping = false
	return canceled
}
