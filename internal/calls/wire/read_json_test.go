package wire_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/internal/calls/wire"
	"github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer/sidecarwire"
)

// beyondTheLibrary matches its refusals of the kinds of values in TestValuesAsProgramsWriteThem.
var beyondTheLibrary = regexp.MustCompile(`invalid value for (string field \w+: -?\d|string field value: [tfn]|enum field \w+: "[A-Za-z_\\]|int64 field (time|phaseEnds|phase_ends): ")`)

// stricter matches the decoder's own refusals. TestAPlainWordIsNoData and TestAnAmendToNoLotsIsRefused have the details.
var stricter = regexp.MustCompile(`bytes field data: "([^"]*[^AQgw=]=*|[a-z_-]{2,8})": use base64|an amend has the volume 0`)

var zeroPosition = regexp.MustCompile(`"(long|short)":\s*"?-?0`)

// agreeOnJSON compares a decoder with the library.
func agreeOnJSON[M any, P interface {
	*M
	proto.Message
}](t *testing.T, b []byte, decode func(*wire.JSONReader, *M)) {
	want, got, input := P(new(M)), new(M), bytes.Clone(b)
	refusal, err := protojson.Unmarshal(b, want), wire.ReadJSON(input, got, decode, nil)
	clear(input)
	switch {
	case err == nil && beyondTheLibrary.MatchString(fmt.Sprint(refusal)):
	case refusal == nil && stricter.MatchString(fmt.Sprint(err)):
	case (refusal == nil) != (err == nil):
		t.Fatalf("%q as %T: the library says %v, and the decoder %v", b, want, refusal, err)
	case err != nil && !utf8.ValidString(err.Error()):
		t.Fatalf("%q: the error %q cannot be sent", b, err)
	case err == nil && zeroPosition.Match(b): // the decoder notes that it was stated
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
			agreeOnJSON(t, fmt.Appendf(nil, form, "fields", value), d.EventJSON)
			agreeOnJSON(t, fmt.Appendf(nil, `{"fields":`+form+`}`, "key", value), d.EventJSON)
			agreeOnJSON(t, fmt.Appendf(nil, form, "trade", value), d.EventJSON)
			agreeOnJSON(t, fmt.Appendf(nil, form, "after", value), d.PublishRequestJSON)
			agreeOnJSON(t, fmt.Appendf(nil, form, "transactions", value), d.PublishRequestJSON)
		}
	})
}

func TestAPlainWordIsNoData(t *testing.T) {
	for text, want := range map[string]string{
		"d2Vi": "web", "d2U=": "we", "d2U": "we", "web": "", "web=": "", "mobile-app": "", "two words": "",
		"ios": "", "web-chat": "", "ios=": "\x8a\x8b", "-__-": "\xfb\xff\xfe",
	} {
		var e sidecarpb.Event
		err := wire.ReadJSON(fmt.Appendf(nil, `{"data":%q}`, text), &e, new(sidecarwire.Decoder).EventJSON, nil)
		isRefused := strings.Contains(fmt.Sprint(err), "use base64")
		if isRefused != (want == "") || !isRefused && string(e.Data) != want {
			t.Errorf("%s: %q, %v", text, e.Data, err)
		}
	}
}

func TestAnAmendToNoLotsIsRefused(t *testing.T) {
	for amend, isRefused := range map[string]bool{
		`{"volume":0}`: true, `{"volume":"0","quantity":null}`: true, `{"volume":null}`: false, `{"volume":1}`: false, `{"volume":0,"quantity":""}`: false,
	} {
		err := wire.ReadJSON([]byte(amend), new(sidecarpb.Amend), new(sidecarwire.Decoder).AmendJSON, nil)
		if isRefused != (err != nil) {
			t.Errorf("%s: %v", amend, err)
		}
	}
}

func TestNumbersAndBooleansInFieldsKeepTheirText(t *testing.T) {
	var e sidecarpb.Event
	err := wire.ReadJSON([]byte(`{"fields":{"a":12345678901234567890.10,"b":-1E3,"c":false,"d":null,"e":"null"}}`), &e, new(sidecarwire.Decoder).EventJSON, nil)
	if got := fmt.Sprint(e.Fields); err != nil || got != "map[a:12345678901234567890.10 b:-1E3 c:false e:null]" {
		t.Errorf("%s, %v", got, err)
	}
}

func TestErrorsNameTheField(t *testing.T) {
	var d sidecarwire.Decoder
	for event, want := range map[string]string{
		"\n" + `{"trade":{"price":NaN}}`: `line 2:19: invalid value for decimal field price: NaN`,
		`{"trade":{"tradeText":1e21}}`:   `string field tradeText: 1e21`,
		`{"trade":{"volume":"1.5"}}`:     `int64 field volume: "1.5"`,
		`{"order":{"side":"bid"}}`:       `enum field side: "bid": use one of buy, sell`,
		`{"order":{"prize":"1"}}`:        `unknown field "prize"`,
		`{"data":"","data":""}`:          `duplicate field "data"`,
		`{"fields":{"a":[1]}}`:           `key "a" of field fields: [: use a string`,
		`{"fields":{"a":1,"a":2}}`:       `duplicate key "a"`,
		`{"data":"?"}`:                   `bytes field data: "?"`,
		`{"order":{},"trade":{}}`:        `field trade: oneof body is already set`,
		`{"data":""},7`:                  `message field events: 7`,
		`{"instrument":"\x"}`:            `field instrument has an invalid escape`,
	} {
		err := wire.ReadJSON([]byte(`{"events":[`+event+`]}`), new(sidecarpb.Transaction), d.TransactionJSON, nil)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", event, err, want)
		}
	}
	err := d.Event(wire.Read(wire.AppendBytes(nil, 1, "\xff")), new(sidecarpb.Event))
	if !strings.Contains(fmt.Sprint(err), "field instrument") {
		t.Errorf("a text that is not UTF-8: %v", err)
	}
}

func TestValuesAsProgramsWriteThem(t *testing.T) {
	var d sidecarwire.Decoder
	var order sidecarpb.Order
	err := wire.ReadJSON([]byte(`{"price": 9007199254740993.25, "side": "buy", "kind": "Post_Only", "timeInForce": "IOC", "offset": "offset_open"}`), &order, d.OrderJSON, nil)
	want := &sidecarpb.Order{
		Price: "9007199254740993.25", Side: sidecarpb.Side_SIDE_BUY, Kind: sidecarpb.Kind_KIND_POST_ONLY,
		TimeInForce: sidecarpb.TimeInForce_TIME_IN_FORCE_IOC, Offset: sidecarpb.Offset_OFFSET_OPEN,
	}
	if err != nil || !proto.Equal(&order, want) {
		t.Errorf("got %v, %v", &order, err)
	}
	const midnight, refused = 1_600_041_600_000_000_000, 0
	for value, want := range map[string]int64{
		`"2020-09-14T00:00:00Z"`: midnight, `"2020-09-14 05:30:00.000001+05:30"`: midnight + 1000, `"2020-09-14t00:00:00.0000000010z"`: midnight + 1,
		`1600041600000000001`: midnight + 1, ` "1.6000416e18"`: midnight,
		`1600041600.5`: refused, `"2020-09-14T00:00:00"`: refused, `"2020-09-14T00:00:00.0000000001Z"`: refused,
		`"1970-01-01T00:00:00Z"`: refused, `"0001-01-01T00:00:00Z"`: refused, `"2600-01-01T00:00:00Z"`: refused,
	} {
		var got sidecarpb.Transaction
		err := wire.ReadJSON([]byte(`{"time":`+value+`}`), &got, d.TransactionJSON, nil)
		isRight := err == nil && got.Time == want
		if want == refused {
			isRight = strings.Contains(fmt.Sprint(err), "nanoseconds")
		}
		if !isRight {
			t.Errorf("%s: got %d, %v", value, got.Time, err)
		}
	}
}
