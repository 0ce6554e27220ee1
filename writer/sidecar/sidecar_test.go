package sidecar

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/countinghouse/countinghouse/exchange/role"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record/decimal"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/writer"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

var engine = identity.Identity{Cluster: "test", Role: identity.Exchange}

// rig is a sidecar with certificates, on an embedded node.
type rig struct {
	t              *testing.T
	grpcOn, httpOn net.Listener
	certificate    func(identity.Identity) *identity.Source
	writer         *writer.Writer
	ends           error // what serving is to return
}

func newRig(t *testing.T) *rig {
	authority := identitytest.Authority(t, "test")
	r := &rig{t: t, grpcOn: must(net.Listen("tcp", "127.0.0.1:0")), httpOn: must(net.Listen("tcp", "127.0.0.1:0")), certificate: func(id identity.Identity) *identity.Source {
		id.Cluster = "test"
		return identitytest.Source(t, authority, id, authority)
	}}
	w := must(writer.Open(t.Context(), writer.Options{Dir: t.TempDir(), BacklogBytes: 35 << 20}))
	s := &server{healthy: health.NewServer(), storage: must(client.New(must(client.LoadMap(w.Shards())), client.Options{})), log: slog.New(slog.DiscardHandler)}
	s.engine, s.registry, s.registerRole = &seat{server: s}, prometheus.NewRegistry(), role.Register
	s.engine.sit(w)
	if err := (&flags{WriterFlags: WriterFlags{Options: writer.Options{Shards: w.Shards(), Log: s.log}}}).connectSite(s, s.storage.Map()); err != nil {
		t.Fatal(err)
	}
	r.writer, s.tls = w, r.certificate(engine)
	served := make(chan error)
	go func() { served <- s.serve(t.Context(), r.grpcOn, r.httpOn, s.engine.await) }()
	t.Cleanup(func() {
		if err := errors.Join(<-served, s.site.Close(), s.storage.Close(), w.Close()); !errors.Is(err, r.ends) {
			t.Error(err)
		}
	})
	must(pb.NewSidecarClient(r.dial(engine)).List(t.Context(), &pb.ListRequest{Listings: []*pb.Listing{{Instrument: "ABC", Tick: "0.05"}}}))
	return r
}

func (r *rig) dial(as identity.Identity) *grpc.ClientConn {
	conn := must(grpc.NewClient(r.grpcOn.Addr().String(), grpc.WithTransportCredentials(r.certificate(as).Client(engine))))
	context.AfterFunc(r.t.Context(), func() { conn.Close() })
	return conn
}

func (r *rig) publish(as identity.Identity, request string, want codes.Code) *pb.PublishRequest {
	r.t.Helper()
	req := new(pb.PublishRequest)
	if err := protojson.Unmarshal([]byte(request), req); err != nil {
		r.t.Fatal(err)
	}
	req.Durable = true
	if _, err := pb.NewSidecarClient(r.dial(as)).Publish(r.t.Context(), req); status.Code(err) != want {
		r.t.Errorf("%s: %v, want %s", request, err, want)
	}
	return req
}

// numbered returns a transaction with a trade at a price of zero.
func numbered(sequence int) string {
	return fmt.Sprintf(`{"sequence": %d, "events": [{"instrument": "ABC", "trade": {"tradeId": 1, "volume": 1, "takerSide": 1, "price": "0"}}]}`, sequence)
}

func TestADisplacedSidecarAnswersAborted(t *testing.T) {
	long.Scenario(t)
	r := newRig(t)
	r.ends = writer.ErrFenced
	defer must(writer.Open(t.Context(), writer.Options{Dir: t.TempDir(), Shards: r.writer.Shards(), BacklogBytes: 35 << 20, Displace: true})).Close()
	<-r.writer.Done() // although it is idle
	r.publish(engine, `{"transactions": [`+numbered(1)+`]}`, codes.Aborted)
	r.publish(engine, `{"after": 5}`, codes.Aborted)
}

func TestErrorsNameFieldsAndFlags(t *testing.T) {
	_, err := pb.NewSidecarClient(newRig(t).dial(engine)).Publish(t.Context(), &pb.PublishRequest{Transactions: []*pb.Transaction{{Sequence: 1, Events: []*pb.Event{
		{Instrument: "ABC", Body: &pb.Event_Trade{Trade: &pb.Trade{TradeId: 1, Price: "1", Volume: 1, TakerSide: 1, MakerFee: "0.001"}}},
	}}}})
	if !strings.Contains(fmt.Sprint(err), "event 0: maker_fee 0.001") {
		t.Error(err)
	}
	for want, o := range map[string]writer.Options{
		"--tls-dir needs --shards": {TLSDir: "d"},
		"--backlog-bytes":          {BacklogBytes: 1},
		"--journal-bytes":          {JournalBytes: 1},
		"--journal-keep":           {JournalKeep: -1},
		"--currency":               {Currency: "?"},
		"--minor-unit":             {MinorUnit: writer.Decimal{Units: 3}},
		"Tick: tick 0":             {Pairs: []writer.Pair{{Instrument: "Tick", Tick: must(decimal.Parse("0"))}}},
		"--engine \"a b\"":         {Engine: "a b"},
		"--former-engine needs":    {FormerEngine: "a"},
	} {
		o.Dir, o.Log = t.TempDir(), slog.New(slog.DiscardHandler)
		if _, err := (&flags{WriterFlags: WriterFlags{Options: o}}).OpenWriter(t.Context()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

func TestPublishIsIdempotentAndLeavesNoHole(t *testing.T) {
	r := newRig(t)
	trade := func(fields string) string {
		return `{"transactions": [{"sequence": 1, "events": [{"instrument": "ABC", "trade": {"tradeId": 1, "volume": 1, ` + fields + `}}]}]}`
	}
	for _, c := range []struct {
		request string
		want    codes.Code
	}{
		{trade(`"takerSide": 1`), codes.InvalidArgument},
		{trade(`"takerSide": 257, "price": "10"`), codes.InvalidArgument},
		{trade(`"takerSide": 1, "price": "10.01"`), codes.InvalidArgument},
		{trade(`"takerSide": 1, "price": "10"`), codes.OK},
		{trade(`"takerSide": 1, "price": "10.00"`), codes.OK},
		{trade(`"takerSide": 1, "price": "11"`), codes.AlreadyExists},
		{`{"transactions": [{"sequence": 2, "events": [{}]}]}`, codes.InvalidArgument},
		{`{"transactions": [{}]}`, codes.InvalidArgument},
		{`{"transactions": [` + numbered(3) + `]}`, codes.FailedPrecondition},
		{`{}`, codes.InvalidArgument},
		{`{"transactions": [{"sequence": 2}]}`, codes.InvalidArgument},
		{`{"transactions": [` + numbered(2) + `,` + numbered(4) + `,` + numbered(3) + `]}`, codes.InvalidArgument},
		{`{"after": 2}`, codes.FailedPrecondition},
		{`{"after": 1, "transactions": [` + numbered(3) + `]}`, codes.OK},
		{`{"after": 1, "transactions": [` + numbered(3) + `, ` + numbered(7) + `]}`, codes.OK},
		{`{"after": 3, "transactions": [` + numbered(8) + `]}`, codes.FailedPrecondition},
		{`{"transactions": [` + numbered(2) + `]}`, codes.AlreadyExists},
	} {
		r.publish(engine, c.request, c.want)
	}
	r.publish(identity.Identity{Role: identity.Reader}, `{"transactions": [`+numbered(8)+`]}`, codes.PermissionDenied)
}

func TestTheFeedHasEveryFieldForThoseWhoMaySeeIt(t *testing.T) {
	r := newRig(t)
	const order = `"orderId": 1, "price": "-2.05", "volume": 3, "side": 2, "account": 4, "clientOrderId": 5, "offset": 1, "orderText": "o", "clientOrderText": "c", "accountText": "a"`
	sent := r.publish(engine, `{"transactions": [{"sequence": 1, "time": 1700000000000000001, "events": [
		{"accountOpened": {"account": 4, "participant": "alice"}},
		{"instrument": "ABC", "order": {`+order+`, "kind": 3, "timeInForce": 2}},
		{"instrument": "ABC", "amend": {`+order+`, "oldPrice": "6.00", "oldVolume": 7, "keptPriority": true}},
		{"instrument": "ABC", "cancel": {`+order+`, "reason": 5}},
		{"instrument": "ABC", "trade": {"tradeId": 1, "price": "2.00", "volume": 3, "takerSide": 1, "makerOrderId": 5, "makerAccount": 4,
			"makerFee": "-0.06", "makerOffset": 2, "takerOrderId": 7, "takerAccount": 8, "takerFee": "9.99", "takerOffset": 3}},
		{"instrument": "ABC", "accountUpdate": {"account": 4, "balance": "1.00", "frozen": "2.00", "margin": "3.00", "realised": "4.00", "fees": "5.00", "long": 6, "short": 7, "accountText": "a"}},
		{"instrument": "ABC", "data": "c2VjcmV0", "bust": {"tradeText": "t", "price": "2.00", "volume": 3, "makerAccount": 4, "makerFee": "0.001", "makerFeeAsset": "BNB",
			"makerOrderText": "m", "makerAccountText": "a", "takerFee": "9.991", "takerFeeAsset": "9.99", "takerOrderText": "9.99", "takerAccountText": "9.99", "noTaker": true}},
		{"deposit": {"account": 4, "asset": "BTC", "amount": "0.5", "reference": 1, "accountText": "a", "referenceText": "r"}},
		{"withdrawal": {"account": 4, "asset": "BTC", "amount": "0.25"}},
		{"data": "c2VjcmV0", "balance": {"account": 4, "asset": "BTC", "total": "0.25", "locked": "0.1", "accountText": "a"}}
	]}]}`, codes.OK).Transactions[0]
	stream := must(feedpb.NewFeedClient(r.dial(identity.Identity{Role: identity.Reader})).Follow(t.Context(), &feedpb.FollowRequest{UntilNow: true, Corrections: true}))
	got := must(stream.Recv())
	for len(got.Events) != len(sent.Events) {
		got = must(stream.Recv())
	}
	body := func(m protoreflect.Message) protoreflect.Message {
		return m.Get(m.WhichOneof(m.Descriptor().Oneofs().ByName("body"))).Message()
	}
	for i, e := range got.Events {
		have, want := body(e.ProtoReflect()), body(sent.Events[i].ProtoReflect())
		for field, value := range want.Range {
			if v := have.Get(have.Descriptor().Fields().ByName(field.Name())); !v.Equal(value) || e.Time != sent.Time || string(e.Data) != string(sent.Events[i].Data) {
				t.Errorf("%s at %d: %v, want %v", field.FullName(), e.Time, v, value)
			}
		}
	}

	for participant, sees := range map[string]bool{"alice": true, "bob": false} {
		config := r.certificate(identity.Identity{Role: identity.Trader, Participant: participant}).ClientConfig(engine)
		config.NextProtos = nil
		answer, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: config}}).Get("https://" + r.httpOn.Addr().String() + "/v1/feed?untilNow=true&corrections=true")
		if err != nil {
			t.Fatal(err)
		}
		text := string(must(io.ReadAll(answer.Body)))
		answer.Body.Close()
		if answer.StatusCode != http.StatusOK || strings.Contains(text, "-0.06") != sees || strings.Contains(text, "0.25") != sees ||
			strings.Contains(text, "9.99") || strings.Contains(text, "c2VjcmV0") {
			t.Errorf("%s gets %s", participant, text)
		}
	}
}

func TestPlaintextStaysOnLoopback(t *testing.T) {
	for address, ok := range map[string]bool{"127.0.0.1:0": true, "[::1]:0": true, "localhost:1": true, ":7070": false, "0.0.0.0:0": false} {
		f := flags{WriterFlags: WriterFlags{Options: writer.Options{Dir: "d"}}, listen: map[string]*string{"listen": &address, "http-listen": new("")}}
		if err := f.complete(); (err == nil) != ok {
			t.Errorf("%s: %v", address, err)
		}
	}
}

func TestATooLargeRequestIsNotToBeSentAgain(t *testing.T) {
	long.Scenario(t)
	r := newRig(t)
	c := pb.NewSidecarClient(r.dial(engine))
	large := &pb.PublishRequest{Transactions: []*pb.Transaction{{Sequence: 1, Events: []*pb.Event{{Data: make([]byte, requestBytesMax)}}}}}
	for _, compressor := range []string{"identity", "gzip"} {
		if _, err := c.Publish(t.Context(), large, grpc.UseCompressor(compressor)); !errors.Is(err, errTooLarge) {
			t.Errorf("%s: %v", compressor, err)
		}
		if _, err := c.List(t.Context(), &pb.ListRequest{Listings: []*pb.Listing{{Instrument: compressor, Tick: "1"}}}, grpc.UseCompressor(compressor)); err != nil {
			t.Errorf("%s: %v", compressor, err)
		}
	}
	r.publish(engine, `{"transactions": [`+strings.Replace(numbered(1), "ABC", "gzip", 1)+`]}`, codes.OK)
}

func TestHealthFollowsTheWriter(t *testing.T) {
	r := newRig(t)
	r.ends = writer.ErrFenced
	c := healthpb.NewHealthClient(r.dial(identity.Identity{Role: identity.Reader}))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	watch := must(c.Watch(ctx, &healthpb.HealthCheckRequest{}))
	before := must(watch.Recv()).Status
	defer must(writer.Open(ctx, writer.Options{Dir: t.TempDir(), Shards: r.writer.Shards(), BacklogBytes: 35 << 20, Displace: true})).Close()
	after, feed := must(watch.Recv()).Status, must(c.Check(ctx, &healthpb.HealthCheckRequest{Service: feedpb.Feed_ServiceDesc.ServiceName})).Status
	if got := fmt.Sprint(before, after, feed); got != "SERVING NOT_SERVING SERVING" {
		t.Error(got)
	}
}

func TestTheInstrumentFlag(t *testing.T) {
	f := flags{WriterFlags: WriterFlags{Options: writer.Options{Dir: "d"}}, listen: map[string]*string{"listen": new("localhost:1"), "http-listen": new("")}}
	f.Listings = []string{"A=1", "E/B=0.5:E:B:0.01"}
	if err := f.complete(); err != nil || fmt.Sprint(f.Pairs) != "[{A 1   0 {}} {E/B 0.5 E B 0.01 {}}]" {
		t.Error(f.Pairs, err)
	}
	if f.Listings = []string{"A=1:E:B:1:1"}; f.complete() == nil {
		t.Error("a fifth part is accepted")
	}
}
