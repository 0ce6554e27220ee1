// Package decimal parses and formats decimal strings.
package decimal

import "math/big"

// Read parses a decimal from the exchange. It returns 0 if text is empty or invalid.
func Read(text string) *big.Rat {
	v, ok := new(big.Rat).SetString(text)
	if !ok {
		return new(big.Rat)
	}
	return v
}

// decimalsMax bounds the decimal places that Write prints.
const decimalsMax = 12

// Write formats a number without trailing zeros, rounded to at most decimalsMax places.
func Write(v *big.Rat) string {
	digits, exact := v.FloatPrec()
	if !exact {
		digits = decimalsMax
	}
	return v.FloatString(min(digits, decimalsMax))
}
