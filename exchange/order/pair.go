package order

import (
	"fmt"

	"github.com/countinghouse/countinghouse/record"
)

// Asset is something that accounts have a balance of. The zero value stands for the exchange's currency.
type Asset struct {
	Name     record.Symbol
	Decimals uint8 // a minor unit is 10^-Decimals of the asset
}

// Pair says which assets an instrument exchanges. It is zero if lots are positions.
type Pair struct {
	Base    Asset // what is bought and sold
	Quote   Asset // what is paid, and in which fees are charged
	BaseLot int64 // minor units of Base in a lot
}

// Paired reports whether the instrument trades a base asset, of which each account has one balance for all instruments.
func (p *Pair) Paired() bool { return p.Base.Name[0] != 0 }

// InCurrency reports whether prices, turnover and fees are amounts of the exchange's currency.
func (p *Pair) InCurrency() bool { return p.Quote.Name[0] == 0 }

// Format writes an amount in minor units as a decimal.
func (a *Asset) Format(minorUnits int64) string { return formatScaled(minorUnits, int(a.Decimals)) }

// Parse turns a decimal amount into minor units. The error wraps ErrDecimal.
func (a *Asset) Parse(amount string) (int64, error) {
	return parseAmount(amount, a.Name.String(), int(a.Decimals))
}

func parseAmount(amount, of string, decimals int) (int64, error) {
	d, err := parseDecimal(amount)
	if err != nil {
		return 0, err
	}
	v, ok := scaled(d, decimals)
	switch {
	case int(d.Scale) > decimals:
		return 0, fmt.Errorf("%s %s: %w with at most %d decimals", amount, of, ErrDecimal, decimals)
	case !ok:
		return 0, fmt.Errorf("%s %s: %w that can be kept exactly", amount, of, ErrDecimal)
	}
	return v, nil
}

// pairRules returns the rules for base and quote assets.
func (t *Instrument) pairRules() []rule {
	if !t.Paired() {
		return []rule{{t.Pair == Pair{}, "an instrument that is quoted in an asset needs a base asset"}}
	}
	named := func(a *Asset) bool { return a.Name.Check() == nil && a.Decimals <= maxDecimals }
	return []rule{
		{named(&t.Base) && (t.Quote == Asset{} || named(&t.Quote)), "an asset has a name like an instrument, and at most 12 decimals"},
		{t.Base.Name != t.Quote.Name, "the base and quote assets must differ"},
		{t.Spot() && t.Closing == record.CloseHistoryFirst, "an instrument with a base asset is spot that can be sold at once"},
		{t.PositionLimit == 0, "an account may own any amount of a base asset; leave out position_limit"},
		{t.FeeOpen.Lot()|t.FeeClose.Lot()|t.FeeCloseToday.Lot() == 0, "the fees of an instrument with a base asset are shares of the turnover, which are taken from what sellers get"},
		{t.BaseLot > 0 && t.BaseLot <= maxAmount/max(t.MaxOrderVolume, 1), "the largest order must be above zero and at most 2^60 minor units of the base asset"},
	}
}
