package wire_test

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/orderwire"
	"github.com/countinghouse/countinghouse/feed/feedwire"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/calls/wire"
	"github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer/sidecarwire"
)

// fill sets random fields of a message, and of those within it.
func fill(rng *rand.Rand, m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for _, i := range rng.Perm(fields.Len()) {
		f, n := fields.Get(i), rng.Uint64()>>rng.IntN(64)
		text := strings.Repeat([]string{"a", "沪", "\"\\/\n\x01\x7f<\u2028\ufffd"}[rng.IntN(3)], rng.IntN(12))
		switch {
		case rng.IntN(4) == 0:
		case f.Name() == "batch" && rng.IntN(8) > 0: // it holds messages of its own kind
		case f.IsMap():
			for i := range rng.IntN(4) {
				m.Mutable(f).Map().Set(protoreflect.ValueOf(strings.Repeat(text, i)).MapKey(), protoreflect.ValueOf(text))
			}
		case f.IsList():
			for range rng.IntN(7) {
				fill(rng, m.Mutable(f).List().AppendMutable().Message())
			}
		case f.Message() != nil:
			fill(rng, m.Mutable(f).Message())
		default:
			m.Set(f, protoreflect.ValueOf(map[protoreflect.Kind]any{
				protoreflect.StringKind: text, protoreflect.BytesKind: []byte(text), protoreflect.BoolKind: true, protoreflect.EnumKind: protoreflect.EnumNumber(rng.IntN(9) - 1),
				protoreflect.Int64Kind: int64(n) - 1000, protoreflect.Uint64Kind: n, protoreflect.Uint32Kind: uint32(n),
			}[f.Kind()]))
		}
	}
}

// seed adds random messages: whole, merged with the one before, cut off, and with one byte changed.
func seed(f *testing.F, kinds ...proto.Message) {
	rng := rand.New(rand.NewPCG(1, 2))
	var last []byte
	for i := range 60 {
		m := kinds[i%len(kinds)].ProtoReflect().New()
		fill(rng, m)
		b, _ := proto.Marshal(m.Interface())
		f.Add(b)
		f.Add(append(bytes.Clone(last), b...))
		spoiled := append(bytes.Clone(b), 0x08, 1)
		f.Add(bytes.Clone(spoiled[:rng.IntN(len(spoiled))]))
		spoiled[rng.IntN(len(spoiled))] = byte(rng.Uint32())
		f.Add(spoiled)
		last = b
	}
}

// agree compares a decoder and an encoder with the library. It returns nil if both refuse the input.
func agree[M any, P interface {
	*M
	proto.Message
}](t *testing.T, b []byte, decode func(wire.Reader, P) error, encode func([]byte, P) []byte) P {
	want, got, input := P(new(M)), P(new(M)), bytes.Clone(b)
	refusal, err := proto.Unmarshal(b, want), decode(wire.Read(input), got)
	if (refusal == nil) != (err == nil) {
		t.Fatalf("%T: the library says %v, and the decoder %v", want, refusal, err)
	}
	if err != nil {
		return nil
	}
	clear(input)
	if !proto.Equal(got, want) {
		t.Fatalf("decoded %v, want %v", got, want)
	}
	if err := proto.Unmarshal(encode(nil, want), got); err != nil || !proto.Equal(got, want) {
		t.Fatalf("encoded %v, want %v: %v", got, want, err)
	}
	return want
}

func FuzzOrders(f *testing.F) {
	seed(f, new(pb.SubmitRequest), new(pb.CancelRequest), new(pb.AmendRequest), new(pb.OrderResponse))
	f.Fuzz(func(t *testing.T, b []byte) {
		var d orderwire.Decoder
		agree(t, b, d.SubmitRequest, orderwire.AppendSubmitRequest)
		agree(t, b, d.CancelRequest, orderwire.AppendCancelRequest)
		agree(t, b, d.AmendRequest, orderwire.AppendAmendRequest)
		agree(t, b, d.OrderResponse, orderwire.AppendOrderResponse)
	})
}

func FuzzSidecar(f *testing.F) {
	seed(f, new(sidecarpb.PublishRequest), new(sidecarpb.ListRequest))
	f.Fuzz(func(t *testing.T, b []byte) {
		var d sidecarwire.Decoder
		agree(t, b, d.PublishRequest, sidecarwire.AppendPublishRequest)
		agree(t, b, d.ListRequest, sidecarwire.AppendListRequest)
		agree(t, b, d.StatusRequest, sidecarwire.AppendStatusRequest)
	})
}

func TestAReusedDecoderKeepsNothingOfEarlierRequests(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	var d sidecarwire.Decoder
	for i := range 100 {
		m := new(sidecarpb.PublishRequest)
		fill(rng, m.ProtoReflect())
		b, _ := proto.Marshal(m)
		if i%5 == 0 {
			b = b[:len(b)/2]
		}
		agree(t, b, d.PublishRequest, sidecarwire.AppendPublishRequest)
		d.Reuse()
	}
}

func FuzzFeed(f *testing.F) {
	seed(f, new(feedpb.Transaction))
	f.Fuzz(func(t *testing.T, b []byte) {
		m := agree(t, b, new(feedwire.Decoder).Transaction, feedwire.AppendTransaction)
		if m == nil {
			return
		}
		var want bytes.Buffer
		spaced, _ := protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(m)
		json.Compact(&want, spaced)
		if got := feedwire.AppendTransactionJSON(nil, m); !bytes.Equal(withoutOptionalZeros(got), withoutOptionalZeros(want.Bytes())) {
			t.Fatalf("got  %s\nwant %s", got, &want)
		}
	})
}

// optionalZero matches the members that the feed may leave out.
var optionalZero = regexp.MustCompile(`"(volume|oldVolume|display|(long|short)(Today)?|lacks\w+|noTaker|takerSideUnknown|undoes(Nothing)?)":("0"|false),?`)

func withoutOptionalZeros(text []byte) []byte {
	return bytes.ReplaceAll(optionalZero.ReplaceAll(text, nil), []byte(",}"), []byte("}"))
}
