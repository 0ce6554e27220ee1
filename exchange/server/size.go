package server

import (
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// checkSize applies Options.MessageBytesMax. gRPC has one limit for all methods, which must let settlements pass.
func (s *Server) checkSize(request any) error {
	if _, settles := request.(*pb.SettleRequest); settles {
		return nil
	}
	m, _ := request.(proto.Message)
	return s.checkBytes(proto.Size(m))
}

func (s *Server) checkBytes(size int) error {
	if size > s.options.MessageBytesMax {
		return status.Errorf(codes.ResourceExhausted, "the request has %d bytes: send at most %d", size, s.options.MessageBytesMax)
	}
	return nil
}

func (s *Server) sizeStream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if info.IsClientStream && takesOrders(info.FullMethod) { // a session checks each request
		return next(srv, stream)
	}
	return next(srv, &sizedStream{ServerStream: stream, server: s})
}

type sizedStream struct {
	grpc.ServerStream
	server   *Server
	received measured
}

func (s *sizedStream) RecvMsg(request any) error {
	s.received.message = request
	if err := s.ServerStream.RecvMsg(&s.received); err != nil {
		return err
	}
	return s.server.checkBytes(s.received.bytes)
}

// measured is a message to be received, and its size. proto.Size would take half as long as the decoding.
type measured struct {
	message any
	bytes   int
}

// measuringCodec is the option that sizeStream needs.
func measuringCodec() grpc.ServerOption {
	return grpc.ForceServerCodecV2(measuring{encoding.GetCodecV2("proto")})
}

// measuring is gRPC's codec, which also takes a *measured.
type measuring struct{ encoding.CodecV2 }

func (c measuring) Unmarshal(data mem.BufferSlice, to any) error {
	if m, ok := to.(*measured); ok {
		to, m.bytes = m.message, data.Len()
	}
	return c.CodecV2.Unmarshal(data, to)
}
