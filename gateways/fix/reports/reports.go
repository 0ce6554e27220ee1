// Package reports tracks orders through their records and builds execution reports. The same records always give the
// same reports.
package reports

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fix/session"
	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/terms"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/gateways/internal/orders"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/gateways/names"
	"github.com/countinghouse/countinghouse/record"
)

// Values of OrdStatus. ExecType shares some of them.
const (
	New          = orders.New
	PartlyFilled = orders.PartlyFilled
	Filled       = orders.Filled
	Canceled     = orders.Canceled
	Ending       = "6" // pending cancel: the order is done, and its last record is in flight
	Rejected     = "8"
	Expired      = orders.Expired // by its time in force, or because the trading day has ended
)

// Further values of ExecType.
const (
	Replaced = "5"
	Restated = "D" // the exchange changed the order unasked
	Traded   = "F"
	Untraded = "H" // trade cancel
	Asked    = "I" // the response to a status request
)

// Order is what the records say of an order.
type Order orders.Order

// Done reports whether nothing can happen to the order any more.
func (o *Order) Done() bool { return (*orders.Order)(o).Done() }

// OrdStatus returns the status that messages show.
func (o *Order) OrdStatus() string { return (*orders.Order)(o).Shown() }

// Resting converts an entry of the list of live orders. The list has no fill prices.
func Resting(l *pb.LiveOrder, account uint64, in *listed.Instrument) *Order {
	return (*Order)(orders.Resting(l, account, in))
}

// Execution is what an ExecutionReport says beside the order's state.
type Execution struct {
	Kind          string     // ExecType
	ID            string     // ExecID
	Before        names.Name // the previous client order id, if the request changed it
	Trade         uint64
	Price, Volume int64 // of the trade
	Fee           int64
	Maker         bool
	Restated      string // ExecRestatementReason of an unsolicited change
	Text          string
	Void          bool   // a history cut has voided it, or it retracts such an execution
	Retracts      string // the ExecID of the void or busted execution
	More          bool   // the same record makes another report for the account
}

// Values of ExecRestatementReason.
const (
	byRenewal  = "1" // a GTC or GTD order is renewed
	byExchange = "8" // the exchange cancelled the order
	bySize     = "5" // partial decline of OrderQty
	byOther    = "99"
)

// Apply applies a record to the order, and returns what to report, or nil. name is the client order id in the record.
func (o *Order) Apply(r *record.Record, name names.Name) *Execution {
	before := o.Name
	(*orders.Order)(o).Apply(r, name)
	renamed := o.Name != before
	if !renamed {
		before = names.Name{}
	}
	instrument := r.Instrument.String()
	if r.Instrument.Derived() {
		instrument = o.In.Name
	}
	e := &Execution{ID: instrument + "-" + strconv.FormatUint(r.Seq, 10)}
	switch r.Type {
	case record.TypeOrderInsert:
		e.Kind = New
	case record.TypeOrderTriggered:
		b := r.OrderInsert()
		e.Kind, e.Restated = Restated, byRenewal
		if b.Trigger != 0 {
			e.Restated, e.Text = byOther, "triggered: the last price has reached StopPx (99)"
		}
	case record.TypeOrderAmend:
		b := r.OrderAmend()
		e.Kind = Replaced
		if !renamed { // not a client's replace, which has its own ClOrdID
			e.Kind, e.Restated = Restated, byOther
			if b.Volume < b.OldVolume && b.Price == b.OldPrice {
				e.Restated = bySize
			}
		}
		e.Before = before
	case record.TypeOrderCancel:
		b := r.OrderCancel()
		if b.Reason == record.CancelCarried {
			return nil // it lives on, and is reported when it comes back
		}
		e.Before = before
		switch b.Reason {
		case record.CancelByUser, record.CancelIOC, record.CancelFOK, record.CancelEndOfDay:
		case record.CancelOwn:
			e.Restated, e.Text = byExchange, "it stood in the way of an order of the same account"
		case record.CancelByOperator:
			e.Restated, e.Text = byExchange, "an operator of the exchange has cancelled it"
		case record.CancelStopped:
			e.Restated, e.Text = byExchange, "the account or its participant was stopped"
		case record.CancelReduceOnly:
			e.Restated, e.Text = byExchange, "reduce-only: no position is left for it to reduce"
		case record.CancelCountdown:
			e.Restated, e.Text = byExchange, "countdown: a client of the account has disconnected, or has not renewed its countdown"
		default:
			e.Restated, e.Text = byExchange, b.Reason.String()+": it was refused when "+o.entry()
		}
		e.Kind = o.Status
	case record.TypeTradeExecuted, record.TypeTradeBusted:
		b := r.TradeExecuted()
		e.Kind, e.Trade, e.Price, e.Volume = Traded, b.TradeID, b.Price, b.Volume
		if e.Maker = b.MakerOrderID == o.ID; e.Maker {
			e.ID, e.Fee = e.ID+"-m", b.MakerFee
		} else {
			e.ID, e.Fee = e.ID+"-t", b.TakerFee
		}
		if r.Type == record.TypeTradeBusted {
			e.Kind, e.Text = Untraded, "an operator of the exchange has busted the trade: its fee is refunded, and its lots do not return to the book"
		}
	}
	return e
}

// Refer makes a trade cancel name the report of its trade. basis is the record before the bust, or nil if that is
// unknown. Other executions stay as they are, and e may be nil.
func (e *Execution) Refer(basis *record.Record) {
	if e == nil || e.Kind != Untraded || basis == nil || basis.Type != record.TypeBustBasis {
		return
	}
	side := "t"
	if e.Maker {
		side = "m"
	}
	instrument := e.ID[:strings.LastIndexByte(strings.TrimSuffix(e.ID, "-"+side), '-')]
	e.Retracts = fmt.Sprintf("%s-%d-%s", instrument, basis.BustBasis().TradeSeq, side)
}

// Retract undoes an execution that a history cut has voided. before and after are the order's states around it. It returns
// the state that holds again, and what to report.
func Retract(before, after Order, void Execution, cut *record.HistoryCut) (*Order, *Execution) {
	o := &before
	e := &Execution{Kind: Restated, Restated: byOther}
	switch void.Kind {
	case New:
		o, e.Kind, e.Restated = &after, Canceled, byExchange
		o.Status = Canceled
	case Traded:
		e, void.Kind = &void, Untraded
	case Untraded:
		e, void.Kind = &void, Traded
	}
	if after.Name.Number != o.Name.Number {
		e.Before = after.Name
	}
	e.ID, e.Retracts, e.Void = void.ID+"-void", void.ID, true
	e.Text = "the report in ExecRefID (19) is void: earlier records were lost with the machine of an exchange"
	o.Seq, o.Last = cut.Seq, cut.Time
	return o, e
}

// Precede infers an order's state before its first stored record, when there is no other source. Call it with each
// record from that one on, until it returns true. If the records run out first, the order was filled.
func (o *Order) Precede(r *record.Record) (known bool) {
	switch r.Type {
	case record.TypeTradeExecuted:
		o.Volume += r.TradeExecuted().Volume
		return false
	case record.TypeOrderAmend:
		b := r.OrderAmend()
		o.Side, o.Offset, o.Volume = b.Side, b.Offset, o.Volume+b.OldVolume
	case record.TypeOrderCancel:
		b := r.OrderCancel()
		o.Side, o.Offset, o.Volume = b.Side, b.Offset, o.Volume+b.Volume
	case record.TypeOrderTriggered:
		b := r.OrderInsert()
		o.Side, o.Offset, o.Volume = b.Side, b.Offset, o.Volume+b.Volume
	}
	return r.Type != record.TypeOrderNamed && r.Type != record.TypeTradeBusted
}

// text returns a report's Text.
func (o *Order) text(e *Execution) string {
	var parts []string
	if e.Text != "" {
		parts = append(parts, e.Text)
	}
	if o.Ahead {
		parts = append(parts, "the gateway is late: reports of how it came to this follow")
	}
	return strings.Join(parts, "; ")
}

// LacksFills reports whether some of the order's fills, or their prices, may be unknown.
func (o *Order) LacksFills() bool { return o.Owed || o.Cut || o.Priced != o.Filled }

// Message returns the type and the body of the message that tells of an execution. An ExecutionReport must have AvgPx and CumQty.
// If those are unknown, a BusinessMessageReject says the rest.
func (o *Order) Message(e *Execution) (kind string, b wire.Body) {
	if !o.LacksFills() {
		return "8", o.Report(e)
	}
	known := fmt.Sprintf("OrderID (37) %d, Account (1) %d, ExecID (17) %s, ExecType (150) %s, OrdStatus (39) %s, Side (54) %d, LeavesQty (151) %d",
		o.ID, o.Account, e.ID, e.Kind, o.OrdStatus(), o.Side, o.left())
	if name := o.Name.String(); name != "" {
		known += ", ClOrdID (11) " + name
	}
	if e.Trade != 0 {
		known += fmt.Sprintf(", LastQty (32) %d, LastPx (31) %s", e.Volume, o.In.Ticks.FormatPrice(e.Price))
	}
	why := "were trimmed, and no server of the lake answers"
	if o.Owed {
		why = "are in a shard that does not answer"
	}
	b.Add(tags.RefMsgType, "8")
	b.Add(tags.BusinessRejectRefID, o.In.Name)
	b.Int(tags.BusinessReject, 0)
	b.Add(tags.Text, "a report is left out, because its order's earlier records "+why+": "+known)
	return "j", b
}

// left returns the lots that may still trade.
func (o *Order) left() int64 {
	if o.Done() {
		return 0
	}
	return o.Volume - o.Filled
}

// entry describes the moment at which an existing order entered the book.
func (o *Order) entry() string {
	if o.Trigger != 0 {
		return "the last price reached StopPx (99)"
	}
	return "it was checked again, for a settlement, an auction, a bust or a change of charges"
}

// Report writes an ExecutionReport. REQUIRES: !LacksFills.
func (o *Order) Report(e *Execution) wire.Body {
	b := make(wire.Body, 0, 320)
	b.Int(tags.OrderID, int64(o.ID))
	b.Add(tags.ClOrdID, o.Name.String())
	b.Add(tags.OrigClOrdID, e.Before.String())
	b.Add(tags.ExecID, e.ID)
	b.Add(tags.ExecRefID, e.Retracts)
	b.Add(tags.ExecType, e.Kind)
	b.Add(tags.OrdStatus, o.OrdStatus())
	b.Int(tags.Account, int64(o.Account))
	b.Add(tags.Symbol, o.In.Name)
	b.Int(tags.Side, int64(o.Side))
	b.Int(tags.OrderQty, o.Volume)
	if o.Display > 0 {
		b.Int(tags.MaxFloor, min(o.Display, o.Volume)) // a replace may have left fewer lots
	}
	if o.Kind != 0 { // otherwise it was trimmed, like the price
		b.Add(tags.OrdType, terms.OrdType(o.Kind, o.Side, o.Trigger))
	}
	if o.Kind.Priced() {
		b.Add(tags.Price, o.In.Ticks.FormatPrice(o.Price))
	}
	if o.Trigger != 0 {
		b.Add(tags.StopPx, o.In.Ticks.FormatPrice(o.Stop))
	}
	b.Add(tags.TimeInForce, terms.TimeInForce(o.Force))
	if o.Force == record.GTD {
		b.Int(tags.ExpireDate, int64(o.Until))
	}
	switch { // the field is for new orders only
	case o.Status != New:
	case o.Trigger != 0:
		b.Add(tags.WorkingIndicator, "N")
	case e.Kind == Restated:
		b.Add(tags.WorkingIndicator, "Y")
	}
	b.Add(tags.RestatementReason, e.Restated)
	// With the standard dictionary, QuickFIX/Go rejects a message with two instructions. That must not cost it a fill.
	if all := terms.Instructions(o.Kind, o.Offset); len(all) == 1 || e.Kind == New || e.Kind == Replaced || e.Kind == Asked {
		b.Add(tags.ExecInst, all)
	}
	b.Int(tags.LeavesQty, o.left())
	b.Int(tags.CumQty, (*orders.Order)(o).Traded())
	if cost, lots := (*orders.Order)(o).Paid(); lots > 0 {
		b.Add(tags.AvgPx, o.In.Ticks.FormatAverage(cost, lots))
	} else {
		b.Add(tags.AvgPx, "0")
	}
	if o.Last != 0 {
		b.Add(tags.TransactTime, session.Time(time.Unix(0, o.Last)))
	}
	if e.Trade != 0 {
		e.write(&b, o.In)
	}
	b.Add(tags.PositionEffect, terms.PositionEffect(o.Offset))
	text := o.text(e)
	if o.Forced {
		text = "forced close: " + cmp.Or(text, "an operator of the exchange has placed the order, and only an operator can cancel it")
	}
	b.Add(tags.Text, text)
	return b
}

// write adds the trade to an ExecutionReport.
func (e *Execution) write(b *wire.Body, in *listed.Instrument) {
	b.Int(tags.SecondaryExecID, int64(e.Trade))
	b.Int(tags.LastQty, e.Volume)
	b.Add(tags.LastPx, in.Ticks.FormatPrice(e.Price))
	b.Add(tags.Commission, in.Money.FormatMoney(e.Fee))
	b.Add(tags.CommType, "3") // an amount of money
	b.Add(tags.CommCurrency, in.Currency)
	if e.Maker {
		b.Add(tags.LastLiquidityInd, "1")
	} else {
		b.Add(tags.LastLiquidityInd, "2")
	}
}

// Capture writes a TradeCaptureReport for a trade of the order, without its first fields.
func (o *Order) Capture(e *Execution) wire.Body {
	var b wire.Body
	at := time.Unix(0, o.Last).UTC()
	b.Add(tags.TradeReportID, e.ID)
	b.Add(tags.ExecID, e.ID)
	b.Int(tags.SecondaryExecID, int64(e.Trade))
	b.Add(tags.PreviouslyReported, "N")
	b.Add(tags.Symbol, o.In.Name)
	b.Int(tags.LastQty, e.Volume)
	b.Add(tags.LastPx, o.In.Ticks.FormatPrice(e.Price))
	b.Add(tags.TradeDate, at.Format("20060102"))
	b.Add(tags.TransactTime, session.Time(at))
	b.Int(tags.NoSides, 1)
	b.Int(tags.Side, int64(o.Side))
	b.Int(tags.OrderID, int64(o.ID))
	b.Add(tags.ClOrdID, o.Name.String())
	b.Int(tags.Account, int64(o.Account))
	b.Add(tags.Commission, o.In.Money.FormatMoney(e.Fee))
	b.Add(tags.CommType, "3")
	b.Add(tags.CommCurrency, o.In.Currency)
	return b
}
