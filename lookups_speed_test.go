//go:build linux

package countinghouse_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"testing"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// BenchmarkLookups has the server and its 16 callers in one process, so that one profile shows both.
func BenchmarkLookups(b *testing.B) {
	const trades, orders, accounts, instruments, callers = 200_000, 100_000, 2000, 100, 16
	check := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	id := func(kind string, n int) string { return fmt.Sprintf("%s0000000-0000-4000-a000-%012d", kind, n) }
	account := func() string { return fmt.Sprintf("user-%06d", rand.N(accounts)) }
	w, err := countinghouse.OpenWriter(b.Context(), countinghouse.WriterOptions{Dir: b.TempDir()})
	check(err)
	defer w.Close()
	for n := 1; n <= trades; n++ {
		fee := countinghouse.Decimal{Units: 1 + rand.Int64N(1e6), Scale: 8}
		check(w.Publish(uint64(n), countinghouse.Trade{
			Instrument: fmt.Sprint("C", rand.N(instruments)), Price: countinghouse.Decimal{Units: 6e6 + rand.Int64N(1000), Scale: 2}, Quantity: fee, TakerSide: countinghouse.Buy,
			IDText: id("a", n), MakerOrderText: id("b", n), TakerOrderText: id("c", n), MakerAccountText: account(), TakerAccountText: account(),
			MakerFee: fee, MakerFeeAsset: "TOK", TakerFee: fee, TakerFeeAsset: "TOK",
		}))
	}
	for n := 1; n <= orders; n++ {
		owner, amount := account(), countinghouse.Decimal{Units: 1 + rand.Int64N(1e6), Scale: 4}
		check(w.Publish(uint64(trades+n), countinghouse.Order{
			Instrument: fmt.Sprint("C", rand.N(instruments)), IDText: id("d", n), AccountText: owner, Side: countinghouse.Side(1 + n%2),
			Price: countinghouse.Decimal{Units: 6e6 + rand.Int64N(50), Scale: 2}, Quantity: amount,
		}, countinghouse.Balance{AccountText: owner, Asset: fmt.Sprint("A", n%5), Total: amount, Locked: amount}))
	}
	check(w.WaitDurable(b.Context()))
	shards, err := client.LoadMap(w.Shards())
	check(err)
	storage, err := client.New(shards, client.Options{})
	check(err)
	defer storage.Close()
	server := feed.NewServer(feed.Source{Storage: storage}, func(context.Context) (feed.Viewer, error) { return feed.Viewer{All: true}, nil })
	server.ShareProcess()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	calls := grpc.NewServer(grpc.NumStreamWorkers(callers))
	server.Register(calls)
	go calls.Serve(listener)
	defer calls.Stop()
	l, err := countinghouse.OpenLookups(countinghouse.LookupOptions{Servers: []string{listener.Addr().String()}})
	check(err)
	defer l.Close()
	_, err = l.Present(b.Context(), "") // it waits until the server has read the present
	check(err)
	overHTTP := server.LookupRoutes()["GET /v1/fills"]
	for name, ask := range map[string]func() (found bool){
		"fills": func() bool {
			page, _ := l.Fills(b.Context(), lookup{Text: account()})
			return len(page.Found) == 50
		},
		"id": func() bool {
			page, _ := l.Trades(b.Context(), lookup{Text: id("a", 1+rand.N(trades))})
			return len(page.Found) == 1
		},
		"open-orders": func() bool {
			page, _ := l.OrderStates(b.Context(), countinghouse.OrderLookup{Account: account(), Open: true})
			return len(page.Orders) > 0
		},
		"holdings": func() bool {
			held, _ := l.Holdings(b.Context(), account())
			return len(held.Balances) > 0
		},
		"depth": func() bool {
			depth, _ := l.Depth(b.Context(), fmt.Sprint("C", rand.N(instruments)), 20)
			return len(depth.Bids) == 20
		},
		"json": func() bool {
			answer := &httptest.ResponseRecorder{}
			overHTTP.ServeHTTP(answer, httptest.NewRequestWithContext(b.Context(), http.MethodGet, "/v1/fills?account="+account(), nil))
			return answer.Code == http.StatusOK
		},
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			b.SetParallelism(max(1, callers/runtime.GOMAXPROCS(0)))
			b.RunParallel(func(each *testing.PB) {
				for each.Next() {
					if !ask() {
						b.Error("a lookup has failed")
						return
					}
				}
			})
		})
	}
}
