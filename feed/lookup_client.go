package feed

import (
	"context"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/identity/keys"
)

// askers are the connections of a client's lookups. They ask one server until it fails, and then the next.
type askers struct {
	conns   []*grpc.ClientConn
	present atomic.Uint32
}

// dialAll connects to each server when it is first asked.
func dialAll(addresses []string, transport grpc.DialOption) (*askers, error) {
	a := new(askers)
	for _, address := range addresses {
		conn, err := grpc.NewClient("passthrough:///"+address, transport,
			grpc.WithDefaultCallOptions(grpc.ForceCodecV2(decoding{encoding.GetCodecV2("proto")})),
			// With fixed windows gRPC sends no ping after each answer.
			grpc.WithStaticStreamWindowSize(1<<20), grpc.WithStaticConnWindowSize(16<<20))
		if err != nil {
			a.close()
			return nil, err
		}
		a.conns = append(a.conns, conn)
	}
	return a, nil
}

func (a *askers) close() {
	for _, conn := range a.conns {
		_ = conn.Close() // it has only read
	}
}

// lookUp asks each server at most once.
func (a *askers) lookUp(ctx context.Context, q *Question) (page *feedpb.Page, err error) {
	first := int(a.present.Load())
	for i := range a.conns {
		server := (first + i) % len(a.conns)
		page, err = ask(ctx, a.conns[server], q)
		err = keys.Explain(err)
		if !temporary(err) && !lacksService(err) {
			return page, err
		}
		a.present.Store(uint32((server + 1) % len(a.conns)))
		if ctx.Err() != nil {
			break
		}
	}
	if lacksService(err) {
		return nil, status.Error(codes.Unimplemented, `the server has no lookups: name a gateway, a sidecar, "countinghouse up" or "countinghouse feed"`)
	}
	return nil, err
}

func ask(ctx context.Context, conn *grpc.ClientConn, q *Question) (*feedpb.Page, error) {
	ctx, cancel := context.WithTimeout(ctx, answerWait) // a live server gives up before that
	defer cancel()
	page := new(feedpb.Page)
	return page, conn.Invoke(ctx, lookups[q.Lookup].method, q.request(), page)
}

func (q *Question) request() proto.Message {
	switch q.Lookup {
	case Fills:
		return &feedpb.FillsRequest{Account: q.ID, AccountText: q.Text, Instrument: q.Instrument, Limit: q.Limit, Before: q.Before, Clusters: q.Clusters}
	case Trades:
		return &feedpb.TradesRequest{TradeId: q.ID, TradeText: q.Text, Instrument: q.Instrument, Limit: q.Limit, Before: q.Before, Clusters: q.Clusters}
	}
	return &feedpb.OrderEventsRequest{OrderId: q.ID, OrderText: q.Text, Instrument: q.Instrument, Limit: q.Limit, Before: q.Before, Clusters: q.Clusters}
}

// LookUp returns the next page that has an event, says that some are trimmed, or is the last. Any goroutine may call it.
func (c *Client) LookUp(ctx context.Context, q Question) (*feedpb.Page, error) {
	for {
		page, err := c.lookUp(ctx, &q)
		if err != nil {
			return nil, err
		}
		saysSomething := len(page.Found) > 0 || len(page.Trimmed) > 0 || page.Omission != ""
		if saysSomething || page.Next == "" {
			return page, nil
		}
		q.Before = page.Next
	}
}
