package wire_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/internal/calls/wire"
	"github.com/countinghouse/countinghouse/internal/calls/wire/sidecarwire"
	"github.com/countinghouse/countinghouse/sidecarpb"
)

// agreeOnJSON compares a decoder with the library.
func agreeOnJSON[M any, P interface {
	*M
	proto.Message
}](t *testing.T, b []byte, decode func(*wire.JSONReader, *M)) {
	want, got, input := P(new(M)), new(M), bytes.Clone(b)
	refusal, err := protojson.Unmarshal(b, want), wire.ReadJSON(input, got, decode)
	clear(input)
	switch {
	case (refusal == nil) != (err == nil):
		t.Fatalf("%q as %T: the library says %v, and the decoder %v", b, want, refusal, err)
	case err != nil && !utf8.ValidString(err.Error()):
		t.Fatalf("%q: the error %q cannot be sent", b, err)
	case err == nil && !proto.Equal(P(got), want):
		t.Fatalf("%q: decoded %v, want %v", b, P(got), want)
	}
}

func FuzzSidecarJSON(f *testing.F) {
	rng := rand.New(rand.NewPCG(3, 4))
	kinds := []proto.Message{new(sidecarpb.PublishRequest), new(sidecarpb.ListRequest), new(sidecarpb.Event)}
	for i := range 48 {
		m := kinds[i%len(kinds)].ProtoReflect().New()
		fill(rng, m)
		b, _ := protojson.MarshalOptions{Multiline: i&1 != 0, UseProtoNames: i&2 != 0, UseEnumNumbers: i&4 != 0, EmitUnpopulated: i&8 != 0}.Marshal(m.Interface())
		f.Add(bytes.Clone(b))
		f.Add(bytes.Clone(b[:rng.IntN(len(b))]))
		b[rng.IntN(len(b))] = byte(rng.Uint32())
		f.Add(b)
	}
	for _, text := range []string{
		``, `null`, `[]`, `{}{}`, "{}\x00", "\t{ }\r\n", `{,}`, `{"after":1,}`, `{"after" 1}`, `{"after":1 "durable":true}`, `{"\u0061fter":"\u0031"}`, `{"[a]":1}`,
		`{"after":null,"after":1}`, `{"trade":null,"order":{}}`, `{"trade":{},"order":null}`, `{"trade":{},"order":{}}`, `{"trade":{"tradeId":1,"trade_id":1}}`,
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var d sidecarwire.Decoder
		agreeOnJSON(t, b, d.PublishRequestJSON)
		agreeOnJSON(t, b, d.ListRequestJSON)
		agreeOnJSON(t, b, d.EventJSON)
	})
}

// FuzzJSONValues tries a value, with and without quotes, in a field of each kind.
func FuzzJSONValues(f *testing.F) {
	for _, value := range append(strings.Fields(`0 -0 00 01 - +1 -1 1. .1 1.0 1.5 1.50e1 1e 1e+ 0e- 1E+2 100e-2 101e-2 1e-9 0.01e2 0.001e21 1e19 1e20 0e99999999999 1e99999999999
		2147483647 2147483648 -2147483648 -2147483649 9223372036854775807 9223372036854775808 -9223372036854775808 -9223372036854775809
		18446744073709551615 18446744073709551616 1000000000000000000000e-9 1_0 0x1 true false True null nullx {} [] [{}] [{},] [,{}] [{}{}] [null] SIDE_BUY
		QQ QQ== QQ= Q -_8 +/8= +_8= QQ\n== QUJD\r\n\r\n \ud83d\ude00 \ud83d \ude00\ud83d \ud83d\u0041 \ufffd \u12 \u+123 \x \ \\ \/\b\" 沪`), "", " 1", "1 ", "\xff", "\x01", "\\\xff") {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		var d sidecarwire.Decoder
		for _, form := range []string{`{%q:%s}`, `{%q:"%s"}`} {
			for _, field := range []string{"orderId", "volume", "price", "side", "keptPriority"} {
				agreeOnJSON(t, fmt.Appendf(nil, form, field, value), d.AmendJSON)
			}
			agreeOnJSON(t, fmt.Appendf(nil, form, "data", value), d.EventJSON)
			agreeOnJSON(t, fmt.Appendf(nil, form, "trade", value), d.EventJSON)
			agreeOnJSON(t, fmt.Appendf(nil, form, "after", value), d.PublishRequestJSON)
			agreeOnJSON(t, fmt.Appendf(nil, form, "transactions", value), d.PublishRequestJSON)
		}
	})
}

func TestErrorsNameTheField(t *testing.T) {
	var d sidecarwire.Decoder
	for event, want := range map[string]string{
		"\n" + `{"trade":{"price":1.5}}`: `line 2:19: invalid value for string field price: 1.5`,
		`{"trade":{"volume":"1.5"}}`:     `int64 field volume: "1.5"`,
		`{"order":{"side":"BUY"}}`:       `enum field side: "BUY"`,
		`{"order":{"prize":"1"}}`:        `unknown field "prize"`,
		`{"data":"","data":""}`:          `duplicate field "data"`,
		`{"data":"?"}`:                   `bytes field data: "?"`,
		`{"order":{},"trade":{}}`:        `field trade: oneof body is already set`,
		`{"data":""},7`:                  `message field events: 7`,
		`{"instrument":"\x"}`:            `field instrument has an invalid escape`,
	} {
		err := wire.ReadJSON([]byte(`{"events":[`+event+`]}`), new(sidecarpb.Transaction), d.TransactionJSON)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", event, err, want)
		}
	}
	err := d.Event(wire.Read(wire.AppendBytes(nil, 1, "\xff")), new(sidecarpb.Event))
	if !strings.Contains(fmt.Sprint(err), "field instrument") {
		t.Errorf("a text that is not UTF-8: %v", err)
	}
}
