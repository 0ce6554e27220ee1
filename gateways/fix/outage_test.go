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
	"github.com/countinghouse/countinghouse/gateways/fix/past"
	"github.com/countinghouse/countinghouse/gateways/listed"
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
	for i := range 16 * past.SearchesMax { // enough to fill the slots first, in whatever order the searches start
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
