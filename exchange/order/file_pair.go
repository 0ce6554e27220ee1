package order

import (
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"

	"github.com/countinghouse/countinghouse/record"
)

// exchanges reports whether the instrument has a base or quote asset.
func (f *fileInstrument) exchanges() bool { return f.Base.raw != nil || f.Quote.raw != nil }

// pair reads which assets an instrument exchanges. t has its other terms.
func (f *fileSet) pair(t *Instrument, from *fileInstrument) error {
	var err error
	if t.Base, err = f.asset("base", from.Base); err == nil && t.Base == (Asset{}) {
		err = errors.New("base: is the exchange's currency, which can only be a quote asset; name it as quote, or make the other asset the currency")
	}
	if err == nil && from.Quote.raw != nil {
		t.Quote, err = f.asset("quote", from.Quote)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", t.Name(), err)
	}
	money, _ := f.MinorUnit.decimal("minor_unit")
	if !t.InCurrency() && t.Quote.Decimals != money.Scale {
		return fmt.Errorf("%s: quote: prices, fees and frozen amounts count in minor_unit; take %s out of assets, or choose another minor_unit", t.Name(), t.Quote.Name)
	}
	multiplier, _ := from.Multiplier.decimal("multiplier") // tick has read it
	parts := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(t.Base.Decimals)), nil)
	var ok bool
	if t.BaseLot, ok = wholeNumber(new(big.Rat).Mul(multiplier.Rat(), new(big.Rat).SetInt(parts))); !ok {
		return fmt.Errorf("%s: multiplier: a lot must be a whole number of minor units of %s, which has %d decimals; give it a smaller one in assets", t.Name(), t.Base.Name, t.Base.Decimals)
	}
	return t.Check()
}

// checkAssets rejects entries of assets that no instrument uses as its base.
func (f *fileSet) checkAssets(all []Instrument) error {
	for _, name := range slices.Sorted(maps.Keys(f.Assets)) {
		if !slices.ContainsFunc(all, func(t Instrument) bool { return t.Base.Name.String() == name }) {
			return fmt.Errorf("assets: %s: is the base of no instrument; take it out", name)
		}
	}
	return nil
}

// asset returns the asset that a field names, zero for the exchange's currency.
func (f *fileSet) asset(field string, from text) (a Asset, err error) {
	name, err := from.read(field)
	if err != nil {
		return a, err
	}
	if currency, _ := f.Currency.read("currency"); name == currency {
		return a, nil
	}
	if a.Name, err = record.MakeSymbol(name); err != nil {
		return a, fmt.Errorf("%s: %w", field, err)
	}
	unit, field := f.MinorUnit, "minor_unit"
	if own, has := f.Assets[name]; has {
		unit, field = own, "assets: "+name
	}
	minor, err := unit.decimal(field)
	if err == nil && (minor.Units != 1 || minor.Scale > maxDecimals) {
		err = fmt.Errorf("%s: must be a power of ten from 1 down to 12 decimals, such as \"0.00000001\"", field)
	}
	a.Decimals = minor.Scale
	return a, err
}
