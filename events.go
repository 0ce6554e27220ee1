package countinghouse

import "github.com/countinghouse/countinghouse/record"

// The enumerations of orders. Package record has their less common values.
type (
	// Side tells whether an order buys or sells.
	Side = record.Side
	// Kind is the kind of an order.
	Kind = record.Kind
	// TimeInForce says how long an order may rest.
	TimeInForce = record.TimeInForce
	// Offset tells whether an order opens a position or closes one.
	Offset = record.Offset
	// CancelReason says why an order ended unfilled.
	CancelReason = record.CancelReason
)

// The sides, kinds, reduce-only offsets and times in force.
const (
	Buy  = record.Buy
	Sell = record.Sell

	Limit    = record.Limit
	Market   = record.Market
	PostOnly = record.PostOnly

	Reduce        = record.Reduce        // never enlarges or reverses the net position
	ClosePosition = record.ClosePosition // a market stop order for the whole net position

	GFD = record.GFD // good for the day
	IOC = record.IOC // immediate or cancel
	FOK = record.FOK // fill or kill
	GTC = record.GTC // good till cancelled
)

// Trade is one fill between a resting order, the maker, and an incoming one, the taker.
type Trade struct {
	Instrument   string
	ID           uint64
	Price        Decimal // a writer takes Decimal{} for missing; write a price of zero as 0.0
	Volume       int64   // lots
	TakerSide    Side
	MakerOffset  Offset // a writer stores zero as record.Net
	TakerOffset  Offset
	MakerOrderID uint64
	TakerOrderID uint64
	MakerAccount uint64
	TakerAccount uint64
	MakerFee     Decimal // negative for a rebate
	TakerFee     Decimal
}

// Order is an order that the engine has accepted.
type Order struct {
	Instrument    string
	ID            uint64
	ClientOrderID uint64
	Account       uint64
	Price         Decimal // as in Trade, but a market order needs none
	Volume        int64   // lots
	Side          Side
	Offset        Offset      // a writer stores zero as record.Net
	Kind          Kind        // a writer stores zero as Limit
	TimeInForce   TimeInForce // a writer stores zero as GTC
}

// Cancel removes the unfilled part of an order.
type Cancel struct {
	Instrument    string
	OrderID       uint64
	ClientOrderID uint64
	Account       uint64
	Price         Decimal
	Volume        int64 // lots cancelled
	Side          Side
	Offset        Offset       // a writer stores zero as record.Net
	Reason        CancelReason // a writer stores zero as record.CancelByUser
}

// Amend changes the price or the remaining volume of an order.
type Amend struct {
	Instrument    string
	OrderID       uint64
	ClientOrderID uint64
	Account       uint64
	Price         Decimal // as in Trade
	Volume        int64   // lots left after the change
	OldPrice      Decimal
	OldVolume     int64
	Side          Side
	Offset        Offset // a writer stores zero as record.Net
	KeptPriority  bool   // the order kept its place in the queue
}

// AccountUpdate is the state of an account after a transaction. Balance, Frozen and Margin cover the whole account, and
// the other fields only Instrument.
type AccountUpdate struct {
	Instrument string
	Account    uint64
	Balance    Decimal
	Frozen     Decimal // held for resting orders
	Margin     Decimal // held for positions
	Long       int64   // lots
	Short      int64   // lots
	Realised   Decimal // all profit realised so far
	Fees       Decimal // all fees paid so far
}
