//go:build linux

package countinghouse

import (
	"fmt"
	"math/big"
	"strings"

	"github.com/countinghouse/countinghouse/record"
)

// assetUnits is an amount as a record.AssetEntry has it.
type assetUnits struct {
	low, high int64
	decimals  uint8
}

// parseWide reads an amount of an asset, and drops its trailing zeros.
func parseWide(text string) (a assetUnits, err error) {
	whole, fraction, pointed := strings.Cut(text, ".")
	digits := strings.TrimPrefix(whole, "-")
	if !isDigits(digits) || pointed && !isDigits(fraction) {
		return a, fmt.Errorf("%.40q is not a decimal number; write it like \"12.5\"", strings.Clone(text))
	}
	sign := whole[:len(whole)-len(digits)]
	digits, fraction = strings.TrimLeft(digits, "0"), strings.TrimRight(fraction, "0")
	if len(digits) > record.AssetWholeDigitsMax || len(fraction) > record.AssetDecimalsMax {
		return a, fmt.Errorf("%.60s: use at most %d digits before the point and %d after", strings.Clone(text), record.AssetWholeDigitsMax, record.AssetDecimalsMax)
	}
	units, _ := new(big.Int).SetString(sign+"0"+digits+fraction, 10) // it has only digits
	a.low, a.high = record.SplitUnits(units)
	a.decimals = uint8(len(fraction))
	return a, nil
}

func (a assetUnits) isPositive() bool { return a.high > 0 || a.high == 0 && a.low > 0 }
