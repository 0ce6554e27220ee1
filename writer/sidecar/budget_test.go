// The race detector allocates, and makes pools drop what they hold.
//go:build !race

package sidecar

import (
	"encoding/base64"
	"fmt"
	"math"
	"runtime"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// everyEvent returns each kind of event as JSON: plain, and with all its texts, data and wide amounts.
func everyEvent() (events []string) {
	const (
		trade      = `"tradeId":1234567,"price":"100.05","volume":3,"takerSide":"SIDE_BUY","makerAccount":1,"takerAccount":2,"takerFee":"1.25"`
		tradeTexts = `"tradeText":TEXT,"makerOrderText":LONE,"takerOrderText":LONE,"makerAccountText":TEXT,"takerAccountText":"second","makerFee":WIDE,"makerFeeAsset":"币","takerFeeAsset":"USD"`
		order      = `"orderId":1,"price":"100.05","volume":3,"side":"SIDE_BUY"`
		orderTexts = `"orderText":TEXT,"accountText":TEXT,"clientOrderText":`
	)
	lone := `"` + strings.Repeat("y", countinghouse.TextBytesMax) + `"` // never beside a number
	fill := strings.NewReplacer("TEXT", `"\"é`+strings.Repeat("x", countinghouse.TextBytesMax-3)+`"`, "LONE", lone, "WIDE", `"12345678901234567890.123456789012345678"`)
	data := base64.StdEncoding.EncodeToString(make([]byte, countinghouse.DataBytesMax))
	for _, e := range []struct{ kind, plain, texts string }{
		{"trade", trade, tradeTexts},
		{"bust", trade, tradeTexts},
		{"order", order, orderTexts + `"123e4567-e89b-12d3-a456-426614174000"`},
		{"amend", order, orderTexts + `"18446744073709551616"`},
		{"cancel", order, orderTexts + `"1234567"`},
		{"accountUpdate", `"account":1,"balance":"5.000000000000000000000000000000000000"`, `"accountText":TEXT`},
		{"deposit", `"account":1,"amount":"5"`, `"asset":"BTC","accountText":TEXT,"referenceText":TEXT`},
		{"withdrawal", `"account":1,"amount":WIDE`, `"asset":"币","accountText":TEXT,"referenceText":TEXT`},
		{"adjustment", `"account":1,"amount":WIDE,"reason":"funding"`, `"asset":"币","accountText":TEXT,"referenceText":TEXT`},
		{"settlement", `"day":20261218,"price":"100.051"`, `"final":true`},
		{"balance", `"account":1,"total":"5"`, `"asset":"BTC","locked":WIDE,"accountText":TEXT`},
	} {
		events = append(events, fill.Replace(fmt.Sprintf(`{"instrument":"ABC",%q:{%s}}`, e.kind, e.plain)),
			fill.Replace(fmt.Sprintf(`{"instrument":"ABC",%q:{%s,%s},"data":%q}`, e.kind, e.plain, e.texts, data)))
	}
	events = append(events, `{"instrument":"ABC","trade":{"tradeId":1,"price":1.0005e2,"volume":3,"takerSide":"buy","takerFee":"0E-8"}}`)
	return append(events, `{"accountOpened":{"account":1,"participant":"alice"}}`, fill.Replace(`{"accountOpened":{"accountText":LONE,"participant":"alice"}}`))
}

// requestOf returns a request with n transactions of one event each.
func requestOf(f format, event string, after uint64, n int) []byte {
	transactions := make([]string, n)
	for i := range transactions {
		transactions[i] = fmt.Sprintf(`{"sequence":%d,"events":[%s]}`, after+1+uint64(i), event)
	}
	body := []byte(`{"transactions":[` + strings.Join(transactions, ",") + `]}`)
	if f == inJSON {
		return body
	}
	request := new(pb.PublishRequest)
	must(0, new(decoder).read(inJSON, body, request))
	return must(proto.Marshal(request))
}

// The count covers the way from a request's bytes to the outbox. Storage runs in this process and can only add to it, so
// the best try counts.
func TestPublishingKeepsItsAllocationBudget(t *testing.T) {
	long.Scenario(t)
	const budget, events, triesMax = 0.3, 100, 50
	p := newPublisher(newRig(t).writer)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for _, f := range []format{inProtobuf, inJSON} {
		for _, event := range everyEvent() {
			least := math.Inf(1)
			for try := 0; try < triesMax && least > budget; try++ {
				body, request := requestOf(f, event, p.writer.Sequence(), events), new(pb.PublishRequest)
				must(0, p.writer.WaitDurable(t.Context()))
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				d := decoders.Get().(*decoder)
				must(0, d.read(f, body, request))
				must(p.Publish(t.Context(), request))
				d.release()
				runtime.ReadMemStats(&after)
				least = min(least, float64(after.Mallocs-before.Mallocs)/events)
			}
			if least > budget {
				t.Errorf("format %d: %.2f allocations for each %s", f, least, event)
			}
		}
	}
}

// BenchmarkDecode compares the generated decoders with the library. An operation is a request of 500 trades.
func BenchmarkDecode(b *testing.B) {
	d := decoders.Get().(*decoder)
	defer d.release()
	for _, c := range []struct {
		name   string
		format format
		decode func([]byte, proto.Message) error
	}{
		{"protobuf", inProtobuf, func(body []byte, m proto.Message) error { return d.read(inProtobuf, body, m) }},
		{"protobuf-library", inProtobuf, proto.Unmarshal},
		{"json", inJSON, func(body []byte, m proto.Message) error { return d.read(inJSON, body, m) }},
		{"json-library", inJSON, protojson.Unmarshal},
	} {
		b.Run(c.name, func(b *testing.B) {
			body := requestOf(c.format, everyEvent()[0], 0, 500)
			b.ReportAllocs()
			for b.Loop() {
				must(0, c.decode(body, new(pb.PublishRequest)))
				d.Reuse()
			}
		})
	}
}
