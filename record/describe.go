package record

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// Field is one named value of a record: an int64, uint64 or string.
type Field struct {
	Name  string
	Value any
}

var (
	sideNames     = []string{Buy: "buy", Sell: "sell"}
	offsetNames   = []string{Open: "open", Close: "close", CloseToday: "close-today", CloseAny: "close-any", Net: "net", Reduce: "reduce", ClosePosition: "close-position"}
	closingNames  = []string{CloseAsAsked: "as-asked", CloseTodayFirst: "today-first", CloseHistoryFirst: "history-first"}
	optionNames   = []string{"below-zero", "limit-in-ticks", "margin-per-lot", "spot", "maker-taker", "pooled-limit"}
	tifNames      = []string{GFD: "GFD", IOC: "IOC", FOK: "FOK", GTC: "GTC", GTD: "GTD"}
	tradingNames  = []string{ClosingOnly: "closing-only", Stopped: "stopped"}
	phaseNames    = []string{Continuous: "continuous", Auction: "auction", Match: "match", Closed: "closed"}
	triggerNames  = []string{Rise: "rise", Fall: "fall"}
	floatingNames = []string{FloatingBoth: "both", FloatingNone: "none"}
	roundNames    = []string{RoundDown: "down", RoundNearest: "nearest"}
	reasonNames   = []string{
		CancelByUser: "user", CancelIOC: "IOC", CancelFOK: "FOK", CancelEndOfDay: "end-of-day", CancelOwn: "own-order",
		CancelFunds: "insufficient-funds", CancelPosition: "insufficient-position", CancelPositionLimit: "position-limit", CancelSelfTrade: "self-trade",
		CancelWouldTrade: "would-trade", CancelLimits: "outside-limits", CancelBookFull: "book-full", CancelBacklog: "backlog-full", CancelCarried: "carried-over",
		CancelStopped: "kill-switch", CancelLimited: "participant-limit", CancelReduceOnly: "reduce-only", CancelCountdown: "countdown",
		CancelByOperator: "operator",
	}
)

func nameOf(names []string, v uint8) string {
	if int(v) < len(names) && names[v] != "" {
		return names[v]
	}
	return strconv.Itoa(int(v))
}

// String returns "buy" or "sell", or the number of an unknown side.
func (s Side) String() string { return nameOf(sideNames, uint8(s)) }

// String returns the rule's name, such as "today-first".
func (c Closing) String() string { return nameOf(closingNames, uint8(c)) }

// String returns the names of the options, such as "below-zero limit-in-ticks".
func (o Options) String() string {
	var names []string
	for i, name := range optionNames {
		if o&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, " ")
}

// String returns the offset's name, such as "close-today", or the number of an unknown offset.
func (o Offset) String() string { return nameOf(offsetNames, uint8(o)) }

// String returns the usual abbreviation, such as "GFD", or the number of an unknown one.
func (t TimeInForce) String() string { return nameOf(tifNames, uint8(t)) }

// String returns "down" or "nearest", "" for inwards, or the number of an unknown rounding.
func (r Rounding) String() string {
	if r == RoundInwards {
		return ""
	}
	return nameOf(roundNames, uint8(r))
}

// String returns "both" or "none", "" for losses, or the number of an unknown rule.
func (f Floating) String() string {
	if f == FloatingLosses {
		return ""
	}
	return nameOf(floatingNames, uint8(f))
}

// String returns the phase's name, such as "auction", or the number of an unknown one.
func (p Phase) String() string { return nameOf(phaseNames, uint8(p)) }

// String returns "rise" or "fall", "" for none, or the number of an unknown trigger.
func (t Trigger) String() string {
	if t == 0 {
		return ""
	}
	return nameOf(triggerNames, uint8(t))
}

// String returns "closing-only" or "stopped", "" if all orders are taken, or the number of an
// unknown state.
func (t Trading) String() string {
	if t == Allowed {
		return ""
	}
	return nameOf(tradingNames, uint8(t))
}

// String returns the reason's name, or the number of an unknown one.
func (c CancelReason) String() string { return nameOf(reasonNames, uint8(c)) }

// Fields returns the record's body as named values, in the order of the byte
// table. A record of an unknown type has none.
func (r *Record) Fields() []Field {
	switch r.Type {
	case TypeOrderInsert, TypeOrderTriggered:
		b := r.OrderInsert()
		return []Field{
			{"order_id", b.OrderID}, {"client_order_id", b.ClientOrderID}, {"account", b.Account},
			{"price", b.Price}, {"volume", b.Volume},
			{"frozen_margin", b.FrozenMargin}, {"frozen_fee", b.FrozenFee},
			{"side", b.Side.String()}, {"offset", b.Offset.String()},
			{"kind", b.Kind.String()}, {"time_in_force", b.TimeInForce.String()},
			{"trigger", b.Trigger.String()}, {"trigger_price", b.TriggerPrice}, {"cancel_own", uint64(b.CancelOwn)}, {"valid_until", uint64(b.ValidUntil)},
			{"display", b.Display()},
		}
	case TypeOrderCancel:
		b := r.OrderCancel()
		return []Field{
			{"order_id", b.OrderID}, {"client_order_id", b.ClientOrderID}, {"account", b.Account},
			{"price", b.Price}, {"volume", b.Volume},
			{"released_margin", b.ReleasedMargin}, {"released_fee", b.ReleasedFee},
			{"side", b.Side.String()}, {"offset", b.Offset.String()}, {"reason", b.Reason.String()},
		}
	case TypeOrderAmend:
		b := r.OrderAmend()
		return []Field{
			{"order_id", b.OrderID}, {"client_order_id", b.ClientOrderID}, {"account", b.Account},
			{"price", b.Price}, {"volume", b.Volume}, {"old_price", b.OldPrice}, {"old_volume", b.OldVolume},
			{"frozen_margin", b.FrozenMargin}, {"frozen_fee", b.FrozenFee},
			{"side", b.Side.String()}, {"offset", b.Offset.String()}, {"kept_priority", uint64(b.KeptPriority)},
		}
	case TypeOrderNamed:
		if n := r.Note(); r.IsNote() {
			return []Field{{"after", uint64(n.After)}, {"before", uint64(n.Before)}, {"account", n.Account}, {"note", string(rune(n.Topic))}, {"text", n.Piece()}}
		}
		b := r.OrderNamed()
		return []Field{{"order_id", b.OrderID}, {"client_order_id", b.ClientOrderID}, {"account", b.Account}, {"text", b.Text()}}
	case TypeTradeExecuted, TypeTradeBusted:
		b := r.TradeExecuted()
		return []Field{
			{"trade_id", b.TradeID}, {"maker_order_id", b.MakerOrderID}, {"taker_order_id", b.TakerOrderID},
			{"maker_account", b.MakerAccount}, {"taker_account", b.TakerAccount},
			{"price", b.Price}, {"volume", b.Volume}, {"maker_fee", b.MakerFee}, {"taker_fee", b.TakerFee},
			{"taker_side", b.TakerSide.String()},
			{"maker_offset", b.MakerOffset.String()}, {"taker_offset", b.TakerOffset.String()},
		}
	case TypeBustBasis:
		return r.BustBasis().fields()
	case TypeCashAdjusted:
		return r.CashAdjusted().fields()
	case TypePackedTexts:
		return r.PackedTexts().fields()
	case TypeTaggedTexts:
		return r.TaggedTexts().fields()
	case TypeDecimalTrade, TypeDecimalBust:
		return r.DecimalTrade().fields()
	case TypeDecimalOrder, TypeDecimalTrigger, TypeDecimalAmend, TypeDecimalCancel, TypeRejection:
		return r.DecimalOrder().fields()
	case TypeEngineTrade, TypeEngineBust:
		return r.EngineTrade().fields()
	case TypeEngineOrder, TypeEngineTrigger, TypeEngineAmend, TypeEngineCancel:
		return append(r.DecimalOrder().fields(), Field{"unit", uint64(r.DecimalOrder().Unit)})
	case TypeTradeUUIDs:
		return r.TradeUUIDs().fields()
	case TypeOtherEvent:
		return []Field{{"order_id", r.OtherEvent().OrderID}, {"account", r.OtherEvent().Account}}
	case TypePriceUnit:
		return []Field{{"size", uint64(r.PriceUnit().Size)}, {"decimals", uint64(r.PriceUnit().Decimals)}}
	case TypeAssetEntry, TypeWideAssetEntry, TypeAssetAdjusted:
		return r.AssetEntry().fields()
	case TypeAccountUpdate:
		b := r.AccountUpdate()
		return []Field{
			{"account", b.Account}, {"balance", b.Balance}, {"frozen", b.Frozen}, {"margin", b.Margin},
			{"long_today", b.LongToday}, {"long_history", b.LongHistory},
			{"short_today", b.ShortToday}, {"short_history", b.ShortHistory},
			{"realised", b.Realised}, {"fees", b.Fees},
		}
	case TypeAccountOpened:
		b := r.AccountOpened()
		fields := []Field{{"account", b.Account}, {"currency", string(bytes.TrimRight(b.Currency[:], "\x00"))}, {"decimals", uint64(b.Decimals)}, {"participant", b.Participant.String()}}
		if b.Foreign != 0 || b.Sequence != 0 {
			fields = append(fields, Field{"foreign", uint64(b.Foreign)}, Field{"sequence", b.Sequence})
		}
		return fields
	case TypeDeposit, TypeWithdraw:
		b := r.CashMove()
		return []Field{
			{"account", b.Account}, {"amount", b.Amount}, {"balance", b.Balance}, {"reference", b.Reference}, {"volume", b.Volume},
			{"asset", b.Asset.String()}, {"asset_balance", b.AssetBalance},
		}
	case TypeParticipantState:
		if c := r.Countdown(); r.IsCountdown() {
			return []Field{
				{"account", c.Account}, {"scope", c.Scope.String()}, {"own", c.Own.String()}, {"operator", c.Operator.String()},
				{"countdown_millis", uint64(c.Millis)}, {"key", c.Key},
			}
		}
		b := r.ParticipantState()
		return []Field{
			{"account", b.Account}, {"participant", b.Participant.String()}, {"own", b.Own.String()}, {"operator", b.Operator.String()},
			{"requests", uint64(b.Requests)}, {"order_lots", b.OrderLots}, {"order_value", b.OrderValue}, {"margin", b.Margin},
		}
	case TypeInstrumentListed:
		b := r.InstrumentListed()
		return []Field{
			{"tick_value", b.TickValue}, {"tick_size", uint64(b.TickSize)}, {"decimals", uint64(b.Decimals)},
			{"closing", b.Rules.Closing().String()}, {"options", b.Rules.Options().String()}, {"price_limit", uint64(b.PriceLimit)},
			{"long_margin", uint64(b.LongMargin)}, {"short_margin", uint64(b.ShortMargin)},
			{"fee_open_ppb", b.FeeOpen.PPB()}, {"fee_open_lot", b.FeeOpen.Lot()}, {"fee_close_ppb", b.FeeClose.PPB()}, {"fee_close_lot", b.FeeClose.Lot()},
			{"fee_close_today_ppb", b.FeeCloseToday.PPB()}, {"fee_close_today_lot", b.FeeCloseToday.Lot()},
			{"upper_limit", b.UpperLimit}, {"lower_limit", b.LowerLimit},
			{"max_order_volume", b.MaxOrderVolume}, {"position_limit", b.PositionLimit},
		}
	case TypeTradingState:
		b := r.TradingState()
		next := ""
		if b.PhaseEnds != 0 {
			next = b.NextPhase.String()
		}
		return []Field{
			{"halted", uint64(b.Halted)}, {"delisted", uint64(b.Delisted)}, {"last_day", uint64(b.LastDay)},
			{"phase", b.Phase.String()}, {"next_phase", next}, {"phase_ends", b.PhaseEnds},
			{"limit_rounding", b.Rounding.String()}, {"last_day_limit", uint64(b.LastLimit)}, {"margin_group", b.MarginGroup.String()}, {"cost_by_lot", uint64(b.CostByLot)}, {"floating", b.Floating.String()},
			{"base", b.Base.String()}, {"base_decimals", uint64(b.BaseDecimals)}, {"base_lot", b.BaseLot},
			{"quote", b.Quote.String()}, {"quote_decimals", uint64(b.QuoteDecimals)},
		}
	case TypeHistoryCut:
		b := r.HistoryCut()
		return []Field{
			{"from", b.From}, {"to", b.To}, {"records", b.Records},
			{"last_order_id", b.LastOrderID}, {"last_trade_id", b.LastTradeID},
		}
	case TypeDelisting:
		b := r.Delisting()
		return []Field{
			{"delisted", uint64(b.Delisted)}, {"unit_size", uint64(b.UnitSize)}, {"tick_size", uint64(b.TickSize)},
			{"unit_decimals", uint64(b.UnitDecimals)}, {"tick_decimals", uint64(b.TickDecimals)}, {"terms", string(b.Terms[:])},
		}
	case TypeSettlement, TypeEngineSettlement:
		b := r.Settlement()
		return []Field{
			{"day", uint64(b.Day)}, {"price", b.Price}, {"previous", b.Previous},
			{"upper_limit", b.UpperLimit}, {"lower_limit", b.LowerLimit},
			{"final", uint64(b.Final)}, {"final_price", b.FinalPrice}, {"final_decimals", uint64(b.FinalDecimals)},
		}
	}
	return nil
}

// MarshalJSON returns the record as one flat object: the header's fields, then
// those of Fields.
func (r *Record) MarshalJSON() ([]byte, error) {
	var b strings.Builder
	fmt.Fprintf(&b, `{"type":%q,"instrument":%q,"seq":%d,"global_seq":%d,"time":%d,"last":%t`,
		r.Type, r.Instrument, r.Seq, r.GlobalSeq, r.Time, r.Flags&FlagLast != 0)
	for _, f := range r.Fields() {
		v, err := json.Marshal(f.Value)
		if err != nil {
			return nil, fmt.Errorf("record seq %d, field %s: %w", r.Seq, f.Name, err)
		}
		fmt.Fprintf(&b, ",%q:%s", f.Name, v)
	}
	b.WriteByte('}')
	return []byte(b.String()), nil
}

// String returns the record on one line: type, instrument, seq and fields.
func (r *Record) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s seq=%d global_seq=%d time=%d", r.Type, r.Instrument, r.Seq, r.GlobalSeq, r.Time)
	for _, f := range r.Fields() {
		fmt.Fprintf(&b, " %s=%v", f.Name, f.Value)
	}
	return b.String()
}

// Diff names the fields in which two records differ, header first, each as "<field> <r's value> not <other's value>";
// nil if all bytes are equal. It does not compare bodies of different types. Bytes that belong to no field are named by
// their offset.
func (r *Record) Diff(other *Record) []string {
	mine, theirs := r.described(), other.described()
	if r.Type != other.Type {
		mine, theirs = mine[:headerFields], theirs[:headerFields]
	}
	var differ []string
	for i := range min(len(mine), len(theirs)) { // a sequence mark has more
		if mine[i].Value != theirs[i].Value {
			differ = append(differ, fmt.Sprintf("%s %v not %v", mine[i].Name, orNone(mine[i].Value), orNone(theirs[i].Value)))
		}
	}
	if differ == nil {
		a, b := r.Bytes(), other.Bytes()
		for i := range a {
			if a[i] != b[i] {
				return []string{fmt.Sprintf("byte %d %#02x not %#02x", i, a[i], b[i])}
			}
		}
	}
	return differ
}

func orNone(value any) any {
	if value == "" {
		return "none"
	}
	return value
}

const headerFields = 6

// described returns the header's fields, then those of Fields.
func (r *Record) described() []Field {
	header := [headerFields]Field{
		{"type", r.Type.String()}, {"instrument", r.Instrument.String()},
		{"seq", r.Seq}, {"global_seq", r.GlobalSeq}, {"time", r.Time}, {"flags", r.Flags},
	}
	return append(header[:], r.Fields()...)
}
