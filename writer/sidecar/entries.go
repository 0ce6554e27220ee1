package sidecar

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/countinghouse/countinghouse/internal/calls/wire"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/decimal"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer"
)

// add converts the events of a transaction. The writer checks the result.
func (r *room) add(events []*pb.Event) error {
	switch {
	case len(events) == 0:
		return errors.New("the field events is empty: check its name, or skip the number")
	case len(events) > writer.EntriesMax:
		return fmt.Errorf("%d events: a transaction has at most %d", len(events), writer.EntriesMax)
	}
	p := parser{room: r}
	for i, e := range events {
		r.entries = append(r.entries, p.entry(e))
		if p.err != nil {
			return fmt.Errorf("event %d: %w", i, p.err)
		}
	}
	return nil
}

// pairOf converts a listing. The writer checks the result.
func pairOf(l *pb.Listing) (writer.Pair, error) {
	p := parser{room: new(room)}
	pair := writer.Pair{Instrument: l.Instrument, Tick: p.stated("tick", l.Tick), Base: l.Base, Quote: l.Quote, Lot: p.stated("lot", l.Lot), Fields: p.fields(l.Fields)}
	return pair, p.err
}

// parser keeps its first error.
type parser struct {
	*room
	err error
}

func (p *parser) trade(e *pb.Event, t *pb.Trade) *tradeEntry {
	out := tradeEntry{
		Instrument: e.Instrument, ID: t.TradeId, Price: p.required("price", t.Price), Volume: t.Volume, Quantity: p.stated("quantity", t.Quantity), TakerSide: enum[record.Side](t.TakerSide),
		MakerOrderID: t.MakerOrderId, MakerAccount: t.MakerAccount, MakerOffset: enum[record.Offset](t.MakerOffset),
		TakerOrderID: t.TakerOrderId, TakerAccount: t.TakerAccount, TakerOffset: enum[record.Offset](t.TakerOffset),
		MakerFeeAsset: t.MakerFeeAsset, MakerOrderText: t.MakerOrderText, MakerAccountText: t.MakerAccountText, IDText: t.TradeText,
		TakerFeeAsset: t.TakerFeeAsset, TakerOrderText: t.TakerOrderText, TakerAccountText: t.TakerAccountText, Data: p.data.String(e.Data), Fields: p.fields(e.Fields),
		NoTaker: t.NoTaker, TakerSideUnknown: t.TakerSideUnknown,
	}
	out.MakerFee, out.TakerFee = p.amount("maker_fee", t.MakerFee), p.amount("taker_fee", t.TakerFee)
	return p.trades.Put(out)
}

func (p *parser) order(e *pb.Event, o *pb.Order) *orderEntry {
	needsPrice := o.Volume != 0 && cmp.Or(enum[record.Kind](o.Kind), record.Limit).Priced()
	return p.orders.Put(orderEntry{
		Instrument: e.Instrument, ID: o.OrderId, ClientOrderID: o.ClientOrderId, Account: o.Account, Price: p.price(o.Price, needsPrice), Volume: o.Volume,
		Side: enum[record.Side](o.Side), Offset: enum[record.Offset](o.Offset), Kind: enum[record.Kind](o.Kind), TimeInForce: enum[record.TimeInForce](o.TimeInForce),
		Quantity: p.stated("quantity", o.Quantity), Display: o.Display, DisplayQuantity: p.stated("display_quantity", o.DisplayQuantity),
		Trigger: enum[record.Trigger](o.Trigger), TriggerPrice: p.stated("trigger_price", o.TriggerPrice), ValidUntil: p.date("valid_until", o.ValidUntil),
		IDText: o.OrderText, ClientOrderText: o.ClientOrderText, AccountText: o.AccountText, Data: p.data.String(e.Data), Fields: p.fields(e.Fields),
	})
}

func (p *parser) rejection(e *pb.Event, j *pb.Rejection) *rejectionEntry {
	return p.rejections.Put(rejectionEntry{
		Instrument: e.Instrument, Request: j.Request, Cause: j.Cause, OrderID: j.OrderId, ClientOrderID: j.ClientOrderId, Account: j.Account,
		Price: p.stated("price", j.Price), TriggerPrice: p.stated("trigger_price", j.TriggerPrice), Quantity: p.stated("quantity", j.Quantity), Volume: j.Volume,
		Side: enum[record.Side](j.Side), Offset: enum[record.Offset](j.Offset), Kind: enum[record.Kind](j.Kind), TimeInForce: enum[record.TimeInForce](j.TimeInForce),
		OrderText: j.OrderText, ClientOrderText: j.ClientOrderText, AccountText: j.AccountText, Data: p.data.String(e.Data), Fields: p.fields(e.Fields),
	})
}

// fields packs a map, unless it is beyond the bounds.
func (p *parser) fields(fields map[string]string) record.OwnFields {
	if len(fields) == 0 {
		return ""
	}
	if len(fields) > record.OwnFieldsMax {
		p.err = cmp.Or(p.err, fmt.Errorf("fields: too many keys: use at most %d", record.OwnFieldsMax))
		return ""
	}
	size := 0
	p.keys, p.packed = wire.SortedKeys(p.keys[:0], fields), p.packed[:0]
	for _, key := range p.keys {
		value := fields[key]
		size += len(key) + len(value)
		if size <= record.OwnFieldsBytesMax {
			p.packed = record.AppendOwnField(p.packed, key, value)
		}
	}
	if size > record.OwnFieldsBytesMax {
		p.err = cmp.Or(p.err, fmt.Errorf("fields: keys and values have %d bytes: use at most %d", size, record.OwnFieldsBytesMax))
	}
	return record.OwnFields(p.data.String(p.packed))
}

func (p *parser) transfer(e *pb.Event, t *pb.Transfer) *depositEntry {
	out := depositEntry{Account: t.Account, Asset: t.Asset, Reference: t.Reference, AccountText: t.AccountText, ReferenceText: t.ReferenceText, Data: p.data.String(e.Data), Fields: p.fields(e.Fields)}
	if out.Amount = p.amount("amount", t.Amount); t.Amount == "" {
		p.required("amount", t.Amount)
	}
	return p.transfers.Put(out)
}

// plain returns a decimal without an exponent.
func (p *parser) plain(text string) string {
	var buffer [64]byte
	expanded, hasExponent := decimal.AppendExpanded(buffer[:0], text)
	if !hasExponent {
		return text
	}
	return p.data.String(expanded)
}

func (p *parser) adjustment(e *pb.Event, a *pb.Adjustment) *adjustmentEntry {
	out := adjustmentEntry{
		Account: a.Account, Asset: a.Asset, Reason: a.Reason, Instrument: e.Instrument, Reference: a.Reference,
		AccountText: a.AccountText, ReferenceText: a.ReferenceText, Data: p.data.String(e.Data), Fields: p.fields(e.Fields),
	}
	out.Amount = p.amount("amount", a.Amount)
	if a.Amount == "" {
		p.required("amount", a.Amount)
	}
	return p.adjustments.Put(out)
}

// amount reads an optional amount of an asset.
func (p *parser) amount(field, text string) writer.Decimal {
	if text == "" {
		return writer.Decimal{}
	}
	d, err := decimal.ParseAmount(p.plain(text))
	if err != nil {
		p.err = cmp.Or(p.err, fmt.Errorf("%s: %w", field, err))
	}
	return d
}

func (p *parser) entry(e *pb.Event) entry {
	if t := e.GetTrade(); t != nil {
		return p.trade(e, t)
	}
	if t := e.GetBust(); t != nil {
		return (*bustEntry)(p.trade(e, t))
	}
	if o := e.GetOrder(); o != nil {
		return p.order(e, o)
	}
	if o := e.GetTrigger(); o != nil {
		return (*triggerEntry)(p.order(e, o))
	}
	if a := e.GetAmend(); a != nil {
		return p.amends.Put(amendEntry{
			Instrument: e.Instrument, OrderID: a.OrderId, ClientOrderID: a.ClientOrderId, Account: a.Account, Price: p.price(a.Price, a.Volume != 0), Volume: a.Volume,
			Side: enum[record.Side](a.Side), Offset: enum[record.Offset](a.Offset), OldPrice: p.stated("old_price", a.OldPrice), OldVolume: a.OldVolume, KeptPriority: a.KeptPriority,
			Quantity: p.stated("quantity", a.Quantity), OldQuantity: p.stated("old_quantity", a.OldQuantity),
			OrderText: a.OrderText, ClientOrderText: a.ClientOrderText, AccountText: a.AccountText, Data: p.data.String(e.Data), Fields: p.fields(e.Fields),
		})
	}
	if c := e.GetCancel(); c != nil {
		return p.cancels.Put(cancelEntry{
			Instrument: e.Instrument, OrderID: c.OrderId, ClientOrderID: c.ClientOrderId, Account: c.Account, Price: p.stated("price", c.Price), Volume: c.Volume,
			Quantity: p.stated("quantity", c.Quantity), Side: enum[record.Side](c.Side), Offset: enum[record.Offset](c.Offset), Reason: enum[record.CancelReason](c.Reason),
			OrderText: c.OrderText, ClientOrderText: c.ClientOrderText, AccountText: c.AccountText, Data: p.data.String(e.Data), Fields: p.fields(e.Fields),
		})
	}
	if s := e.GetTradingState(); s != nil {
		return p.states.Put(writer.TradingState{
			Instrument: e.Instrument, Halted: s.Halted, Phase: max(enum[record.Phase](s.Phase), 1) - 1, IsContinuous: s.Phase == pb.Phase_PHASE_CONTINUOUS, PhaseEnds: s.PhaseEnds,
			LastTradingDay: p.date("last_trading_day", s.LastTradingDay), Data: p.data.String(e.Data), Fields: p.fields(e.Fields),
		})
	}
	if u := e.GetAccountUpdate(); u != nil {
		return p.updates.Put(accountUpdateEntry{
			Instrument: e.Instrument, Account: u.Account, Balance: p.stated("balance", u.Balance), Frozen: p.stated("frozen", u.Frozen), Margin: p.stated("margin", u.Margin),
			Long: u.Long, Short: u.Short, LongIsZero: u.LongIsZero, ShortIsZero: u.ShortIsZero,
			Realised: p.stated("realised", u.Realised), Fees: p.stated("fees", u.Fees), AccountText: u.AccountText, Data: p.data.String(e.Data), Fields: p.fields(e.Fields),
		})
	}
	if s := e.GetSettlement(); s != nil {
		return p.settlements.Put(settlementEntry{Instrument: e.Instrument, Day: p.date("day", s.Day), Price: p.required("price", s.Price), Final: s.Final, Data: p.data.String(e.Data), Fields: p.fields(e.Fields)})
	}
	if e.GetDelisting() != nil {
		if len(e.Data) > 0 {
			p.err = errors.New("delisting takes no data")
		}
		return p.delistings.Put(writer.Delisting{Instrument: e.Instrument, Fields: p.fields(e.Fields)})
	}
	return p.accountEntry(e)
}

// accountEntry is entry for the events that need no instrument.
func (p *parser) accountEntry(e *pb.Event) entry {
	if t := e.GetDeposit(); t != nil {
		return p.transfer(e, t)
	}
	if t := e.GetWithdrawal(); t != nil {
		return (*withdrawalEntry)(p.transfer(e, t))
	}
	if a := e.GetAdjustment(); a != nil {
		return p.adjustment(e, a)
	}
	if b := e.GetBalance(); b != nil {
		out := balanceEntry{Account: b.Account, Asset: b.Asset, AccountText: b.AccountText, Data: p.data.String(e.Data), Fields: p.fields(e.Fields)}
		out.Total, out.Locked = p.amount("total", b.Total), p.amount("locked", b.Locked)
		return p.balances.Put(out)
	}
	if j := e.GetRejection(); j != nil {
		return p.rejection(e, j)
	}
	if o := e.GetOther(); o != nil {
		return p.others.Put(writer.Other{
			Kind: o.Kind, Instrument: e.Instrument, Account: o.Account, OrderID: o.OrderId, AccountText: o.AccountText, OrderText: o.OrderText,
			Data: p.data.String(e.Data), Fields: p.fields(e.Fields),
		})
	}
	switch a := e.GetAccountOpened(); {
	case a == nil:
		p.err = errors.New("it has no body: set trade, bust, order, trigger, amend, cancel, rejection, account_update, account_opened, deposit, withdrawal, " +
			"balance, adjustment, trading_state, settlement, delisting or other")
	case len(e.Data) > 0:
		p.err = errors.New("account_opened takes no data")
	default:
		return p.accounts.Put(writer.Account{ID: a.Account, IDText: a.AccountText, Participant: a.Participant, Fields: p.fields(e.Fields)})
	}
	return nil
}

func (p *parser) required(field, text string) writer.Decimal {
	d, err := decimal.Parse(p.plain(text))
	if err != nil {
		p.err = cmp.Or(p.err, fmt.Errorf("%s: %w", field, err))
	}
	return d
}

// stated returns the zero value for a number that was left out.
func (p *parser) stated(field, text string) writer.Decimal {
	if text == "" {
		return writer.Decimal{}
	}
	return p.required(field, text)
}

func (p *parser) price(text string, isRequired bool) writer.Decimal {
	if isRequired {
		return p.required("price", text)
	}
	return p.stated("price", text)
}

func (p *parser) date(field string, yyyymmdd uint64) uint32 {
	if yyyymmdd > math.MaxUint32 {
		p.err = cmp.Or(p.err, fmt.Errorf("%s %d: use a date as yyyymmdd, such as 20261218", field, yyyymmdd))
	}
	return uint32(yyyymmdd)
}

// enum narrows a value. One that does not fit stays unknown, instead of wrapping around to a known one.
func enum[To ~uint8, From ~int32](v From) To { return To(min(uint32(v), math.MaxUint8)) }
