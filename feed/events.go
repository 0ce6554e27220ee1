package feed

import (
	"bytes"
	"strconv"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/calls/wire"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
	exact "github.com/countinghouse/countinghouse/record/decimal"
	"github.com/countinghouse/countinghouse/recorder/catalog"
)

// slabs allocate what most transactions need.
type slabs struct {
	transactions wire.Slab[feedpb.Transaction]
	lists        wire.Slab[*feedpb.Event]
	events       wire.Slab[feedpb.Event]
	tradeBodies  wire.Slab[feedpb.Event_Trade]
	trades       wire.Slab[feedpb.Trade]
	texts        wire.Texts
	assets       [2]assetName // the last two; a trade has a currency, and mostly one asset for both fees
}

type assetName struct {
	symbol record.Symbol
	text   string
}

func (s *slabs) symbol(name record.Symbol) string {
	return s.texts.String(bytes.TrimRight(name[:], "\x00"))
}

func (s *slabs) asset(name record.Symbol) string {
	for i := range s.assets {
		if s.assets[i].symbol == name {
			return s.assets[i].text
		}
	}
	s.assets[0], s.assets[1] = assetName{name, s.symbol(name)}, s.assets[0]
	return s.assets[0].text
}

// converter turns the records of one transaction into events. It reads nothing else but the measures that it is given.
type converter struct {
	slabs     *slabs
	isForeign bool                          // another engine than the exchange has written the records
	names     map[uint64]*record.OrderNamed // by order
	named     bool                          // the last record was such a name
	finer     map[record.Symbol]*scale      // by the transaction's PriceUnit records

	// Of the present record.
	measures
	details *record.Details
}

// learn must see each record of the transaction before it is converted.
func (c *converter) learn(r *record.Record) {
	if c.isForeign && !c.named { // its name is for the next record only, because ids may count per instrument
		clear(c.names)
	}
	switch c.named = r.Type == record.TypeOrderNamed && !r.IsNote(); {
	case c.named:
		c.name(r.OrderNamed())
	case r.Type == record.TypePriceUnit:
		if c.finer == nil {
			c.finer = make(map[record.Symbol]*scale)
		}
		c.finer[r.Instrument] = &scale{tick: int64(r.PriceUnit().Size), decimals: r.PriceUnit().Decimals}
	}
}

func (c *converter) price(ticks int64) string { return c.decimal(ticks*c.tick, c.decimals) }

// optionalPrice is price for one that a foreign engine may leave out. A record in ticks has 0 for that.
func (c *converter) optionalPrice(ticks int64) string {
	if ticks == 0 && c.isForeign && !c.details.StatesZero {
		return ""
	}
	return c.price(ticks)
}

// held returns a margin or a fee that is held for an order. Only the exchange states those.
func (c *converter) held(minorUnits int64) string {
	if c.isForeign {
		return ""
	}
	return c.amount(c.quote, minorUnits)
}

func (c *converter) amount(of *catalog.Asset, minorUnits int64) string {
	return c.decimal(minorUnits, of.Decimals)
}

// zeros begins with the text of 0 for each number of decimals.
const zeros = "0.000000000000000000"

func (c *converter) decimal(units int64, decimals uint8) string {
	if length := len("0.") + int(decimals); units == 0 && decimals > 0 && length <= len(zeros) {
		return zeros[:length]
	}
	var room [32]byte
	return c.slabs.texts.String(exact.Decimal{Units: units, Scale: decimals}.AppendTo(room[:0]))
}

func (c *converter) symbol(s record.Symbol) string { return c.slabs.asset(s) }

func (c *converter) name(b *record.OrderNamed) {
	if c.names == nil {
		c.names = make(map[uint64]*record.OrderNamed)
	}
	c.names[b.OrderID] = b
}

// text returns the text of a client order id, or "" if the client gave a number or the transaction does not state it.
func (c *converter) text(orderID, id uint64) string {
	if b := c.names[orderID]; b != nil && b.ClientOrderID == id {
		return valid(b.Text())
	}
	return encodedText(id)
}

// encodedText returns the text that a client order id itself encodes, or "".
func encodedText(id uint64) string {
	if text, _ := clientid.Text(id); text != strconv.FormatUint(id, 10) {
		return text
	}
	return ""
}

// event converts the first record. The others are the rest of its transaction.
func (c *converter) event(rs []*record.Record, m measures, shown parts) (*feedpb.Event, error) {
	r := rs[0]
	c.measures = m
	if err := c.details.Read(r.GlobalSeq, rs[1:]); err != nil {
		return nil, err
	}
	e := c.slabs.events.New()
	e.Type, e.GlobalSeq, e.Time, e.Seq, e.Instrument = typeOf(r), r.GlobalSeq, r.Time, r.Seq, m.instrument
	switch r.Type {
	case record.TypeTradeExecuted, record.TypeDecimalTrade, record.TypeEngineTrade:
		e.Body = c.slabs.tradeBodies.Put(feedpb.Event_Trade{Trade: c.trade(e, r, shown)})
	case record.TypeTradeBusted, record.TypeDecimalBust, record.TypeEngineBust:
		e.Body = &feedpb.Event_Bust{Bust: c.trade(e, r, shown)}
	case record.TypeDecimalOrder, record.TypeDecimalTrigger, record.TypeDecimalAmend, record.TypeDecimalCancel, record.TypeRejection,
		record.TypeEngineOrder, record.TypeEngineTrigger, record.TypeEngineAmend, record.TypeEngineCancel:
		c.decimalOrder(e, r.DecimalOrder())
	case record.TypeOtherEvent:
		c.other(e, r.OtherEvent())
	case record.TypeCashAdjusted:
		e.Body = &feedpb.Event_Adjustment{Adjustment: c.adjustment(r, shown)}
	case record.TypeOrderInsert:
		e.Body = &feedpb.Event_Order{Order: c.order(r.OrderInsert())}
	case record.TypeOrderTriggered:
		e.Body = &feedpb.Event_Trigger{Trigger: c.order(r.OrderInsert())}
	case record.TypeOrderAmend:
		e.Body = &feedpb.Event_Amend{Amend: c.amend(r.OrderAmend())}
	case record.TypeOrderCancel:
		e.Body = &feedpb.Event_Cancel{Cancel: c.cancel(r.OrderCancel())}
	case record.TypeAccountUpdate:
		e.Body = &feedpb.Event_AccountUpdate{AccountUpdate: c.update(r.AccountUpdate())}
	case record.TypeAccountOpened:
		b := r.AccountOpened()
		e.Body = &feedpb.Event_AccountOpened{AccountOpened: &feedpb.AccountOpened{
			Account: b.Account, AccountText: c.said(record.TopicAccountText), Participant: b.Participant.String(), Currency: c.assetName(c.money.Name),
		}}
	case record.TypeDeposit:
		e.Body = &feedpb.Event_Deposit{Deposit: c.transfer(r.CashMove())}
	case record.TypeWithdraw:
		e.Body = &feedpb.Event_Withdrawal{Withdrawal: c.transfer(r.CashMove())}
	case record.TypeAssetEntry, record.TypeWideAssetEntry, record.TypeAssetAdjusted:
		c.assetEntry(e, r.AssetEntry())
	case record.TypeParticipantState:
		if b := r.Countdown(); r.IsCountdown() {
			e.Body = &feedpb.Event_Countdown{Countdown: &feedpb.Countdown{Account: b.Account, Scope: m.scope, Key: b.Key, TimeoutMillis: b.Millis}}
		} else {
			e.Body = &feedpb.Event_Restriction{Restriction: c.restriction(r.ParticipantState())}
		}
	case record.TypeInstrumentListed:
		b := r.InstrumentListed()
		listing := &feedpb.Listing{TickValueMinorUnits: b.TickValue, Base: c.terms.Base, Quote: c.terms.Quote, Lot: c.terms.Lot}
		if b.TickSize != 0 {
			listing.Tick = decimal(int64(b.TickSize), b.Decimals)
		}
		e.Body = &feedpb.Event_Listing{Listing: listing}
	case record.TypeTradingState:
		e.Body = &feedpb.Event_TradingState{TradingState: c.tradingState(r.TradingState())}
	case record.TypeDelisting:
		e.Body = &feedpb.Event_TradingState{TradingState: &feedpb.TradingState{Delisted: true}}
	case record.TypeSettlement, record.TypeEngineSettlement:
		e.Body = &feedpb.Event_Settlement{Settlement: c.settlement(r.Settlement())}
	}
	return e, nil
}

func (c *converter) trade(e *feedpb.Event, r *record.Record, shown parts) *feedpb.Trade {
	t, b := c.slabs.trades.New(), r.TradeExecuted()
	t.TradeId, t.TradeText, t.Currency = b.TradeID, c.said(record.TopicTradeText), c.symbol(c.quote.Name)
	t.TakerSide = feedpb.Side(b.TakerSide)
	if c.isForeign {
		t.Currency = c.terms.Quote
	}
	marks := c.details.Marks()
	if b.TakerSide == 0 && c.isForeign {
		t.NoTaker, t.TakerSideUnknown = b.HasNoTaker(marks), marks.Has(record.UnknownSide)
	}
	n := record.TradeNumbers{MakerFee: record.TradeFee{MinorUnits: b.MakerFee}, TakerFee: record.TradeFee{MinorUnits: b.TakerFee}}
	switch sent := r.DecimalTrade(); {
	case r.Type.IsEngineTrade():
		n = r.EngineTrade().Numbers()
		e.AsSent = n.Unit == 0
		c.setNumbers(t, &n)
	case r.Type.IsDecimalTrade():
		t.Price, t.Quantity, e.AsSent = c.number(sent.Price()), c.number(sent.Quantity()), true
		t.Volume, _ = sent.Quantity().Lots(sent.Lot())
	case c.isForeign:
		t.Price, t.Volume, t.Quantity = c.price(b.Price), b.Volume, c.quantity(b.Volume, c.terms.Lot)
	case c.Paired():
		t.Price, t.Volume, t.Quantity = c.price(b.Price), b.Volume, c.amount(&c.Base, b.Volume*c.BaseLot)
	default:
		t.Price, t.Volume = c.price(b.Price), b.Volume
	}
	if shown.maker {
		t.MakerOrderId, t.MakerAccount, t.MakerOffset = b.MakerOrderID, b.MakerAccount, feedpb.Offset(b.MakerOffset)
		t.MakerOrderText, t.MakerAccountText = c.said(record.TopicMakerOrderText), c.said(record.TopicMakerAccountText)
		t.MakerFee, t.MakerFeeAsset = c.fee(&n.MakerFee, c.details.MakerFee, record.TopicAsset, marks.Has(record.ZeroMakerFee))
	}
	if shown.taker {
		t.TakerOrderId, t.TakerAccount, t.TakerOffset = b.TakerOrderID, b.TakerAccount, feedpb.Offset(b.TakerOffset)
		t.TakerOrderText, t.TakerAccountText = c.said(record.TopicTakerOrderText), c.said(record.TopicTakerAccountText)
		t.TakerFee, t.TakerFeeAsset = c.fee(&n.TakerFee, c.details.TakerFee, record.TopicTakerAsset, marks.Has(record.ZeroTakerFee))
	}
	return t
}

func (c *converter) order(b *record.OrderInsert) *feedpb.Order {
	o := &feedpb.Order{
		OrderId: b.OrderID, ClientOrderId: b.ClientOrderID, ClientOrderText: c.text(b.OrderID, b.ClientOrderID), Account: b.Account,
		OrderText: c.said(record.TopicOrderText), AccountText: c.said(record.TopicAccountText),
		Side: feedpb.Side(b.Side), Offset: feedpb.Offset(b.Offset), Price: c.price(b.Price), Volume: b.Volume,
		Kind: feedpb.Kind(b.Kind), TimeInForce: feedpb.TimeInForce(b.TimeInForce), ValidUntil: b.ValidUntil, Display: b.Iceberg(), Forced: b.Forced(),
		FrozenMargin: c.held(b.FrozenMargin), FrozenFee: c.held(b.FrozenFee),
	}
	if b.Kind == record.Market {
		o.Price = c.optionalPrice(b.Price)
	}
	if b.Trigger != 0 {
		o.Trigger, o.TriggerPrice = feedpb.Trigger(b.Trigger), c.price(b.TriggerPrice)
	}
	return o
}

func (c *converter) amend(b *record.OrderAmend) *feedpb.Amend {
	return &feedpb.Amend{
		OrderId: b.OrderID, ClientOrderId: b.ClientOrderID, ClientOrderText: c.text(b.OrderID, b.ClientOrderID), Account: b.Account,
		OrderText: c.said(record.TopicOrderText), AccountText: c.said(record.TopicAccountText),
		Side: feedpb.Side(b.Side), Offset: feedpb.Offset(b.Offset), Price: c.price(b.Price), Volume: b.Volume,
		OldPrice: c.optionalPrice(b.OldPrice), OldVolume: b.OldVolume, KeptPriority: b.KeptPriority != 0,
		FrozenMargin: c.held(b.FrozenMargin), FrozenFee: c.held(b.FrozenFee),
	}
}

func (c *converter) cancel(b *record.OrderCancel) *feedpb.Cancel {
	return &feedpb.Cancel{
		OrderId: b.OrderID, ClientOrderId: b.ClientOrderID, ClientOrderText: c.text(b.OrderID, b.ClientOrderID), Account: b.Account,
		OrderText: c.said(record.TopicOrderText), AccountText: c.said(record.TopicAccountText),
		Side: feedpb.Side(b.Side), Offset: feedpb.Offset(b.Offset), Price: c.optionalPrice(b.Price), Volume: b.Volume, Reason: feedpb.CancelReason(b.Reason),
		ReleasedMargin: c.held(b.ReleasedMargin), ReleasedFee: c.held(b.ReleasedFee),
	}
}

func (c *converter) update(b *record.AccountUpdate) *feedpb.AccountUpdate {
	u := &feedpb.AccountUpdate{
		Account: b.Account, Balance: c.amount(c.money, b.Balance), Frozen: c.amount(c.money, b.Frozen), Margin: c.amount(c.money, b.Margin),
		Realised: c.amount(c.money, b.Realised), Fees: c.amount(c.money, b.Fees), AccountText: c.said(record.TopicAccountText),
	}
	if c.isForeign {
		return withOnlyStated(u, b, c.details.Marks())
	}
	if !c.Paired() {
		u.Long, u.Short, u.LongToday, u.ShortToday = b.LongToday+b.LongHistory, b.ShortToday+b.ShortHistory, b.LongToday, b.ShortToday
		return u
	}
	u.Assets = append(u.Assets, assetBalance(&c.Base, b.LongToday, b.LongHistory))
	if !c.InCurrency() {
		u.Assets = append(u.Assets, assetBalance(&c.Quote, b.ShortToday, b.ShortHistory))
	}
	return u
}

func assetBalance(a *catalog.Asset, balance, locked int64) *feedpb.AssetBalance {
	return &feedpb.AssetBalance{Asset: a.Name.String(), Balance: decimal(balance, a.Decimals), Locked: decimal(locked, a.Decimals)}
}

func (c *converter) transfer(b *record.CashMove) *feedpb.Transfer {
	amount, balance, lots := b.Amount, b.Balance, b.Volume
	if b.Asset != (record.Symbol{}) {
		amount, balance, lots = b.Volume, b.AssetBalance, 0
	}
	return &feedpb.Transfer{
		Account: b.Account, Reference: b.Reference, Asset: c.money.Name.String(), Amount: c.amount(c.money, amount), Balance: c.amount(c.money, balance), Volume: lots,
	}
}

func (c *converter) adjustment(r *record.Record, shown parts) *feedpb.Adjustment {
	t := c.transfer(r.CashMove())
	a := &feedpb.Adjustment{Account: t.Account, Reference: t.Reference, Asset: t.Asset, Amount: t.Amount, Balance: t.Balance, TradeId: r.CashAdjusted().TradeID}
	if shown == everything {
		a.Counterparty = r.CashAdjusted().Counterparty
	}
	return a
}

func (c *converter) restriction(b *record.ParticipantState) *feedpb.Restriction {
	return &feedpb.Restriction{
		Participant: b.Participant.String(), Account: b.Account, Own: feedpb.Trading(b.Own + 1), Operator: feedpb.Trading(b.Operator + 1),
		Requests: b.Requests, OrderLots: b.OrderLots, OrderValue: c.amount(c.money, b.OrderValue), Margin: c.amount(c.money, b.Margin),
	}
}

func (c *converter) tradingState(b *record.TradingState) *feedpb.TradingState {
	s := &feedpb.TradingState{Halted: b.Halted != 0, Delisted: b.Delisted != 0, Phase: feedpb.Phase(b.Phase + 1), PhaseEnds: b.PhaseEnds, LastTradingDay: b.LastDay}
	if c.details.Marks().Has(record.LacksPhase) {
		s.Phase = feedpb.Phase_PHASE_UNSPECIFIED
	}
	return s
}

func (c *converter) settlement(b *record.Settlement) *feedpb.Settlement {
	if b.Final != 0 || b.Type == record.TypeEngineSettlement {
		return &feedpb.Settlement{Day: b.Day, Price: decimal(b.FinalPrice, b.FinalDecimals), Final: b.Final != 0}
	}
	return &feedpb.Settlement{Day: b.Day, Price: c.price(b.Price), UpperLimit: c.price(b.UpperLimit), LowerLimit: c.price(b.LowerLimit)}
}
