package core

import (
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/record"
)

// As runs requests whose transactions state an act, which may be nil. What the exchange does by itself meanwhile, such
// as activating stop orders, states nothing.
func (e *Exchange) As(act *record.Act, operator bool, requests func()) {
	if act != nil {
		defer e.gw.Sign(e.gw.Sign(&gateway.Signature{Notes: act.Notes()}))
	}
	e.byOperator = operator
	requests()
	e.byOperator = false
}

// ByOperator reports whether the running request is an operator's; see As.
func (e *Exchange) ByOperator() bool { return e.byOperator }

// askedBy returns the reason of a cancel that the running request asks for.
func (e *Exchange) askedBy() record.CancelReason {
	if e.byOperator {
		return record.CancelByOperator
	}
	return record.CancelByUser
}

// Note writes a transaction of notes alone, and returns its last global sequence number. It uses the account stream if
// the instrument is not listed or has expired. It writes nothing and returns 0 before Complete, while the outbox has no
// room for orders, and if the stream has not begun.
func (e *Exchange) Note(now int64, instrument record.Symbol, notes []record.Note) (globalSeq uint64) {
	s := &e.accounts
	if m := e.bySymbol.Get(&instrument); m != nil && !m.Expired {
		s = &m.Stream
	}
	return e.gw.Noted(s, now, notes)
}
