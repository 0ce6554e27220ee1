//go:build !race

package countinghouse

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/exchange/batch"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// filling is an exchange, and its one stream of batches. It fills each order without allocating.
type filling struct {
	grpc.ClientConnInterface
	grpc.ClientStream
	ctx      context.Context
	requests [][]byte
	list     []byte
	answers  chan []byte
}

var filledAnswer = &pb.OrderResponse{OrderId: 7, Filled: 1, AveragePrice: "3921.4", FeesDecimal: "27.06", GlobalSeq: 9, Durable: true}

func (*filling) NewStream(ctx context.Context, _ *grpc.StreamDesc, _ string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	return &filling{ctx: ctx, answers: make(chan []byte)}, nil
}

func (*filling) Header() (metadata.MD, error) { return metadata.MD{}, nil }
func (f *filling) Context() context.Context   { return f.ctx }

func (f *filling) SendMsg(m any) error {
	f.requests, _ = batch.Split(m.(proto.Message).ProtoReflect().GetUnknown(), f.requests[:0])
	f.list = f.list[:0]
	for _, request := range f.requests {
		e, _ := batch.Parse(request)
		f.list = batch.Append(f.list, e.ID, filledAnswer)
	}
	f.answers <- f.list
	return nil
}

func (f *filling) RecvMsg(m any) error {
	select {
	case list := <-f.answers:
		m.(proto.Message).ProtoReflect().SetUnknown(list)
		return nil
	case <-f.ctx.Done():
		return f.ctx.Err()
	}
}

func TestTheTraderKeepsItsAllocationBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := batch.Over(new(filling))
		trader := &Trader{batches: conn, ordered: conn}
		orders := slices.Repeat([]SubmitRequest{{Instrument: "IF2501", Account: 1, Side: Buy, Price: MustDecimal("3921.4"), Volume: 1, Durable: true}}, 200)
		together := testing.AllocsPerRun(5, func() {
			if _, err := trader.SubmitAll(t.Context(), orders); err != nil {
				t.Fatal(err)
			}
		})
		singly := testing.AllocsPerRun(5, func() {
			for _, o := range orders {
				if got, err := trader.Submit(t.Context(), o); err != nil || got.Fees != (Decimal{Units: 2706, Scale: 2}) {
					t.Fatal(got, err)
				}
			}
		})
		if budget := 0.5 * float64(len(orders)); together > budget || singly > budget {
			t.Errorf("%d orders take %v allocations in SubmitAll, and %v in Submit", len(orders), together, singly)
		}
		time.Sleep(time.Minute) // until the lane retires
	})
}
