package sidecar

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	ch "github.com/countinghouse/countinghouse"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// entriesOf converts events. The writer checks the result.
func entriesOf(events []*pb.Event) ([]ch.Entry, error) {
	switch {
	case len(events) == 0:
		return nil, errors.New("the field events is empty: check its name, or skip the number")
	case len(events) > ch.EntriesMax:
		return nil, fmt.Errorf("%d events: a transaction has at most %d", len(events), ch.EntriesMax)
	}
	entries := make([]ch.Entry, len(events))
	for i, e := range events {
		var p parser
		if entries[i] = p.entry(e); p.err != nil {
			return nil, fmt.Errorf("event %d: %w", i, p.err)
		}
	}
	return entries, nil
}

// parser keeps its first error.
type parser struct{ err error }

func (p *parser) entry(e *pb.Event) ch.Entry {
	if t := e.GetTrade(); t != nil {
		return ch.Trade{
			Instrument: e.Instrument, ID: t.TradeId, Price: p.required("price", t.Price), Volume: t.Volume, TakerSide: enum[ch.Side](t.TakerSide),
			MakerOrderID: t.MakerOrderId, MakerAccount: t.MakerAccount, MakerFee: p.optional("maker_fee", t.MakerFee), MakerOffset: enum[ch.Offset](t.MakerOffset),
			TakerOrderID: t.TakerOrderId, TakerAccount: t.TakerAccount, TakerFee: p.optional("taker_fee", t.TakerFee), TakerOffset: enum[ch.Offset](t.TakerOffset),
		}
	}
	if o := e.GetOrder(); o != nil {
		price := p.required
		if !cmp.Or(enum[ch.Kind](o.Kind), ch.Limit).Priced() {
			price = p.optional
		}
		return ch.Order{
			Instrument: e.Instrument, ID: o.OrderId, ClientOrderID: o.ClientOrderId, Account: o.Account, Price: price("price", o.Price), Volume: o.Volume,
			Side: enum[ch.Side](o.Side), Offset: enum[ch.Offset](o.Offset), Kind: enum[ch.Kind](o.Kind), TimeInForce: enum[ch.TimeInForce](o.TimeInForce),
		}
	}
	if a := e.GetAmend(); a != nil {
		return ch.Amend{
			Instrument: e.Instrument, OrderID: a.OrderId, ClientOrderID: a.ClientOrderId, Account: a.Account, Price: p.required("price", a.Price), Volume: a.Volume,
			Side: enum[ch.Side](a.Side), Offset: enum[ch.Offset](a.Offset), OldPrice: p.optional("old_price", a.OldPrice), OldVolume: a.OldVolume, KeptPriority: a.KeptPriority,
		}
	}
	if c := e.GetCancel(); c != nil {
		return ch.Cancel{
			Instrument: e.Instrument, OrderID: c.OrderId, ClientOrderID: c.ClientOrderId, Account: c.Account, Price: p.optional("price", c.Price), Volume: c.Volume,
			Side: enum[ch.Side](c.Side), Offset: enum[ch.Offset](c.Offset), Reason: enum[ch.CancelReason](c.Reason),
		}
	}
	if u := e.GetAccountUpdate(); u != nil {
		return ch.AccountUpdate{
			Instrument: e.Instrument, Account: u.Account, Balance: p.optional("balance", u.Balance), Frozen: p.optional("frozen", u.Frozen), Margin: p.optional("margin", u.Margin),
			Long: u.Long, Short: u.Short, Realised: p.optional("realised", u.Realised), Fees: p.optional("fees", u.Fees),
		}
	}
	if a := e.GetAccountOpened(); a != nil {
		return ch.Account{ID: a.Account, Participant: a.Participant}
	}
	p.err = errors.New("it has no body: set trade, order, amend, cancel, account_update or account_opened")
	return nil
}

func (p *parser) required(field, text string) ch.Decimal {
	d, err := ch.ParseDecimal(text)
	if err != nil {
		p.err = cmp.Or(p.err, fmt.Errorf("%s: %w", field, err))
	}
	return cmp.Or(d, ch.Decimal{Scale: 1}) // the writer takes Decimal{} for a missing price
}

func (p *parser) optional(field, text string) ch.Decimal { return p.required(field, cmp.Or(text, "0")) }

// enum narrows a value. One that does not fit stays unknown, instead of wrapping around to a known one.
func enum[To ~uint8, From ~int32](v From) To { return To(min(uint32(v), math.MaxUint8)) }
