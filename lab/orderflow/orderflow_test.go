package orderflow

import "testing"

func TestEventString(t *testing.T) {
	e := Event{Time: 5, Kind: Submit, Order: 7, Side: 1, Volume: 3, Price: 100, OrderKind: 1, TimeInForce: 1, Offset: 1}
	if got, want := e.String(), "5 submit #7 buy 3@100 limit GFD open"; got != want {
		t.Errorf("%q, expected %q", got, want)
	}
	if got := Kind(99).String(); got != "Kind(99)" {
		t.Error(got)
	}
}
