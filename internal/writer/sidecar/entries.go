package sidecar

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/countinghouse/countinghouse/internal/writer"
	"github.com/countinghouse/countinghouse/internal/writer/decimal"
	"github.com/countinghouse/countinghouse/record"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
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
	pair := writer.Pair{Instrument: l.Instrument, Tick: p.required("tick", l.Tick), Base: l.Base, Quote: l.Quote}
	if l.Lot != "" {
		pair.Lot = p.required("lot", l.Lot)
	}
	return pair, p.err
}

// parser keeps its first error.
type parser struct {
	*room
	err error
}

func (p *parser) trade(e *pb.Event, t *pb.Trade) *tradeEntry {
	out := tradeEntry{
		Instrument: e.Instrument, ID: t.TradeId, Price: p.required("price", t.Price), Volume: t.Volume, TakerSide: enum[record.Side](t.TakerSide),
		MakerOrderID: t.MakerOrderId, MakerAccount: t.MakerAccount, MakerOffset: enum[record.Offset](t.MakerOffset),
		TakerOrderID: t.TakerOrderId, TakerAccount: t.TakerAccount, TakerOffset: enum[record.Offset](t.TakerOffset),
		MakerFeeAsset: t.MakerFeeAsset, MakerOrderText: t.MakerOrderText, MakerAccountText: t.MakerAccountText, IDText: t.TradeText,
		TakerFeeAsset: t.TakerFeeAsset, TakerOrderText: t.TakerOrderText, TakerAccountText: t.TakerAccountText, Data: p.data.String(e.Data),
	}
	out.MakerFee, out.WideMakerFee = p.wide(t.MakerFee)
	out.TakerFee, out.WideTakerFee = p.wide(t.TakerFee)
	return p.trades.Put(out)
}

func (p *parser) transfer(e *pb.Event, t *pb.Transfer) *depositEntry {
	out := depositEntry{Account: t.Account, Asset: t.Asset, Reference: t.Reference, AccountText: t.AccountText, ReferenceText: t.ReferenceText, Data: p.data.String(e.Data)}
	if out.Amount, out.WideAmount = p.wide(t.Amount); t.Amount == "" {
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
		AccountText: a.AccountText, ReferenceText: a.ReferenceText, Data: p.data.String(e.Data),
	}
	out.Amount, out.WideAmount = p.wide(a.Amount)
	if a.Amount == "" {
		p.required("amount", a.Amount)
	}
	return p.adjustments.Put(out)
}

// wide reads an optional amount of an asset. It leaves to the writer a text that is no Decimal.
func (p *parser) wide(text string) (writer.Decimal, string) {
	text = p.plain(text)
	digits, err := decimal.Split(cmp.Or(text, "0"))
	d, fits := digits.Decimal()
	if err != nil || !fits {
		return writer.Decimal{}, text
	}
	return d, ""
}

func (p *parser) entry(e *pb.Event) entry {
	if t := e.GetTrade(); t != nil {
		return p.trade(e, t)
	}
	if t := e.GetBust(); t != nil {
		return (*bustEntry)(p.trade(e, t))
	}
	if o := e.GetOrder(); o != nil {
		price := p.required
		if !cmp.Or(enum[record.Kind](o.Kind), record.Limit).Priced() {
			price = p.optional
		}
		return p.orders.Put(orderEntry{
			Instrument: e.Instrument, ID: o.OrderId, ClientOrderID: o.ClientOrderId, Account: o.Account, Price: price("price", o.Price), Volume: o.Volume,
			Side: enum[record.Side](o.Side), Offset: enum[record.Offset](o.Offset), Kind: enum[record.Kind](o.Kind), TimeInForce: enum[record.TimeInForce](o.TimeInForce),
			IDText: o.OrderText, ClientOrderText: o.ClientOrderText, AccountText: o.AccountText, Data: p.data.String(e.Data),
		})
	}
	if a := e.GetAmend(); a != nil {
		return p.amends.Put(amendEntry{
			Instrument: e.Instrument, OrderID: a.OrderId, ClientOrderID: a.ClientOrderId, Account: a.Account, Price: p.required("price", a.Price), Volume: a.Volume,
			Side: enum[record.Side](a.Side), Offset: enum[record.Offset](a.Offset), OldPrice: p.optional("old_price", a.OldPrice), OldVolume: a.OldVolume, KeptPriority: a.KeptPriority,
			OrderText: a.OrderText, ClientOrderText: a.ClientOrderText, AccountText: a.AccountText, Data: p.data.String(e.Data),
		})
	}
	if c := e.GetCancel(); c != nil {
		return p.cancels.Put(cancelEntry{
			Instrument: e.Instrument, OrderID: c.OrderId, ClientOrderID: c.ClientOrderId, Account: c.Account, Price: p.optional("price", c.Price), Volume: c.Volume,
			Side: enum[record.Side](c.Side), Offset: enum[record.Offset](c.Offset), Reason: enum[record.CancelReason](c.Reason),
			OrderText: c.OrderText, ClientOrderText: c.ClientOrderText, AccountText: c.AccountText, Data: p.data.String(e.Data),
		})
	}
	if u := e.GetAccountUpdate(); u != nil {
		return p.updates.Put(accountUpdateEntry{
			Instrument: e.Instrument, Account: u.Account, Balance: p.optional("balance", u.Balance), Frozen: p.optional("frozen", u.Frozen), Margin: p.optional("margin", u.Margin),
			Long: u.Long, Short: u.Short, Realised: p.optional("realised", u.Realised), Fees: p.optional("fees", u.Fees), AccountText: u.AccountText, Data: p.data.String(e.Data),
		})
	}
	if s := e.GetSettlement(); s != nil {
		if s.Day > math.MaxUint32 {
			p.err = fmt.Errorf("day %d: use a date as yyyymmdd, such as 20261218", s.Day)
		}
		return p.settlements.Put(settlementEntry{Instrument: e.Instrument, Day: uint32(s.Day), Price: p.required("price", s.Price), Final: s.Final, Data: p.data.String(e.Data)})
	}
	if e.GetDelisting() != nil {
		if len(e.Data) > 0 {
			p.err = errors.New("delisting takes no data")
		}
		return p.delistings.Put(writer.Delisting{Instrument: e.Instrument})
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
		out := balanceEntry{Account: b.Account, Asset: b.Asset, AccountText: b.AccountText, Data: p.data.String(e.Data)}
		out.Total, out.WideTotal = p.wide(b.Total)
		out.Locked, out.WideLocked = p.wide(b.Locked)
		return p.balances.Put(out)
	}
	switch a := e.GetAccountOpened(); {
	case a == nil:
		p.err = errors.New("it has no body: set trade, bust, order, amend, cancel, account_update, account_opened, deposit, withdrawal, balance, adjustment, settlement or delisting")
	case len(e.Data) > 0:
		p.err = errors.New("account_opened takes no data")
	case a.Account == 0 && a.AccountText != "":
		return p.accounts.Put(writer.Account{ID: record.TextID(a.AccountText), Participant: a.Participant})
	default:
		return p.accounts.Put(writer.Account{ID: a.Account, Participant: a.Participant})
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

func (p *parser) optional(field, text string) writer.Decimal {
	return p.required(field, cmp.Or(text, "0"))
}

// enum narrows a value. One that does not fit stays unknown, instead of wrapping around to a known one.
func enum[To ~uint8, From ~int32](v From) To { return To(min(uint32(v), math.MaxUint8)) }
