package query

// The table asset_entries also stores what nobody has sent as an entry: the fees of trades, and the importer's list of its files.

import (
	"fmt"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/imports"
)

var ledgerAccount = record.TextID(imports.Ledger)

// IsSentEntry returns the condition on a row of asset_entries that public shows it.
func (shape) IsSentEntry() string {
	return fmt.Sprintf("event NOT IN ('maker-fee', 'taker-fee') AND (account <> %d OR asset IS DISTINCT FROM %s)", ledgerAccount, quote(imports.Ledger))
}

func isOfLedger(r *record.Record) bool {
	return r.Type.IsAssetEntry() && r.AssetEntry().Account == ledgerAccount && r.AssetEntry().Asset.String() == imports.Ledger
}

// hasNoSentEntries reports whether a file is of asset_entries, and has only fees or only the importer's list.
func hasNoSentEntries(f *warehouse.File) bool {
	if f.Table() != tables.AssetEntries {
		return false
	}
	firstEvent, lastEvent, _ := f.TextRange("event")
	firstAsset, lastAsset, _ := f.TextRange("asset")
	low, high, _ := f.Range("account")
	hasOnlyFees := firstEvent >= "maker-fee" && lastEvent <= "taker-fee"
	hasOnlyLedger := low == int64(ledgerAccount) && high == low && firstAsset == imports.Ledger && lastAsset == firstAsset
	return hasOnlyFees || hasOnlyLedger
}

// feeFacts is what is known of the fees of another engine's trades.
type feeFacts struct {
	mayLack               bool   // a trade has marks, or a fee without an entry of its own
	firstAsset, lastAsset string // bound the assets of the others; empty while there are none
}

func (k *feeFacts) add(other feeFacts) {
	k.mayLack = k.mayLack || other.mayLack
	if k.firstAsset == "" || other.firstAsset != "" && other.firstAsset < k.firstAsset {
		k.firstAsset = other.firstAsset
	}
	k.lastAsset = max(k.lastAsset, other.lastAsset)
}

func (k *feeFacts) addBounds(f *warehouse.File) {
	k.mayLack = k.mayLack || f.Stores("marks") && !f.AllNull("marks")
	for _, column := range []string{"maker_fee_asset", "taker_fee_asset"} {
		first, last, known := f.TextRange(column)
		k.add(feeFacts{!known, first, last})
	}
}

func (k *feeFacts) addTrade(details *record.Details) {
	isNamed := func(fee *record.AssetEntry) bool {
		return fee != nil && fee.Amount != 0 && fee.Asset.String() != record.NoCurrency
	}
	k.mayLack = k.mayLack || details.Marks() != 0 || !isNamed(details.MakerFee) || !isNamed(details.TakerFee)
}

// statesAllFees reports whether each trade has both fees in a named asset. Their columns are then shown as they are stored.
func (c *cut) statesAllFees() bool {
	k, currency := c.facts.fees, c.facts.currency
	mayBeInCurrency := k.firstAsset <= currency && currency <= k.lastAsset
	return !k.mayLack && !mayBeInCurrency && !c.lots.anyUnfinished
}
