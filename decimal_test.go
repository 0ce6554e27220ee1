package countinghouse

import "testing"

func TestDecimalsKeepTheirText(t *testing.T) {
	for _, text := range []string{"0", "12.50", "-0.001", "-9223372036854775808", "0.000000000000000001"} {
		if got := MustDecimal(text).String(); got != text {
			t.Errorf("%s reads back as %s", text, got)
		}
	}
	if got := MustDecimal("100.500000000000000000000"); got.Cmp(Decimal{10050, 2}) != 0 {
		t.Errorf("with trailing zeros: %s", got)
	}
	for _, text := range []string{"", "-", ".5", "5.", "+1", "1e3", "1.2.3", " 1", "1.-2", "9223372036854775808", "0.0000000000000000001"} {
		if d, err := ParseDecimal(text); err == nil {
			t.Errorf("%q is read as %s", text, d)
		}
	}
}
