package workload

import (
	"context"
	"errors"
	"reflect"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/lab/oracle"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/codec"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// connection is a host's client of the cluster. It creates a new client when the members
// of a shard have changed. It is for one goroutine.
type connection struct {
	work *Workload
	host string
	c    *client.Client
}

func (h *connection) client() (*client.Client, error) {
	m := h.work.Map()
	if h.c != nil && reflect.DeepEqual(h.c.Map(), m) {
		return h.c, nil
	}
	h.close()
	dial, err := h.work.Dialer(h.host)
	if err != nil {
		return nil, err
	}
	h.c, err = client.New(m, client.Options{
		AttemptTimeout: h.work.Timeout, RetryPauseMax: h.work.Timeout / 10,
		Dial: []grpc.DialOption{grpc.WithContextDialer(dial), grpc.WithChainStreamInterceptor(h.work.intercept)},
	})
	return h.c, err
}

func (w *Workload) intercept(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	s, err := open(ctx, desc, conn, method, opts...)
	if err != nil {
		return nil, err
	}
	return &ascending{ClientStream: s, found: w.Findings, node: conn.Target()}, nil
}

// ascending reports a node that sends a record twice in one answer. The client would skip it in silence.
type ascending struct {
	grpc.ClientStream
	found *oracle.Findings
	node  string
	last  uint64
}

// RecvMsg implements grpc.ClientStream.
func (a *ascending) RecvMsg(m any) error {
	err := a.ClientStream.RecvMsg(m)
	if message, ok := m.(*storagepb.Records); ok && err == nil {
		rs, _ := codec.RecordsOf(message) // the client reports the error
		for i := range rs {
			if rs[i].Seq <= a.last {
				a.found.Add(oracle.Duplicated, 1, "%s: %s sent seq %d after seq %d", rs[i].Instrument, a.node, rs[i].Seq, a.last)
			}
			a.last = rs[i].Seq
		}
	}
	return err
}

func (h *connection) close() {
	if h.c != nil {
		_ = h.c.Close() // all results have been received
		h.c = nil
	}
}

// explainedByFaults reports whether faults explain an error: the node was down, was not the
// leader, or took too long.
func explainedByFaults(err error) bool {
	if r := rpcerr.FromError(err); r != nil {
		return rpcerr.Retryable(r.Code)
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled:
		return true
	}
	return false
}
