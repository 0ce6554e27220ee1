package core

import "github.com/countinghouse/countinghouse/exchange/request"

//nolint:revive // package request documents these types
type (
	NewOrder        = request.NewOrder
	CancelOrder     = request.CancelOrder
	AmendOrder      = request.AmendOrder
	Status          = request.Status
	Result          = request.Result
	Receipt         = request.Receipt
	SettlementPrice = request.SettlementPrice
	Settled         = request.Settled
	InstrumentView  = request.InstrumentView
	BookView        = request.BookView
	PositionView    = request.PositionView
	AccountView     = request.AccountView
	Totals          = request.Totals
)

// The states in which a request leaves an order.
const (
	Refused      = request.Refused
	Resting      = request.Resting
	PartlyFilled = request.PartlyFilled
	Filled       = request.Filled
	Canceled     = request.Canceled
	Waiting      = request.Waiting
)
