package query

// The table asset_entries also stores what nobody has sent as an entry: the fees of some trades, and the importer's list of its files.

import (
	"fmt"
	"slices"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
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
	mayLack               bool   // a trade has marks, or a fee that names no asset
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

func (k *feeFacts) addTrade(r *record.Record, details *record.Details) {
	var n record.TradeNumbers
	if r.Type.IsEngineTrade() {
		n = r.EngineTrade().Numbers()
	}
	isNamed := func(fee record.TradeFee, entry *record.AssetEntry) bool {
		if entry != nil {
			fee.Asset, fee.Units = entry.Asset, entry.Amount
		}
		return fee.Units != 0 && fee.Asset != noCurrency
	}
	k.mayLack = k.mayLack || details.Marks() != 0 || !isNamed(n.MakerFee, details.MakerFee) || !isNamed(n.TakerFee, details.TakerFee)
}

var noCurrency = record.MustSymbol(record.NoCurrency)

// storedFees refuses a statement that may add up the fees in stored.asset_entries, once most fees have no row there.
func (k comparisonCheck) storedFees(tokens []sqltext.Token) error {
	lacksSome := slices.ContainsFunc(k.seen, func(c *cut) bool { return c.facts.forms.HasOwnFees })
	if !lacksSome || !slices.Contains(k.words, storedName(tables.AssetEntries)) {
		return nil
	}
	var asksForFees, leavesThemOut bool
	for _, c := range comparisonsOf(tokens, func(name string) bool { return name == "event" }) {
		isAboutFees := slices.ContainsFunc(c.words(k.args), func(word string) bool { return c.means(word, "maker-fee") || c.means(word, "taker-fee") })
		asksForFees = asksForFees || isAboutFees && !c.isNegated
		leavesThemOut = leavesThemOut || isAboutFees == c.isNegated
	}
	readsAmounts := slices.Contains(k.words, "amount") || slices.Contains(k.words, "amount_units")
	if mayAddThem := readsAmounts && !leavesThemOut; asksForFees || mayAddThem {
		return refuse("stored.asset_entries lacks most fees, which lie in the rows of their trades", feesAdvice+" For the other entries, add: event NOT LIKE '%fee'.")
	}
	return nil
}

// statesAllFees reports whether each trade has both fees in a named asset. Their columns are then shown as they are stored.
func (c *cut) statesAllFees() bool {
	k, currency := c.facts.fees, c.facts.currency
	mayBeInCurrency := k.firstAsset <= currency && currency <= k.lastAsset
	return !k.mayLack && !mayBeInCurrency && !c.lots.anyUnfinished
}
