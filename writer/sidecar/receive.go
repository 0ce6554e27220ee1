package sidecar

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"io"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	_ "google.golang.org/grpc/encoding/gzip" // lets calls use it
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
)

// The library answers a request above its limit with RESOURCE_EXHAUSTED, before any interceptor can change that. To an
// engine that code means "send it again". So the sidecar reads its engine's requests itself. Other calls keep the library's 4 MiB.

// requestBytesMax bounds a request, before and after decompression.
const requestBytesMax = 32 << 20

var errTooLarge = status.Errorf(codes.InvalidArgument, "the request is above %d MiB: send fewer transactions or listings in each", requestBytesMax>>20)

// rawStream is how the library's streams give their bytes. If a later version has other methods, the library's own limit
// applies, and TestATooLargeRequestIsNotToBeSentAgain fails.
type rawStream interface {
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
}

// withOwnLimit returns a service whose unary methods refuse a large request with errTooLarge. They must not keep a request.
func withOwnLimit(service grpc.ServiceDesc) *grpc.ServiceDesc {
	service.Methods = slices.Clone(service.Methods)
	for i, m := range service.Methods {
		service.Methods[i].Handler = func(server any, ctx context.Context, decode func(any) error, next grpc.UnaryServerInterceptor) (any, error) {
			d := decoders.Get().(*decoder)
			defer d.release()
			if from, is := grpc.ServerTransportStreamFromContext(ctx).(rawStream); is {
				decode = func(to any) error { return d.receive(from, to) }
			}
			return m.Handler(server, ctx, decode, next)
		}
	}
	return &service
}

func (d *decoder) receive(from rawStream, to any) error {
	buffer := bodies.Get().(*bytes.Buffer)
	defer releaseBody(buffer)
	body, err := readMessage(from, buffer)
	if err != nil {
		return err
	}
	return d.take(body, to)
}

// malformed gives an error the code InvalidArgument, unless it has one.
func malformed(err error) error {
	if _, is := status.FromError(err); !is {
		return status.Errorf(codes.InvalidArgument, "the request is malformed: %v", err)
	}
	return err
}

// readMessage reads a byte that says whether the message is compressed, its length in 4 bytes, and the message.
func readMessage(from rawStream, buffer *bytes.Buffer) (arrival, error) {
	var header [5]byte
	if err := from.ReadMessageHeader(header[:]); err != nil {
		return arrival{}, errBroken(err)
	}
	size := binary.BigEndian.Uint32(header[1:])
	if size > requestBytesMax {
		return arrival{}, errTooLarge
	}
	buffers, err := from.Read(int(size))
	if err != nil {
		return arrival{}, errBroken(err)
	}
	buffer.Grow(int(size))
	body := buffer.AvailableBuffer()[:size]
	buffers.CopyTo(body)
	buffers.Free()
	return arrival{bytes: body, format: inProtobuf, isGzipped: header[0] != 0}, nil // the library has refused other encodings
}

func inflate(body []byte) ([]byte, error) {
	plain, err := gzip.NewReader(bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if body, err = io.ReadAll(io.LimitReader(plain, requestBytesMax+1)); len(body) > requestBytesMax {
		return nil, errTooLarge
	}
	return body, err
}

func errBroken(cause error) error {
	return status.Errorf(codes.Unavailable, "the request did not arrive whole: %v", cause)
}
