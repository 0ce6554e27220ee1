package terms

import (
	"cmp"
	"fmt"
	"strings"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fix/faults"
	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/record"
)

// spelling is how FIX names a kind.
type spelling struct {
	plain, stop, touched string // OrdType without a trigger, as a stop-loss, and as a take-profit
	instruction          string // the ExecInst that sets it apart from another kind with these OrdTypes
}

var spellings = map[record.Kind]spelling{
	record.Market:   {plain: "1", stop: "3", touched: "J"},
	record.Limit:    {plain: "2", stop: "4"},
	record.PostOnly: {plain: "2", stop: "4", instruction: "6"}, // participate, do not initiate
}

// doNotIncrease is the ExecInst of a reduce-only order.
const doNotIncrease = "E"

// kindOf returns the kind with an OrdType and an instruction, or 0.
func kindOf(typ, instruction string) record.Kind {
	for k, s := range spellings {
		if typ != "" && (typ == s.plain || typ == s.stop || typ == s.touched) && instruction == s.instruction {
			return k
		}
	}
	return 0
}

// ordType reads an order's kind and trigger. The price is set already.
func ordType(m wire.Message, o *pb.SubmitRequest) error {
	typ := m.Get(tags.OrdType)
	k := kindOf(typ, "")
	o.Kind, o.TriggerPrice = pb.Kind(k), m.Get(tags.StopPx)
	switch waits := typ != spellings[k].plain; {
	case k == 0:
		return faults.Wrong(tags.OrdType, "OrdType", typ, "1 (market), 2 (limit), 3 (stop), 4 (stop limit) or J (market if touched)")
	case !k.Priced() && o.Price != "":
		return faults.Malformed(tags.Price, fmt.Sprintf("Price (44): a %s order has none", k))
	case k.Priced() && o.Price == "":
		return faults.Missing(tags.Price, "Price")
	case waits && o.TriggerPrice == "":
		return faults.Missing(tags.StopPx, "StopPx")
	case !waits && o.TriggerPrice != "":
		return faults.Malformed(tags.StopPx, "StopPx (99): leave it out, or use OrdType (40) 3 (stop), 4 (stop limit) or J (market if touched)")
	case typ == spellings[k].touched:
		o.Trigger = pb.Trigger(stopLoss(record.Side(o.Side).Opposite()))
	}
	return nil
}

// execInst reads an order's instructions, which may refine its kind.
func execInst(m wire.Message, o *pb.SubmitRequest) error {
	for instruction := range strings.FieldsSeq(m.Get(tags.ExecInst)) {
		switch k := kindOf(m.Get(tags.OrdType), instruction); {
		case instruction == doNotIncrease:
			o.Offset = pb.Offset_OFFSET_REDUCE
		case k != 0:
			o.Kind = pb.Kind(k)
		case instruction == ExecInst(record.PostOnly):
			return faults.Malformed(tags.ExecInst, fmt.Sprintf("ExecInst (18): a %s order can not only rest", record.Kind(o.Kind)))
		default:
			return faults.Wrong(tags.ExecInst, "ExecInst", m.Get(tags.ExecInst), "6 (only rest), E (only reduce the position), or leave it out")
		}
	}
	return nil
}

// stopLoss returns the direction of the price that is worse for an order.
func stopLoss(side record.Side) record.Trigger {
	if side == record.Buy {
		return record.Rise
	}
	return record.Fall
}

// OrdType returns the OrdType of an order, empty for a kind of a newer exchange. trigger is 0 unless the order is
// conditional. FIX 4.4 has no limit-if-touched order, so that is reported as a limit order.
func OrdType(k record.Kind, side record.Side, trigger record.Trigger) string {
	switch s := spellings[k]; trigger {
	case 0:
		return s.plain
	case stopLoss(side):
		return s.stop
	default:
		return cmp.Or(s.touched, s.plain)
	}
}

// ExecInst returns the part of an order's ExecInst that follows from its kind, empty for none.
func ExecInst(k record.Kind) string { return spellings[k].instruction }

// Instructions returns the whole ExecInst of an order, empty for none.
func Instructions(k record.Kind, o record.Offset) string {
	if o.Reduces() {
		return strings.TrimSpace(ExecInst(k) + " " + doNotIncrease)
	}
	return ExecInst(k)
}
