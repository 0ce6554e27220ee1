// Package imports has the rules by which SQL and lookups show imported trades: whole, and once.
package imports

import (
	"cmp"
	"time"

	"github.com/countinghouse/countinghouse/record"
)

// Ledger is the account and the asset of the balances in whose data the importer lists its files.
const Ledger = "import"

// RunGoesOn is the amount of those balances while a run of the importer has not ended. Its last ones have 0.
const RunGoesOn = "-0.000000000000000001"

// ClockSlack is how far apart an old database and an engine may date one trade. A trade in the cluster history is an engine's
// trade if it is nearer than that, and has its instrument, id and amounts. It may have the opposite side only in a market with OwnVenue.
const ClockSlack = time.Minute

// Rounding is how much earlier a file of whole seconds dates a trade.
const Rounding = time.Second

// OwnVenue returns the fields with which the importer lists a market of the venue's own history. An engine's market of that name continues it.
func OwnVenue() map[string]string { return map[string]string{"venue": "own"} }

// OtherVenue returns the fields of a market that is no longer the venue's own.
func OtherVenue() map[string]string { return map[string]string{"venue": "other"} }

// Slot is the span of time that an imported trade's time stands for. Where one of two trades lacks an id, they are the same if they have
// the same instrument and amounts, the engine's lies in that slot, and the market has OwnVenue. Several such trades are paired in their
// order. If history has more, its first ones are left over, because it begins before the engine.
type Slot struct {
	Start  int64
	Length time.Duration
}

// SlotOf returns a time's millisecond, or its second if that begins with it.
func SlotOf(nanoseconds int64) Slot {
	start := nanoseconds - nanoseconds%int64(time.Millisecond)
	if start == SecondOf(start) {
		return Slot{start, time.Second}
	}
	return Slot{start, time.Millisecond}
}

// SecondOf returns the start of a time's second.
func SecondOf(nanoseconds int64) int64 { return nanoseconds - nanoseconds%int64(time.Second) }

// LedgerAccount is the number under which the records have Ledger.
var LedgerAccount = record.TextID(Ledger)

// Runs is what some records say of the importer's runs. Readers hide a run until it has ended, so that an import is seen whole.
type Runs struct {
	HaveEnded bool   // one has ended among the records
	OpenAfter uint64 // the global sequence number before the first run that began after that; 0 for none
}

// Learn takes the next record.
func (runs *Runs) Learn(r *record.Record) {
	if !r.Type.IsAssetEntry() {
		return
	}
	switch b := r.AssetEntry(); {
	case b.Account != LedgerAccount || b.Asset.String() != Ledger:
	case b.Amount == -1 && b.Decimals == record.AssetDecimalsMax:
		runs.OpenAfter = cmp.Or(runs.OpenAfter, r.GlobalSeq-1)
	default:
		*runs = Runs{HaveEnded: true}
	}
}

// Following returns OpenAfter of all records, given that of the earlier ones.
func (runs Runs) Following(earlier uint64) uint64 {
	if runs.HaveEnded {
		return runs.OpenAfter
	}
	return cmp.Or(earlier, runs.OpenAfter)
}
