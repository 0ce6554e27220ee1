// Package orderflow defines the stream of order events that drives an exchange in
// demonstrations, replays and benchmarks. Its sub-packages produce such streams:
// synthetic generates random flow, l3 and lobster read recorded flow. reproduce compares
// the resulting trades with the recorded ones.
//
// All numbers are integers: prices in ticks, volumes in lots, time in nanoseconds. Each
// source defines the size of its ticks and lots.
package orderflow

import (
	"fmt"

	"github.com/countinghouse/countinghouse/record"
)

// Kind is the kind of an event.
type Kind uint8

// The kinds of events.
const (
	// Submit enters an order.
	Submit Kind = 1
	// Cancel removes the rest of Order from the book.
	Cancel Kind = 2
	// Reduce reduces the open lots of Order by Volume.
	Reduce Kind = 3
	// Amend changes the price of Order to Price and its open lots to Volume; 0 keeps the
	// open lots. The new price may cross.
	Amend Kind = 4
	// Observe is not a request. It says that Order had Volume lots open after a fill in the recorded market. A replay
	// can compare that with its own book and cancel the excess.
	Observe Kind = 5
)

var kindNames = [...]string{Submit: "submit", Cancel: "cancel", Reduce: "reduce", Amend: "amend", Observe: "observe"}

// String returns the name of the kind, or its number if it is unknown.
func (k Kind) String() string {
	if int(k) < len(kindNames) && kindNames[k] != "" {
		return kindNames[k]
	}
	return fmt.Sprintf("Kind(%d)", uint8(k))
}

// Event is one step of an order flow. Only Submit sets the fields from Account to
// TimeInForce. The other kinds name an order of an earlier Submit, or an order that the
// exchange does not have. In that case the exchange rejects the event, and the flow
// continues.
type Event struct {
	Time        int64 // nanoseconds since the Unix epoch; never decreases
	Order       uint64
	Price       int64  // ticks; the protection price for a market order
	Volume      int64  // lots
	Account     uint64 // 1 … the source's number of accounts; 0 if the source has none
	Instrument  int32  // index into the source's instruments
	Kind        Kind
	Side        record.Side
	Offset      record.Offset // Open if the source does not say
	OrderKind   record.Kind
	TimeInForce record.TimeInForce
}

// String returns the event on one line, for messages and tests.
func (e *Event) String() string {
	s := fmt.Sprintf("%d %v #%d", e.Time, e.Kind, e.Order)
	switch e.Kind {
	case Submit:
		return fmt.Sprintf("%s %v %d@%d %v %v %v", s, e.Side, e.Volume, e.Price, e.OrderKind, e.TimeInForce, e.Offset)
	case Cancel:
		return s
	case Amend:
		return fmt.Sprintf("%s to %d@%d", s, e.Volume, e.Price)
	}
	return fmt.Sprintf("%s %d", s, e.Volume)
}

// Source returns an order flow event by event. A source is for one goroutine.
type Source interface {
	// Next overwrites *e with the next event. At the end of the flow it returns false
	// without an error. After an error it must not be called again.
	Next(e *Event) (ok bool, err error)
}

// Trade is a trade that a market reported or an exchange made.
type Trade struct {
	Time   int64  // nanoseconds, on the same clock as the events
	Price  int64  // ticks
	Volume int64  // lots
	ID     uint64 // the reporter's own ID, 0 if there is none
}
