package fix

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fix/faults"
	"github.com/countinghouse/countinghouse/gateways/internal/slots"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// noAnswers is an exchange that remembers no request. It lists IF2501 with lastSeq, or nothing if lastSeq is 0.
type noAnswers struct {
	pb.OrderEntryClient
	pb.MarketDataClient
	lastSeq uint64
	listErr error
}

func (noAnswers) OrderStatus(context.Context, *pb.OrderStatusRequest, ...grpc.CallOption) (*pb.OrderStatusResponse, error) {
	return nil, status.Error(codes.NotFound, "unknown-order")
}

func (x noAnswers) Instruments(_ context.Context, r *pb.InstrumentsRequest, _ ...grpc.CallOption) (*pb.InstrumentsResponse, error) {
	switch {
	case !r.Current: // a standby that lags
		return &pb.InstrumentsResponse{Instruments: []*pb.Instrument{{Name: "IF2501", Tick: "1", LastSeq: 1}}}, nil
	case x.lastSeq == 0:
		return &pb.InstrumentsResponse{}, x.listErr
	}
	return &pb.InstrumentsResponse{Instruments: []*pb.Instrument{{Name: "IF2501", Tick: "1", LastSeq: x.lastSeq}}}, nil
}

// While a shard is down, the exchange may forget a request that it has executed. A client that is told to send it again
// would double its order.
func TestAForgottenRequestIsNotTakenForLost(t *testing.T) {
	const seq = 20
	for name, c := range map[string]struct {
		exchange     noAnswers
		tailed, lost bool
	}{
		"its record is the last":          {noAnswers{lastSeq: seq}, true, false},
		"later records follow":            {noAnswers{lastSeq: 600_000}, true, false},
		"a takeover has lost it":          {noAnswers{lastSeq: seq - 1}, true, true},
		"no exchange is active":           {noAnswers{listErr: status.Error(codes.Unavailable, "")}, false, false},
		"delisted, with records unread":   {noAnswers{}, true, false},
		"delisted, with all records read": {noAnswers{}, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &Server{entry: c.exchange, listed: listed.New(c.exchange, nil, strings.Clone)}
				a := &account{server: s, id: 1}
				s.records.accounts = map[uint64]*account{1: a}
				s.records.read, s.records.tailed = map[string]uint64{"IF2501": 10}, map[string]bool{"IF2501": c.tailed}
				rejections := 0
				a.sent.Answered(a.expect(7, "IF2501", func(*faults.Fault) { rejections++ }), seq)
				time.Sleep(10 * time.Minute)
				s.rejectLost(t.Context())
				if (rejections > 0) != c.lost {
					t.Errorf("%d rejections, and lost is %t", rejections, c.lost)
				}
				s.records.read["IF2501"] = seq // the shard is back, and another record has the request's place
				s.rejectLost(t.Context())
				if rejections != 1 {
					t.Errorf("%d rejections in the end, want one", rejections)
				}
			})
		})
	}
}

// listing is an exchange that lists further instruments ahead of its own, once on is set.
type listing struct {
	grpc.ClientConnInterface
	further []*pb.Instrument
	on      atomic.Bool
}

func (x *listing) Invoke(ctx context.Context, method string, in, out any, options ...grpc.CallOption) error {
	err := x.ClientConnInterface.Invoke(ctx, method, in, out, options...)
	if list, is := out.(*pb.InstrumentsResponse); is && x.on.Load() {
		list.Instruments = slices.Concat(x.further, list.Instruments)
	}
	return err
}

// The searches of a shard that is down wait for it. Reports from other shards do not wait behind them.
func TestAShardThatIsDownTakesNoSlotsOfOthers(t *testing.T) {
	f, b, address := interrupted(t, "one")
	x := &listing{ClientConnInterface: f.options.Exchange}
	down := client.Shard{Name: "s2", Members: []client.Member{{ID: "s2-0", Address: "127.0.0.1:1"}}}
	for i := range 16 * slots.SearchesMax { // enough to fill the slots first, in whatever order the searches start
		name := fmt.Sprint("DOWN", i)
		down.Instruments, x.further = append(down.Instruments, name), append(x.further, &pb.Instrument{Name: name, Tick: "1"})
	}
	shards := *f.cluster.Map()
	shards.Shards = append(slices.Clone(shards.Shards), down)
	storage, err := client.New(&shards, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { storage.Close() })
	f.options.Storage, f.options.Exchange, f.outage = storage, x, true
	release := f.stall()
	g, _ := f.serve(address)
	b.awaitLogon(false)
	if err := g.followRecords(t.Context()); err != nil {
		t.Fatal(err)
	}
	// The streams of instruments that are listed now have fixed starting points, as if the shard had failed later.
	g.records.mu.Lock()
	g.records.silent = nil
	g.records.mu.Unlock()
	x.on.Store(true)
	known, err := g.listed.Current(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	g.followNew(known.All)
	for _, in := range known.All {
		if err := g.awaitStart(t.Context(), in); err != nil {
			t.Fatal(err)
		}
	}
	release()
	b.next("35=8|150=0|11=missed|")
	b.send(limit + "11=later|38=1|44=3900|")
	b.next("35=8|150=0|11=later|")
}

func TestReportsGoOnWithoutTheInstrumentsShard(t *testing.T) {
	w := gatewaytest.StartApart(t)
	f := fixtureOf(t, w)
	g, _ := f.serve(ports.For(t))
	b := f.connect("one", g.Addr().String())
	b.send(limit + "11=before|38=2|")
	b.next("35=8|150=0|11=before|")
	w.Kill(t, "s2-0")
	f.sell(1)
	b.next("35=8|150=F|11=before|14=1|6=3921.4|58=|")
	b.send(limit + "11=during|38=1|44=3900|")
	b.next("35=8|150=0|11=during|")
	b.send("35=H|55=IF2501|54=1|11=during|")
	b.next("35=8|150=I|39=0|11=during|")
	b.send("35=q|11=all|530=7|")
	b.both("150=4|11=before|", "150=4|11=during|")
	b.next("35=r|533=2|")
}

func TestAGatewayStartsWithoutTheInstrumentsShard(t *testing.T) {
	long.Scenario(t)
	w := gatewaytest.StartApart(t)
	f := fixtureOf(t, w)
	f.rest(1, "before")
	w.Kill(t, "s2-0")
	f.outage = true
	g, _ := f.serve(ports.For(t))
	b := f.connect("one", g.Addr().String())
	b.next("35=8|150=I|39=0|11=before|58=|")
	b.send(limit + "11=during|38=1|")
	b.next("35=8|150=0|11=during|")
	f.sell(1)
	b.next("35=8|150=F|39=2|11=during|")
}

// A gateway reports from the journal while an instrument's shard is away.
func TestReportsGoOnWithoutAShard(t *testing.T) {
	long.Scenario(t)
	w := gatewaytest.StartApart(t)
	f := fixtureOf(t, w)
	g, _ := f.serve(ports.For(t))
	b := f.connect("one", g.Addr().String())
	for i, step := range []func(){func() {}, func() { w.Kill(t, "s2-0") }} {
		step()
		b.send(fmt.Sprintf("35=D|55=IF2501|54=1|40=2|44=3900|77=O|38=1|11=order %d|", i))
		b.next(fmt.Sprintf("35=8|150=0|11=order %d|", i))
	}
}

// The exchange lists an order and cancels it, but the journal has neither.
func TestNoStatusAheadOfTheJournal(t *testing.T) {
	long.Scenario(t)
	w := gatewaytest.StartApart(t)
	f := fixtureOf(t, w)
	g, _ := f.serve(ports.For(t))
	b := f.connect("any", g.Addr().String())
	b.send(limit + "1=1|11=final|38=1|44=3900|")
	b.next("35=8|150=0|11=final|")
	w.Kill(t, "s1-0")
	f.sell(1)
	b.send("35=q|1=1|11=cancel|530=7|")
	b.send("35=AF|1=2|584=status|585=7|")
	b.both("35=j|379=status|380=4|", "35=j|379=cancel|380=4|")
}

func TestAReplayTellsOfTrimmedRecordsOnce(t *testing.T) {
	f, b, address := interrupted(t, "one")
	if _, err := f.entry.CancelAll(t.Context(), &pb.CancelAllRequest{Account: 1}); err != nil {
		t.Fatal(err)
	}
	f.forget(record.TypeOrderCancel)
	f.serveLake()
	f.resume(b, address, func() {
		b.next("35=j|372=8|379=IF2501|")
		b.next("35=8|150=4|")
		b.next("35=8|150=4|")
	})()
	f.resume(b, address, func() {})
}

func TestASessionResumesWithoutTheInstrumentsShard(t *testing.T) {
	long.Scenario(t)
	w := gatewaytest.StartApart(t)
	f := fixtureOf(t, w)
	f.options.Sessions = t.TempDir()
	g, stop := f.serve(ports.For(t))
	b := f.connect("one", g.Addr().String())
	b.send(limit + "11=an order with a long name|38=3|")
	b.next("35=8|150=0|")
	stop()
	w.Kill(t, "s2-0")
	f.trade(pb.Side_SIDE_SELL, 1)
	f.outage = true
	f.serve(g.Addr().String())
	b.awaitLogon(false)
	b.next("35=8|150=F|11=an order with a long name|14=1|151=2|58=|")
	f.sell(2)
	b.next("35=8|150=F|39=2|14=3|6=3921.4|58=|")
}
