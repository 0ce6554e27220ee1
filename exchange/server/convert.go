package server

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/countinghouse/countinghouse/exchange/core"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
)

// reject is a fault in a request, found before the router saw it. The router may find one that takes precedence.
type reject struct {
	why     risk.Reason
	message string // names the field
}

func malformed(format string, args ...any) *reject {
	return &reject{risk.Malformed, fmt.Sprintf(format, args...)}
}

// termsOf returns the cached terms of a listed instrument. The caller may use only the
// tick, which never changes.
func (s *Server) termsOf(name string) (record.Symbol, *order.Instrument, *reject) {
	sym, err := s.symbolOf(name)
	if err != nil {
		return record.Symbol{}, nil, &reject{risk.UnknownInstrument, fmt.Sprintf("instrument: %v", err)}
	}
	if terms := s.listed(sym); terms != nil {
		return sym, terms, nil
	}
	return sym, nil, s.notListed(name)
}

// listed is termsOf for a symbol, nil if it is not listed.
func (s *Server) listed(sym record.Symbol) *order.Instrument {
	t := s.x.Load()
	if known, ok := t.terms.Load(sym); ok {
		return known.(*order.Instrument)
	}
	view, ok := t.backend.Router().Instrument(sym)
	if !ok {
		return nil
	}
	if !sym.Derived() || view.Terms.LongName != "" { // a standby may be about to read the name
		t.terms.Store(sym, &view.Terms)
	}
	return &view.Terms
}

// tickOf returns terms in which only the tick is meaningful, even for a delisted instrument.
// It returns nil if the instrument was never listed or the exchange has stopped.
func (s *Server) tickOf(sym record.Symbol) *order.Instrument {
	if terms := s.listed(sym); terms != nil {
		return terms
	}
	if former, ok := s.x.Router().FormerTick(sym); ok {
		return &former
	}
	return nil
}

// decimalOf writes a price in ticks as a decimal, and nothing if the tick is nil.
func decimalOf(tick *order.Instrument, price int64) string {
	if tick == nil {
		return ""
	}
	return tick.FormatPrice(price)
}

// notListed returns why an instrument was not found: it is unknown, or the exchange is
// closed.
func (s *Server) notListed(name string) *reject {
	if s.closed() {
		return &reject{risk.Unavailable, risk.Unavailable.Message()}
	}
	return &reject{risk.UnknownInstrument, fmt.Sprintf("instrument: %q is not listed", name)}
}

// closed reports whether the exchange has ended.
func (s *Server) closed() bool { return !s.x.Router().Running() }

// ticks returns a request's price in ticks, from decimal or inTicks; 0 if neither is set. field is decimal's name.
func ticks(t *order.Instrument, field, decimal string, inTicks int64) (int64, *reject) {
	if decimal == "" {
		return inTicks, nil
	}
	if inTicks != 0 {
		return 0, malformed("%s, %s_ticks: both are set; set one", field, field)
	}
	price, err := t.ParsePrice(decimal)
	switch {
	case errors.Is(err, order.ErrOffTick):
		return 0, &reject{risk.OffTick, err.Error()}
	case err != nil:
		return 0, malformed("%v", err)
	}
	return price, nil
}

// clientID returns the numeric client order id of a request that gives a number or a text. name is the text, if that
// must be recorded.
func clientID(number uint64, text string) (id uint64, name string, bad *reject) {
	if text == "" {
		return number, "", nil
	}
	id, hashed := clientid.Of(text)
	switch {
	case number != 0 && number != id:
		return number, "", malformed("client_order_id, client_order_text: both are set; set one")
	case len(text) > record.OrderNameMax:
		return id, "", malformed("client_order_text: has %d bytes; use up to %d", len(text), record.OrderNameMax)
	case strings.ContainsFunc(text, unicode.IsControl):
		return id, "", malformed("client_order_text: %q; leave control characters out", text)
	case !hashed:
		return id, "", nil
	}
	return id, strings.Clone(text), nil // a resting order must not keep a block of wire.Texts alive
}

// newOrder converts r as far as possible, and returns what is wrong with it. The caller must still submit the order to
// the router, unless it is malformed.
func (s *Server) newOrder(r *pb.SubmitRequest) (*core.NewOrder, *reject) {
	n := new(core.NewOrder)
	return n, s.fillOrder(n, r)
}

func (s *Server) fillOrder(n *core.NewOrder, r *pb.SubmitRequest) *reject {
	sym, terms, unknown := s.termsOf(r.Instrument)
	*n = core.NewOrder{Instrument: sym, Account: r.Account, Volume: r.Volume, Resend: r.Resend, SentAfter: r.SentAfterGlobalSeq, CancelOwn: r.CancelOwn, ValidUntil: r.ValidUntil, Display: r.Display}
	var unnamed *reject
	if n.ClientOrderID, n.Name, unnamed = clientID(r.ClientOrderId, r.ClientOrderText); unnamed != nil {
		return unnamed
	}
	if bad := form(n, r, terms != nil && terms.Spot()); bad != nil {
		return bad
	}
	switch priced := r.Price != "" || r.PriceTicks != 0; {
	case !n.Kind.Priced() && priced:
		return malformed("price: a %s order has none; leave price and price_ticks unset", n.Kind)
	case n.Kind.Priced() && !priced:
		return malformed("price: missing; a limit order needs price or price_ticks")
	case unknown != nil:
		return unknown
	}
	var bad *reject
	if n.Price, bad = ticks(terms, "price", r.Price, r.PriceTicks); bad == nil && n.Trigger != 0 {
		n.TriggerPrice, bad = ticks(terms, "trigger_price", r.TriggerPrice, r.TriggerPriceTicks)
	}
	if bad != nil {
		n.PriceFault = bad.why
	}
	return bad
}

// trigger returns a stop order's trigger, or 0 for other orders.
func trigger(r *pb.SubmitRequest) (record.Trigger, *reject) {
	switch priced := r.TriggerPrice != "" || r.TriggerPriceTicks != 0; {
	case r.Trigger < 0 || r.Trigger > pb.Trigger_TRIGGER_FALL:
		return 0, malformed("trigger: %s; use TRIGGER_RISE or TRIGGER_FALL, or leave it out", r.Trigger)
	case !priced && r.Trigger != 0:
		return 0, malformed("trigger_price: missing; an order with a trigger needs trigger_price or trigger_price_ticks")
	case !priced:
		return 0, nil
	case r.Trigger != 0:
		return record.Trigger(r.Trigger), nil
	case r.Side == pb.Side_SIDE_BUY:
		return record.Rise, nil
	}
	return record.Fall, nil
}

// form sets side, offset, kind, time in force and trigger of n. The protocol has the same
// numbers as package record, but may leave out the kind of a limit order, and the offset in a spot
// instrument.
func form(n *core.NewOrder, r *pb.SubmitRequest, spot bool) *reject {
	n.Kind = cmp.Or(record.Kind(r.Kind), record.Limit)
	offsetMin := pb.Offset_OFFSET_OPEN
	if spot {
		offsetMin = 0
	}
	switch {
	case r.Side != pb.Side_SIDE_BUY && r.Side != pb.Side_SIDE_SELL:
		return malformed("side: %s; use SIDE_BUY or SIDE_SELL", r.Side)
	case r.Offset < offsetMin || pb.Offset_name[int32(r.Offset)] == "":
		return malformed("offset: %s; use %s", r.Offset, choices(pb.Offset_name))
	case pb.Kind_name[int32(r.Kind)] == "":
		return malformed("kind: %s; use %s", r.Kind, choices(pb.Kind_name))
	case r.TimeInForce < 0 || r.TimeInForce > pb.TimeInForce_TIME_IN_FORCE_GTD:
		return malformed("time_in_force: %s; use TIME_IN_FORCE_GFD, TIME_IN_FORCE_IOC, TIME_IN_FORCE_FOK, TIME_IN_FORCE_GTC or TIME_IN_FORCE_GTD", r.TimeInForce)
	case !n.Kind.Takes() && r.TimeInForce != 0 && !record.TimeInForce(r.TimeInForce).Rests():
		return malformed("time_in_force: a %s order only rests; use TIME_IN_FORCE_GFD or leave it out", n.Kind)
	case !n.Kind.Rests() && r.TimeInForce != 0 && record.TimeInForce(r.TimeInForce).Rests() && r.TriggerPrice == "" && r.TriggerPriceTicks == 0:
		return malformed("time_in_force: a %s order cannot rest; use TIME_IN_FORCE_IOC or TIME_IN_FORCE_FOK", n.Kind)
	case !order.LastDayFits(record.TimeInForce(r.TimeInForce), r.ValidUntil, 0):
		return malformed("valid_until: %d; an order with TIME_IN_FORCE_GTD needs its last trading day as yyyymmdd, others have none", r.ValidUntil)
	}
	n.Side, n.Offset, n.TimeInForce = record.Side(r.Side), record.Offset(r.Offset), record.TimeInForce(r.TimeInForce)
	var bad *reject
	n.Trigger, bad = trigger(r)
	if bad == nil && n.Offset.Reduces() {
		bad = reducer(n, spot)
	}
	if bad == nil && r.Display != 0 {
		return iceberg(r, n.Kind)
	}
	return bad
}

// choices lists the values of an enumeration from 1 on, as "A, B or C".
func choices(names map[int32]string) string {
	var all []string
	for v := int32(1); names[v] != ""; v++ {
		all = append(all, names[v])
	}
	return strings.Join(all[:len(all)-1], ", ") + " or " + all[len(all)-1]
}

// reducer validates a reduce-only order. One that closes a whole position gets the lot with which it waits.
func reducer(n *core.NewOrder, spot bool) *reject {
	switch {
	case spot && !n.FitsSpot():
		return malformed("offset: in a spot instrument, only a sale of a given volume can be reduce-only")
	case n.Offset != record.ClosePosition:
	case n.Trigger == 0 || n.Kind.Rests():
		return malformed("offset: OFFSET_CLOSE_POSITION needs KIND_MARKET and a trigger price; use OFFSET_REDUCE for other orders")
	case n.Volume != 0:
		return malformed("volume: %d; an order with OFFSET_CLOSE_POSITION takes the whole position; leave it out", n.Volume)
	default:
		n.Volume = 1
	}
	return nil
}

// iceberg validates an order's display size.
func iceberg(r *pb.SubmitRequest, kind record.Kind) *reject {
	switch {
	case !kind.Rests() || !record.TimeInForce(r.TimeInForce).Rests():
		return malformed("display: %d; only a limit order that can rest shows a part of its lots at a time; leave it out", r.Display)
	case !order.DisplayFits(record.GFD, r.Display, r.Volume):
		return malformed("display: %d; use 1 to %d, or leave it out to show all lots", r.Display, min(r.Volume, record.DisplayMax))
	}
	return nil
}

// amendOrder is newOrder for an amend.
func (s *Server) amendOrder(r *pb.AmendRequest) (*core.AmendOrder, *reject) {
	sym, terms, bad := s.termsOf(r.Instrument)
	a := &core.AmendOrder{Instrument: sym, Account: r.Account, OrderID: r.OrderId, Volume: r.Volume, Resend: r.Resend, SentAfter: r.SentAfterGlobalSeq}
	var unnamed *reject
	if a.ClientOrderID, a.Name, unnamed = clientID(r.ClientOrderId, r.ClientOrderText); unnamed != nil {
		return a, unnamed
	}
	if bad != nil {
		return a, bad
	}
	if a.Price, bad = ticks(terms, "price", r.Price, r.PriceTicks); bad != nil {
		a.PriceFault = bad.why
	}
	a.ToZero = r.Price != "" && a.Price == 0
	return a, bad
}

// response converts the result of a request for an instrument. If it was refused for the reason in
// bad, the message of bad is used.
func (s *Server) response(instrument string, res *core.Result, bad *reject) *pb.OrderResponse {
	return s.fillResponse(new(pb.OrderResponse), instrument, res, bad)
}

func (s *Server) fillResponse(out *pb.OrderResponse, instrument string, res *core.Result, bad *reject) *pb.OrderResponse {
	*out = pb.OrderResponse{
		OrderId: res.OrderID, ClientOrderId: res.ClientOrderID, State: pb.OrderState(res.Status) + pb.OrderState_ORDER_STATE_REJECTED,
		Filled: res.Filled, Remaining: res.Remaining, Seq: res.Seq, GlobalSeq: res.GlobalSeq, Fees: res.Fees,
	}
	if res.Filled > 0 {
		if sym, err := s.symbolOf(instrument); err == nil {
			if tick := s.tickOf(sym); tick != nil {
				out.AveragePrice = tick.FormatAverage(res.Turnover, res.Filled)
			}
		}
		out.FeesDecimal = s.money().FormatMoney(res.Fees)
	}
	if res.Reason != risk.OK {
		out.RejectReason, out.Message = res.Reason.String(), res.Reason.Message()
		if bad != nil && bad.why == res.Reason {
			out.Message = bad.message
		}
		out.Message += s.rejectionDetail(instrument, res)
	}
	return out
}

// rejectionDetail returns the numbers behind a rejection, such as ": 141,148.80 needed, 12,000.00 available" or ": 3529.4 to
// 4313.4", or "".
func (s *Server) rejectionDetail(instrument string, res *core.Result) string {
	switch res.Reason {
	case risk.OutsideLimits:
		return s.limits(instrument)
	case risk.WrongPhase:
		return s.phase(instrument)
	case risk.BadVolume:
		if _, terms, _ := s.termsOf(instrument); terms != nil {
			return fmt.Sprintf(": 1 to %d", terms.MaxOrderVolume)
		}
	}
	if res.Needed == 0 {
		return ""
	}
	if of := s.lacking(instrument, res.Reason); of != nil {
		return fmt.Sprintf(": %s %s needed, %s available", grouped(of.Format(res.Needed)), of.Name, grouped(of.Format(res.Available)))
	}
	format := func(lots int64) string { return fmt.Sprint(lots) }
	if res.Reason == risk.InsufficientFunds || res.Reason == risk.OrderValue || res.Reason == risk.CreditLimit {
		money := s.money()
		format = func(amount int64) string { return grouped(money.FormatMoney(amount)) }
	}
	return fmt.Sprintf(": %s needed, %s available", format(res.Needed), format(res.Available))
}

// lacking returns the base or quote asset that a rejected order lacked, or nil if the instrument has no assets.
func (s *Server) lacking(instrument string, why risk.Reason) *order.Asset {
	_, terms, _ := s.termsOf(instrument)
	switch {
	case terms == nil || !terms.Paired():
	case why == risk.InsufficientPosition:
		return &terms.Base
	case why != risk.InsufficientFunds:
	case terms.InCurrency():
		money := s.money()
		name, _ := record.MakeSymbol(money.Currency)
		return &order.Asset{Name: name, Decimals: uint8(money.Decimals)}
	default:
		return &terms.Quote
	}
	return nil
}

// limits formats an instrument's daily price limits.
func (s *Server) limits(instrument string) string {
	sym, err := s.symbolOf(instrument)
	if err != nil {
		return ""
	}
	view, listed := s.x.Router().Instrument(sym) // the cached terms may have the limits of another day
	if !listed {
		return ""
	}
	return fmt.Sprintf(": %s to %s", view.Terms.FormatPrice(view.Terms.LowerLimit), view.Terms.FormatPrice(view.Terms.UpperLimit))
}

// phase formats an instrument's current phase and the next one.
func (s *Server) phase(instrument string) string {
	sym, err := s.symbolOf(instrument)
	if err != nil {
		return ""
	}
	view, _ := s.x.Router().Instrument(sym)
	text := ": the phase is " + view.Phase.Now.String()
	if p := view.Phase; p.Ends != 0 {
		text += fmt.Sprintf(", and %s begins at %s", p.Next, time.Unix(0, p.Ends).UTC().Format(time.RFC3339))
	}
	return text
}

// money returns the instrument set, for its currency.
func (s *Server) money() *order.Set { return &s.x.Load().money }

// grouped puts a comma before every three digits of a decimal's whole part.
func grouped(decimal string) string {
	whole, _, _ := strings.Cut(decimal, ".")
	for i := len(whole) - 3; i > 0 && whole[i-1] != '-'; i -= 3 {
		decimal = decimal[:i] + "," + decimal[i:]
	}
	return decimal
}
