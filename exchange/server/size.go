package server

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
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
	if size := proto.Size(m); size > s.options.MessageBytesMax {
		return status.Errorf(codes.ResourceExhausted, "the request has %d bytes: send at most %d", size, s.options.MessageBytesMax)
	}
	return nil
}

func (s *Server) sizeUnary(ctx context.Context, request any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if err := s.checkSize(request); err != nil {
		return nil, err
	}
	return next(ctx, request)
}

func (s *Server) sizeStream(srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	return next(srv, sizedStream{stream, s})
}

type sizedStream struct {
	grpc.ServerStream
	server *Server
}

func (s sizedStream) RecvMsg(request any) error {
	if err := s.ServerStream.RecvMsg(request); err != nil {
		return err
	}
	return s.server.checkSize(request)
}
