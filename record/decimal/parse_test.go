package decimal_test

import (
	"math/big"
	"regexp"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/decimal"
)

func FuzzDigitsAgreeWithBigNumbers(f *testing.F) {
	for text := range strings.FieldsSeq(`- . 1. .5 1..2 1.2.3 1.x +1 1e3 0.05 0 0.00 12.50 9223372036854775807 9223372036854775808 9223372036854775809 18446744073709551615 18446744073709551616
		922337203685477580.70 0.0000000000000000001 99999999999999999999.999999999999999999 340282366920938463463374607431768211457 0000000000000000000000001
		12.345678901234567891 12.000000000000000001 9223372036854775807.5 10000000000000000000 100000000000000000000 18.4467440737095516160000`) {
		f.Add(text)
		f.Add("-" + text)
	}
	isNumber := regexp.MustCompile(`^-?[0-9]+(\.[0-9]+)?$`).MatchString
	f.Fuzz(func(t *testing.T, text string) {
		digits, err := decimal.Split(text)
		if isNumber(text) != (err == nil) {
			t.Fatalf("%q: %v", text, err)
		}
		if err != nil {
			return
		}
		unitsWith := func(fraction string) *big.Int {
			whole, _, _ := strings.Cut(text, ".")
			units, _ := new(big.Int).SetString(whole+fraction, 10)
			return units
		}
		if len(digits.Whole+digits.Fraction) <= 38 {
			wantLow, wantHigh := record.SplitUnits(unitsWith(digits.Fraction))
			if low, high := digits.Units(); low != wantLow || high != wantHigh {
				t.Errorf("%s has the units %d and %d, want %d and %d", text, low, high, wantLow, wantHigh)
			}
		}
		fraction := strings.TrimRight(digits.Fraction, "0")
		checkAmount(t, text, len(strings.TrimLeft(digits.Whole, "0")), len(fraction), unitsWith(fraction))
		fits := len(fraction) <= decimal.DigitsMax && unitsWith(fraction).IsInt64()
		d, err := decimal.Parse(text)
		if fits != (err == nil) {
			t.Fatalf("%s: %v", text, err)
		}
		if want, _ := new(big.Rat).SetString(text); fits && d.Rat().Cmp(want) != 0 {
			t.Errorf("%s is read as %s", text, d)
		}
		if want := d.Rat().FloatString(int(d.Plain().Scale)); d.String() != want {
			t.Errorf("%s is printed as %s", want, d)
		}
	})
}

// checkAmount takes the counts of a number's significant digits, and its units without trailing zeros.
func checkAmount(t *testing.T, text string, whole, decimals int, units *big.Int) {
	d, err := decimal.ParseAmount(text)
	if fits := whole <= record.AssetWholeDigitsMax && decimals <= record.AssetDecimalsMax; fits != (err == nil) {
		t.Fatalf("%s: %v", text, err)
	}
	if err != nil {
		return
	}
	want, _ := new(big.Rat).SetString(text)
	printed, _ := new(big.Rat).SetString(d.String())
	if d.Rat().Cmp(want) != 0 || printed.Cmp(want) != 0 {
		t.Errorf("%s is read as %s, and printed as %s", text, d.Rat(), d)
	}
	if d.IsWide() == units.IsInt64() {
		t.Errorf("%s is wide: %v", text, d.IsWide())
	}
	if low, high, scale, fits := d.Amount(); !fits || record.JoinUnits(low, high).Cmp(units) != 0 || int(scale) != decimals {
		t.Errorf("%s is stored as %d and %d with %d decimals: %v", text, low, high, scale, fits)
	}
}
