package terms

import (
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/record"
)

// An order that is sent as another was reported has the same terms.
func TestEveryKindIsMapped(t *testing.T) {
	for _, k := range record.Kinds() {
		for _, force := range record.TimesInForce() {
			if k.Allows(force) {
				readBack(t, k, force, 0, 0)
				readBack(t, k, force, record.Reduce, 0)
			}
		}
		readBack(t, k, record.GTC, record.Reduce, record.Rise)
	}
	for _, o := range record.Offsets() {
		if (PositionEffect(o) == "") != (o == record.Net) {
			t.Errorf("offset %s has the PositionEffect %q", o, PositionEffect(o))
		}
	}
	if got := OrdType(200, record.Buy, 0); got != "" {
		t.Errorf("an unknown kind has the OrdType %s", got)
	}
}

func readBack(t *testing.T, k record.Kind, force record.TimeInForce, offset record.Offset, trigger record.Trigger) {
	t.Helper()
	o, fields := &pb.SubmitRequest{Side: pb.Side_SIDE_BUY}, "40="+OrdType(k, record.Buy, trigger)+" 59="+TimeInForce(force)
	if k.Priced() {
		o.Price = "10"
	}
	if force == record.GTD {
		fields += " 432=20270115"
	}
	if trigger != 0 {
		fields += " 99=9"
	}
	err := Read(append(message(fields), wire.Field{Tag: tags.ExecInst, Value: Instructions(k, offset)}), o)
	if err != nil || o.Kind != pb.Kind(k) || o.TimeInForce != pb.TimeInForce(force) || o.Offset != pb.Offset(offset) {
		t.Errorf("%s %s comes back as %v (%v): give it a spelling of its own in kinds.go", k, force, o, err)
	}
}
