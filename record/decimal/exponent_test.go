package decimal

import "testing"

func TestAnExponentMovesThePoint(t *testing.T) {
	for text, want := range map[string]string{
		"1.2E-7": "0.00000012", "0E-8": "0.00000000", "5e-05": "0.00005", "-1.50e1": "-15.0", "1e+21": "1000000000000000000000", "12e-2": "0.12", "7e0": "7",
		"1.5": "", "1e": "", "e5": "", "1e1.5": "", "1e1e1": "", "1e999999999": "", "1e-9223372036854775808": "",
	} {
		got, ok := AppendExpanded(nil, text)
		if string(got) != want || ok != (want != "") {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
