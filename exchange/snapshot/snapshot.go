// Package snapshot holds an exchange's whole state as a value, to restore an exchange from,
// and as canonical text, to compare two exchanges.
package snapshot

import (
	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/answers"
	"github.com/countinghouse/countinghouse/exchange/calendar"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Snapshot is a copy of an exchange between two transactions. It is copied in a few large
// pieces, so trading pauses only briefly. Restore turns it back into an exchange.
type Snapshot struct {
	GlobalSeq   uint64 // global sequence number of the last record that it reflects
	Time        int64  // Unix nanoseconds; no record up to GlobalSeq is later. The exchange does not know it, a router.Router does
	LastOrderID uint64
	LastTradeID uint64
	Orders      uint64 // accepted
	Trades      uint64
	AccountSeq  uint64      // last seq of the account stream
	Day         uint32      // yyyymmdd, the last settled day
	Money       order.Asset // the currency of Accounts, zero if there are none

	Accounts []account.Account // in the order in which they were opened
	Assets   []account.Asset   // their balances; what is locked follows from the orders
	// Participants says whom each of them belongs to, see Participant. It must not be changed: the
	// exchange shares it.
	Participants []record.Symbol
	States       []record.Record // what is set for participants and accounts, as participant.List returns it
	Markets      []Market        // in the order of listing
	Former       map[record.Symbol]Former
	// Answers has the remembered answers, the oldest first. It must not be changed: the
	// exchange shares it.
	Answers [][]answers.Answer
	Cash    [][]answers.Answer // to deposits and withdrawals, likewise
}

// Market is an instrument in a Snapshot.
type Market struct {
	Terms      order.Instrument
	Seq        uint64 // last seq of its stream
	Phase      calendar.Phase
	Halted     bool
	Expired    bool
	Last       int64                    // ticks, last trade or settlement price, 0 before the first
	Settled    bool                     // it had a settlement
	Settlement int64                    // ticks, 0 before the first
	Final      order.FinalPrice         // of an instrument that has expired
	Volume     int64                    // lots traded since the last settlement
	Turnover   int64                    // ticks × lots of these
	LotWorth   int64                    // minor units, see account.Ledger
	Positions  []account.Position       // by account, in the order of Snapshot.Accounts
	Opened     account.Opened           // since the last settlement, nil if it is not kept
	Bids, Asks []order.Order            // by priority
	Stops      []order.Stop             // orders that wait, in the order in which they become active
	Until      map[uint64]uint32        // last days of GTD orders in Bids and Asks, by order id
	Names      map[uint64]string        // of those in Bids and Asks, by order id; see order.Stop
	Icebergs   map[uint64]order.Iceberg // what others see of them, by order id
}

// Stated returns a copy of one of Bids or Asks, with its last day, its name and what others see of it.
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
	Seq uint64 // last of its stream, which goes on if the name is listed again
	// Its tick, zero if it was never listed. The name has this one forever, because stored
	// prices are in ticks.
	TickValue int64
	TickSize  uint32
	Decimals  uint8
	// The instrument's assets. Stored balances are in their minor units.
	order.Pair
}

// Fits reports whether the name may be listed with these terms.
func (f Former) Fits(t *order.Instrument) bool {
	return f.TickSize == 0 || f.TickSize == t.TickSize && f.Decimals == t.Decimals && f.TickValue == t.TickValue && f.Pair == t.Pair
}
