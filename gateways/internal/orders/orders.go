// Package orders turns an order's records into its state, for all gateways.
package orders

import (
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/gateways/names"
	"github.com/countinghouse/countinghouse/record"
)

// The values of Order.Status, which are FIX's.
const (
	New          = "0"
	PartlyFilled = "1"
	Filled       = "2"
	Canceled     = "4"
	Expired      = "C" // by its time in force, at the end of the trading day, or with no position left to reduce
)

// Order is what the records say of an order.
type Order struct {
	ID, Account          uint64
	Name                 names.Name
	In                   *listed.Instrument
	Seq                  uint64 // last record of the instrument's stream that it reflects
	Side                 record.Side
	Offset               record.Offset
	Kind                 record.Kind
	Force                record.TimeInForce
	Until                uint32         // the last day of a GTD order, yyyymmdd, else 0
	Price                int64          // ticks
	Trigger              record.Trigger // 0 unless the order waits for Stop
	Stop                 int64          // ticks
	Display              int64          // the visible lots of an iceberg, 0 for other orders
	Volume, Filled, Cost int64          // total lots, filled lots, and ticks × lots of the fills
	Priced               int64          // lots included in Cost: all of Filled, unless some trades were trimmed
	Busted, BustedCost   int64          // the part of Filled and Cost that was busted; those lots do not return to the book
	Forced               bool           // an operator has placed it, and the account's traders cannot change it
	Owed                 bool           // it came from the list of live orders, and its fill prices are not read yet
	Cut                  bool           // the first records were trimmed, so Filled may be too low
	Ahead                bool           // the state comes from the exchange, ahead of the records
	Status               string
	Last                 int64     // Unix nanoseconds
	Announced            time.Time // when the gateway reported it as new; zero if it did not
}

// Done reports whether nothing can happen to the order any more.
func (o *Order) Done() bool { return o.Status != New && o.Status != PartlyFilled }

// Traded returns the lots of the fills that stand.
func (o *Order) Traded() int64 { return max(o.Filled-o.Busted, 0) }

// Paid returns cost and lots of the fills that stand, or zeros if some of them may be unknown.
func (o *Order) Paid() (cost, lots int64) {
	if o.Priced != o.Filled || o.Cut {
		return 0, 0
	}
	return o.Cost - o.BustedCost, o.Traded()
}

// Shown returns the status for clients, to whom busted lots count as cancelled.
func (o *Order) Shown() string {
	switch {
	case o.Busted > 0 && o.Status == Filled:
		return Canceled
	case o.Busted > 0 && o.Status == PartlyFilled && o.Traded() == 0:
		return New
	}
	return o.Status
}

// Resting converts an entry of the list of live orders. The list has no fill prices.
func Resting(l *pb.LiveOrder, account uint64, in *listed.Instrument) *Order {
	o := &Order{
		ID: l.OrderId, Name: names.Name{Number: l.ClientOrderId, Text: l.ClientOrderText}, Account: account, In: in, Seq: l.Seq, Side: record.Side(l.Side), Offset: record.Offset(l.Offset),
		Kind: max(record.Kind(l.Kind), record.Limit), Force: record.TimeInForce(l.TimeInForce), Until: l.ValidUntil, Display: l.Display,
		Price: l.Price, Trigger: record.Trigger(l.Trigger), Stop: l.TriggerPrice, Volume: l.Volume, Status: New, Ahead: true, Forced: l.Forced,
	}
	if o.Filled = l.Volume - l.Remaining; o.Filled > 0 {
		o.Owed, o.Status = true, PartlyFilled
	}
	return o
}

// Apply applies one of the order's records. name is the client order id in the record.
func (o *Order) Apply(r *record.Record, name names.Name) {
	o.Seq, o.Last, o.Ahead = r.Seq, r.Time, false
	switch r.Type {
	case record.TypeOrderInsert:
		b := r.OrderInsert()
		o.enter(b, name)
		o.Trigger, o.Stop, o.Cut, o.Status = b.Trigger, b.TriggerPrice, false, New
	case record.TypeOrderTriggered: // from here on it is an ordinary order, as in the list of live orders
		o.enter(r.OrderInsert(), name)
		o.Trigger, o.Stop = 0, 0
		if r.OrderInsert().Trigger != 0 { // a stop order has no earlier fills
			o.Cut = false
		}
	case record.TypeOrderAmend:
		o.rename(name)
		o.Price, o.Volume = r.OrderAmend().Price, o.Filled+r.OrderAmend().Volume
	case record.TypeOrderCancel:
		o.cancel(r.OrderCancel(), name)
	case record.TypeTradeExecuted:
		o.fill(r.TradeExecuted())
	case record.TypeTradeBusted:
		o.bust(r.TradeExecuted())
	}
}

// enter copies the fields of an order that enters the book.
func (o *Order) enter(b *record.OrderInsert, name names.Name) {
	o.rename(name)
	o.ID, o.Account, o.Side, o.Offset, o.Kind, o.Force = b.OrderID, b.Account, b.Side, b.Offset, b.Kind, b.TimeInForce
	o.Until, o.Display, o.Price, o.Volume = b.ValidUntil, b.Iceberg(), b.Price, o.Filled+b.Volume
	o.Forced = b.Forced()
}

func (o *Order) cancel(b *record.OrderCancel, name names.Name) {
	switch b.Reason {
	case record.CancelCarried:
		return // it comes back after the settlement
	case record.CancelIOC, record.CancelFOK, record.CancelEndOfDay, record.CancelReduceOnly:
		o.Status = Expired
	default:
		o.Status = Canceled
	}
	o.rename(name)
}

func (o *Order) fill(b *record.TradeExecuted) {
	o.Filled += b.Volume
	o.Cost += b.Price * b.Volume
	o.Priced += b.Volume
	o.learnSide(b)
	if o.Status = PartlyFilled; o.Filled >= o.Volume {
		o.Status = Filled
	}
}

func (o *Order) bust(b *record.TradeExecuted) {
	o.Busted += b.Volume
	o.BustedCost += b.Price * b.Volume
	o.learnSide(b)
	if !o.Done() && o.Filled >= o.Volume { // the order's end was trimmed
		o.Status = Canceled
	}
}

func (o *Order) learnSide(b *record.TradeExecuted) {
	if o.Side == 0 { // the records with the side were trimmed
		o.Side, o.Offset = b.TakerSide, b.TakerOffset
		if b.MakerOrderID == o.ID {
			o.Side, o.Offset = b.TakerSide.Opposite(), b.MakerOffset
		}
	}
}

// rename gives the order the client order id of a request that changed it.
func (o *Order) rename(name names.Name) {
	if name.Number != o.Name.Number && name.Number != 0 {
		o.Name = name
	}
}

// Among yields an order's records before a sequence number, if all are among some consecutive records.
func Among(rs []record.Record, id, before uint64, yield func(*record.Record)) bool {
	if len(rs) == 0 || before <= rs[0].Seq || before > rs[len(rs)-1].Seq+1 {
		return false
	}
	rs = rs[:before-rs[0].Seq]
	for first := len(rs) - 1; first > 0; first-- {
		if rs[first].Type != record.TypeOrderInsert || rs[first].OrderInsert().OrderID != id {
			continue
		}
		for i := first - 1; i < len(rs); i++ { // the record before may hold the name
			if rs[i].HasID(record.ID{Kind: record.OrderID, Value: id}) {
				yield(&rs[i])
			}
		}
		return true
	}
	return false
}
