package terms

import (
	"strings"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/record"
)

func message(fields string) (m wire.Message) {
	for field := range strings.FieldsSeq(fields) {
		tag, value, _ := strings.Cut(field, "=")
		n, _ := wire.Number(tag)
		m = append(m, wire.Field{Tag: int(n), Value: value})
	}
	return m
}

// An order is reported with the same terms that its sender specified.
func TestTermsAreToldAsTheyWereRead(t *testing.T) {
	for _, fields := range []string{
		"40=1 59=3", "40=1 59=4", "40=2 44=10 59=0", "40=2 44=10 59=3 18=", "40=2 44=10 59=0 18=6", "40=2 44=10 59=6 432=20270115",
		"40=3 99=9 59=0", "40=3 99=9 59=6 432=20270115", "40=4 44=10 99=9 59=1", "40=4 44=10 99=9 59=1 18=6", "40=J 99=9 59=1",
	} {
		for _, side := range []pb.Side{pb.Side_SIDE_BUY, pb.Side_SIDE_SELL} {
			m := message(fields)
			o := &pb.SubmitRequest{Side: side, Price: m.Get(tags.Price)}
			if err := Read(m, o); err != nil {
				t.Errorf("%s: %v", fields, err)
				continue
			}
			trigger := record.Trigger(o.Trigger)
			if o.TriggerPrice != "" && trigger == 0 { // the exchange takes it for a stop order
				trigger = map[pb.Side]record.Trigger{pb.Side_SIDE_BUY: record.Rise, pb.Side_SIDE_SELL: record.Fall}[side]
			}
			k := record.Kind(o.Kind)
			if got := OrdType(k, record.Side(side), trigger); got != m.Get(tags.OrdType) {
				t.Errorf("%s of %s: OrdType %s", fields, side, got)
			}
			if got := TimeInForce(record.TimeInForce(o.TimeInForce)); got != m.Get(tags.TimeInForce) || (o.ValidUntil == 20270115) != (got == "6") {
				t.Errorf("%s: TimeInForce %s until %d", fields, got, o.ValidUntil)
			}
			if got := ExecInst(k); got != m.Get(tags.ExecInst) {
				t.Errorf("%s: ExecInst %s", fields, got)
			}
		}
	}
}

func TestFaultsNameTheirField(t *testing.T) {
	for fields, want := range map[string]string{
		"40=5":                    "OrdType (40): ",
		"40=1 44=10":              "Price (44): ",
		"40=2":                    "Price (44): ",
		"40=4 44=10":              "StopPx (99): ",
		"40=2 44=10 99=9":         "StopPx (99): ",
		"40=J 99=9 59=4":          "TimeInForce (59): ",
		"40=1 59=6 432=20270115":  "TimeInForce (59): ",
		"40=2 44=10 59=7":         "TimeInForce (59): ",
		"40=2 44=10 59=6":         "ExpireDate (432): ",
		"40=2 44=10 59=6 432=1.1": "ExpireDate (432): ",
		"40=2 44=10 432=20270115": "ExpireDate (432): ",
		"40=3 99=9 18=6":          "ExecInst (18): ",
		"40=2 44=10 18=G":         "ExecInst (18): ",
	} {
		m := message(fields)
		err := Read(m, &pb.SubmitRequest{Side: pb.Side_SIDE_BUY, Price: m.Get(tags.Price)})
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v, want %s", fields, err, want)
		}
	}
}
