//go:build linux

package countinghouse_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// overtaken looks up through a client of storage that trims just before one of its calls.
type overtaken struct {
	t         *testing.T
	storage   *client.Client
	callsLeft atomic.Int64
	trim      func()
}

func overtake(t *testing.T, m *client.Map) *overtaken {
	o := &overtaken{t: t}
	count := func() {
		if o.callsLeft.Add(-1) == 0 {
			o.trim()
		}
	}
	var err error
	o.storage, err = client.New(m, client.Options{Dial: []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, in, out any, conn *grpc.ClientConn, call grpc.UnaryInvoker, options ...grpc.CallOption) error {
			count()
			return call(ctx, method, in, out, conn, options...)
		}),
		grpc.WithChainStreamInterceptor(func(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, call grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
			count()
			return call(ctx, d, conn, method, options...)
		}),
	}})
	succeed(t, err)
	t.Cleanup(func() { o.storage.Close() })
	return o
}

// page asks a server that knows nothing yet, and has no lake. It returns nil if that refuses for want of one.
func (o *overtaken) page(path string) *feedpb.Page {
	o.t.Helper()
	routes, answer, page := http.NewServeMux(), httptest.NewRecorder(), new(feedpb.Page)
	server := feed.NewServer(feed.Source{Storage: o.storage}, func(context.Context) (feed.Viewer, error) { return feed.Viewer{All: true}, nil })
	defer server.Stop()
	for pattern, handler := range server.LookupRoutes() {
		routes.Handle(pattern, handler)
	}
	routes.ServeHTTP(answer, httptest.NewRequestWithContext(o.t.Context(), http.MethodGet, "/v1/"+path, nil))
	if strings.Contains(answer.Body.String(), "--lake-server") {
		return nil
	}
	if answer.Code != http.StatusOK {
		o.t.Fatalf("%s: %d %s", path, answer.Code, answer.Body)
	}
	succeed(o.t, protojson.Unmarshal(answer.Body.Bytes(), page))
	return page
}

// atEachCall lets a trim overtake a lookup at its first call, then at its second, and so on. Each round gets new events from
// prepare. The page must have the events as they were before the trim, or else the lookup must turn to the lake.
func (o *overtaken) atEachCall(prepare func() (path string, trim func())) {
	o.t.Helper()
	for call := int64(1); ; call++ {
		path, trim := prepare()
		o.callsLeft.Store(0)
		whole := o.page(path)
		if len(whole.GetFound()) == 0 {
			o.t.Fatalf("%s: %v", path, whole)
		}
		o.trim = trim
		o.callsLeft.Store(call)
		got := o.page(path)
		if o.callsLeft.Swap(0) > 0 {
			if call < 3 {
				o.t.Fatalf("%s takes only %d calls", path, call-1)
			}
			trim()
			return
		}
		if got != nil && !proto.Equal(got, whole) {
			o.t.Fatalf("%s, trimmed before call %d:\n got %v\nwant %v", path, call, got, whole)
		}
	}
}

// trimToHere returns a function that trims the records that some streams have now.
func trimToHere(t *testing.T, storage *client.Client, streams ...string) func() {
	held, err := storage.Instruments(t.Context(), "s1", client.Replica{})
	succeed(t, err)
	var trims []*storagepb.StreamTrim
	for _, st := range held.Instruments {
		if slices.Contains(streams, st.Instrument) {
			trims = append(trims, &storagepb.StreamTrim{Instrument: st.Instrument, ThroughSeq: st.LastSeq, Chain: st.Chain, Where: "s3://lake"})
		}
	}
	return func() {
		if err := storage.Trim(t.Context(), "s1", trims); err != nil {
			t.Error(err)
		}
	}
}

func TestALookupDuringATrimShowsNoBustedTradeAsStanding(t *testing.T) {
	long.Scenario(t)
	v := venueOf(t, gatewaytest.Start(t, 1))
	o := overtake(t, v.Cluster.Map())
	for _, pathOf := range []func(*feedpb.Trade) string{
		func(*feedpb.Trade) string { return "fills?account=1&limit=1" },
		func(trade *feedpb.Trade) string { return fmt.Sprint("trades?tradeId=", trade.TradeId) },
		func(trade *feedpb.Trade) string { return fmt.Sprint("order-events?orderId=", trade.MakerOrderId) },
	} {
		for _, takesBust := range []bool{false, true} {
			o.atEachCall(func() (string, func()) {
				v.trade("IF2501", 1, 2, "3900")
				v.Drain(t)
				trade := o.page("fills?account=1&limit=1").Found[0].Event.GetTrade()
				trim := trimToHere(t, v.Storage, "IF2501")
				_, err := pb.NewOperationsClient(v.Exchange).Bust(t.Context(), &pb.BustRequest{Instrument: "IF2501", TradeId: trade.TradeId, Reason: "a typing error"})
				succeed(t, err)
				v.deposit(1, "1", "") // it is durable after the bust
				v.Drain(t)
				if takesBust {
					trim = trimToHere(t, v.Storage, "IF2501")
				}
				return pathOf(trade), trim
			})
		}
	}
}

func TestALookupDuringATrimHidesNoRejection(t *testing.T) {
	long.Scenario(t)
	v := venueOf(t, gatewaytest.Start(t, 1))
	o, entry := overtake(t, v.Cluster.Map()), pb.NewOrderEntryClient(v.Exchange)
	o.atEachCall(func() (string, func()) {
		before := v.position()
		number, _, _ := strings.Cut(before, "-")
		placed, err := entry.Submit(t.Context(), &pb.SubmitRequest{
			Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "3900", Volume: 1, ClientOrderText: "named at " + number,
		})
		succeed(t, err)
		for range 2 {
			_, err := entry.Cancel(t.Context(), &pb.CancelRequest{Instrument: "IF2501", Account: 1, OrderId: placed.OrderId})
			succeed(t, err)
		}
		for _, err := range countinghouse.Follow(t.Context(), following{Shards: v.shards, After: before, Types: []string{"rejection"}}) {
			succeed(t, err)
			break // it is recorded a moment later
		}
		v.Drain(t)
		return fmt.Sprint("order-events?orderId=", placed.OrderId), trimToHere(t, v.Storage, "IF2501")
	})
}
