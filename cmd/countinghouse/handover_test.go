package main

import (
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

func TestHandoverAndTakeoverSendTheirReason(t *testing.T) {
	s := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		r := new(pb.HandoverRequest) // AcceptLossRequest has the same field
		stream.RecvMsg(r)
		return status.Error(codes.FailedPrecondition, "heard "+r.Reason)
	}))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go s.Serve(l)
	defer s.Stop()
	for _, words := range [][]string{{"handover"}, {"takeover", "--accept-loss"}} {
		if _, _, err := execute(t, append(words, l.Addr().String(), "--reason=repair", "--timeout=1m")...); err == nil || !strings.Contains(err.Error(), "heard repair") {
			t.Errorf("%s: %v", words, err)
		}
	}
}
