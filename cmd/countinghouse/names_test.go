package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/connect"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/server"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/mapedit"
	"github.com/countinghouse/countinghouse/storagenode/placement"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// An exchange trades long names, restarts from a checkpoint, and no command ever shows a symbol.
func TestLongNames(t *testing.T) {
	long.Scenario(t)
	const option, twin, unlisted = "BTC-27DEC24-372943-C", "BTC-27DEC24-3564137-C", "BTC-27DEC24-100000-P" // the first two have one symbol
	longest := "SOL_USDC-27DEC24-2d5-" + strings.Repeat("C", 43)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	shards := testcluster.Start(t,
		localcluster.Shard{Name: "s1", Instruments: []string{record.AccountStream}, Patterns: []string{"BTC*"}, Replicas: 1},
		localcluster.Shard{Name: "s2", Instruments: []string{longest}, Replicas: 1}).MapPath
	write := func(name, text string) string {
		must(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		return filepath.Join(dir, name)
	}
	file := write("instruments.yaml", `{currency: USD, minor_unit: "0.01", instruments: [{contracts: "`+option+` `+longest+`", tick: "1", multiplier: "1",
  long_margin: "0.1", short_margin: "0.1", fees: {per: lot, open: "0", close: "0", close_today: "0"}, reference_price: "100", price_limit: "0.1", max_order_volume: 9}]}`)

	var address string
	start := func() (*exchange.Exchange, func()) {
		m, err := client.LoadMap(shards)
		must(err)
		config := exchange.Config{Config: recorder.Config{Shards: m, OutboxDir: filepath.Join(dir, "outbox"), SegmentRecords: 4096}, InstrumentFile: file, CheckpointEvery: 10 * time.Millisecond}
		must(config.LoadInstruments())
		x, err := exchange.Open(t.Context(), config)
		must(err)
		s, err := server.New(server.Options{})
		must(err)
		stop := sync.OnceFunc(func() {
			s.Stop(100 * time.Millisecond)
			x.Close()
		})
		t.Cleanup(stop)
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(err)
		must(s.Start(x))
		go s.Serve(l)
		address = l.Addr().String()
		return x, stop
	}
	run := func(where []string, line, want string) {
		t.Helper()
		out, notes, err := execute(t, append(append(strings.Fields(line), "--timeout", "1m"), where...)...)
		if got := fmt.Sprint(out, notes, err); !strings.Contains(got, want) || placement.DerivedIn(got) != nil && !strings.Contains(want, "belongs to") {
			t.Fatalf("%s: want %q, and no symbol:\n%s", line, want, got)
		}
	}
	desk := func(line, want string) { t.Helper(); run([]string{"--exchange", address}, line, want) }
	storage := func(line, want string) { t.Helper(); run([]string{"--shards", shards}, line, want) }

	x, stop := start()
	defer stop()
	for id := uint64(1); id <= 2; id++ {
		x.Router().OpenAccount(id)
		x.Router().Deposit(id, 1_000_000, id)
	}
	desk("order buy 3 "+option+" --account 1 --price 101 -o json", `"remaining":3`)
	desk("order sell 1 "+option+" --account 2 --price 101 -o json", `"filled":1`)
	desk("order sell 1 "+twin+" --account 2 --price 101", twin+`" is not listed`)
	desk("order sell 1 "+unlisted+" --account 2 --price 101", unlisted+`" is not listed`)
	desk("order sell 1 "+longest+" --account 2 --price 100.5", "100.5 of "+longest)
	desk("halt "+twin, "is not listed")
	desk("halt "+longest, longest+": halted")
	for x.Stats().Checkpoint.Newest < 10 { // the listings, the accounts and the first order
		time.Sleep(time.Millisecond)
	}
	trade := x.Stats().Core.Trades
	stop()

	x, stop = start()
	defer stop()
	if r := x.Recovery(); r.Checkpoint == 0 || r.Listed != 0 || trade != 1 {
		t.Fatalf("after %d trades: %+v", trade, r)
	}
	conn, err := connect.Dial(t.Context(), []string{address}, nil)
	must(err)
	defer conn.Close()
	data, entry := pb.NewMarketDataClient(conn), pb.NewOrderEntryClient(conn)
	page, err := data.Instruments(t.Context(), &pb.InstrumentsRequest{AfterInstrument: option})
	must(err)
	book, err := data.Book(t.Context(), &pb.BookRequest{Instrument: option})
	must(err)
	live, err := entry.LiveOrders(t.Context(), &pb.LiveOrdersRequest{Account: 1})
	must(err)
	if len(page.Instruments) != 1 || page.Instruments[0].Name != longest || book.Instrument != option || len(live.Orders) != 1 || live.Orders[0].Instrument != option {
		t.Fatal(page, book, live)
	}
	market := &pb.SubmitRequest{Instrument: twin, Account: 2, Side: pb.Side_SIDE_SELL, Offset: pb.Offset_OFFSET_OPEN, Kind: pb.Kind_KIND_MARKET, Volume: 1}
	if answer, err := entry.Submit(t.Context(), market); err != nil || answer.RejectReason != "unknown-instrument" {
		t.Fatal("a market order needs no tick, and must not trade the twin:", answer, err)
	}
	desk("order sell 1 "+option+" --account 2 --price 101 -o json", `"filled":1`)
	desk("account show 1", option+": 2 long")
	var last uint64
	for _, r := range storedRecords(t, x, option) {
		if r.Type == record.TypeTradeExecuted {
			last = r.TradeExecuted().TradeID
		}
	}
	desk(fmt.Sprint("bust --yes ", last, " ", option), "bought 1 "+option)
	desk("settle 20241226 --yes --prices "+write("far.csv", "instrument,price\n"+option+",200\n"), option+": 200 is outside the limits")
	desk("settle 20241226 --yes --prices "+write("prices.csv", "instrument,price\n"+option+",102\n"), "settled 2024-12-26")
	var rejected []string
	for _, r := range storedRecords(t, x, record.AccountStream) {
		if r.IsNote() && r.Note().Topic == record.TopicRejection {
			rejected = append(rejected, r.Note().Piece())
		}
	}
	if text := strings.Join(rejected, ""); !strings.Contains(text, twin) || !strings.Contains(text, unlisted) {
		t.Errorf("the rejections lack the names that were sent: %s", text)
	}

	storage("scan -o json "+option, `"instrument":"`+option)
	storage("scan -o json "+placement.Stream(longest), `"instrument":"`+longest)
	storage("scan "+twin, "belongs to "+option)
	storage("stats", option) // no map has this name
	storage("move --to s2 "+twin, "belongs to "+option)
	storage("move --to s2 "+option, "moved from s1 to s2: "+option)
	if text, err := os.ReadFile(shards); err != nil || !strings.Contains(string(text), option) || !strings.Contains(string(text), longest) {
		t.Errorf("the shard map has lost a name: %v\n%s", err, text)
	}

	must(mapedit.Edit(shards, func(m *client.Map) error {
		m.Shards[0].Instruments = append(m.Shards[0].Instruments, unlisted)
		return nil
	}))
	storage("assign", "shard s1 owns 2 instruments")
}

// storedRecords returns an instrument's records, once the shards have all.
func storedRecords(t *testing.T, x *exchange.Exchange, name string) (all []record.Record) {
	t.Helper()
	err := x.WaitDrained(t.Context())
	if err == nil {
		err = x.Client().Scan(t.Context(), record.MustSymbol(placement.Stream(name)), client.Range{}, client.Replica{}, func(rs []record.Record) error {
			all = append(all, rs...)
			return nil
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return all
}
