package fapi

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/span"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// counted counts the records that a search by id brings.
type counted struct {
	grpc.ClientStream
	records *atomic.Int64
}

func (c counted) RecvMsg(m any) error {
	err := c.ClientStream.RecvMsg(m)
	c.records.Add(int64(len(m.(*storagepb.Records).Data) / record.Size))
	return err
}

// countReads gives a fixture's servers a storage client that counts.
func (f *fixture) countReads(w *gatewaytest.World) *atomic.Int64 {
	records := new(atomic.Int64)
	storage, err := client.New(w.Cluster.Map(), client.Options{Dial: []grpc.DialOption{grpc.WithChainStreamInterceptor(
		func(ctx context.Context, d *grpc.StreamDesc, c *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
			stream, err := open(ctx, d, c, method, o...)
			if err == nil && method == storagepb.Query_Get_FullMethodName {
				stream = counted{stream, records}
			}
			return stream, err
		})}})
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { storage.Close() })
	f.options.Storage = storage
	return records
}

// olderTrades is userTrades for trades that have left the tape.
func olderTrades(s *Server, r *request) (any, error) {
	in, err := s.instrument(r, r.Values["symbol"])
	if err != nil {
		return nil, err
	}
	p, err := span.Of(r.Values, 1)
	if err == nil {
		err = s.fromShard(r, in, p)
	}
	out := []object{}
	for i := 0; err == nil && i < len(p.Found); i++ {
		out = append(out, s.ownTrade(in, &p.Found[i], 1))
	}
	return out, err
}

// Account 1 trades 40 times, sends 4,000 orders that do not trade, and trades 40 times more. Its third trade is busted last.
func TestAQueryCostsWhatItReturns(t *testing.T) {
	long.Scenario(t)
	w := gatewaytest.Start(t, 1)
	f := fixtureOf(t, w)
	send := func(r *pb.SubmitRequest) uint64 {
		r.Instrument, r.Offset, r.Volume = "IF2501", pb.Offset_OFFSET_NET, 1
		o, err := f.entry.Submit(t.Context(), r)
		if err != nil || o.RejectReason != "" {
			t.Fatal(o, err)
		}
		return o.OrderId
	}
	var ids []uint64
	trade := func() {
		for range 40 {
			n := len(ids)
			price := fmt.Sprint(3900 + n%7)
			send(&pb.SubmitRequest{Account: 2, Side: pb.Side(1 + n/2%2), Price: price})
			ids = append(ids, send(&pb.SubmitRequest{Account: 1, Side: pb.Side(2 - n/2%2), Price: price, ClientOrderText: fmt.Sprint("a name too long for a number ", n)}))
		}
	}
	trade()
	stop := send(&pb.SubmitRequest{Account: 1, Side: pb.Side_SIDE_BUY, Price: "4000", TriggerPrice: "4000"})
	for range 4000 {
		ids = append(ids, send(&pb.SubmitRequest{Account: 1, Side: pb.Side_SIDE_BUY, Price: "3800", TimeInForce: pb.TimeInForce_TIME_IN_FORCE_IOC}))
	}
	trade()
	busted := w.Bust(t, 2)
	w.Drain(t)
	read := f.countReads(w)
	s := f.server()
	s.finalWait = time.Minute
	rows := func(do func(*Server, *request) (any, error), query string, readMax int64) (all []object) {
		t.Helper()
		read.Store(0)
		text := get(t, s, do, "symbol=IF2501&"+query)
		numbers := json.NewDecoder(strings.NewReader(text))
		if numbers.UseNumber(); numbers.Decode(&all) != nil {
			t.Fatalf("%s: %s", query, text)
		}
		if read.Load() > readMax {
			t.Errorf("%s: %d records read for %d rows", query, read.Load(), len(all))
		}
		return all
	}
	const few, all = 1500, 50_000 // the account has over 8,000
	orders := func(query string, want []uint64) []object {
		t.Helper()
		got := rows((*Server).allOrders, query, few)
		if !slices.EqualFunc(got, want, func(o object, id uint64) bool { return fmt.Sprint(o["orderId"]) == fmt.Sprint(id) }) {
			t.Fatalf("%s: %v, want %v", query, got, want)
		}
		return got
	}
	latest := orders("limit=50", ids[len(ids)-50:])
	orders(fmt.Sprintf("limit=5&orderId=%d", ids[2000]), ids[2000:2005])
	orders(fmt.Sprintf("limit=3&orderId=%d", ids[39]+1), ids[40:43]) // without the stop that waits
	orders(fmt.Sprintf("orderId=%d", ids[len(ids)-1]+1), nil)
	first := orders("limit=4&startTime=1", ids[:4])
	if first[2]["executedQty"] != "0" || first[3]["status"] != statusFilled || first[0]["clientOrderId"] != "a name too long for a number 0" {
		t.Errorf("the first orders: %v", first)
	}
	if got := rows((*Server).allOrders, fmt.Sprint("limit=1&startTime=", latest[20]["time"]), few); len(got) != 1 || got[0]["time"] != latest[20]["time"] {
		t.Errorf("from a time on: %v", got)
	}
	if got := rows((*Server).allOrders, fmt.Sprint("limit=1&endTime=", first[1]["time"]), few); len(got) != 1 || got[0]["time"] != first[1]["time"] {
		t.Errorf("up to a time: %v", got)
	}

	// The first search for rare records passes the orders between them.
	stops := conditional((*Server).allOrders)
	if rows(stops, "", all); fmt.Sprint(rows(stops, "", few)[0]["algoId"]) != fmt.Sprint(stop) {
		t.Error("the stop is not listed")
	}
	trades, income := rows(olderTrades, "", all), rows((*Server).income, "limit=1000", all)
	if len(trades) != 79 || strings.Contains(fmt.Sprint(trades), fmt.Sprint(" id:", busted, " ")) || len(income) < 100 {
		t.Fatalf("%d trades and %d rows of income", len(trades), len(income))
	}
	fees := slices.DeleteFunc(slices.Clone(income), func(row object) bool { return row["incomeType"] != incomeFee })
	for _, c := range []struct {
		do    func(*Server, *request) (any, error)
		query string
		want  []object
	}{
		{olderTrades, "limit=45", trades[34:]},
		{olderTrades, "limit=3&startTime=1", trades[:3]},
		{olderTrades, fmt.Sprint("limit=4&fromId=", trades[37]["id"]), trades[37:41]},
		{olderTrades, fmt.Sprint("orderId=", ids[5]), trades[4:5]},
		{olderTrades, fmt.Sprint("orderId=", ids[2]), []object{}},
		{(*Server).income, "limit=7&page=2", income[len(income)-14 : len(income)-7]},
		{(*Server).income, "limit=7&page=3&startTime=1", income[14:21]},
		{(*Server).income, "limit=45&incomeType=COMMISSION", fees[len(fees)-45:]},
	} {
		if got := rows(c.do, c.query, few); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %v, want %v", c.query, got, c.want)
		}
	}
	if got := rows((*Server).userTrades, "limit=1&startTime=1", few); len(got) != 1 || got[0]["realizedPnl"] != "0.00" {
		t.Errorf("the first trade: %v", got)
	}
	read.Store(0)
	if got := get(t, s, (*Server).order, fmt.Sprint("symbol=IF2501&orderId=", ids[3000])); !strings.Contains(got, statusExpired) || read.Load() > 10 {
		t.Errorf("%d records read for %s", read.Load(), got)
	}
}
