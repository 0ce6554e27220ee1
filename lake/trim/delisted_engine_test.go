package trim

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/restore"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/writer/engine"
)

func TestAnEnginesDelistedInstrumentLeavesAndReturns(t *testing.T) {
	long.Scenario(t)
	const name = "BTC-27DEC24-100000-C"
	ctx, price, symbol := t.Context(), countinghouse.MustDecimal("1.5"), must(record.PublishedSymbol(name)).String()
	listing, other := countinghouse.Listing{Instrument: name, Tick: price}, countinghouse.Listing{Instrument: "B", Tick: price}
	trade := countinghouse.Trade{Instrument: name, ID: 1, Price: price, Volume: 1}
	open := func(shards string) *countinghouse.Writer {
		w := must(countinghouse.OpenWriter(ctx, countinghouse.WriterOptions{Dir: t.TempDir(), Shards: shards, BacklogBytes: 35 << 20, Instruments: []countinghouse.Listing{listing}}))
		t.Cleanup(func() { w.Close() })
		return w
	}
	s, shards := startOneNode(t, true)
	l, w := openLake(t), open(shards)
	x := trimmer(t, s, l)
	trim := func() {
		wait.Limit(time.Minute).Until(t, "the shard has all", func() bool { return w.Stats().Delivered == w.Stats().Published })
		bring(t, s, l, nil)
		must(x.Once(ctx, time.Now().Add(48*time.Hour)))
	}
	late := countinghouse.Adjustment{Account: 1, Asset: "以太", Amount: countinghouse.MustDecimal("-12345678901234567890.5"), Reason: "funding", Instrument: name}
	bring(t, s, l, nil)
	must(0, w.Publish(1, trade, late, countinghouse.Settlement{Instrument: name, Day: 20241226, Price: countinghouse.MustDecimal("0")},
		countinghouse.Settlement{Instrument: name, Day: 20241227, Price: price, Final: true}, countinghouse.Delisting{Instrument: name}))
	trim() // the last transaction stays
	if _, err := s.Client.AssignInstruments(ctx, s.Client.JournalShard().Name, []string{record.AccountStream}); err == nil {
		t.Fatal("the shard has given up an instrument with records")
	}
	must(0, w.Publish(2, late))
	trim()
	must(0, w.List(ctx, other))
	if stubs := must(s.Client.Released(ctx, s.Client.JournalShard().Name, 0)); len(stubs) != 1 || stubs[0].Instrument != symbol {
		t.Fatalf("released: %v", stubs)
	}
	trim()
	must(0, w.Close())
	checkCostOfReleased(t, shards, record.MustSymbol(symbol))

	cut := must(must(readback.Load(ctx, l)).Cut(ctx, readback.Point{}))
	takesName := map[string]bool{shards: true}
	for _, patterns := range []bool{true, false} {
		to, path := startOneNode(t, patterns)
		restored := must(restore.Run(ctx, restore.Config{Client: to.Client, Lake: l, Cut: cut}))
		if slices.ContainsFunc(restored, func(s restore.Stream) bool { return s.Instrument == symbol }) != patterns {
			t.Errorf("with patterns %t, the restore has stored %v", patterns, restored)
		}
		takesName[path] = patterns
	}
	for path, takes := range takesName {
		w = open(path)
		if err := w.Publish(3, trade); !errors.Is(err, countinghouse.ErrInvalid) {
			t.Errorf("a trade after the delisting: %v", err)
		}
		if takes {
			must(0, errors.Join(w.List(ctx, listing), w.Publish(3, trade), w.Close()))
			must(0, open(path).Publish(4, trade))
		}
	}
}

// checkCostOfReleased fails if a start would scan a released stream, or list all streams to open it. A shard may have 262,144.
func checkCostOfReleased(t *testing.T, shards string, released record.Symbol) {
	var calls, scans atomic.Int64
	c := must(client.New(must(client.LoadMap(shards)), client.Options{Dial: []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, in, out any, to *grpc.ClientConn, next grpc.UnaryInvoker, o ...grpc.CallOption) error {
			if method == storagepb.Moves_Holdings_FullMethodName {
				calls.Add(1)
			}
			return next(ctx, method, in, out, to, o...)
		}),
		grpc.WithChainStreamInterceptor(func(ctx context.Context, d *grpc.StreamDesc, to *grpc.ClientConn, method string, next grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
			scans.Add(1)
			return next(ctx, d, to, method, o...)
		}),
	}}))
	defer c.Close()
	must(c.OpenStream(t.Context(), released, 1))
	if calls.Load() != 0 {
		t.Error("all streams were listed to open one")
	}
	ends := must(history.Of(c).ReadEnds(t.Context(), nil))
	state := must(engine.ReadState(t.Context(), c, ends, func() {}))
	if former, _ := state.Formers.Find(released); former.TickSize != 15 || former.Decimals != 1 || former.Seq != ends[released].Seq {
		t.Errorf("the state has %+v", former)
	}
	with := scans.Swap(0)
	delete(ends, released)
	must(engine.ReadState(t.Context(), c, ends, func() {}))
	if with > scans.Load() {
		t.Errorf("%d scans with the released stream, and %d without", with, scans.Load())
	}
}

// startOneNode returns a shard and the path of its map. Without patterns, it takes only the instrument B.
func startOneNode(t *testing.T, patterns bool) (*laketest.Shards, string) {
	node := must(engine.StartEmbedded(t.TempDir()))
	t.Cleanup(func() { node.Close() })
	m, path := must(client.LoadMap(node.MapPath)), filepath.Join(t.TempDir(), "shards.yaml")
	shard := &m.Shards[0]
	if !patterns {
		shard.Patterns, shard.Instruments = nil, []string{"B", record.AccountStream}
	}
	must(0, os.WriteFile(path, must(m.YAML()), 0o600))
	c := must(client.New(m, client.Options{}))
	t.Cleanup(func() { c.Close() })
	must(c.AssignInstruments(t.Context(), shard.Name, shard.Instruments))
	return &laketest.Shards{Client: c}, path
}
