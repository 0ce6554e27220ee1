package kinds

import (
	"slices"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/record"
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
	for force, want := range map[pb.TimeInForce]string{pb.TimeInForce_TIME_IN_FORCE_GFD: "GTD", pb.TimeInForce_TIME_IN_FORCE_GTD: "GTD"} {
		if got := Force(pb.Kind_KIND_LIMIT, force); got != want {
			t.Errorf("%s is told as %s", force, got)
		}
	}
}

// An order that is sent as another was reported has the same kind.
func TestEveryKindIsMapped(t *testing.T) {
	for _, k := range record.Kinds() {
		name := Type(pb.Kind(k), pb.Side_SIDE_BUY, 0)
		if back, _, _ := Parse(name, Force(pb.Kind(k), pb.TimeInForce_TIME_IN_FORCE_GTC)); back != pb.Kind(k) || !slices.Contains(Types(), name) {
			t.Errorf("%s comes back as %s: give it a spelling of its own in kinds.go", k, back)
		}
		if then, _, _ := Conditional(Type(pb.Kind(k), pb.Side_SIDE_BUY, pb.Trigger_TRIGGER_RISE), pb.Side_SIDE_BUY); then != name {
			t.Errorf("%s has no conditional type in kinds.go", k)
		}
	}
	for _, f := range record.TimesInForce() {
		if Force(pb.Kind_KIND_LIMIT, pb.TimeInForce(f)) == "" {
			t.Errorf("%s has no name", f)
		}
	}
	if got := Type(200, pb.Side_SIDE_BUY, 0); got != "UNKNOWN" {
		t.Errorf("an unknown kind is reported as %s", got)
	}
}
