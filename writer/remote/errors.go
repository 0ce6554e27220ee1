package remote

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer"
)

// outcome is what the result of an attempt means.
type outcome int

const (
	unanswered outcome = iota // the request may be stored, and another attempt may tell
	accepted
	refused // the sidecar says how much of it is stored, and the writer goes on
	final   // the writer must stop
)

func outcomeOf(s *status.Status) outcome {
	switch s.Code() {
	case codes.OK:
		return accepted
	case codes.InvalidArgument, codes.AlreadyExists, codes.OutOfRange, codes.FailedPrecondition:
		return refused
	case codes.ResourceExhausted:
		if refusalIn(s).Run != 0 { // a proxy has this code too
			return refused
		}
	case codes.Aborted, codes.PermissionDenied, codes.Unauthenticated, codes.Unimplemented:
		return final
	}
	return unanswered
}

// refusalIn returns an empty detail if the error has none.
func refusalIn(s *status.Status) *pb.Refusal {
	for _, detail := range s.Details() {
		if refusal, is := detail.(*pb.Refusal); is {
			return refusal
		}
	}
	return new(pb.Refusal)
}

var kinds = map[codes.Code]error{
	codes.InvalidArgument:    writer.ErrInvalid,
	codes.AlreadyExists:      writer.ErrConflict,
	codes.FailedPrecondition: writer.ErrConflict,
	codes.OutOfRange:         writer.ErrSequence,
	codes.ResourceExhausted:  writer.ErrFull,
	codes.Aborted:            writer.ErrFenced,
	codes.PermissionDenied:   writer.ErrOtherEngine,
}

// sidecarError has a sidecar's words, and wraps the error that a local writer would return.
type sidecarError struct{ status *status.Status }

func errorOf(s *status.Status) error { return sidecarError{s} }

func (e sidecarError) Error() string {
	if e.status.Code() == codes.Unimplemented {
		return `countinghouse: the server takes no transactions: name "countinghouse up", or a sidecar that has --dir`
	}
	return "countinghouse: " + e.status.Message()
}

func (e sidecarError) Unwrap() error { return kinds[e.status.Code()] }

// GRPCStatus lets status.Code tell the refusals apart that wrap nothing, such as that of a key.
func (e sidecarError) GRPCStatus() *status.Status { return e.status }
