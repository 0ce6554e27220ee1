package catalog

import (
	"context"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/record"
)

// Exchange is our own exchange, which keeps no catalog. It is asked for what trimming has taken from the shards.
type Exchange interface {
	// Owns reports whether a participant has an account.
	Owns(ctx context.Context, participant string, account uint64) (bool, error)
	// EachListed yields all instruments that are listed now.
	EachListed(ctx context.Context, yield func(Listed) error) error
}

// DialExchange connects to an exchange or a pair until ctx ends. certificates may be nil.
type DialExchange func(ctx context.Context, addresses []string, certificates *identity.Source) (Exchange, error)

// Listed has the units of an instrument of our exchange.
type Listed struct {
	Name     string
	Tick     int64 // in units of 10^-Decimals
	Decimals uint8
	Pair
	Currency *Asset // nil if the instrument is quoted in another asset
}

// Asset is something that accounts have a balance of.
type Asset struct {
	Name     record.Symbol
	Decimals uint8
}

// NewAsset cuts a name to the size of a symbol.
func NewAsset(name string, decimals uint8) *Asset {
	a := &Asset{Decimals: decimals}
	copy(a.Name[:], name)
	return a
}

// Pair says which assets an instrument exchanges. It is zero if lots are positions.
type Pair struct {
	Base, Quote Asset
	BaseLot     int64 // minor units of Base in a lot
}

// PairOf returns the pair that a record states.
func PairOf(r *record.TradingState) Pair {
	return Pair{Base: Asset{r.Base, r.BaseDecimals}, Quote: Asset{r.Quote, r.QuoteDecimals}, BaseLot: r.BaseLot}
}

// Paired reports whether the instrument trades a base asset.
func (p *Pair) Paired() bool { return p.Base.Name != record.Symbol{} }

// InCurrency reports whether prices and fees are amounts of the exchange's currency.
func (p *Pair) InCurrency() bool { return p.Quote.Name == record.Symbol{} }
