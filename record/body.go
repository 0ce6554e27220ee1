package record

import (
	"bytes"
	"fmt"
	"unsafe"
)

// Side tells whether an order buys or sells.
type Side uint8

// The sides.
const (
	Buy  Side = 1
	Sell Side = 2
)

// Opposite returns the other side.
func (s Side) Opposite() Side { return Buy + Sell - s }

// Offset tells whether an order opens a position or closes one, and which.
type Offset uint8

// The offsets. Close closes positions carried over from earlier trading days, and CloseToday positions opened today,
// unless the instrument's Closing says otherwise. CloseAny closes both, the carried-over ones first. Each trade of a
// Net order first closes what CloseAny could close, and opens a position with the rest.
const (
	Open       Offset = 1
	Close      Offset = 2
	CloseToday Offset = 3
	CloseAny   Offset = 4
	Net        Offset = 5

	// Reduce is reduce-only: each trade brings the net position, long less short lots, nearer to zero, and never past it.
	Reduce Offset = 6
	// ClosePosition is Reduce for a market stop order whose volume becomes the whole net position when it triggers.
	ClosePosition Offset = 7
)

// Opens reports whether an order may open a position.
func (o Offset) Opens() bool { return o == Open || o == Net }

// Reduces reports whether an order is reduce-only.
func (o Offset) Reduces() bool { return o == Reduce || o == ClosePosition }

// Known reports whether o is an offset of this version.
func (o Offset) Known() bool { return o >= Open && o <= ClosePosition }

// Offsets returns all offsets, in numeric order.
func Offsets() []Offset { return upTo(Offset(len(offsetNames) - 1)) }

// TimeInForce says how long an order may rest.
type TimeInForce uint8

// The times in force.
const (
	GFD TimeInForce = 1 // good for day: rests until settlement
	IOC TimeInForce = 2 // immediate or cancel: the rest is cancelled
	FOK TimeInForce = 3 // fill or kill: all at once or nothing
	GTC TimeInForce = 4 // good till cancelled: survives settlements
	GTD TimeInForce = 5 // good till date: like GTC, until the end of a given trading day
)

// Rests reports whether an order may rest at all.
func (t TimeInForce) Rests() bool { return t-IOC > FOK-IOC }

// TimesInForce returns all times in force, in numeric order.
func TimesInForce() []TimeInForce { return upTo(TimeInForce(len(tifNames) - 1)) }

// Trigger is the price condition that activates a stop order.
type Trigger uint8

// The triggers. An order without one is active at once.
const (
	Rise Trigger = 1 // when the last price is the trigger price or above
	Fall Trigger = 2 // when the last price is the trigger price or below
)

// CancelReason says why an order left the exchange unfilled.
type CancelReason uint8

// The reasons of an OrderCancel.
const (
	CancelByUser   CancelReason = 1
	CancelIOC      CancelReason = 2 // rest of an IOC or market order
	CancelFOK      CancelReason = 3 // a FOK order that could not fill at once
	CancelEndOfDay CancelReason = 4 // at the settlement of the order's last day
	CancelOwn      CancelReason = 5 // self-trade prevention: an incoming order of its account crossed it

	// A triggered order failed a check for one of these reasons.
	CancelFunds         CancelReason = 6  // the available funds did not cover it
	CancelPosition      CancelReason = 7  // there were not enough lots to close
	CancelPositionLimit CancelReason = 8  // it would have exceeded the position limit
	CancelSelfTrade     CancelReason = 9  // it would have traded with an order of its account
	CancelWouldTrade    CancelReason = 10 // it was post-only, and would have traded at once
	CancelLimits        CancelReason = 11 // its price or volume was outside the limits of the day
	CancelBookFull      CancelReason = 12 // there was no room in the book
	CancelBacklog       CancelReason = 13 // its records would not have fitted in the outbox

	// CancelCarried takes a GTC or GTD order off the book before a settlement. An OrderTriggered puts it back
	// afterwards.
	CancelCarried CancelReason = 14

	CancelStopped CancelReason = 15 // its account or participant was stopped
	CancelLimited CancelReason = 16 // when triggered, it exceeded a limit of its participant

	CancelReduceOnly CancelReason = 17 // it was reduce-only, and no position was left for it to reduce
	CancelCountdown  CancelReason = 18 // a countdown of its account ran out
	CancelByOperator CancelReason = 19 // an operator asked for it
)

// Known reports whether c is a reason of this version.
func (c CancelReason) Known() bool { return c != 0 && int(c) < len(reasonNames) }

// CancelReasons returns all reasons, in numeric order.
func CancelReasons() []CancelReason { return upTo(CancelReason(len(reasonNames) - 1)) }

// OrderInsert is an order that passed the risk checks, as it enters matching. An order with a Trigger waits instead,
// with no funds frozen. OrderTriggered has the same body. It marks the entry into matching of an order whose trigger
// price was reached, or that was carried over a settlement.
type OrderInsert struct {
	Header
	OrderID       uint64      // 48
	ClientOrderID uint64      // 56: chosen by the submitter, 0 for none
	Account       uint64      // 64
	Price         int64       // 72: ticks; for a market order the limit it may trade up or down to
	Volume        int64       // 80: lots
	FrozenMargin  int64       // 88: minor units
	FrozenFee     int64       // 96: minor units
	Side          Side        // 104
	Offset        Offset      // 105
	Kind          Kind        // 106
	TimeInForce   TimeInForce // 107
	Trigger       Trigger     // 108: 0 for none
	CancelOwn     uint8       // 109: 1 if, once triggered, it cancels its account's orders that it would cross
	displayHigh   uint16      // 110: the upper 16 bits of Display
	TriggerPrice  int64       // 112: ticks
	ValidUntil    uint32      // 120: yyyymmdd of a GTD order's last day, else 0
	displayLow    uint32      // 124: the lower 32 bits of Display
}

// DisplayMax is the maximum of Display.
const DisplayMax = 1<<48 - 1

// Display returns an iceberg's visible size in lots, or 0 if the whole order is visible. See also Forced.
func (b *OrderInsert) Display() int64 { return int64(b.displayHigh)<<32 | int64(b.displayLow) }

// SetDisplay sets Display, 0 to DisplayMax.
func (b *OrderInsert) SetDisplay(lots int64) {
	b.displayHigh, b.displayLow = uint16(lots>>32), uint32(lots)
}

// OrderCancel removes the remainder of a resting order, or an order that waits for its trigger.
type OrderCancel struct {
	Header
	OrderID        uint64       // 48
	ClientOrderID  uint64       // 56
	Account        uint64       // 64
	Price          int64        // 72: ticks, as in the order
	Volume         int64        // 80: lots cancelled
	ReleasedMargin int64        // 88: minor units unfrozen
	ReleasedFee    int64        // 96: minor units unfrozen
	Side           Side         // 104
	Offset         Offset       // 105
	Reason         CancelReason // 106
	_              [21]byte
}

// OrderAmend changes the price or remaining volume of an order that rests or waits.
type OrderAmend struct {
	Header
	OrderID       uint64 // 48
	ClientOrderID uint64 // 56
	Account       uint64 // 64
	Price         int64  // 72: ticks, after the change
	Volume        int64  // 80: lots left, after the change
	OldPrice      int64  // 88: ticks
	OldVolume     int64  // 96: lots left before
	FrozenMargin  int64  // 104: minor units, after the change
	FrozenFee     int64  // 112: minor units, after the change
	Side          Side   // 120
	Offset        Offset // 121
	KeptPriority  uint8  // 122: 1 when the order kept its place in the queue
	_             [5]byte
}

// OrderNameMax is the maximum length in bytes of a textual client order id.
const OrderNameMax = 56

// OrderNamed holds the text of a ClientOrderID. It precedes the order's first record with that id, and
// its OrderTriggered, in the same transaction. It is omitted if the id itself encodes the text. A Note has the same type.
type OrderNamed struct {
	Header
	OrderID       uint64             // 48
	ClientOrderID uint64             // 56
	Account       uint64             // 64
	text          [OrderNameMax]byte // 72: padded with zero bytes
}

// Text returns the text.
func (b *OrderNamed) Text() string { return string(bytes.TrimRight(b.text[:], "\x00")) }

// SetText sets the text. It may have up to OrderNameMax bytes and must not end with a zero byte.
func (b *OrderNamed) SetText(text string) {
	b.text = [OrderNameMax]byte{}
	copy(b.text[:], text)
}

// TradeExecuted is one fill between a taker and a maker, at the maker's price or at the price of an auction.
// A foreign engine's trade may have TakerSide 0. If it HasNoTaker, its maker fields are the buyer's, and its taker fields the seller's.
type TradeExecuted struct {
	Header
	TradeID      uint64 // 48
	MakerOrderID uint64 // 56
	TakerOrderID uint64 // 64
	MakerAccount uint64 // 72
	TakerAccount uint64 // 80
	Price        int64  // 88: ticks
	Volume       int64  // 96: lots
	MakerFee     int64  // 104: minor units charged
	TakerFee     int64  // 112: minor units charged
	TakerSide    Side   // 120
	MakerOffset  Offset // 121
	TakerOffset  Offset // 122
	_            [5]byte
}

// AccountUpdate is the state of an account after the record's transaction. Positions, Realised and Fees cover only the
// record's instrument.
//
// An instrument with a Base asset (see TradingState) has no positions, and the fields are reused, in minor units.
// LongToday is the balance of Base, and LongHistory the part locked by live orders. ShortToday and ShortHistory are the
// same for Quote, or zero if Quote is the accounts' currency. Realised is the net cash received. Realised and Fees are
// zero with any other Quote.
type AccountUpdate struct {
	Header
	Account      uint64 // 48
	Balance      int64  // 56: minor units: deposits − withdrawals + realised profit − fees
	Frozen       int64  // 64: minor units held for resting orders, margin and fees, all instruments
	Margin       int64  // 72: minor units held for positions, all instruments
	LongToday    int64  // 80: lots
	LongHistory  int64  // 88: lots
	ShortToday   int64  // 96: lots
	ShortHistory int64  // 104: lots
	Realised     int64  // 112: minor units of profit realised in the instrument, ever
	Fees         int64  // 120: minor units of fees paid in the instrument, ever
}

// AccountOpened adds an account, in AccountStream. All other records give money in minor units of the account's
// currency. The exception is an instrument with a Quote asset, whose margins and fees are in that asset.
//
// With Account 0 it opens nothing: it ends the records of release 715613b, which stated no currency. If Foreign is set
// too, it is a sequence mark: it states a foreign engine's own number of the transaction that it ends.
type AccountOpened struct {
	Header
	Account     uint64  // 48
	Currency    [8]byte // 56: such as "CNY", padded with zero bytes
	Decimals    uint8   // 64: a minor unit is 10^-Decimals of the currency
	Foreign     uint8   // 65: 1 in a sequence mark
	_           [6]byte
	Participant Symbol // 72: the account's owner, zero for none
	Sequence    uint64 // 88: of a sequence mark
	_           [32]byte
}

// IsSequenceMark reports whether r is a foreign engine's sequence mark; see AccountOpened. Such an engine's
// AccountStream begins with one.
func (r *Record) IsSequenceMark() bool {
	return r.Type == TypeAccountOpened && r.AccountOpened().Account == 0 && r.AccountOpened().Foreign == 1
}

// CashMove is the body of Deposit and Withdraw. In AccountStream it moves cash or a named
// asset; in a spot instrument's stream it moves lots. For a named asset, Amount is 0.
type CashMove struct {
	Header
	Account   uint64 // 48
	Amount    int64  // 56: minor units; > 0 for money; for lots, the change of the balance
	Balance   int64  // 64: minor units, after
	Reference uint64 // 72: chosen by the caller, 0 for none
	Volume    int64  // 80: lots of the asset, or minor units if Asset names it, > 0; 0 for money
	// Asset is zero for money, and for lots in the stream of their instrument.
	Asset        Symbol // 88
	AssetBalance int64  // 104: minor units of Asset, after
	_            [16]byte
}

// Trading says which orders a participant or an account may submit.
type Trading uint8

// Which orders are allowed. Cancels always are.
const (
	Allowed     Trading = 0 // all orders
	ClosingOnly Trading = 1 // orders that close positions
	Stopped     Trading = 2 // none
)

// Refuses reports whether orders with the given offset are rejected.
func (t Trading) Refuses(o Offset) bool {
	return t != Allowed && (t != ClosingOnly || o.Opens())
}

// ParticipantState holds the permissions of a participant or of one account, in AccountStream. Each record replaces the
// previous one. Only participants have limits; 0 means no limit. A Countdown has the same type.
type ParticipantState struct {
	Header
	Account     uint64  // 48: 0 for a participant
	Participant Symbol  // 56: zero for an account
	Own         Trading // 72: set by the participant
	Operator    Trading // 73: set by an operator; the stricter of the two applies
	_           [2]byte
	Requests    uint32 // 76: orders and amends per second; cancels have a separate limit of the same size
	OrderLots   int64  // 80: lots of one order
	OrderValue  int64  // 88: minor units, turnover of one order
	Margin      int64  // 96: minor units, total over all accounts, for positions and opening orders
	_           [24]byte
}

// LimitsOrders reports whether any limit other than the request rate is set.
func (p *ParticipantState) LimitsOrders() bool { return p.OrderLots|p.OrderValue|p.Margin != 0 }

// Trading returns the stricter of what the participant and the operator have set.
func (p *ParticipantState) Trading() Trading { return max(p.Own, p.Operator) }

// Closing says which lots a closing order takes.
type Closing uint8

// The closing rules. Under CloseTodayFirst and CloseHistoryFirst, all closing offsets mean the same.
const (
	CloseAsAsked      Closing = 0 // Close takes lots carried over, as sales of Spot do, and CloseToday those opened today
	CloseTodayFirst   Closing = 1
	CloseHistoryFirst Closing = 2 // lots carried over first
)

// Fee is what a fill costs: a share of the turnover, and an amount for each lot. The lower 30
// bits are the share in parts per billion, the others the amount in minor units.
type Fee uint64

const feeShareBits = 30

// FeeLotMax is the highest amount for a lot, in minor units.
const FeeLotMax = 1<<(64-feeShareBits) - 1

// MakeFee returns a fee. ppb may be 0 to 1,000,000,000, and lot 0 to FeeLotMax.
func MakeFee(ppb, lot int64) Fee { return Fee(lot)<<feeShareBits | Fee(ppb) }

// PPB returns the share of the turnover in parts per billion.
func (f Fee) PPB() int64 { return int64(f & (1<<feeShareBits - 1)) }

// String returns both parts, such as "23000ppb+1".
func (f Fee) String() string { return fmt.Sprintf("%dppb+%d", f.PPB(), f.Lot()) }

// Lot returns the minor units for each lot.
func (f Fee) Lot() int64 { return int64(f >> feeShareBits) }

// Options is a bit set of an instrument's options.
type Options uint8

// The options.
const (
	BelowZero    Options = 1 << 0 // prices may be zero and below
	LimitInTicks Options = 1 << 1 // the width of the daily limits is in ticks, not in basis points
	MarginPerLot Options = 1 << 2 // margins are minor units for each lot, not shares of the turnover
	Spot         Options = 1 << 3 // lots are an asset that accounts own; no short selling
	MakerTaker   Options = 1 << 4 // the taker pays FeeOpen and the maker FeeClose, whatever their offsets
	PooledLimit  Options = 1 << 5 // the position limit applies to the sum of a participant's accounts
)

const knownOptions = BelowZero | LimitInTicks | MarginPerLot | Spot | MakerTaker | PooledLimit

// Has reports whether o has the option.
func (o Options) Has(option Options) bool { return o&option != 0 }

// Known reports whether o has only options of this version.
func (o Options) Known() bool { return o&^knownOptions == 0 }

// Rules packs a Closing into the lower 2 bits and Options into the rest.
type Rules uint8

// MakeRules packs c and o into one byte.
func MakeRules(c Closing, o Options) Rules { return Rules(o)<<2 | Rules(c)&3 }

// Closing returns the rule of closing.
func (r Rules) Closing() Closing { return Closing(r & 3) }

// Options returns the options.
func (r Rules) Options() Options { return Options(r >> 2) }

// InstrumentListed states an instrument's terms. Every instrument's stream begins with
// one. A later one changes the terms. A foreign engine's has the TickSize 0 until it states a tick, and TaggedTexts then follow it.
type InstrumentListed struct {
	Header
	TickValue      int64  // 48: minor units that one lot gains when the price rises one tick
	TickSize       uint32 // 56: one tick in units of 10^-Decimals of the quoted price
	Decimals       uint8  // 60
	Rules          Rules  // 61
	PriceLimit     uint16 // 62: daily limits, basis points or ticks either side of the previous settlement price
	LongMargin     uint32 // 64: parts per million of the turnover, or minor units for each lot
	ShortMargin    uint32 // 68: the same
	FeeOpen        Fee    // 72
	FeeClose       Fee    // 80
	FeeCloseToday  Fee    // 88
	UpperLimit     int64  // 96: ticks; highest price that is accepted
	LowerLimit     int64  // 104: ticks; lowest price that is accepted
	MaxOrderVolume int64  // 112: lots per order
	PositionLimit  int64  // 120: lots per side, of an account or of a pooled participant; 0 for none
}

// Rounding says how a daily price limit is rounded to a tick.
type Rounding uint8

// The roundings.
const (
	RoundInwards Rounding = 0 // towards the settlement price
	RoundDown    Rounding = 1 // down, for both limits
	RoundNearest Rounding = 2 // to the nearest tick, half up
)

// Floating says which unrealised profits and losses count towards an account's available funds.
type Floating uint8

// The rules.
const (
	FloatingLosses Floating = 0
	FloatingBoth   Floating = 1 // losses and profits; only losses count for withdrawals
	FloatingNone   Floating = 2
)

// Phase is a part of an instrument's trading day.
type Phase uint8

// The phases. The book can be crossed during Auction and Match.
const (
	Continuous Phase = 0 // orders trade as they come in
	Auction    Phase = 1 // orders are collected
	Match      Phase = 2 // the auction takes no more orders, and its match is due
	Closed     Phase = 3 // nothing trades; orders stay
)

// Collects reports whether orders may rest at prices that cross the other side.
func (p Phase) Collects() bool { return p == Auction || p == Match }

// TradingState says whether and until when an instrument is traded, and how. In the phase Match, both sides of a trade
// are resting orders. The record also carries the terms that do not fit in InstrumentListed.
type TradingState struct {
	Header
	Halted    uint8  // 48: 1 halted, 0 trading
	Delisted  uint8  // 49: 1 once it has no open positions and is delisted
	Phase     Phase  // 50
	NextPhase Phase  // 51: begins at PhaseEnds
	LastDay   uint32 // 52: yyyymmdd of the last trading day, 0 for none
	PhaseEnds int64  // 56: Unix nanoseconds, 0 if the phase has no end
	// Base is the traded asset, and Quote the asset that pays for it. Base is zero if lots are
	// positions; Quote is zero for the accounts' currency. An asset's minor unit is 10^-decimals.
	BaseLot       int64  // 64: minor units of Base in a lot
	Base          Symbol // 72
	Quote         Symbol // 88
	BaseDecimals  uint8  // 104
	QuoteDecimals uint8  // 105
	// LastLimit is the width of the price limits on LastDay, in the units of InstrumentListed.PriceLimit. 0 means the
	// same as on other days.
	LastLimit uint16   // 106
	CostByLot uint8    // 108: 1 if closed lots are valued at their own opening price, 0 at the average
	Floating  Floating // 109
	_         [1]byte
	Rounding  Rounding // 111: of the daily limits
	// MarginGroup names a group of instruments in which an account pays margin only on its larger side, long or short.
	MarginGroup Symbol // 112: zero for none
}

// Settlement ends an instrument's trading day. Positions are marked to Price, those
// opened today become history, and the limits of the next day apply. A final one closes all
// positions at the final price, after which the instrument has expired.
//
// A foreign engine's has TypeEngineSettlement, because the price need not be on a tick, and orders stay in the book. It states
// only Day, Final and FinalPrice, with at least one decimal. Its LowerLimit is 1 and its UpperLimit 0, by which the lake knows its type.
type Settlement struct {
	Header
	Day           uint32 // 48: yyyymmdd of the day that ends
	Final         uint8  // 52: 1 for a final one
	FinalDecimals uint8  // 53
	_             uint16
	Price         int64 // 56: ticks; in a final settlement, FinalPrice rounded to a tick
	Previous      int64 // 64: ticks, the previous settlement price
	UpperLimit    int64 // 72: ticks, next day
	LowerLimit    int64 // 80: ticks, next day
	FinalPrice    int64 // 88: units of 10^-FinalDecimals of the quoted price, 0 unless final
	_             [32]byte
}

// HistoryCut voids stored records that cannot be replayed, because earlier records were lost with their outbox. Every
// stream that holds void records gets a HistoryCut. Together these form the first valid transaction after the cut,
// which starts at global sequence number To + 1.
type HistoryCut struct {
	Header
	From        uint64 // 48: global sequence number of the last valid record, 0 for none
	To          uint64 // 56: global sequence number of the last void record
	Records     uint64 // 64: void records in this stream
	LastOrderID uint64 // 72: highest order id seen, void or not, so that none is reused
	LastTradeID uint64 // 80: the same for trade ids
	_           [40]byte
}

// FirstVoid returns the sequence number of the first void record in the cut's stream. All from there up to the cut are void.
func (c *HistoryCut) FirstVoid() uint64 { return c.Seq - min(c.Records, c.Seq) }

// The typed views share the record's memory.

// OrderInsert views r, whose Type is TypeOrderInsert or TypeOrderTriggered.
func (r *Record) OrderInsert() *OrderInsert { return (*OrderInsert)(unsafe.Pointer(r)) }

// OrderCancel views r, whose Type is TypeOrderCancel.
func (r *Record) OrderCancel() *OrderCancel { return (*OrderCancel)(unsafe.Pointer(r)) }

// OrderAmend views r, whose Type is TypeOrderAmend.
func (r *Record) OrderAmend() *OrderAmend { return (*OrderAmend)(unsafe.Pointer(r)) }

// OrderNamed views r, whose Type is TypeOrderNamed.
func (r *Record) OrderNamed() *OrderNamed { return (*OrderNamed)(unsafe.Pointer(r)) }

// TradeExecuted views r, whose Type is TypeTradeExecuted or TypeTradeBusted.
func (r *Record) TradeExecuted() *TradeExecuted { return (*TradeExecuted)(unsafe.Pointer(r)) }

// AccountUpdate views r, whose Type is TypeAccountUpdate.
func (r *Record) AccountUpdate() *AccountUpdate { return (*AccountUpdate)(unsafe.Pointer(r)) }

// AccountOpened views r, whose Type is TypeAccountOpened.
func (r *Record) AccountOpened() *AccountOpened { return (*AccountOpened)(unsafe.Pointer(r)) }

// CashMove views r, whose Type is TypeDeposit or TypeWithdraw.
func (r *Record) CashMove() *CashMove { return (*CashMove)(unsafe.Pointer(r)) }

// ParticipantState views r, whose Type is TypeParticipantState.
func (r *Record) ParticipantState() *ParticipantState { return (*ParticipantState)(unsafe.Pointer(r)) }

// InstrumentListed views r, whose Type is TypeInstrumentListed.
func (r *Record) InstrumentListed() *InstrumentListed { return (*InstrumentListed)(unsafe.Pointer(r)) }

// TradingState views r, whose Type is TypeTradingState.
func (r *Record) TradingState() *TradingState { return (*TradingState)(unsafe.Pointer(r)) }

// Settlement views r, whose Type is TypeSettlement or TypeEngineSettlement.
func (r *Record) Settlement() *Settlement { return (*Settlement)(unsafe.Pointer(r)) }

// HistoryCut views r, whose Type is TypeHistoryCut.
func (r *Record) HistoryCut() *HistoryCut { return (*HistoryCut)(unsafe.Pointer(r)) }

// A struct that is not exactly one record long makes one of these arrays'
// lengths negative, which does not compile.
var (
	_ [Size - unsafe.Sizeof(Record{})]struct{}
	_ [unsafe.Sizeof(Record{}) - Size]struct{}
	_ [HeaderSize - unsafe.Sizeof(Header{})]struct{}
	_ [unsafe.Sizeof(Header{}) - HeaderSize]struct{}
	_ = [1]struct{}{}[Size-unsafe.Sizeof(OrderInsert{})]
	_ = [1]struct{}{}[Size-unsafe.Sizeof(OrderCancel{})]
	_ = [1]struct{}{}[Size-unsafe.Sizeof(OrderAmend{})]
	_ = [1]struct{}{}[Size-unsafe.Sizeof(OrderNamed{})]
	_ = [1]struct{}{}[Size-unsafe.Sizeof(TradeExecuted{})]
	_ = [1]struct{}{}[Size-unsafe.Sizeof(AccountUpdate{})]
	_ = [1]struct{}{}[Size-unsafe.Sizeof(AccountOpened{})]
	_ = [1]struct{}{}[Size-unsafe.Sizeof(CashMove{})]
	_ = [1]struct{}{}[Size-unsafe.Sizeof(ParticipantState{})]
	_ = [1]struct{}{}[Size-unsafe.Sizeof(InstrumentListed{})]
	_ = [1]struct{}{}[Size-unsafe.Sizeof(TradingState{})]
	_ = [1]struct{}{}[Size-unsafe.Sizeof(Settlement{})]
	_ = [1]struct{}{}[Size-unsafe.Sizeof(HistoryCut{})]
)
