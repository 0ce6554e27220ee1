package core

import (
	"crypto/sha256"
	"encoding/binary"
	"time"

	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/internal/countdown"
	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// Countdown asks to cancel an account's orders unless the request is repeated in time.
type Countdown struct {
	Account    uint64
	Instrument record.Symbol // zero for all
	Name       string        // tells apart the countdowns of one account and instrument
	Millis     uint32        // 0 stops the countdown
}

// id hashes the name. Records hold the result, so it must not change.
func (c *Countdown) id() countdown.ID {
	sum := sha256.Sum256([]byte(c.Name))
	return countdown.ID{Account: c.Account, Scope: c.Instrument, Key: int64(binary.LittleEndian.Uint64(sum[:])>>1 | 1)}
}

// CancelAfter starts, renews or stops a countdown, and reports whether it was running. at is the reading of a monotonic
// clock. A request that comes too late does not save the orders. The countdown is durable once the receipt's GlobalSeq is.
func (e *Exchange) CancelAfter(now int64, at time.Duration, c *Countdown) (res Receipt, wasRunning bool) {
	id := c.id()
	if _, open := e.ledger.Find(c.Account); !open {
		return Receipt{Reason: risk.UnknownAccount}, false
	}
	if e.countdowns.IsDue(id, at) && !e.runOut(now, id) {
		return Receipt{Reason: risk.BacklogFull}, false
	}
	before := e.countdowns.Millis(id)
	if before == 0 {
		if why := e.admitCountdown(c); why != risk.OK {
			return Receipt{Reason: why}, false
		}
	}
	if c.Millis != before && !e.recordCountdown(now, id, c.Millis) {
		return Receipt{Reason: risk.BacklogFull}, false
	}
	e.countdowns.Set(id, c.Millis, at)
	return Receipt{Seq: e.accounts.Seq, GlobalSeq: e.countdownsAt}, before != 0
}

// admitCountdown checks a request for a countdown that does not run.
func (e *Exchange) admitCountdown(c *Countdown) risk.Reason {
	switch {
	case c.Instrument != record.Symbol{} && e.bySymbol.Get(&c.Instrument) == nil:
		return risk.UnknownInstrument
	case c.Millis == 0:
	case e.countdowns.Full(c.Account):
		return risk.TooManyCountdowns
	}
	return risk.OK
}

// ExpireCountdowns cancels the orders of the countdowns that have run out; at is as for CancelAfter. If the outbox
// fills up, the next call goes on. The first call starts the countdowns that a replay has restored.
func (e *Exchange) ExpireCountdowns(now int64, at time.Duration) {
	for _, id := range e.countdowns.Due(at) {
		hasEnded := e.runOut(now, id)
		if !hasEnded && e.matched == nil { // an interrupted auction holds up only some countdowns
			return
		}
	}
}

// Countdowns returns the number of running countdowns.
func (e *Exchange) Countdowns() int { return e.countdowns.Len() }

// runOut cancels a countdown's orders, and only then ends it, so that a failover in between forgets none. It returns
// false if the outbox fills up.
func (e *Exchange) runOut(now int64, id countdown.ID) bool {
	i, _ := e.ledger.Find(id.Account)
	areAllCanceled := true
	for _, m := range e.marketsOf(id.Scope) {
		_, ok := e.cancelAccount(now, m, i, record.CancelCountdown)
		areAllCanceled = areAllCanceled && ok
	}
	if !areAllCanceled || !e.recordCountdown(now, id, 0) {
		return false
	}
	e.countdowns.Set(id, 0, 0)
	return true
}

// marketsOf returns the markets in a countdown's scope, which may have been delisted.
func (e *Exchange) marketsOf(scope record.Symbol) []*market.Market {
	if scope == (record.Symbol{}) {
		return e.markets
	}
	if m := e.bySymbol.Get(&scope); m != nil {
		return []*market.Market{m}
	}
	return nil
}

// recordCountdown returns false if the outbox has no room.
func (e *Exchange) recordCountdown(now int64, id countdown.ID, millis uint32) bool {
	class := gateway.Urgent
	if millis == 0 {
		class = gateway.Ends
	}
	if !e.gw.Begin(1, class) {
		return false
	}
	i, _ := e.ledger.Find(id.Account)
	r, state := id.Record(millis), e.participants.State(record.Symbol{}, id.Account, i)
	r.Countdown().Own, r.Countdown().Operator = state.Own, state.Operator
	e.gw.Restricted(&e.accounts, now, r.ParticipantState())
	e.countdownsAt = e.gw.End()
	return true
}

// restoreState applies a ParticipantState record, which may be a countdown.
func (e *Exchange) restoreState(r *record.Record) error {
	if !r.IsCountdown() {
		return e.restrict(r.ParticipantState())
	}
	b := r.Countdown()
	if _, open := e.ledger.Find(b.Account); !open {
		return &risk.Error{Reason: risk.UnknownAccount}
	}
	e.countdowns.Restore(countdown.ID{Account: b.Account, Scope: b.Scope, Key: b.Key}, b.Millis)
	return nil
}
