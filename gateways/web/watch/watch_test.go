package watch

import (
	"encoding/json"
	"errors"
	"hash/crc32"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

func TestMain(m *testing.M) { gatewaytest.Main(m) }

// fixture is a hub that watches a real exchange and its shard of three members.
type fixture struct {
	t       *testing.T
	hub     *Hub
	cluster *localcluster.Cluster
	entry   pb.OrderEntryClient
	control pb.ControlClient
}

func start(t *testing.T) *fixture {
	t.Helper()
	return fixtureOf(t, gatewaytest.Start(t, 3))
}

func fixtureOf(t *testing.T, w *gatewaytest.World) *fixture {
	hub := New(Config{
		Exchange: w.Exchange, Exchanges: []Exchange{{w.Address, w.Exchange}}, Storage: w.Storage, Tapes: w.Tapes, Log: slog.New(slog.DiscardHandler),
	})
	go hub.Run(t.Context())
	return &fixture{t, hub, w.Cluster, pb.NewOrderEntryClient(w.Exchange), pb.NewControlClient(w.Exchange)}
}

func (f *fixture) submit(account uint64, side pb.Side, price string, volume int64) *pb.OrderResponse {
	f.t.Helper()
	out, err := f.entry.Submit(f.t.Context(), &pb.SubmitRequest{Instrument: "IF2501", Account: account, Side: side, Offset: pb.Offset_OFFSET_OPEN, Price: price, Volume: volume})
	if err != nil || out.State == pb.OrderState_ORDER_STATE_REJECTED {
		f.t.Fatal(out, err)
	}
	return out
}

// reader plays the part of a browser page.
type reader struct {
	t    *testing.T
	mu   sync.Mutex
	last map[string]string // the newest of each kind
	all  map[string][]string
	news chan struct{} // holds a token if anything arrived since the last wait
}

// wait waits for news until a time, and reports whether there was any.
func (r *reader) wait(until time.Time) bool {
	select {
	case <-r.news:
		return true
	case <-time.After(time.Until(until)):
		return false
	}
}

func (f *fixture) read(instrument string) *reader {
	r := &reader{t: f.t, last: map[string]string{}, all: map[string][]string{}, news: make(chan struct{}, 1)}
	go f.hub.Follow(f.t.Context(), instrument, func(kind string, text []byte) error {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.last[kind] = string(text)
		r.all[kind] = append(r.all[kind], string(text))
		select {
		case r.news <- struct{}{}:
		default:
		}
		return nil
	})
	return r
}

// sees waits until the newest message of a kind contains text.
func (r *reader) sees(kind, text string) {
	r.t.Helper()
	until := time.Now().Add(30 * time.Second)
	for {
		r.mu.Lock()
		last := r.last[kind]
		r.mu.Unlock()
		if strings.Contains(last, text) {
			return
		}
		if !r.wait(until) {
			r.t.Fatalf("%s never has %s; the last was %s", kind, text, last)
		}
	}
}

func TestAPageSeesWhatHappens(t *testing.T) {
	long.Scenario(t)
	f := start(t)
	maker := f.submit(1, pb.Side_SIDE_BUY, "3921.4", 3)
	page := f.read("IF2501")
	page.sees("book", `"bids":[{"price":"3921.4","volume":3,"orders":1}],"asks":[]`)
	page.sees("exchanges", `"state":"active"`)
	taker := f.submit(2, pb.Side_SIDE_SELL, "3921.2", 1)
	page.sees("trades", `"price":"3921.4","volume":1,"side":"sell"`)
	page.sees("bars", `"open":"3921.4","high":"3921.4","low":"3921.4","close":"3921.4","volume":1`)
	page.sees("instruments", `"last":"3921.4"`)
	if _, err := f.control.Halt(t.Context(), &pb.HaltRequest{Instrument: "IF2501", Halt: true}); err != nil {
		t.Fatal(err)
	}
	page.sees("journal", "IF2501 is halted")
	f.checkLives(maker, taker)

	leader, err := f.hub.config.Storage.Leader(t.Context(), "s1")
	if err != nil {
		t.Fatal(err)
	}
	page.sees("shards", `"leader":"`+leader.Id+`"`)
	if err := f.cluster.KillNode(leader.Id); err != nil {
		t.Fatal(err)
	}
	page.sees("journal", leader.Id+" does not answer")
	page.sees("journal", "leads s1 in term")
	if err := f.cluster.StartNode(t.Context(), leader.Id); err != nil {
		t.Fatal(err)
	}
	page.sees("journal", leader.Id+" is back")
}

func TestAPageSeesTheBackup(t *testing.T) {
	f := fixtureOf(t, gatewaytest.Start(t, 1))
	page := f.read("IF2501")
	page.sees("backup", `no lake is known to have records","bad":false`)
	if err := f.hub.config.Storage.NoteBackup(t.Context(), &storagepb.JournalNote{Failed: true, Problem: "the bucket is full"}); err != nil {
		t.Fatal(err)
	}
	page.sees("backup", `needs attention: the bucket is full","bad":true`)
	f.cluster.KillShard("s1")
	page.sees("backup", `unknown: the journal does not answer","bad":true`)
}

func TestALifeShowsWhatIsVoid(t *testing.T) {
	long.Scenario(t)
	w := gatewaytest.StartSplit(t)
	f := fixtureOf(t, w)
	f.read("IF2501").sees("instruments", "IF2501")
	maker := f.submit(1, pb.Side_SIDE_BUY, "3921.4", 3)
	w.Void(t, func() { f.submit(2, pb.Side_SIDE_SELL, "3921.4", 1) })
	steps, err := f.hub.Life(t.Context(), "IF2501", maker.OrderId)
	if err != nil || len(steps) != 2 || steps[0].What != "came in" || steps[1].What != "traded (void after a takeover)" {
		t.Errorf("%+v, %v", steps, err)
	}
}

func (f *fixture) checkLives(maker, taker *pb.OrderResponse) {
	f.t.Helper()
	for id, want := range map[uint64][]string{maker.OrderId: {"came in", "traded"}, taker.OrderId: {"came in", "traded"}, 999: nil} {
		steps, err := f.hub.Life(f.t.Context(), "IF2501", id)
		var got []string
		for _, s := range steps {
			got = append(got, s.What)
		}
		if err != nil || !slices.Equal(got, want) {
			f.t.Errorf("order %d: %v, %v, want %v", id, got, err, want)
		}
	}
}

// Every page gets each trade once, whenever it connects, even if the shard's leader dies meanwhile.
func TestTradesComeOnceAndBarsAddUp(t *testing.T) {
	long.Scenario(t)
	const trades = 30
	f := start(t)
	early := f.read("IF2501")
	leader, err := f.hub.config.Storage.Leader(t.Context(), "s1")
	if err != nil {
		t.Fatal(err)
	}
	for i := range trades {
		if i == trades/2 {
			early.sees("trades", `"side":"sell"`)
			if err := f.cluster.KillNode(leader.Id); err != nil {
				t.Fatal(err)
			}
		}
		f.submit(1, pb.Side_SIDE_BUY, "3921.4", 1)
		f.submit(2, pb.Side_SIDE_SELL, "3921.4", 1)
	}
	for _, page := range []*reader{early, f.read("IF2501")} {
		var seen []trade
		volumes := map[int64]int64{}
		until := time.Now().Add(30 * time.Second)
		for lots := int64(0); lots != trades || len(seen) != trades; {
			if !page.wait(until) {
				t.Fatalf("%d trades, and bars of %d lots, of %d", len(seen), lots, trades)
			}
			page.mu.Lock()
			seen, lots = nil, 0
			for _, text := range page.all["trades"] {
				var some []trade
				if err := json.Unmarshal([]byte(text), &some); err != nil {
					t.Error(err)
				}
				seen = append(seen, some...)
			}
			for _, text := range page.all["bars"] {
				var some []bar
				if err := json.Unmarshal([]byte(text), &some); err != nil {
					t.Error(err)
				}
				for _, b := range some {
					volumes[b.Time] = b.Volume
				}
			}
			page.mu.Unlock()
			for _, v := range volumes {
				lots += v
			}
		}
		if !slices.IsSortedFunc(seen, func(a, b trade) int { return int(int64(a.Seq - b.Seq)) }) {
			t.Error("trades are not in order")
		}
	}
}

// When the first records of an instrument were trimmed, a page begins behind them.
func TestAPageBeginsBehindWhatHasLeft(t *testing.T) {
	long.Scenario(t)
	f := start(t)
	early := f.submit(1, pb.Side_SIDE_BUY, "3921.4", 1)
	late := f.submit(2, pb.Side_SIDE_SELL, "3921.4", 2) // one lot rests
	storage, symbol, chain := f.hub.config.Storage, record.MustSymbol("IF2501"), uint32(0)
	through, read := late.Seq, uint64(0)
	for read < through {
		err := storage.Scan(t.Context(), symbol, client.Range{FromSeq: read + 1, ToSeq: through}, client.Replica{}, func(rs []record.Record) error {
			chain, read = crc32.Update(chain, record.Castagnoli, record.SliceBytes(rs)), rs[len(rs)-1].Seq
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := storage.Trim(t.Context(), "s1", []*storagepb.StreamTrim{{Instrument: "IF2501", ThroughSeq: through, Chain: chain, Where: "s3://history/test"}}); err != nil {
		t.Fatal(err)
	}
	page := f.read("IF2501")
	f.submit(1, pb.Side_SIDE_BUY, "3921.4", 1)
	page.sees("trades", `"price":"3921.4","volume":1,"side":"buy"`)
	if _, err := f.hub.Life(t.Context(), "IF2501", early.OrderId); !errors.Is(err, rpcerr.ErrTrimmed) {
		t.Errorf("the life of an order that has left: %v", err)
	}
	if steps, err := f.hub.Life(t.Context(), "IF2501", late.OrderId); err != nil || len(steps) != 2 || steps[1].What != "traded" || !strings.Contains(steps[0].More, "s3://history/test") {
		t.Errorf("the life of an order that has partly left: %+v, %v", steps, err)
	}
}

func TestAPageDropsTradesThatARestoreHasAbandoned(t *testing.T) {
	long.Scenario(t)
	w := gatewaytest.Start(t, 1)
	f := fixtureOf(t, w)
	r := f.read("IF2501")
	trade := func(price string) {
		f.submit(1, pb.Side_SIDE_BUY, price, 1)
		f.submit(2, pb.Side_SIDE_SELL, price, 1)
		r.sees("trades", price)
		r.sees("bars", `"open":"`+price)
	}
	w.Restore(t, func() { trade("3930.0") })
	trade("3900.0")
	r.sees("abandoned", "true")
}

func TestAPageDropsABustedTrade(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	f := fixtureOf(t, w)
	r := f.read("IF2501")
	var orders []uint64
	for _, price := range []string{"3930.0", "3900.0"} {
		orders = append(orders, f.submit(1, pb.Side_SIDE_BUY, price, 1).OrderId)
		f.submit(2, pb.Side_SIDE_SELL, price, 1)
		r.sees("trades", price)
	}
	w.Bust(t, 0)
	r.sees("abandoned", "true")
	r.sees("bars", `"open":"3900.0","high":"3900.0"`)
	if life, err := f.hub.Life(t.Context(), "IF2501", orders[0]); err != nil || len(life) != 3 || life[2].What != "trade busted" {
		t.Errorf("%+v, %v", life, err)
	}
	first, in := opening{}, f.hub.board.Load().known.Find("IF2501")
	for end := time.Now().Add(time.Minute); first.price != "3900.0"; first.check(t.Context(), w.Storage, in) {
		if time.Now().After(end) {
			t.Fatalf("the first price is %s", first.price)
		}
		if first.price == "" {
			first.search(t.Context(), w.Storage, in)
		}
	}
}
