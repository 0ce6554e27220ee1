//go:build linux

package writer

import (
	"fmt"
	"strings"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/decimal"
)

// assetUnits is an amount as a record.AssetEntry has it.
type assetUnits struct {
	low, high int64
	decimals  uint8
}

// parseWide reads an amount of an asset, and drops its trailing zeros.
func parseWide(text string) (a assetUnits, err error) {
	d, err := decimal.Split(text)
	if err != nil {
		return a, err
	}
	d.Whole, d.Fraction = strings.TrimLeft(d.Whole, "0"), strings.TrimRight(d.Fraction, "0")
	if len(d.Whole) > record.AssetWholeDigitsMax || len(d.Fraction) > record.AssetDecimalsMax {
		return a, fmt.Errorf("%.60s: use at most %d digits before the point and %d after", strings.Clone(text), record.AssetWholeDigitsMax, record.AssetDecimalsMax)
	}
	a.low, a.high = d.Units()
	a.decimals = uint8(len(d.Fraction))
	return a, nil
}

func (a assetUnits) isPositive() bool { return a.high > 0 || a.high == 0 && a.low > 0 }
