// Package snapshot holds an exchange's whole state as a value, to restore an exchange from,
// and as canonical text, to compare two exchanges.
package snapshot

import (
	"iter"

	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/answers"
	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Snapshot is a copy of an exchange between two transactions. core.Restore turns it back into an exchange.
type Snapshot struct {
	GlobalSeq   uint64 // global sequence number of the last record that it reflects
	Time        int64  // of the latest record, in Unix nanoseconds. Set by router.Router
	LastOrderID uint64
	LastTradeID uint64
	Orders      uint64 // accepted
	Trades      uint64
	AccountSeq  uint64      // last seq of the account stream
	Day         uint32      // yyyymmdd, the last settled day
	Money       order.Asset // the currency of Accounts, zero if there are none

	Accounts []account.Account // in the order in which they were opened
	Assets   []account.Asset   // their balances; what is locked follows from the orders
	// Participants has each account's owner; see Participant. It is shared with the exchange and must not be modified.
	Participants []record.Symbol
	States       []record.Record // restrictions, as participant.List.States returns them, and then countdowns
	Markets      []Market        // in the order of listing
	Former       map[record.Symbol]Former
	// Answers has the remembered answers, oldest first. It is shared with the exchange and must not be modified.
	Answers [][]answers.Answer
	Cash    [][]answers.Answer // the same for deposits and withdrawals
	// OlderAnswers and OlderCash tell of the requests before those. They are no part of State, because an exchange that
	// started from a checkpoint of release f7594b1 knows less of them than a full replay.
	OlderAnswers, OlderCash answers.Older

	// FirstRelease means that release 715613b wrote the records so far, so a replay goes on by its rules.
	FirstRelease bool
	// History names the history of the records, if it has a name. Whoever saves a checkpoint sets it.
	History string
	// AnswersHash is HashAnswers, or empty. Whoever saves a checkpoint may set it, so that a start need not compute it.
	AnswersHash string

	// Pause, if set, is called often while the snapshot is hashed, written or restored, so that work in the background
	// can rest. A replayer passes it on from the snapshot that it was restored from. It is no part of the state.
	Pause func() `json:"-"`
}

// Pace calls Pause if that is set.
func (s *Snapshot) Pace() {
	if s.Pause != nil {
		s.Pause()
	}
}

// Market is an instrument in a Snapshot.
type Market struct {
	Terms      order.Instrument
	Seq        uint64 // last seq of its stream
	DaySeq     uint64 // see market.Market. It is no part of State, because older checkpoints lack it
	Phase      calendar.Phase
	Halted     bool
	Expired    bool
	Last       int64                           // ticks, last trade or settlement price, 0 before the first
	Settled    bool                            // it had a settlement
	Settlement int64                           // ticks, 0 before the first
	Final      order.FinalPrice                // of an instrument that has expired
	Volume     int64                           // lots traded since the last settlement
	Turnover   int64                           // ticks × lots traded since the last settlement
	LotWorth   int64                           // minor units, see account.Ledger
	Positions  []account.Row[account.Position] // ascending by account
	Opened     account.Opened                  // since the last settlement, nil if it is not kept
	Late       []uint32                        // account indexes, ascending, of those whose settlement has no AccountUpdate yet
	Bids, Asks []order.Order                   // by priority
	Stops      []order.Stop                    // in the order in which they become active
	Until      map[uint64]uint32               // last days of GTD orders in Bids and Asks, by order id
	Names      map[uint64]string               // names of orders in Bids and Asks, by order id; see order.Stop
	Icebergs   map[uint64]order.Iceberg        // icebergs in Bids and Asks, by order id
}

// AllPositions yields the positions, ascending by account index. It may leave out unused ones.
func (m *Market) AllPositions() iter.Seq2[uint32, *account.Position] {
	return account.Rows(m.Positions)
}

// Stated returns a copy of an order from Bids or Asks, together with its last day, name and iceberg state.
func (m *Market) Stated(o *order.Order) order.Stop {
	return order.Stop{Order: *o, ValidUntil: m.Until[o.ID], Name: m.Names[o.ID], Iceberg: m.Icebergs[o.ID]}
}

// Participant returns the owner of account i, or zero if it has none or is not in
// Participants.
func (s *Snapshot) Participant(i int) (of record.Symbol) {
	if i < len(s.Participants) {
		of = s.Participants[i]
	}
	return of
}

// LastSeqs returns the last seq of every stream that has records.
func (s *Snapshot) LastSeqs() map[record.Symbol]uint64 {
	last := make(map[record.Symbol]uint64, len(s.Former)+len(s.Markets)+1)
	for sym, f := range s.Former {
		last[sym] = f.Seq
	}
	if s.AccountSeq > 0 {
		last[accountStream] = s.AccountSeq
	}
	for i := range s.Markets {
		last[s.Markets[i].Terms.Symbol] = s.Markets[i].Seq
	}
	return last
}

var accountStream = record.MustSymbol(record.AccountStream)

// Former is the remaining state of an instrument that was delisted, or whose listing a
// HistoryCut voided.
type Former struct {
	Seq uint64 // last seq of its stream, which continues if the name is listed again
	// The tick, or zero if the instrument was never listed. It is fixed for the name, because stored prices are in
	// ticks.
	TickValue int64
	TickSize  uint32
	Decimals  uint8
	// The instrument's assets. Stored balances are in their minor units.
	order.Pair
	// LongName is that of order.Instrument. No other name may have its symbol.
	LongName string
}

// Fits reports whether the name may be listed with these terms.
func (f Former) Fits(t *order.Instrument) bool {
	return f.TickSize == 0 || f.TickSize == t.TickSize && f.Decimals == t.Decimals && f.TickValue == t.TickValue && f.Pair == t.Pair
}
