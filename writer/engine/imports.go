package engine

import (
	"cmp"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// ImportEngine is the usual name of a cluster of imported trades.
const ImportEngine = clusters.ImportsName

// ImportLedger is the account and the asset of the balances in whose data the importer lists its files.
const ImportLedger = "import"

// IsForImports reports whether an engine's name is one of those that are reserved for imported trades.
func IsForImports(name string) bool {
	return clusters.Cluster{Name: name}.IsForImports()
}

// RunGoesOn is the amount of those balances while a run of the importer has not ended. Its last ones have 0.
const RunGoesOn = "-0.000000000000000001"

var ledgerAccount = record.TextID(ImportLedger)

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
	case b.Account != ledgerAccount || b.Asset.String() != ImportLedger:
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

// OwnVenue returns the fields with which the importer lists a market of the venue's own history. An engine's market of that name continues it.
func OwnVenue() map[string]string { return map[string]string{"venue": "own"} }
