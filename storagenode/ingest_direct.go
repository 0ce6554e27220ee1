package storagenode

// This file carries an Append stream within the process.

import (
	"cmp"
	"context"
	"io"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/countinghouse/countinghouse/storagenode/internal/nearby"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// directCall is the state of both ends.
type directCall struct {
	ctx      context.Context // ends with the call
	requests chan []byte
	answered chan struct{} // has an element if answers may have grown

	mu      sync.Mutex
	answers []*storagepb.AppendResponse // a client may send any number of batches before it takes the first
	failure error                       // of the server's end
}

// appendDirectly serves a stream with the checks that one over a connection passes.
func (i *ingest) appendDirectly(ctx context.Context) nearby.Appends {
	sent, _ := metadata.FromOutgoingContext(ctx)
	ctx, end := context.WithCancel(metadata.NewIncomingContext(ctx, sent))
	call := &directCall{ctx: ctx, requests: make(chan []byte, 1), answered: make(chan struct{}, 1)}
	info := &grpc.StreamServerInfo{FullMethod: storagepb.Ingest_Append_FullMethodName}
	go func() {
		defer end()
		err := i.server.guard().stream(i, directServer{directCall: call}, info, serveAppends)
		call.mu.Lock()
		defer call.mu.Unlock()
		call.failure = err
	}()
	return directClient{call}
}

func serveAppends(server any, stream grpc.ServerStream) error {
	return server.(*ingest).Append(&grpc.GenericServerStream[storagepb.AppendRequest, storagepb.AppendResponse]{ServerStream: stream})
}

// result says why the call has ended.
func (c *directCall) result() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return asStatus(cmp.Or(c.failure, c.ctx.Err()))
}

// directServer has the methods that Append uses.
type directServer struct {
	grpc.ServerStream
	*directCall
}

// Context implements grpc.ServerStream.
func (s directServer) Context() context.Context { return s.ctx }

// RecvMsg implements grpc.ServerStream.
func (s directServer) RecvMsg(to any) error {
	select {
	case batch := <-s.requests:
		to.(*storagepb.AppendRequest).Batch = batch
		return nil
	case <-s.ctx.Done():
		return s.result()
	}
}

// SendMsg implements grpc.ServerStream.
func (s directServer) SendMsg(answer any) error {
	s.mu.Lock()
	s.answers = append(s.answers, answer.(*storagepb.AppendResponse))
	s.mu.Unlock()
	select {
	case s.answered <- struct{}{}:
	default:
	}
	return nil
}

type directClient struct{ *directCall }

// Send fails with io.EOF once the call has ended, as in gRPC. Recv then says why.
func (c directClient) Send(batch []byte) error {
	select {
	case c.requests <- slices.Clone(batch): // Raft's log keeps it
		return nil
	case <-c.ctx.Done():
		return io.EOF
	}
}

// Recv returns all answers before the call's result.
func (c directClient) Recv() (*storagepb.AppendResponse, error) {
	for {
		hasEnded := c.ctx.Err() != nil
		if answer := c.takeAnswer(); answer != nil {
			return answer, nil
		}
		if hasEnded {
			return nil, c.result()
		}
		select {
		case <-c.answered:
		case <-c.ctx.Done():
		}
	}
}

func (c *directCall) takeAnswer() *storagepb.AppendResponse {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.answers) == 0 {
		return nil
	}
	first := c.answers[0]
	c.answers = c.answers[1:]
	return first
}
