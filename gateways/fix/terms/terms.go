// Package terms converts order types, times in force and other order terms between FIX and the exchange.
package terms

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fix/faults"
	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/record"
)

// Read sets an order's kind, trigger and time in force, and its offset if it is reduce-only. Side and price must be set
// already. Errors are of type *faults.Fault.
func Read(m wire.Message, o *pb.SubmitRequest) error {
	if err := ordType(m, o); err != nil {
		return err
	}
	if err := timeInForce(m, o); err != nil {
		return err
	}
	return execInst(m, o)
}

// timeInForce reads an order's time in force. Its kind is set already.
func timeInForce(m wire.Message, o *pb.SubmitRequest) error {
	waits, rests := o.TriggerPrice != "", o.TriggerPrice != "" || record.Kind(o.Kind).Rests()
	force, until := m.Get(tags.TimeInForce), m.Get(tags.ExpireDate)
	switch {
	case force == "" || force == "0":
		if o.TimeInForce = pb.TimeInForce_TIME_IN_FORCE_GFD; !rests {
			o.TimeInForce = pb.TimeInForce_TIME_IN_FORCE_IOC
		}
	case force == "1" && rests:
		o.TimeInForce = pb.TimeInForce_TIME_IN_FORCE_GTC
	case force == "3" && !waits:
		o.TimeInForce = pb.TimeInForce_TIME_IN_FORCE_IOC
	case force == "4" && !waits:
		o.TimeInForce = pb.TimeInForce_TIME_IN_FORCE_FOK
	case force == "6" && rests:
		o.TimeInForce = pb.TimeInForce_TIME_IN_FORCE_GTD
		if until == "" {
			return faults.Missing(tags.ExpireDate, "ExpireDate")
		}
		day, err := time.Parse("20060102", until)
		if err != nil {
			return faults.Wrong(tags.ExpireDate, "ExpireDate", until, "the order's last trading day, like 20270115")
		}
		o.ValidUntil = uint32(day.Year()*10000 + int(day.Month())*100 + day.Day())
		return nil
	case waits:
		return faults.Wrong(tags.TimeInForce, "TimeInForce", force, "0 (day), 1 (good till cancel) or 6 (good till date) for an order that waits for StopPx (99)")
	case !rests:
		return faults.Wrong(tags.TimeInForce, "TimeInForce", force, "3 (immediate or cancel) or 4 (fill or kill) for a market order")
	default:
		return faults.Wrong(tags.TimeInForce, "TimeInForce", force, "0 (day), 1 (good till cancel), 3 (immediate or cancel), 4 (fill or kill) or 6 (good till date)")
	}
	if until != "" {
		return faults.Malformed(tags.ExpireDate, "ExpireDate (432): leave it out, or use TimeInForce (59) 6 (good till date)")
	}
	return nil
}

var forces = map[record.TimeInForce]string{record.GFD: "0", record.GTC: "1", record.IOC: "3", record.FOK: "4", record.GTD: "6"}

// TimeInForce returns the TimeInForce of an order.
func TimeInForce(f record.TimeInForce) string { return forces[f] }

// PositionEffect returns the PositionEffect of an order, empty if its offset is not known.
func PositionEffect(o record.Offset) string {
	switch o {
	case record.Open:
		return "O"
	case record.Close, record.CloseToday, record.CloseAny, record.Reduce, record.ClosePosition:
		return "C"
	}
	return ""
}

// Phase returns the TradingSessionSubID of a phase of the trading day: continuous trading, an auction, the wait for the
// auction's match, or closed.
func Phase(p pb.Phase) string {
	switch p {
	case pb.Phase_PHASE_AUCTION:
		return "6"
	case pb.Phase_PHASE_MATCH:
		return "7"
	case pb.Phase_PHASE_CLOSED:
		return "5"
	}
	return "3"
}

// Age returns how long ago a message was first sent. waited is how long it was queued. For a resend, it compares two
// times of the client's clock, so skew does not matter.
func Age(m wire.Message, waited time.Duration) time.Duration {
	began := m.Get(tags.OrigSendingTime)
	if m.Get(tags.PossResend) == "Y" {
		began = cmp.Or(m.Get(tags.TransactTime), began)
	}
	first, err := time.Parse("20060102-15:04:05", began)
	again, err2 := time.Parse("20060102-15:04:05", m.Get(tags.SendingTime))
	if err != nil || err2 != nil {
		return waited
	}
	return waited + again.Sub(first)
}

// Lots returns a volume, which may be written like 2.000; 0 if there is none.
func Lots(m wire.Message, tag int, name string) (int64, error) {
	text := m.Get(tag)
	if text == "" {
		return 0, nil
	}
	whole, fraction, _ := strings.Cut(text, ".")
	n, ok := wire.Number(whole)
	if !ok || n == 0 || strings.Trim(fraction, "0") != "" {
		return 0, &faults.Fault{Tag: tag, Reason: "bad-volume", Text: fmt.Sprintf("%s (%d): %.30q: use whole lots", name, tag, text)}
	}
	return n, nil
}

// Side returns the side of an order.
func Side(m wire.Message) (pb.Side, error) {
	switch m.Get(tags.Side) {
	case "":
		return 0, faults.Missing(tags.Side, "Side")
	case "1":
		return pb.Side_SIDE_BUY, nil
	case "2":
		return pb.Side_SIDE_SELL, nil
	}
	return 0, faults.Wrong(tags.Side, "Side", m.Get(tags.Side), "1 (buy) or 2 (sell)")
}

// Span returns the time range that a request asks for, inclusive. Errors are of type *faults.Fault.
func Span(m wire.Message) (from, to time.Time, err error) {
	var times []time.Time
	for _, f := range m {
		if f.Tag == tags.TransactTime {
			at, err := time.Parse("20060102-15:04:05", f.Value)
			if err != nil {
				return from, to, faults.Wrong(tags.TransactTime, "TransactTime", f.Value, "a time like 20261222-09:30:00.000")
			}
			times = append(times, at)
		}
	}
	switch len(times) {
	case 0:
		return from, time.Now().Add(time.Hour), nil
	case 1:
		return times[0], time.Now().Add(time.Hour), nil
	case 2:
		return times[0], times[1].Add(time.Millisecond - 1), nil
	}
	return from, to, &faults.Fault{Tag: tags.TransactTime, Text: "TransactTime (60): give the time from which, and to which at most"}
}
