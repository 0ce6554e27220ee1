//go:build linux

package writer

import (
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/decimal"
)

// Entries are those of one transaction.
type Entries struct {
	Len int
	// Stage passes each entry to a Stager, and calls EndEntry after it. It may be called several times.
	Stage func(*Encoder) error
}

// Number stands for countinghouse.Decimal, which this package cannot import.
//
// With it, the entries below have exactly the fields of those in package countinghouse, which explains them. So a pointer
// converts without a copy, and the compiler refuses a field that only one side has.
type Number interface {
	~struct {
		Units int64
		Scale uint8
		Rest  decimal.Uint128
	}
}

// Stager stages entries whose numbers have the type D. It keeps none of them, and stages nothing for nil.
type Stager[D Number] struct{ *Encoder }

// Trade is a countinghouse.Trade or Bust.
type Trade[D Number] struct {
	Instrument   string
	ID           uint64
	Price        D
	Volume       int64
	TakerSide    record.Side
	MakerOffset  record.Offset
	TakerOffset  record.Offset
	MakerOrderID uint64
	TakerOrderID uint64
	MakerAccount uint64
	TakerAccount uint64
	MakerFee     D
	TakerFee     D

	MakerFeeAsset    string
	TakerFeeAsset    string
	IDText           string
	MakerOrderText   string
	TakerOrderText   string
	MakerAccountText string
	TakerAccountText string
	Data             string
	Fields           record.OwnFields
	Quantity         D

	NoTaker          bool
	TakerSideUnknown bool
}

// Order is a countinghouse.Order or Triggered.
type Order[D Number] struct {
	Instrument    string
	ID            uint64
	ClientOrderID uint64
	Account       uint64
	Price         D
	Volume        int64
	Side          record.Side
	Offset        record.Offset
	Kind          record.Kind
	TimeInForce   record.TimeInForce

	IDText          string
	ClientOrderText string
	AccountText     string
	Data            string
	Fields          record.OwnFields

	Quantity        D
	Trigger         record.Trigger
	TriggerPrice    D
	ValidUntil      uint32
	Display         int64
	DisplayQuantity D
}

// Cancel is a countinghouse.Cancel.
type Cancel[D Number] struct {
	Instrument    string
	OrderID       uint64
	ClientOrderID uint64
	Account       uint64
	Price         D
	Volume        int64
	Side          record.Side
	Offset        record.Offset
	Reason        record.CancelReason

	OrderText       string
	ClientOrderText string
	AccountText     string
	Data            string
	Fields          record.OwnFields
	Quantity        D
}

// Amend is a countinghouse.Amend.
type Amend[D Number] struct {
	Instrument    string
	OrderID       uint64
	ClientOrderID uint64
	Account       uint64
	Price         D
	Volume        int64
	OldPrice      D
	OldVolume     int64
	Side          record.Side
	Offset        record.Offset
	KeptPriority  bool

	OrderText       string
	ClientOrderText string
	AccountText     string
	Data            string
	Fields          record.OwnFields
	Quantity        D
	OldQuantity     D
}

// Rejection is a countinghouse.Rejection.
type Rejection[D Number] struct {
	Instrument    string
	Request       string
	Cause         string
	OrderID       uint64
	ClientOrderID uint64
	Account       uint64
	Price         D
	TriggerPrice  D
	Quantity      D
	Volume        int64
	Side          record.Side
	Offset        record.Offset
	Kind          record.Kind
	TimeInForce   record.TimeInForce

	OrderText       string
	ClientOrderText string
	AccountText     string
	Data            string
	Fields          record.OwnFields
}

// TradingState is a countinghouse.TradingState.
type TradingState struct {
	Instrument     string
	Halted         bool
	Phase          record.Phase
	PhaseEnds      int64
	LastTradingDay uint32

	Data   string
	Fields record.OwnFields

	IsContinuous bool
}

// Other is a countinghouse.Other.
type Other struct {
	Kind       string
	Instrument string
	Account    uint64
	OrderID    uint64

	AccountText string
	OrderText   string
	Data        string
	Fields      record.OwnFields
}

// AccountUpdate is a countinghouse.AccountUpdate.
type AccountUpdate[D Number] struct {
	Instrument string
	Account    uint64
	Balance    D
	Frozen     D
	Margin     D
	Long       int64
	Short      int64
	Realised   D
	Fees       D

	AccountText string
	Data        string
	Fields      record.OwnFields

	LongIsZero  bool
	ShortIsZero bool
}

// Transfer is a countinghouse.Deposit or Withdrawal.
type Transfer[D Number] struct {
	Account   uint64
	Asset     string
	Amount    D
	Reference uint64

	AccountText   string
	ReferenceText string
	Data          string
	Fields        record.OwnFields
}

// Balance is a countinghouse.Balance.
type Balance[D Number] struct {
	Account uint64
	Asset   string
	Total   D
	Locked  D

	AccountText string
	Data        string
	Fields      record.OwnFields
}

// Account is a countinghouse.Account.
type Account struct {
	ID          uint64
	Participant string
	Fields      record.OwnFields
	IDText      string
}

// Adjustment is a countinghouse.Adjustment.
type Adjustment[D Number] struct {
	Account    uint64
	Asset      string
	Amount     D
	Reason     string
	Instrument string
	Reference  uint64

	AccountText   string
	ReferenceText string
	Data          string
	Fields        record.OwnFields
}

// Settlement is a countinghouse.Settlement.
type Settlement[D Number] struct {
	Instrument string
	Day        uint32
	Price      D
	Final      bool

	Data   string
	Fields record.OwnFields
}

// Delisting is a countinghouse.Delisting.
type Delisting struct {
	Instrument string
	Fields     record.OwnFields
}
