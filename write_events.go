package countinghouse

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"strings"
	"unicode/utf8"

	"github.com/countinghouse/countinghouse/internal/calls/wire"
	"github.com/countinghouse/countinghouse/record"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// eventsOf turns entries into the events of sidecar.proto. It refuses only what those cannot express; the sidecar checks the rest.
func eventsOf(entries []Entry) ([]*pb.Event, error) {
	switch {
	case len(entries) == 0:
		return nil, errors.New("it has no entries: add one, or skip the number")
	case len(entries) > EntriesMax:
		return nil, fmt.Errorf("%d entries: a transaction has at most %d", len(entries), EntriesMax)
	}
	var m eventMaker
	events := make([]*pb.Event, len(entries))
	for i, entry := range entries {
		events[i] = m.event(entry)
		if events[i] == nil {
			m.refuse(errors.New("it is nil, or of an unknown type"))
		}
		if m.err != nil {
			return nil, fmt.Errorf("entry %d: %w", i, m.err)
		}
	}
	return events, nil
}

// eventMaker keeps its first error. It copies all texts, because an event that pointed into an entry would move the entries of
// every Writer to the heap. Its methods return nil for a nil entry.
type eventMaker struct {
	texts wire.Texts
	err   error
}

func (m *eventMaker) refuse(err error) { m.err = cmp.Or(m.err, err) }

func (m *eventMaker) event(entry Entry) *pb.Event {
	switch v := entry.(type) {
	case Trade:
		return m.trade(&v)
	case *Trade:
		return m.trade(v)
	case Bust:
		return asBust(m.trade((*Trade)(&v)))
	case *Bust:
		return asBust(m.trade((*Trade)(v)))
	case Order:
		return m.order(&v)
	case *Order:
		return m.order(v)
	case Triggered:
		return asTrigger(m.order((*Order)(&v)))
	case *Triggered:
		return asTrigger(m.order((*Order)(v)))
	case Cancel:
		return m.cancel(&v)
	case *Cancel:
		return m.cancel(v)
	case Amend:
		return m.amend(&v)
	case *Amend:
		return m.amend(v)
	case Rejection:
		return m.rejection(&v)
	case *Rejection:
		return m.rejection(v)
	case AccountUpdate:
		return m.accountUpdate(&v)
	case *AccountUpdate:
		return m.accountUpdate(v)
	case Account:
		return m.account(&v)
	case *Account:
		return m.account(v)
	case Deposit:
		return m.deposit(&v)
	case *Deposit:
		return m.deposit(v)
	case Withdrawal:
		return asWithdrawal(m.deposit((*Deposit)(&v)))
	case *Withdrawal:
		return asWithdrawal(m.deposit((*Deposit)(v)))
	case Balance:
		return m.balance(&v)
	case *Balance:
		return m.balance(v)
	case Adjustment:
		return m.adjustment(&v)
	case *Adjustment:
		return m.adjustment(v)
	case TradingState:
		return m.tradingState(&v)
	case *TradingState:
		return m.tradingState(v)
	case Settlement:
		return m.settlement(&v)
	case *Settlement:
		return m.settlement(v)
	case Delisting:
		return m.delisting(&v)
	case *Delisting:
		return m.delisting(v)
	case Other:
		return m.other(&v)
	case *Other:
		return m.other(v)
	}
	return nil
}

func asBust(e *pb.Event) *pb.Event {
	if e != nil {
		e.Body = &pb.Event_Bust{Bust: e.GetTrade()}
	}
	return e
}

func asTrigger(e *pb.Event) *pb.Event {
	if e != nil {
		e.Body = &pb.Event_Trigger{Trigger: e.GetOrder()}
	}
	return e
}

func asWithdrawal(e *pb.Event) *pb.Event {
	if e != nil {
		e.Body = &pb.Event_Withdrawal{Withdrawal: e.GetDeposit()}
	}
	return e
}

func (m *eventMaker) text(text string) string {
	if !utf8.ValidString(text) {
		m.refuse(fmt.Errorf("the text %.40q is not UTF-8", strings.Clone(text)))
	}
	return m.texts.String([]byte(text))
}

// number leaves out the zero value.
func (m *eventMaker) number(d Decimal) string {
	if d == (Decimal{}) {
		return ""
	}
	var room [48]byte
	return m.texts.String(d.appendTo(room[:0]))
}

// head returns an event without a body.
func (m *eventMaker) head(instrument, data string, fields Fields) *pb.Event {
	e := &pb.Event{Instrument: m.text(instrument), Data: []byte(data)}
	if fields == "" {
		return e
	}
	copied := Fields(strings.Clone(string(fields)))
	if err := copied.Check(); err != nil {
		m.refuse(fmt.Errorf("Fields: %w", err))
	}
	e.Fields = maps.Collect(copied.All())
	return e
}

func (m *eventMaker) trade(t *Trade) *pb.Event {
	if t == nil {
		return nil
	}
	e := m.head(t.Instrument, t.Data, t.Fields)
	e.Body = &pb.Event_Trade{Trade: &pb.Trade{
		TradeId: t.ID, TradeText: m.text(t.IDText), Price: m.number(t.Price), Volume: t.Volume, Quantity: m.number(t.Quantity),
		TakerSide: pb.Side(t.TakerSide), NoTaker: t.NoTaker, TakerSideUnknown: t.TakerSideUnknown,
		MakerOrderId: t.MakerOrderID, MakerOrderText: m.text(t.MakerOrderText), MakerAccount: t.MakerAccount, MakerAccountText: m.text(t.MakerAccountText),
		TakerOrderId: t.TakerOrderID, TakerOrderText: m.text(t.TakerOrderText), TakerAccount: t.TakerAccount, TakerAccountText: m.text(t.TakerAccountText),
		MakerOffset: pb.Offset(t.MakerOffset), MakerFee: m.number(t.MakerFee), MakerFeeAsset: m.text(t.MakerFeeAsset),
		TakerOffset: pb.Offset(t.TakerOffset), TakerFee: m.number(t.TakerFee), TakerFeeAsset: m.text(t.TakerFeeAsset),
	}}
	return e
}

func (m *eventMaker) order(o *Order) *pb.Event {
	if o == nil {
		return nil
	}
	e := m.head(o.Instrument, o.Data, o.Fields)
	e.Body = &pb.Event_Order{Order: &pb.Order{
		OrderId: o.ID, OrderText: m.text(o.IDText), ClientOrderId: o.ClientOrderID, ClientOrderText: m.text(o.ClientOrderText),
		Account: o.Account, AccountText: m.text(o.AccountText), Price: m.number(o.Price), Volume: o.Volume, Quantity: m.number(o.Quantity),
		Side: pb.Side(o.Side), Offset: pb.Offset(o.Offset), Kind: pb.Kind(o.Kind), TimeInForce: pb.TimeInForce(o.TimeInForce), ValidUntil: uint64(o.ValidUntil),
		Trigger: pb.Trigger(o.Trigger), TriggerPrice: m.number(o.TriggerPrice), Display: o.Display, DisplayQuantity: m.number(o.DisplayQuantity),
	}}
	return e
}

func (m *eventMaker) cancel(c *Cancel) *pb.Event {
	if c == nil {
		return nil
	}
	e := m.head(c.Instrument, c.Data, c.Fields)
	e.Body = &pb.Event_Cancel{Cancel: &pb.Cancel{
		OrderId: c.OrderID, OrderText: m.text(c.OrderText), ClientOrderId: c.ClientOrderID, ClientOrderText: m.text(c.ClientOrderText),
		Account: c.Account, AccountText: m.text(c.AccountText), Price: m.number(c.Price), Volume: c.Volume, Quantity: m.number(c.Quantity),
		Side: pb.Side(c.Side), Offset: pb.Offset(c.Offset), Reason: pb.CancelReason(c.Reason),
	}}
	return e
}

func (m *eventMaker) amend(a *Amend) *pb.Event {
	if a == nil {
		return nil
	}
	e := m.head(a.Instrument, a.Data, a.Fields)
	e.Body = &pb.Event_Amend{Amend: &pb.Amend{
		OrderId: a.OrderID, OrderText: m.text(a.OrderText), ClientOrderId: a.ClientOrderID, ClientOrderText: m.text(a.ClientOrderText),
		Account: a.Account, AccountText: m.text(a.AccountText), Price: m.number(a.Price), Volume: a.Volume, Quantity: m.number(a.Quantity),
		OldPrice: m.number(a.OldPrice), OldVolume: a.OldVolume, OldQuantity: m.number(a.OldQuantity),
		Side: pb.Side(a.Side), Offset: pb.Offset(a.Offset), KeptPriority: a.KeptPriority,
	}}
	return e
}

func (m *eventMaker) rejection(j *Rejection) *pb.Event {
	if j == nil {
		return nil
	}
	e := m.head(j.Instrument, j.Data, j.Fields)
	e.Body = &pb.Event_Rejection{Rejection: &pb.Rejection{
		Request: m.text(j.Request), Cause: m.text(j.Cause),
		OrderId: j.OrderID, OrderText: m.text(j.OrderText), ClientOrderId: j.ClientOrderID, ClientOrderText: m.text(j.ClientOrderText),
		Account: j.Account, AccountText: m.text(j.AccountText), Price: m.number(j.Price), Volume: j.Volume, Quantity: m.number(j.Quantity),
		Side: pb.Side(j.Side), Offset: pb.Offset(j.Offset), Kind: pb.Kind(j.Kind), TimeInForce: pb.TimeInForce(j.TimeInForce), TriggerPrice: m.number(j.TriggerPrice),
	}}
	return e
}

func (m *eventMaker) accountUpdate(u *AccountUpdate) *pb.Event {
	if u == nil {
		return nil
	}
	e := m.head(u.Instrument, u.Data, u.Fields)
	e.Body = &pb.Event_AccountUpdate{AccountUpdate: &pb.AccountUpdate{
		Account: u.Account, AccountText: m.text(u.AccountText), Balance: m.number(u.Balance), Frozen: m.number(u.Frozen), Margin: m.number(u.Margin),
		Realised: m.number(u.Realised), Fees: m.number(u.Fees), Long: u.Long, Short: u.Short, LongIsZero: u.LongIsZero, ShortIsZero: u.ShortIsZero,
	}}
	return e
}

func (m *eventMaker) account(a *Account) *pb.Event {
	if a == nil {
		return nil
	}
	e := m.head("", "", a.Fields)
	e.Body = &pb.Event_AccountOpened{AccountOpened: &pb.AccountOpened{Account: a.ID, AccountText: m.text(a.IDText), Participant: m.text(a.Participant)}}
	return e
}

func (m *eventMaker) deposit(d *Deposit) *pb.Event {
	if d == nil {
		return nil
	}
	e := m.head("", d.Data, d.Fields)
	e.Body = &pb.Event_Deposit{Deposit: &pb.Transfer{
		Account: d.Account, AccountText: m.text(d.AccountText), Asset: m.text(d.Asset), Amount: m.number(d.Amount), Reference: d.Reference, ReferenceText: m.text(d.ReferenceText),
	}}
	return e
}

func (m *eventMaker) balance(b *Balance) *pb.Event {
	if b == nil {
		return nil
	}
	e := m.head("", b.Data, b.Fields)
	e.Body = &pb.Event_Balance{Balance: &pb.Balance{
		Account: b.Account, AccountText: m.text(b.AccountText), Asset: m.text(b.Asset), Total: m.number(b.Total), Locked: m.number(b.Locked),
	}}
	return e
}

func (m *eventMaker) adjustment(a *Adjustment) *pb.Event {
	if a == nil {
		return nil
	}
	e := m.head(a.Instrument, a.Data, a.Fields)
	e.Body = &pb.Event_Adjustment{Adjustment: &pb.Adjustment{
		Account: a.Account, AccountText: m.text(a.AccountText), Asset: m.text(a.Asset), Amount: m.number(a.Amount), Reason: m.text(a.Reason),
		Reference: a.Reference, ReferenceText: m.text(a.ReferenceText),
	}}
	return e
}

func (m *eventMaker) tradingState(s *TradingState) *pb.Event {
	if s == nil {
		return nil
	}
	phase := pb.Phase(s.Phase) + 1
	switch isZero := s.Phase == record.Continuous; {
	case isZero && !s.IsContinuous:
		phase = pb.Phase_PHASE_UNSPECIFIED
	case !isZero && s.IsContinuous:
		m.refuse(fmt.Errorf("Phase %s is also said to be continuous", s.Phase))
	}
	e := m.head(s.Instrument, s.Data, s.Fields)
	e.Body = &pb.Event_TradingState{TradingState: &pb.TradingState{Halted: s.Halted, Phase: phase, PhaseEnds: s.PhaseEnds, LastTradingDay: uint64(s.LastTradingDay)}}
	return e
}

func (m *eventMaker) settlement(s *Settlement) *pb.Event {
	if s == nil {
		return nil
	}
	e := m.head(s.Instrument, s.Data, s.Fields)
	e.Body = &pb.Event_Settlement{Settlement: &pb.Settlement{Day: uint64(s.Day), Price: m.number(s.Price), Final: s.Final}}
	return e
}

func (m *eventMaker) delisting(d *Delisting) *pb.Event {
	if d == nil {
		return nil
	}
	e := m.head(d.Instrument, "", d.Fields)
	e.Body = &pb.Event_Delisting{Delisting: new(pb.Delisting)}
	return e
}

func (m *eventMaker) other(o *Other) *pb.Event {
	if o == nil {
		return nil
	}
	e := m.head(o.Instrument, o.Data, o.Fields)
	e.Body = &pb.Event_Other{Other: &pb.Other{
		Kind: m.text(o.Kind), Account: o.Account, AccountText: m.text(o.AccountText), OrderId: o.OrderID, OrderText: m.text(o.OrderText),
	}}
	return e
}
