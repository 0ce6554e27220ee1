package feed

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/identity/keys"
)

// invoker makes a unary call of the service Lookups.
type invoker func(ctx context.Context, method string, request, response proto.Message) error

// askers are the connections of a client's lookups. They ask one server until it fails, and then the next.
type askers struct {
	conns   []*grpc.ClientConn
	packers []*packer // one for each connection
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
		a.conns, a.packers = append(a.conns, conn), append(a.packers, &packer{conn: conn})
	}
	return a, nil
}

func (a *askers) close() {
	for _, conn := range a.conns {
		_ = conn.Close() // it has only read
	}
}

// invoke packs a call with others if it can. Otherwise, and if that fails, it asks each server at most once.
func (a *askers) invoke(ctx context.Context, method string, request, response proto.Message) (err error) {
	first := int(a.present.Load())
	isAnswered, leave := a.packers[first].join(ctx, method, request, response)
	defer leave()
	if isAnswered {
		return nil
	}
	for i := range a.conns {
		server := (first + i) % len(a.conns)
		err = keys.Explain(ask(ctx, a.conns[server], method, request, response))
		if !temporary(err) && !lacksService(err) {
			return err
		}
		if errors.Is(ctx.Err(), context.Canceled) { // that says nothing about the server
			break
		}
		a.present.Store(uint32((server + 1) % len(a.conns)))
		if ctx.Err() != nil {
			break
		}
	}
	if lacksService(err) {
		return status.Error(codes.Unimplemented, `the server has no lookups: name a gateway, a sidecar, "countinghouse up" or "countinghouse feed"`)
	}
	return err
}

func ask(ctx context.Context, conn *grpc.ClientConn, method string, request, response proto.Message) error {
	ctx, cancel := context.WithTimeout(ctx, answerWait) // a live server gives up before that
	defer cancel()
	proto.Reset(response)
	return conn.Invoke(ctx, method, request, response)
}

func (q *Question) request() proto.Message {
	switch q.Lookup {
	case Fills:
		return &feedpb.FillsRequest{
			Account: q.ID, AccountText: q.Text, Instrument: q.Instrument, Limit: q.Limit, Before: q.Before, Clusters: q.Clusters, Since: q.Since, Until: q.Until,
		}
	case Trades:
		return &feedpb.TradesRequest{
			TradeId: q.ID, TradeText: q.Text, Instrument: q.Instrument, Limit: q.Limit, Before: q.Before, Clusters: q.Clusters, Since: q.Since, Until: q.Until,
		}
	case OrderEvents:
		return &feedpb.OrderEventsRequest{
			OrderId: q.ID, OrderText: q.Text, Instrument: q.Instrument, Limit: q.Limit, Before: q.Before, Clusters: q.Clusters, Since: q.Since, Until: q.Until,
		}
	case Transfers:
		return &feedpb.TransfersRequest{Account: q.ID, AccountText: q.Text, Limit: q.Limit, Before: q.Before, Clusters: q.Clusters, Since: q.Since, Until: q.Until}
	}
	return &feedpb.OrderStatesRequest{
		Account: q.spelled(), OrderId: q.Order, ClientOrderId: q.ClientOrder, Open: q.Open,
		Instrument: q.Instrument, Limit: q.Limit, Before: q.Before, Clusters: q.Clusters, Since: q.Since, Until: q.Until,
	}
}

// LookUp returns the next page that has an entry or an omission, or is the last. Any goroutine may call it.
func (c *Client) LookUp(ctx context.Context, q Question) (*feedpb.Page, error) {
	if err := q.check(); err != nil {
		return nil, err
	}
	for {
		page := new(feedpb.Page)
		if err := c.invoke(ctx, lookups[q.Lookup].method, q.request(), page); err != nil {
			return nil, err
		}
		saysSomething := len(page.Found)+len(page.Orders)+len(page.Trimmed) > 0 || page.Omission != ""
		if saysSomething || page.Next == "" {
			return page, q.checkRange(page)
		}
		q.Before = page.Next
	}
}

// checkRange notices a server of v0.8, which ignores a range of time.
func (q *Question) checkRange(page *feedpb.Page) error {
	if slices.ContainsFunc(page.Found, func(f *feedpb.Found) bool { return !q.covers(f.Event.GetTime()) }) {
		return status.Error(codes.Unimplemented, "the server ignores since and until: upgrade it")
	}
	return nil
}
