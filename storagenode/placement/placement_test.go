package placement

import (
	"strings"
	"testing"
)

func TestTheClosestRuleWins(t *testing.T) {
	var r Rules[string]
	if _, ok := r.Owner("IO2601"); ok {
		t.Error("a name has a shard without any rule")
	}
	r.Add("rest", nil, []string{"*"})
	r.Add("year", nil, []string{"IO26*"})
	r.Add("options", []string{"IO2603"}, []string{"IO*"})
	r.Add("late", []string{"IO2603"}, []string{"IO*"})
	for name, want := range map[string]string{
		"IO2601": "year", "IO26": "year", "IO2603": "options", "IO26031": "year", "IO2701": "options", "io2601": "rest", "__ACCOUNT__": "",
	} {
		if got, ok := r.Owner(name); got != want || ok != (want != "") {
			t.Errorf("%s is in %q, want %q", name, got, want)
		}
		if Matches("*", name) != (want != "") {
			t.Errorf("Matches and Owner disagree about %s", name)
		}
	}
}

func TestBadPatternsAreExplained(t *testing.T) {
	for pattern, want := range map[string]string{
		"": "followed by one *", "IO26": "followed by one *", "*USDT": "followed by one *", "IO*C*": "followed by one *",
		"IO?6*": "use letters", "__*": "list them as instruments", "ABCDEFGHIJKLMNOPQ*": "1 to 16",
	} {
		if err := CheckPattern(pattern); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", pattern, err, want)
		}
	}
	for _, pattern := range []string{"*", "IO26*", "BTC/*"} {
		if err := CheckPattern(pattern); err != nil {
			t.Error(err)
		}
	}
}
