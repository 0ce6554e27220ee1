package countinghouse

import (
	"cmp"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/calls/wire"
)

// Event is one result of a request.
type Event struct {
	// Type is "trade", "bust", "order", "trigger", "amend", "cancel", "rejection", "account_update", "deposit", "withdrawal", "balance",
	// "adjustment", "trading_state", "settlement", "other", or another type of feed.proto.
	Type       string
	GlobalSeq  uint64
	Time       time.Time
	Instrument string // empty if the event concerns none

	// For the types above, the field of that name is set.
	Trade         *Trade         `json:",omitempty"`
	Bust          *Trade         `json:",omitempty"` // the trade that is undone
	Order         *Order         `json:",omitempty"`
	Amend         *Amend         `json:",omitempty"`
	Cancel        *Cancel        `json:",omitempty"`
	AccountUpdate *AccountUpdate `json:",omitempty"`
	Deposit       *Deposit       `json:",omitempty"`
	Withdrawal    *Withdrawal    `json:",omitempty"`
	Balance       *Balance       `json:",omitempty"`
	Adjustment    *Adjustment    `json:",omitempty"`
	Settlement    *Settlement    `json:",omitempty"`
	Delisting     *Delisting     `json:",omitempty"` // for a "trading_state" that delists
	Trigger       *Order         `json:",omitempty"`
	Rejection     *Rejection     `json:",omitempty"`
	TradingState  *TradingState  `json:",omitempty"` // unless it delists
	Other         *Other         `json:",omitempty"`

	// Detail is always set. It also has the rarer fields and types, such as margins and listings.
	Detail *feedpb.Event
}

func transactionOf(in *feedpb.Transaction, d *decimalReader) (Transaction, error) {
	t := Transaction{Position: in.Position, Events: []Event{}, Act: in.Act, Sequence: in.Sequence, Cluster: in.GetCluster(), Absent: in.Absent.GetClusters()}
	if len(in.Events) > 0 {
		t.Events = d.events.Make(len(in.Events))
	}
	for i, e := range in.Events {
		t.Events[i].read(e, d)
	}
	return t, d.err
}

// decimalReader reads the decimals of a message, and keeps the first error. An unset field is zero.
type decimalReader struct {
	err       error
	takesWide bool

	// Callers keep what they get, so these are never reused.
	events wire.Slab[Event]
	trades wire.Slab[Trade]
}

// wide reads an amount of an asset. It returns the text instead if a Decimal cannot hold it.
func (r *decimalReader) wide(text string) (Decimal, string) {
	d, err := ParseDecimal(cmp.Or(text, "0"))
	if err == nil {
		return d.plain(), ""
	}
	if !r.takesWide {
		r.err = cmp.Or(r.err, fmt.Errorf("countinghouse: follow: %w: set WideAmounts, and read the fields whose names begin with Wide", err))
	}
	return Decimal{}, text
}

func (r *decimalReader) read(text string) Decimal { return r.price(text).plain() }

// price reads a number that a Writer must take as stated, even if it is 0.
func (r *decimalReader) price(text string) Decimal {
	d, err := ParseDecimal(cmp.Or(text, "0"))
	r.err = cmp.Or(r.err, err)
	return d
}

// stated reads a number that may have been left out.
func (r *decimalReader) stated(text string) Decimal {
	if text == "" {
		return Decimal{}
	}
	return r.price(text)
}

// optionalPrice reads a price that an event with a volume states as 0 if it has none.
func (r *decimalReader) optionalPrice(in *feedpb.Event, text string) Decimal {
	if in.AsSent {
		return r.stated(text)
	}
	return r.read(text)
}

func (r *decimalReader) order(in *feedpb.Event, b *feedpb.Order) *Order {
	if b == nil {
		return nil
	}
	o := &Order{
		Instrument: in.Instrument, ID: b.OrderId, ClientOrderID: b.ClientOrderId, Account: b.Account, Price: r.optionalPrice(in, b.Price), Volume: b.Volume,
		Side: Side(b.Side), Offset: Offset(b.Offset), Kind: Kind(b.Kind), TimeInForce: TimeInForce(b.TimeInForce),
		IDText: b.OrderText, ClientOrderText: b.ClientOrderText, AccountText: b.AccountText, Data: string(in.Data), Fields: FieldsOf(in.Fields),
		Quantity: r.stated(b.Quantity), Trigger: Trigger(b.Trigger), TriggerPrice: r.stated(b.TriggerPrice), ValidUntil: b.ValidUntil,
		Display: b.Display, DisplayQuantity: r.stated(b.DisplayQuantity),
	}
	if o.Kind.Priced() {
		o.Price = r.stated(b.Price)
	}
	return o
}

func (r *decimalReader) rejection(in *feedpb.Event, b *feedpb.Rejection) *Rejection {
	if b == nil {
		return nil
	}
	j := &Rejection{
		Instrument: in.Instrument, Request: b.Request, Cause: b.Cause, OrderID: b.OrderId, ClientOrderID: b.ClientOrderId, Account: b.Account,
		Quantity: r.stated(b.Quantity), Volume: b.Volume, Side: Side(b.Side), Offset: Offset(b.Offset), Kind: Kind(b.Kind), TimeInForce: TimeInForce(b.TimeInForce),
		OrderText: b.OrderText, ClientOrderText: b.ClientOrderText, AccountText: b.AccountText, Data: string(in.Data), Fields: FieldsOf(in.Fields),
	}
	j.Price, _ = ParseDecimal(b.Price) // a trader may have sent the exchange no number; Detail has the text
	j.TriggerPrice, _ = ParseDecimal(b.TriggerPrice)
	return j
}

func (r *decimalReader) transfer(in *feedpb.Event, b *feedpb.Transfer) *Deposit {
	if b == nil {
		return nil
	}
	t := &Deposit{Account: b.Account, Asset: b.Asset, Reference: b.Reference, AccountText: b.AccountText, ReferenceText: b.ReferenceText, Data: string(in.Data), Fields: FieldsOf(in.Fields)}
	t.Amount, t.WideAmount = r.wide(b.Amount)
	return t
}

func (r *decimalReader) trade(in *feedpb.Event, b *feedpb.Trade) *Trade {
	if b == nil {
		return nil
	}
	t := r.trades.New()
	t.Instrument, t.ID, t.IDText, t.Data = in.Instrument, b.TradeId, b.TradeText, string(in.Data)
	t.Price, t.Volume, t.TakerSide = r.price(b.Price), b.Volume, Side(b.TakerSide)
	t.MakerOrderID, t.MakerAccount, t.MakerOffset = b.MakerOrderId, b.MakerAccount, Offset(b.MakerOffset)
	t.TakerOrderID, t.TakerAccount, t.TakerOffset = b.TakerOrderId, b.TakerAccount, Offset(b.TakerOffset)
	t.MakerFeeAsset, t.MakerOrderText, t.MakerAccountText = b.MakerFeeAsset, b.MakerOrderText, b.MakerAccountText
	t.TakerFeeAsset, t.TakerOrderText, t.TakerAccountText = b.TakerFeeAsset, b.TakerOrderText, b.TakerAccountText
	t.Fields = FieldsOf(in.Fields)
	if in.AsSent {
		t.Quantity = r.stated(b.Quantity)
	}
	t.MakerFee, t.WideMakerFee = r.wide(b.MakerFee)
	t.TakerFee, t.WideTakerFee = r.wide(b.TakerFee)
	return t
}

// read fills a zero event in place. Assigning a whole struct would cost a write barrier for each of its pointers.
func (e *Event) read(in *feedpb.Event, d *decimalReader) {
	e.Type, e.GlobalSeq, e.Time, e.Instrument, e.Detail = in.Type, in.GlobalSeq, time.Unix(0, in.Time), in.Instrument, in
	e.Trade = d.trade(in, in.GetTrade())
	if e.Trade != nil {
		return
	}
	e.Bust = d.trade(in, in.GetBust())
	e.Deposit, e.Withdrawal = d.transfer(in, in.GetDeposit()), (*Withdrawal)(d.transfer(in, in.GetWithdrawal()))
	e.Order, e.Trigger, e.Rejection = d.order(in, in.GetOrder()), d.order(in, in.GetTrigger()), d.rejection(in, in.GetRejection())
	if b := in.GetAmend(); b != nil {
		e.Amend = &Amend{
			Instrument: in.Instrument, OrderID: b.OrderId, ClientOrderID: b.ClientOrderId, Account: b.Account, Price: d.stated(b.Price), Volume: b.Volume,
			Quantity: d.stated(b.Quantity), OldQuantity: d.stated(b.OldQuantity),
			OldPrice: d.optionalPrice(in, b.OldPrice), OldVolume: b.OldVolume, Side: Side(b.Side), Offset: Offset(b.Offset), KeptPriority: b.KeptPriority,
			OrderText: b.OrderText, ClientOrderText: b.ClientOrderText, AccountText: b.AccountText, Data: string(in.Data), Fields: FieldsOf(in.Fields),
		}
	}
	if b := in.GetCancel(); b != nil {
		e.Cancel = &Cancel{
			Instrument: in.Instrument, OrderID: b.OrderId, ClientOrderID: b.ClientOrderId, Account: b.Account, Price: d.optionalPrice(in, b.Price), Volume: b.Volume,
			Quantity: d.stated(b.Quantity), Side: Side(b.Side), Offset: Offset(b.Offset), Reason: CancelReason(b.Reason),
			OrderText: b.OrderText, ClientOrderText: b.ClientOrderText, AccountText: b.AccountText, Data: string(in.Data), Fields: FieldsOf(in.Fields),
		}
	}
	if b := in.GetAccountUpdate(); b != nil {
		e.AccountUpdate = &AccountUpdate{
			Instrument: in.Instrument, Account: b.Account, Balance: d.read(b.Balance), Frozen: d.read(b.Frozen), Margin: d.read(b.Margin),
			Long: b.Long, Short: b.Short, Realised: d.read(b.Realised), Fees: d.read(b.Fees), AccountText: b.AccountText, Data: string(in.Data), Fields: FieldsOf(in.Fields),
		}
	}
	if b := in.GetBalance(); b != nil {
		e.Balance = &Balance{Account: b.Account, Asset: b.Asset, AccountText: b.AccountText, Data: string(in.Data), Fields: FieldsOf(in.Fields)}
		e.Balance.Total, e.Balance.WideTotal = d.wide(b.Total)
		e.Balance.Locked, e.Balance.WideLocked = d.wide(b.Locked)
	}
	if b := in.GetAdjustment(); b != nil {
		e.Adjustment = &Adjustment{
			Account: b.Account, Asset: b.Asset, Reason: b.Reason, Instrument: in.Instrument, Reference: b.Reference,
			AccountText: b.AccountText, ReferenceText: b.ReferenceText, Data: string(in.Data), Fields: FieldsOf(in.Fields),
		}
		e.Adjustment.Amount, e.Adjustment.WideAmount = d.wide(b.Amount)
	}
	if b := in.GetSettlement(); b != nil {
		e.Settlement = &Settlement{Instrument: in.Instrument, Day: b.Day, Price: d.price(b.Price), Final: b.Final, Data: string(in.Data), Fields: FieldsOf(in.Fields)}
	}
	switch b := in.GetTradingState(); {
	case b.GetDelisted():
		e.Delisting = &Delisting{Instrument: in.Instrument, Fields: FieldsOf(in.Fields)}
	case b != nil:
		e.TradingState = &TradingState{
			Instrument: in.Instrument, Halted: b.Halted, Phase: Phase(b.Phase - 1), PhaseEnds: b.PhaseEnds, LastTradingDay: b.LastTradingDay,
			Data: string(in.Data), Fields: FieldsOf(in.Fields),
		}
	}
	if b := in.GetOther(); b != nil {
		e.Other = &Other{
			Kind: b.Kind, Instrument: in.Instrument, Account: b.Account, OrderID: b.OrderId, AccountText: b.AccountText, OrderText: b.OrderText,
			Data: string(in.Data), Fields: FieldsOf(in.Fields),
		}
	}
}
