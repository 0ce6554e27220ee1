// Package request defines the exchange's requests and results.
package request

import (
	"github.com/countinghouse/countinghouse/exchange/answers"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// NewOrder asks for an order.
type NewOrder struct {
	Instrument    record.Symbol
	Account       uint64
	ClientOrderID uint64 // repeated in the answer; 0 for none
	Name          string // the text that ClientOrderID stands for, if that is to be recorded; see package clientid
	// Resend marks a retry after an answer may have been lost. If the exchange has already accepted this order, it
	// repeats the first answer. Without Resend, an order whose id was used before is refused.
	Resend      bool
	Side        record.Side
	Offset      record.Offset
	Kind        record.Kind        // 0 for Limit
	TimeInForce record.TimeInForce // 0 for GFD (limit) or IOC (market)
	Price       int64              // ticks; ignored for a market order, which may trade up or down to the daily limit
	Volume      int64              // lots; 1 with record.ClosePosition
	// CancelOwn cancels the account's own orders on the other side whose prices this one reaches. Without
	// it, an order that would trade with one of them is refused.
	CancelOwn bool
	// Trigger, if set, makes this a stop order: it waits until the last price reaches TriggerPrice.
	Trigger      record.Trigger
	TriggerPrice int64  // ticks
	ValidUntil   uint32 // yyyymmdd, the last day of a GTD order; 0 for others
	// PriceFault is OK, or the reason why Price or TriggerPrice cannot state the requested price:
	// risk.OffTick or risk.OutsideLimits. The order is refused for this reason unless
	// an earlier check fails.
	PriceFault risk.Reason
	// Display, if positive, makes this an iceberg order that shows this many lots at a time. It must be able to rest.
	Display int64
	// SentAfter is a global sequence number that was final before the first attempt was sent, or 0. With it, a resend
	// is refused as too old only if a later request of the account was forgotten.
	SentAfter uint64
}

// CancelOrder asks to take an order off the book.
type CancelOrder struct {
	Instrument    record.Symbol
	Account       uint64
	OrderID       uint64
	ClientOrderID uint64 // a new id for the cancel; 0 for none. A resent cancel gets the first answer
	Name          string // as in NewOrder
}

// AmendOrder asks to change a resting order or a stop order. The trigger price cannot be changed. Lowering the volume
// at the same price keeps the order's place in its queue. After any other change the order is matched like a new one,
// and its remainder goes to the end of the queue.
type AmendOrder struct {
	Instrument record.Symbol
	Account    uint64
	OrderID    uint64
	// ClientOrderID is a new id for the amend, which then replaces the order's; 0 for none. A resent amend gets the
	// first answer.
	ClientOrderID uint64
	Name          string // as in NewOrder
	Price         int64  // ticks; 0 keeps the price, unless ToZero is set
	ToZero        bool   // the new price is 0 ticks
	// Volume is the new total, including filled lots; 0 leaves it unchanged. If that many have
	// already traded, the rest of the order is cancelled.
	Volume int64
	// Open, if positive, is the number of lots to leave open, and replaces Volume. Recorded market
	// data states amends this way.
	Open       int64
	PriceFault risk.Reason // as in NewOrder
	Resend     bool        // it is a retry, and is refused if its first attempt may have been forgotten
	SentAfter  uint64      // as in NewOrder
}

// Status is what became of an order.
type Status uint8

// The states in which a request leaves an order.
const (
	Refused      Status = iota // Reason says why; nothing changed
	Resting                    // in the book, untouched
	PartlyFilled               // in the book, after fills of this request
	Filled                     // done
	Canceled                   // done; Filled lots of it traded in this request
	Waiting                    // for its trigger price
)

// String returns the state's name.
func (s Status) String() string {
	return [...]string{"refused", "resting", "partly-filled", "filled", "canceled", "waiting"}[min(s, Waiting)]
}

// Result answers Submit, Cancel and Amend.
type Result struct {
	OrderID       uint64 // for a refused NewOrder: 0, or the earlier order with the same client order id
	ClientOrderID uint64
	Status        Status
	Reason        risk.Reason
	Filled        int64  // lots traded by this request
	Remaining     int64  // lots open after it, or lots cancelled by it
	Turnover      int64  // ticks × lots of what this request traded
	Fees          int64  // minor units charged for those trades
	Seq           uint64 // last record of the transaction in the instrument's stream
	GlobalSeq     uint64 // the same record's global sequence number; 0 when refused or dropped
	// Needed and Available explain a shortfall. They are in minor units for InsufficientFunds, OrderValue and
	// CreditLimit. They are in lots for PositionLimit, OrderLots and too few lots to close, but in minor units for the
	// sale of a base asset. For other reasons both are 0.
	Needed, Available int64
}

// Repeat turns a remembered answer back into a Result.
func Repeat(a *answers.Answer) Result {
	return Result{
		OrderID: a.OrderID, ClientOrderID: a.ID, Status: Status(a.Status), Filled: a.Filled, Remaining: a.Remaining,
		Turnover: a.Turnover, Fees: a.Fees, Seq: a.Seq, GlobalSeq: a.GlobalSeq,
	}
}

// End completes a replayed answer from its transaction's last record. A Status of Canceled or Waiting is kept.
func End(a *answers.Answer, last *record.Record) {
	a.Seq, a.GlobalSeq = last.Seq, last.GlobalSeq
	switch {
	case Status(a.Status) == Canceled || Status(a.Status) == Waiting:
	case a.Remaining == 0:
		a.Status = uint8(Filled)
	case a.Filled > 0:
		a.Status = uint8(PartlyFilled)
	default:
		a.Status = uint8(Resting)
	}
}

// RecordsMax returns the maximum number of records of an order: OrderNamed, OrderInsert and OrderCancel, a trade and a
// maker's AccountUpdate per fill, and the taker's AccountUpdate.
func RecordsMax(fills int) int {
	if fills == 0 {
		return 3
	}
	return 3 + 2*fills + 1
}

// Receipt answers account and control requests.
type Receipt struct {
	Reason    risk.Reason
	Balance   int64  // minor units, after; account requests only
	Seq       uint64 // last record of the transaction in its stream
	GlobalSeq uint64 // the same record's global sequence number; 0 when refused, dropped, or when nothing had to change
}

// SettlementPrice is one instrument's settlement price.
type SettlementPrice struct {
	Instrument record.Symbol
	Price      int64 // ticks, within the instrument's daily limits
	// Final, if set, replaces Price on the instrument's last trading day. The daily limits do not apply to it.
	Final order.FinalPrice
}

// Settled answers Settle.
type Settled struct {
	Reason         risk.Reason
	Detail         string   // what exactly was refused
	CloseOut       []uint64 // accounts whose available funds are negative, in the order of their opening
	OrdersCanceled int
	Expired        []record.Symbol // instruments that had their final settlement
	// UpdatesLate counts AccountUpdates for which the outbox had no room. They are written once it has.
	UpdatesLate int
	GlobalSeq   uint64 // global sequence number of the last record
}
