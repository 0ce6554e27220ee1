package revocation

import (
	"strings"
	"testing"
	"time"
)

func TestExtendKeepsWhatPeopleWrote(t *testing.T) {
	had := "\ufeff# a lost laptop\r\n\r\n" + Key{1}.String() + "\tof Ann"
	for text, i := []byte(had), 0; i < 2; i++ {
		var err error
		if text, err = (List{{1}: "", {2}: "new"}).Extend(text); err != nil || string(text) != had+"\n"+(Key{2}).String()+" new\n" {
			t.Fatalf("%q, %v", text, err)
		}
	}
	full := List{}
	for i := range keysMax {
		full[Key{0, byte(i), byte(i >> 8)}] = ""
	}
	if _, err := (List{{1}: ""}).Extend(full.Text()); err == nil {
		t.Error("the list grows without a bound")
	}
}

func TestABadLineIsNamedAndHidesNoOther(t *testing.T) {
	for _, bad := range []string{strings.Repeat("ab", 32), "key:abcd", "key:" + strings.Repeat("x", 64), "spiffe://demo/reader"} {
		l := List{}
		if err := l.Read([]byte("\n" + bad + "\n" + Key{1}.String())); err == nil || !strings.Contains(err.Error(), "line 2") || len(l) != 1 || !l.Has(Key{1}) {
			t.Errorf("%s: %v, %v", bad, l, err)
		}
	}
}

func TestOnlyAStatedExpiryDropsAKey(t *testing.T) {
	l := List{{1}: "2026-01-01T00:00:00Z a", {2}: "2028-01-01T00:00:00Z b", {3}: "of Ann"}
	if l.DropExpired(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)); len(l) != 2 || l.Has(Key{1}) {
		t.Error(l)
	}
}
