package clientid

import "testing"

// Every number has a text that maps back to it. Short texts and decimal numbers come back unchanged.
func TestTexts(t *testing.T) {
	seen := map[uint64]string{}
	for _, c := range []struct {
		text   string
		hashed bool
	}{
		{"17", false}, {"18446744073709551615", false}, {"9223372036854775815", false},
		{"A", false}, {"AA", false}, {"-", false}, {"order-1", false}, {"0", false}, {"007", false}, {"ABCDEFGHIJ", false}, {"----------", false}, {"zZ9", false},
		{"ABCDEFGHIJK", true}, {"a b", true}, {"x-cvBPrNm9fa1363e467a24cc2b7fc58", true}, {"18446744073709551616", true}, {"13835058055282163713", true}, {"13835058055282163712", false}, {"", true}, {"Börse", true},
	} {
		n, hashed := Of(c.text)
		if hashed != c.hashed || n == 0 || seen[n] != "" {
			t.Errorf("%q: number %d, hashed %t, which also has %q", c.text, n, hashed, seen[n])
		}
		seen[n] = c.text
		if got, _ := Text(n); !hashed && got != c.text {
			t.Errorf("%q became %q", c.text, got)
		}
	}
	for _, n := range []uint64{1, 1 << 62, 1<<64 - 1, fromHash | 7, fromShort, fromShort | 1<<letterBits, Random()} {
		text, hashed := Text(n)
		if again, _ := Of(text); again != n || hashed != (n&madeFrom == fromHash) {
			t.Errorf("%d became %s, which names %d, hashed %t", n, text, again, hashed)
		}
	}
}
