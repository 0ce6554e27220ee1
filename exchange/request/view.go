package request

import (
	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/matching"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// InstrumentView is a copy of an instrument's state.
type InstrumentView struct {
	Terms      order.Instrument
	Phase      calendar.Phase
	Halted     bool
	Expired    bool             // it had its final settlement, and the next settlement delists it
	Traded     bool             // Last has a price
	Last       int64            // ticks, last trade or settlement price
	Settled    bool             // Settlement has a price
	Settlement int64            // ticks, last settlement price
	Final      order.FinalPrice // of an instrument that has expired
	TradingDay uint32           // yyyymmdd, the trading day after the last settled one
	Seq        uint64           // last record of its stream
	Orders     int              // in the book
	Waiting    int              // orders that wait for their trigger price

	Volume       int64 // lots traded since the last settlement
	Turnover     int64 // ticks × lots traded since the last settlement
	OpenInterest int64 // lots held, counted on one side
}

// BookView is a copy of the top of a book.
type BookView struct {
	Instrument record.Symbol
	Seq        uint64 // last record of the stream that it reflects
	Change     uint64 // of the last gateway.Top that it reflects
	Bids, Asks []matching.Level
	Auction    *matching.Auction // what would trade if it ended now; nil outside of auctions
}

// PositionView is a copy of an account's position in one instrument.
type PositionView struct {
	Instrument record.Symbol
	account.Position
	Margin   int64    // minor units
	Floating int64    // minor units of profit at the last price
	Free     [2]int64 // long and short lots that another order can close
}

// AccountView is a copy of an account. Positions has the instruments in which the
// account has ever traded or has live orders, in the order of their listing.
type AccountView struct {
	ID uint64
	// Participant is the account's owner, or zero.
	Participant record.Symbol
	Trading     record.Trading // which orders the account may send
	Balance     int64
	Frozen      int64
	Margin      int64
	Available   int64 // what it may still commit, after floating losses; see account.Ledger.Free
	Floating    int64
	Positions   []PositionView
	Assets      []account.Owned // other than money
	Seq         uint64          // last record of the account stream that it reflects
	GlobalSeq   uint64          // global sequence number of the last record that it reflects
}

// Totals are an exchange's counters.
type Totals struct {
	Orders    uint64 // accepted
	Trades    uint64
	Published uint64 // global sequence number of the last record
	Gateway   gateway.Stats

	Accounts    int
	Instruments int
	LiveOrders  int // in all books
	Waiting     int // orders that wait for their trigger prices
	Stopped     int // accounts that are stopped or may only close
}
