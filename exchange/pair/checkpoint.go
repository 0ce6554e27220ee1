package pair

import (
	"context"
	"errors"
	"fmt"
	"io"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// partBytes is the size of a part of a checkpoint.
const partBytes = 256 << 10

// Checkpoint sends the newest checkpoint to the partner, which has an older one or none.
func (n *Node) Checkpoint(r *pb.CheckpointRequest, to grpc.ServerStreamingServer[pb.CheckpointPart]) error {
	dir := n.checkpoints.Load()
	if dir == nil {
		return nil
	}
	f, err := dir.Open(r.After)
	if err != nil || f == nil {
		return err
	}
	defer f.Close()
	for {
		part := make([]byte, partBytes)
		read, err := io.ReadFull(f, part)
		if read > 0 {
			if err := to.Send(&pb.CheckpointPart{Content: part[:read]}); err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// Archive returns a checkpoint source for a program, such as an exporter, that serves Pair.Checkpoint at address. It
// connects on each request.
func Archive(address string, options ...grpc.DialOption) checkpoint.Source {
	return func(ctx context.Context, after uint64) (io.ReadCloser, error) {
		conn, err := grpc.NewClient("passthrough:///"+address, options...)
		if err != nil {
			return nil, err
		}
		r, err := fetch(ctx, pb.NewPairClient(conn), after, func() { _ = conn.Close() })
		if err != nil {
			return nil, fmt.Errorf("%s: %w", address, err)
		}
		return r, nil
	}
}

// fetch returns the partner's newest checkpoint, nil if it has none that is newer.
func (n *Node) fetch(ctx context.Context, after uint64) (io.ReadCloser, error) {
	return fetch(ctx, pb.NewPairClient(n.member.Conn), after, func() {})
}

func fetch(ctx context.Context, from pb.PairClient, after uint64, done func()) (io.ReadCloser, error) {
	ctx, end := context.WithCancel(ctx)
	cancel := func() {
		end()
		done()
	}
	parts, err := from.Checkpoint(ctx, &pb.CheckpointRequest{After: after})
	r := &partReader{parts: parts, cancel: cancel}
	if err == nil {
		err = r.next()
	}
	if err != nil {
		cancel()
		if errors.Is(err, io.EOF) {
			return nil, nil
		}
		return nil, err
	}
	return r, nil
}

// partReader turns a stream of checkpoint parts into an io.Reader.
type partReader struct {
	parts  grpc.ServerStreamingClient[pb.CheckpointPart]
	rest   []byte
	cancel func()
}

func (r *partReader) next() error {
	part, err := r.parts.Recv()
	if err == nil {
		r.rest = part.Content
	}
	return err
}

// Read implements io.Reader.
func (r *partReader) Read(p []byte) (int, error) {
	for len(r.rest) == 0 {
		if err := r.next(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// Close ends the call.
func (r *partReader) Close() error {
	r.cancel()
	return nil
}
