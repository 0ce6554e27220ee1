package sidecar

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/anyevent"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// stored returns the transactions that a consumer gets, without those that have no events.
func (r *rig) stored(as identity.Identity, req *feedpb.FollowRequest) (all []*feedpb.Transaction) {
	req.UntilNow, req.Corrections = true, true
	stream := must(feedpb.NewFeedClient(r.dial(as)).Follow(r.t.Context(), req))
	for {
		t, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return all
		}
		if len(must(t, err).Events) > 0 {
			all = append(all, t)
		}
	}
}

func TestAnyEventComesBackAsItWasSent(t *testing.T) {
	r, source := newRig(t), anyevent.New(1)
	client := pb.NewSidecarClient(r.dial(engine))
	list := &pb.ListRequest{Listings: source.Listings()}
	must(client.List(t.Context(), list))
	req := &pb.PublishRequest{Durable: true}
	for sequence := range uint64(400) {
		req.Transactions = append(req.Transactions, source.Transaction(sequence+1))
	}
	if names := source.Uncovered(); len(names) > 0 {
		t.Errorf("package anyevent does not cover %v: see CONTRIBUTING.md", names)
	}
	must(client.Publish(t.Context(), req))

	again := new(pb.PublishRequest) // the same in JSON
	if err := new(decoder).read(inJSON, must(protojson.Marshal(req)), again); err != nil {
		t.Fatal(err)
	}
	must(client.Publish(t.Context(), again))
	must(client.List(t.Context(), list))

	sent, listed := req.Transactions, make(map[string][]*feedpb.Event)
	for _, got := range r.stored(engine, new(feedpb.FollowRequest)) {
		if got.Sequence == 0 {
			for _, e := range got.Events {
				listed[e.Instrument] = append(listed[e.Instrument], e)
			}
			continue
		}
		if got.Sequence != sent[0].Sequence || len(got.Events) != len(sent[0].Events) {
			t.Fatalf("got %v, want %v", got, sent[0])
		}
		for i, e := range sent[0].Events {
			if err := anyevent.CheckFeed(e, got.Events[i]); err != nil {
				t.Fatalf("sequence %d, event %d: %v", got.Sequence, i, err)
			}
		}
		sent = sent[1:]
	}
	if len(sent) > 0 {
		t.Errorf("the feed lacks %d transactions", len(sent))
	}
	for _, want := range append(list.Listings, &pb.Listing{Instrument: "UNLISTED"}) {
		events := listed[want.Instrument]
		if len(events) != 1 {
			t.Fatalf("%s is listed %d times", want.Instrument, len(events))
		}
		got := events[0].GetListing()
		if got.Tick != want.Tick || got.Base != want.Base || got.Quote != want.Quote || got.Lot != want.Lot || !maps.Equal(events[0].Fields, want.Fields) {
			t.Errorf("got %v, want %v", events[0], want)
		}
	}
}

func TestATraderGetsNoFieldsAndOnlyItsOwnEvents(t *testing.T) {
	r := newRig(t)
	r.publish(engine, `{"transactions": [{"sequence": 1, "events": [
		{"accountOpened": {"account": 7, "participant": "desk"}, "fields": {"a": "1"}},
		{"instrument": "X", "trade": {"tradeId": 1, "price": "1", "quantity": "1", "takerSide": 1, "makerAccount": 7, "takerAccount": 8}, "fields": {"a": "1"}},
		{"instrument": "X", "trade": {"tradeId": 2, "price": "1", "quantity": "1", "makerAccount": 8}},
		{"instrument": "X", "cancel": {"orderId": 1, "account": 8}},
		{"instrument": "X", "rejection": {"account": 7}, "fields": {"a": "1"}},
		{"instrument": "X", "rejection": {"account": 8}},
		{"instrument": "X", "rejection": {}},
		{"instrument": "X", "other": {"kind": "public"}, "fields": {"a": "1"}},
		{"instrument": "X", "other": {"kind": "of an order", "orderId": 1}},
		{"instrument": "Y", "other": {"kind": "own", "account": 7}}]}]}`, codes.OK)
	for want, req := range map[string]*feedpb.FollowRequest{
		"listing listing account_opened trade rejection other other": {},
		"rejection other": {Instruments: []string{"X"}, Types: []string{"rejection", "other"}},
	} {
		var types []string
		for _, got := range r.stored(identity.Identity{Role: identity.Trader, Participant: "desk"}, req) {
			for _, e := range got.Events {
				types = append(types, e.Type)
				if len(e.Fields) > 0 || e.GetTrade().GetTakerAccount() != 0 {
					t.Errorf("the trader gets %v", e)
				}
			}
		}
		if got := strings.Join(types, " "); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestRefusalsOfEventsAsSentNameTheirCause(t *testing.T) {
	r := newRig(t)
	client := pb.NewSidecarClient(r.dial(engine))
	var keys []string
	for i := range 1000 {
		keys = append(keys, fmt.Sprintf(`"%d": ""`, i))
	}
	const good = `"trade": {"tradeId": 1, "price": "1", "quantity": "1"}`
	for event, want := range map[string]string{
		good + `, "fields": {` + strings.Join(keys, ",") + `}`:          "fields: too many keys: use at most 64",
		good + `, "fields": {"a": "` + strings.Repeat("x", 4096) + `"}`: "4097 bytes: use at most 4096",
		good + `, "fields": {"": "1"}`:                                  "event 1: fields: a key is empty",

		`"trade": {"tradeId": 1, "price": "1"}`:                                  "or give a quantity",
		`"trade": {"tradeId": 1, "price": "1", "quantity": "0"}`:                 "quantity 0: use a positive number",
		`"trade": {"tradeId": 1, "price": "1", "quantity": "-1"}`:                "quantity -1 is negative",
		`"trade": {"tradeId": 1, "price": "1", "quantity": "0.0000000000001"}`:   "12 decimals",
		`"trade": {"tradeId": 1, "price": "1000000000000000000", "quantity": 1}`: "18 digits",
		`"trade": {"tradeId": 1, "price": "1", "quantity": "1", "volume": 1}`:    "both lots and quantities",
		`"trade": {"tradeId": 1, "price": "1", "volume": 1}`:                     "has no tick",
		`"order": {"orderId": 1, "side": "buy", "triggerPrice": "1"}`:            "trigger is missing",
		`"order": {"orderId": 1, "side": "buy", "validUntil": 20260231}`:         "valid_until 20260231",
		`"order": {"orderId": 1}`:                                                "side",
		`"cancel": {}`:                                                           "id",
		`"other": {}`:                                                            "kind is missing",
		`"tradingState": {"phase": 9}`:                                           "phase",
	} {
		req := new(pb.PublishRequest)
		text := `{"transactions": [{"sequence": 1, "events": [{"instrument": "NEW", ` + good + `}, {"instrument": "NEW", ` + event + `}]}]}`
		if err := new(decoder).read(inJSON, []byte(text), req); err != nil {
			t.Fatal(err)
		}
		if _, err := client.Publish(t.Context(), req); status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), want) {
			t.Errorf("%.100s: got %v, want %s", event, err, want)
		}
	}
	if stored := r.stored(engine, new(feedpb.FollowRequest)); len(stored) != 1 {
		t.Errorf("refused transactions have left %v", stored[1:])
	}
}

func TestAnUnknownFieldIsRefusedOverGRPC(t *testing.T) {
	client := pb.NewSidecarClient(newRig(t).dial(engine))
	if got := must(client.GetStatus(t.Context(), new(pb.StatusRequest))).Takes; !slices.Equal(got, []string{"quantity", "fields", "order_life", "other", "unstated"}) {
		t.Errorf("it takes %v", got)
	}
	later := protowire.AppendVarint(protowire.AppendTag(nil, 99, protowire.VarintType), 1)
	trade, listing := &pb.Trade{TradeId: 1, Price: "1", Quantity: "1"}, &pb.Listing{Instrument: "X"}
	req := &pb.PublishRequest{Transactions: []*pb.Transaction{{Sequence: 1, Events: []*pb.Event{{Instrument: "X", Body: &pb.Event_Trade{Trade: trade}}}}}}
	trade.ProtoReflect().SetUnknown(later)
	listing.ProtoReflect().SetUnknown(later)
	_, ofTrade := client.Publish(t.Context(), req)
	_, ofListing := client.List(t.Context(), &pb.ListRequest{Listings: []*pb.Listing{listing}})
	for message, err := range map[string]error{"Trade": ofTrade, "Listing": ofListing} {
		if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "unknown field 99 in "+message) {
			t.Error(err)
		}
	}
	trade.ProtoReflect().SetUnknown(nil)
	must(client.Publish(t.Context(), req))
}
