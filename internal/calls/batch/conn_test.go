package batch

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// stalled is an exchange that takes all calls, and answers none.
type stalled struct{ singles atomic.Int64 }

func (s *stalled) Invoke(ctx context.Context, _ string, _, _ any, _ ...grpc.CallOption) error {
	s.singles.Add(1)
	<-ctx.Done()
	return ctx.Err()
}

func (*stalled) NewStream(ctx context.Context, _ *grpc.StreamDesc, _ string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	return stalledStream{ctx: ctx}, nil
}

type stalledStream struct {
	grpc.ClientStream
	ctx context.Context
}

func (stalledStream) Header() (metadata.MD, error) { return metadata.MD{}, nil }
func (s stalledStream) Context() context.Context   { return s.ctx }
func (stalledStream) SendMsg(any) error            { return nil }

func (s stalledStream) RecvMsg(any) error {
	<-s.ctx.Done()
	return s.ctx.Err()
}

// Single calls cost more, so falling back on them would prolong a stall.
func TestCallsThatPileUpStayInBatches(t *testing.T) {
	waiters = sync.Pool{New: waiters.New} // the channels of an earlier run belong to its bubble
	synctest.Test(t, func(t *testing.T) {
		exchange := new(stalled)
		entry := pb.NewOrderEntryClient(Over(exchange))
		ctx, cancel := context.WithCancel(t.Context())
		call := func(n int) int64 {
			for range n {
				go entry.Submit(ctx, new(pb.SubmitRequest))
			}
			synctest.Wait()
			return exchange.singles.Load()
		}
		first := call(2)
		for range 12 {
			if singles := call(laneCallsMax/10) - first; singles > 0 {
				t.Fatalf("%d single calls", singles)
			}
		}
		cancel()
		time.Sleep(2 * laneAge) // until the last lane retires
		synctest.Wait()
	})
}
