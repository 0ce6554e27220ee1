package kinds

import (
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

func TestConditional(t *testing.T) {
	for _, c := range []struct {
		name    string
		side    pb.Side
		then    string
		trigger pb.Trigger
	}{
		{"STOP", pb.Side_SIDE_BUY, "LIMIT", pb.Trigger_TRIGGER_RISE},
		{"STOP_MARKET", pb.Side_SIDE_SELL, "MARKET", pb.Trigger_TRIGGER_FALL},
		{"TAKE_PROFIT", pb.Side_SIDE_SELL, "LIMIT", pb.Trigger_TRIGGER_RISE},
		{"TAKE_PROFIT_MARKET", pb.Side_SIDE_BUY, "MARKET", pb.Trigger_TRIGGER_FALL},
	} {
		then, trigger, known := Conditional(c.name, c.side)
		if !known || then != c.then || trigger != c.trigger {
			t.Errorf("%s %s: %s, %s, %t", c.name, c.side, then, trigger, known)
		}
		kind := pb.Kind_KIND_LIMIT
		if then == "MARKET" {
			kind = pb.Kind_KIND_MARKET
		}
		if name := Type(kind, c.side, trigger); name != c.name {
			t.Errorf("%s %s comes back as %s", c.name, c.side, name)
		}
		if name := Type(kind, c.side, 0); name != then {
			t.Errorf("once active it is %s", name)
		}
	}
	if _, _, known := Conditional("TRAILING_STOP_MARKET", pb.Side_SIDE_BUY); known {
		t.Error("an unknown type")
	}
}

// A client sees an order's time in force, even if the order came through another API.
func TestForce(t *testing.T) {
	for _, name := range []string{"GTC", "IOC", "FOK", "GTX"} {
		kind, force, known := Limit(name)
		if back := Force(kind, force); !known || back != name {
			t.Errorf("%s comes back as %s", name, back)
		}
	}
	for force, want := range map[pb.TimeInForce]string{pb.TimeInForce_TIME_IN_FORCE_GFD: "GFD", pb.TimeInForce_TIME_IN_FORCE_GTD: "GTD"} {
		if got := Force(pb.Kind_KIND_LIMIT, force); got != want {
			t.Errorf("%s is told as %s", force, got)
		}
	}
}
