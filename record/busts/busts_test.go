package busts

import (
	"slices"
	"testing"
)

func TestBetter(t *testing.T) {
	for name, c := range map[string]struct {
		trades []Candidate
		want   uint64
	}{
		"the later":                      {[]Candidate{{GlobalSeq: 1}, {GlobalSeq: 2}}, 2},
		"the accounts count before that": {[]Candidate{{GlobalSeq: 1, HasAccounts: true}, {GlobalSeq: 2}}, 1},
		"only one that stands":           {[]Candidate{{GlobalSeq: 1}, {GlobalSeq: 2, HasAccounts: true, IsUndone: true}}, 1},
		"none for a repeated bust":       {[]Candidate{{GlobalSeq: 1, HasAccounts: true, IsUndone: true}}, 0},
	} {
		for range 2 {
			var best Candidate
			for _, trade := range c.trades {
				best = Better(best, trade)
			}
			if best.GlobalSeq != c.want {
				t.Errorf("%s: of %v the bust undoes %d, not %d", name, c.trades, best.GlobalSeq, c.want)
			}
			slices.Reverse(c.trades)
		}
	}
}
