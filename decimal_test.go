package countinghouse

import "testing"

func TestDecimalsKeepTheirText(t *testing.T) {
	for _, text := range []string{"0", "12.50", "-0.001", "-9223372036854775808", "0.000000000000000001", "9223372036854775808", "-12.345678901234567891"} {
		if got := MustDecimal(text).String(); got != text {
			t.Errorf("%s reads back as %s", text, got)
		}
	}
	if got := MustDecimal("100.500000000000000000000"); got.Cmp(Decimal{Units: 10050, Scale: 2}) != 0 {
		t.Errorf("with trailing zeros: %s", got)
	}
	for _, text := range []string{"", "-", ".5", "5.", "+1", "1e3", "1.2.3", " 1", "1.-2", "100000000000000000000", "0.0000000000000000001"} {
		if d, err := ParseDecimal(text); err == nil {
			t.Errorf("%q is read as %s", text, d)
		}
	}
}

func TestTheFieldsOfAWideDecimalAreTheClosestThatFit(t *testing.T) {
	for text, closest := range map[string]string{
		"12.345678901234567891":   "12.34567890123456789",
		"-12.000000000000000009":  "-12.00000000000000000",
		"99999999999999999999.25": "9223372036854775807",
	} {
		d := MustDecimal(text)
		fields := Decimal{Units: d.Units, Scale: d.Scale}
		if !d.IsWide() || fields.String() != closest || fields.Cmp(d) == 0 {
			t.Errorf("%s is %#v", text, d)
		}
	}
}
