package sidecar

import (
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// progress is how far a request has got.
type progress struct {
	taken int             // transactions that are stored, from the first on
	at    *pb.Transaction // the one that was being checked or stored; nil for none
	index int             // of at
}

// refusal adds a pb.Refusal to an error that is a verdict on a request, and returns any other error as it is.
func (p *publisher) refusal(err error, got progress) error {
	s := status.Convert(err)
	detail := &pb.Refusal{Taken: uint32(got.taken), Cause: s.Message(), Last: p.writer.Sequence(), Run: p.run}
	switch s.Code() {
	case codes.InvalidArgument, codes.AlreadyExists, codes.OutOfRange:
		if got.at != nil {
			detail.Index = new(uint32(got.index))
			detail.Cause = strings.TrimPrefix(detail.Cause, fmt.Sprintf("sequence %d: ", got.at.Sequence))
		}
	case codes.ResourceExhausted, codes.FailedPrecondition:
	default:
		return err
	}
	return withRefusal(s, detail)
}

// refuseUndecoded names the transaction in which the decoding of a request has failed.
func refuseUndecoded(err error, index int) error {
	s := status.Convert(err)
	return withRefusal(s, &pb.Refusal{Index: new(uint32(index)), Cause: s.Message()})
}

func withRefusal(s *status.Status, detail *pb.Refusal) error {
	detail.Cause = strings.ToValidUTF8(detail.Cause, "?")
	detailed, err := status.New(s.Code(), strings.ToValidUTF8(s.Message(), "?")).WithDetails(detail)
	if err != nil {
		return s.Err()
	}
	return detailed.Err()
}
