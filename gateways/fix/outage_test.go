package fix

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fix/faults"
	"github.com/countinghouse/countinghouse/gateways/listed"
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
