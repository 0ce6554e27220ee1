package tables

import (
	"encoding/binary"
	"math/bits"

	"github.com/countinghouse/countinghouse/record"
)

// Price is a quoted price: a decimal with PriceDecimals digits after the point, as
// Parquet stores it, big-endian.
type Price [16]byte

// PriceDecimals is the number of decimals of every price. No instrument's terms allow
// more.
const PriceDecimals = 12

// Head holds the columns with which all tables begin. In the rows, an optional field is null if it is zero. So a field
// whose zero is a value is a pointer.
type Head struct {
	GlobalSeq      int64  `parquet:"global_seq,delta"`
	Instrument     string `parquet:"instrument,dict"`
	Seq            int64  `parquet:"seq,delta"`
	Time           int64  `parquet:"time,delta,timestamp(microsecond)"`
	TimeNS         int64  `parquet:"time_ns,delta"`
	TransactionEnd bool   `parquet:"transaction_end"`
}

// Trade has the columns with which a row of the table trades begins.
type Trade struct {
	Head
	TradeID             int64  `parquet:"trade_id,delta"`
	Price               Price  `parquet:"price,dict,decimal(12:38)"`
	PriceTicks          int64  `parquet:"price_ticks,dict"`
	Volume              int64  `parquet:"volume,dict"`
	TakerSide           string `parquet:"taker_side,dict"`
	MakerOrderID        int64  `parquet:"maker_order_id,delta"`
	TakerOrderID        int64  `parquet:"taker_order_id,delta"`
	MakerAccount        int64  `parquet:"maker_account,dict"`
	TakerAccount        int64  `parquet:"taker_account,dict"`
	MakerPositionEffect string `parquet:"maker_position_effect,dict"`
	TakerPositionEffect string `parquet:"taker_position_effect,dict"`
	MakerFee            int64  `parquet:"maker_fee,dict" money:"yes"`
	TakerFee            int64  `parquet:"taker_fee,dict" money:"yes"`
}

// orderEvent is a row of the table order_events. Fields that an event does not have are
// null. A cancel states the cancelled volume and the released money.
type orderEvent struct {
	Head
	Event          string `parquet:"event,dict"`
	OrderID        int64  `parquet:"order_id,delta"`
	ClientOrderID  int64  `parquet:"client_order_id,delta"`
	Account        int64  `parquet:"account,dict"`
	Side           string `parquet:"side,dict"`
	PositionEffect string `parquet:"position_effect,dict"`
	Price          Price  `parquet:"price,dict,decimal(12:38)"`
	PriceTicks     int64  `parquet:"price_ticks,dict"`
	Volume         int64  `parquet:"volume,dict"`
	Kind           string `parquet:"kind,dict,optional"`
	TimeInForce    string `parquet:"time_in_force,dict,optional"`
	Reason         string `parquet:"reason,dict,optional"`
	OldPriceTicks  *int64 `parquet:"old_price_ticks,dict,optional"`
	OldVolume      *int64 `parquet:"old_volume,dict,optional"`
	KeptPriority   *bool  `parquet:"kept_priority,optional"`
	FrozenMargin   int64  `parquet:"frozen_margin,dict" money:"yes"`
	FrozenFee      int64  `parquet:"frozen_fee,dict" money:"yes"`
	// For conditional orders: the trigger's direction, rise or fall, and its price.
	Trigger      string `parquet:"trigger,dict,optional"`
	TriggerPrice *Price `parquet:"trigger_price,dict,decimal(12:38),optional"`
	TriggerTicks *int64 `parquet:"trigger_price_ticks,dict,optional"`
	CancelOwn    *bool  `parquet:"cancel_own,optional"`
	ValidUntil   int32  `parquet:"valid_until,date,optional"` // 0 for none
	Display      int64  `parquet:"display,dict,optional"`     // the visible lots of an iceberg, 0 for other orders
	statedOrder
	StatesZero bool `parquet:"states_zero,optional"` // see record.TopicStatedZero
}

// OrderName is a row of the table order_names: the text that a client_order_id stands for. With the order 0, it is a
// record.Note.
type OrderName struct {
	Head
	OrderID         int64  `parquet:"order_id,delta"`
	ClientOrderID   int64  `parquet:"client_order_id"`
	Account         int64  `parquet:"account,dict"`
	ClientOrderText string `parquet:"client_order_text"`
}

// AccountUpdate is a row of the table account_updates.
type AccountUpdate struct {
	Head
	Account      int64 `parquet:"account,dict"`
	Balance      int64 `parquet:"balance,delta" money:"yes"`
	Frozen       int64 `parquet:"frozen,delta" money:"yes"`
	Margin       int64 `parquet:"margin,delta" money:"yes"`
	LongToday    int64 `parquet:"long_today,dict"`
	LongHistory  int64 `parquet:"long_history,dict"`
	ShortToday   int64 `parquet:"short_today,dict"`
	ShortHistory int64 `parquet:"short_history,dict"`
	Realised     int64 `parquet:"realised,delta" money:"yes"`
	Fees         int64 `parquet:"fees,delta" money:"yes"`
	marked
}

// cashMovement is a row of the table cash_movements: an account is opened with a balance
// of 0, or money or an asset is deposited or withdrawn. Only the opening states the currency.
type cashMovement struct {
	Head
	Event     string `parquet:"event,dict"`
	Account   int64  `parquet:"account,dict"`
	Amount    int64  `parquet:"amount,delta" money:"yes"`
	Balance   int64  `parquet:"balance,delta" money:"yes"`
	Reference int64  `parquet:"reference,delta"`
	Volume    int64  `parquet:"volume,dict"` // lots, or minor units of asset; 0 for money
	// For a named asset. The cash balance does not change.
	Asset        string `parquet:"asset,dict,optional"`
	AssetBalance int64  `parquet:"asset_balance_units,delta"` // minor units, after the movement
	Currency     string `parquet:"currency,dict,optional"`
	Decimals     *int32 `parquet:"currency_decimals,dict,optional"`
	Participant  string `parquet:"participant,dict,optional"` // the owner of a newly opened account
	AccountText  string `parquet:"account_text,optional"`
	ownValues
}

// terms is a row of the table terms: an instrument is listed, or its terms change.
type terms struct {
	Head
	TickSize  Price  `parquet:"tick_size,decimal(12:38)"`
	TickUnits int64  `parquet:"tick_units"`
	Decimals  int32  `parquet:"decimals"`
	TickValue int64  `parquet:"tick_value_units"`      // minor units, because this table may be created before the currency's decimals are known
	Closing   string `parquet:"closing,dict,optional"` // empty for record.CloseAsAsked
	// Parts per billion of the turnover, and minor units for each lot.
	FeeOpenPPB       int64 `parquet:"fee_open_ppb"`
	FeeClosePPB      int64 `parquet:"fee_close_ppb"`
	FeeCloseTodayPPB int64 `parquet:"fee_close_today_ppb"`
	FeeOpenLot       int64 `parquet:"fee_open_lot"`
	FeeCloseLot      int64 `parquet:"fee_close_lot"`
	FeeCloseTodayLot int64 `parquet:"fee_close_today_lot"`
	// Parts per million of the turnover, or minor units per lot if MarginPerLot is set.
	LongMargin   int64 `parquet:"long_margin"`
	ShortMargin  int64 `parquet:"short_margin"`
	MarginPerLot bool  `parquet:"margin_per_lot"`
	// Basis points of the settlement price, or ticks if LimitInTicks is set.
	PriceLimit     int32 `parquet:"price_limit"`
	LimitInTicks   bool  `parquet:"limit_in_ticks"`
	BelowZero      bool  `parquet:"below_zero"`
	Spot           bool  `parquet:"spot"`
	PooledLimit    *bool `parquet:"pooled_limit,optional"` // position_limit is for all accounts of a participant together
	MakerTaker     bool  `parquet:"maker_taker"`           // takers pay fee_open, makers fee_close
	UpperLimit     Price `parquet:"upper_limit,decimal(12:38)"`
	LowerLimit     Price `parquet:"lower_limit,decimal(12:38)"`
	UpperTicks     int64 `parquet:"upper_limit_ticks"`
	LowerTicks     int64 `parquet:"lower_limit_ticks"`
	MaxOrderVolume int64 `parquet:"max_order_volume"`
	PositionLimit  int64 `parquet:"position_limit"`

	Fields string `parquet:"fields,optional"`
}

// Settlement is a row of the table settlements: an instrument's trading day ends.
type Settlement struct {
	Head
	Day           int32 `parquet:"day,date"`
	Price         Price `parquet:"price,decimal(12:38)"`
	PriceTicks    int64 `parquet:"price_ticks"`
	PreviousTicks int64 `parquet:"previous_ticks"`
	UpperTicks    int64 `parquet:"upper_limit_ticks"`
	LowerTicks    int64 `parquet:"lower_limit_ticks"`
	// Final marks the settlement at which the instrument expires. price is then the final price.
	Final         bool  `parquet:"final"`
	FinalUnits    int64 `parquet:"final_price_units"` // of 10^-final_price_decimals
	FinalDecimals int32 `parquet:"final_price_decimals"`
}

// tradingState is a row of the table trading_states.
type tradingState struct {
	Head
	Halted   bool  `parquet:"halted"`
	Delisted bool  `parquet:"delisted"`
	LastDay  int32 `parquet:"last_trading_day,date,optional"` // 0 for none
	// Terms of the instrument. They are empty if limits are rounded inwards, or if there is no margin group.
	LimitRounding string `parquet:"limit_rounding,dict,optional"`
	MarginGroup   string `parquet:"margin_group,dict,optional"`
	// Width of the daily limits on the last trading day, in the units of terms.price_limit; 0 if it is the same as on
	// other days.
	LastDayLimit int32 `parquet:"last_day_limit,optional"`
	// The assets that the instrument exchanges; empty if its lots are positions. quote is also empty if it is the
	// accounts' currency.
	Base          string `parquet:"base,dict,optional"`
	BaseDecimals  *int32 `parquet:"base_decimals,optional"`
	BaseLot       int64  `parquet:"base_lot_units,optional"` // minor units of base in a lot
	Quote         string `parquet:"quote,dict,optional"`
	QuoteDecimals *int32 `parquet:"quote_decimals,optional"`
	// The trading phase. If phase_ends is 0, the phase has no end, and next_phase means nothing.
	Phase     string `parquet:"phase,dict"`
	NextPhase string `parquet:"next_phase,dict"`
	PhaseEnds int64  `parquet:"phase_ends"`             // Unix nanoseconds
	CostByLot *bool  `parquet:"cost_by_lot,optional"`   // closed lots cost what they were opened at, not the average
	Floating  string `parquet:"floating,dict,optional"` // which unrealised P&L counts; empty for losses only
	ownValues
	marked
}

// ParticipantState is a row of the table participant_states: the restrictions of a participant or an account change.
// own and operator are null while trading is unrestricted.
type ParticipantState struct {
	Head
	Account     int64  `parquet:"account,dict"` // 0 for a participant
	Participant string `parquet:"participant,dict,optional"`
	Own         string `parquet:"own,dict,optional"`      // the restriction set by the participant
	Operator    string `parquet:"operator,dict,optional"` // the restriction set by an operator
	Requests    int64  `parquet:"requests"`               // orders/s; from here on, participant limits: 0 for none
	OrderLots   int64  `parquet:"order_lots"`
	OrderValue  int64  `parquet:"order_value" money:"yes"`
	Margin      int64  `parquet:"margin" money:"yes"`
}

// Void is a row of the table voids: a record that does not count because earlier records
// were lost, or the record that declares this. See record.HistoryCut.
type Void struct {
	Head
	Type string `parquet:"type,dict"`
	Body []byte `parquet:"body"`
}

// Scale turns an instrument's ticks into prices. The zero value is for streams
// without prices.
type Scale struct {
	tick  uint64 // tick size in units of 10^-decimals
	power uint64 // units of 10^-PriceDecimals in one unit of 10^-decimals
	name  string // of the instrument, if its symbol is derived

	assets *AssetNames // nil for none
}

var powers = func() (p [record.AssetDecimalsMax + 1]uint64) {
	p[0] = 1
	for i := 1; i < len(p); i++ {
		p[i] = p[i-1] * 10
	}
	return p
}()

// ScaleOf returns the scale of an instrument's terms. That of the first terms applies unless a record.PriceUnit does.
func ScaleOf(t *record.InstrumentListed) Scale {
	return Scale{tick: uint64(t.TickSize), power: powers[PriceDecimals-min(t.Decimals, PriceDecimals)]}
}

// Named returns the scale with the instrument's long name, which Batch.Groups passes on.
func (s Scale) Named(name string) Scale {
	s.name = name
	return s
}

// finalPrice converts units of 10^-decimals to a price. It truncates digits beyond PriceDecimals.
func finalPrice(units int64, decimals int) Price {
	for ; decimals > PriceDecimals; decimals-- {
		units /= 10
	}
	return Scale{tick: 1, power: powers[PriceDecimals-decimals]}.price(units)
}

// price converts ticks to a quoted price. ticks × tick size fits into 60 bits; see order.Instrument.
func (s Scale) price(ticks int64) (p Price) {
	high, low := bits.Mul64(uint64(max(ticks, -ticks))*s.tick, s.power)
	if ticks < 0 {
		var borrow uint64
		low, borrow = bits.Sub64(0, low, 0)
		high, _ = bits.Sub64(0, high, borrow)
	}
	binary.BigEndian.PutUint64(p[:8], high)
	binary.BigEndian.PutUint64(p[8:], low)
	return p
}
