// Package rpcerr defines the error codes with which a storage node refuses a request,
// and maps them to gRPC codes.
package rpcerr

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Error is a refused request as a Go error. Which fields are set depends on Code; see
// the comments of storagepb.ErrorDetail.
type Error struct {
	Code          storagepb.Code
	Message       string
	Instrument    string
	ExpectedSeq   uint64
	LastSeq       uint64
	Epoch         uint64
	LeaderID      string
	LeaderAddress string
	Term          uint64
	FirstSeq      uint64
	Where         string
	History       string
	CallerHistory string
}

// Error returns the message, which says what to do.
func (e *Error) Error() string { return e.Message }

// Is makes errors.Is compare only the code.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code
}

// Unwrap makes a CODE_FOREIGN a *lineage.ForeignError.
func (e *Error) Unwrap() error {
	if e == nil || e.Code != storagepb.Code_CODE_FOREIGN {
		return nil
	}
	return &lineage.ForeignError{Part: "shard " + e.Where, Own: lineage.Name(e.CallerHistory), Found: lineage.Name(e.History)}
}

// Foreign returns the refusal of a shard of the history found to a caller of the history own.
func Foreign(shard string, own, found lineage.Name) *Error {
	e := &Error{Code: storagepb.Code_CODE_FOREIGN, Where: shard, History: string(found), CallerHistory: string(own)}
	e.Message = fmt.Sprintf("%v: either its volumes are the wrong ones, or those of the journal's shard: \"countinghouse journal\" asks all shards", e.Unwrap())
	return e
}

// Targets for errors.Is, one for each code.
var (
	ErrNotLeader      = &Error{Code: storagepb.Code_CODE_NOT_LEADER, Message: "not leader"}
	ErrNotOwner       = &Error{Code: storagepb.Code_CODE_NOT_OWNER, Message: "not owner"}
	ErrDuplicate      = &Error{Code: storagepb.Code_CODE_DUPLICATE, Message: "duplicate"}
	ErrGap            = &Error{Code: storagepb.Code_CODE_GAP, Message: "gap"}
	ErrFenced         = &Error{Code: storagepb.Code_CODE_FENCED, Message: "fenced"}
	ErrDiskFull       = &Error{Code: storagepb.Code_CODE_DISK_FULL, Message: "disk full"}
	ErrCorrupt        = &Error{Code: storagepb.Code_CODE_CORRUPT, Message: "corrupt"}
	ErrUnknownVersion = &Error{Code: storagepb.Code_CODE_UNKNOWN_VERSION, Message: "unknown version"}
	ErrWrongCluster   = &Error{Code: storagepb.Code_CODE_WRONG_CLUSTER, Message: "wrong cluster"}
	ErrInvalid        = &Error{Code: storagepb.Code_CODE_INVALID, Message: "invalid"}
	ErrOverloaded     = &Error{Code: storagepb.Code_CODE_OVERLOADED, Message: "overloaded"}
	ErrUnavailable    = &Error{Code: storagepb.Code_CODE_UNAVAILABLE, Message: "unavailable"}
	ErrNotFound       = &Error{Code: storagepb.Code_CODE_NOT_FOUND, Message: "not found"}
	ErrAbandoned      = &Error{Code: storagepb.Code_CODE_ABANDONED, Message: "abandoned"}
	ErrTrimmed        = &Error{Code: storagepb.Code_CODE_TRIMMED, Message: "trimmed"}
	ErrForeign        = &Error{Code: storagepb.Code_CODE_FOREIGN, Message: "foreign"}
)

// grpcCodes maps every code to the gRPC code that a generic client understands.
var grpcCodes = map[storagepb.Code]codes.Code{
	storagepb.Code_CODE_NOT_LEADER:      codes.FailedPrecondition,
	storagepb.Code_CODE_NOT_OWNER:       codes.FailedPrecondition,
	storagepb.Code_CODE_DUPLICATE:       codes.AlreadyExists,
	storagepb.Code_CODE_GAP:             codes.OutOfRange,
	storagepb.Code_CODE_FENCED:          codes.Aborted,
	storagepb.Code_CODE_DISK_FULL:       codes.ResourceExhausted,
	storagepb.Code_CODE_CORRUPT:         codes.DataLoss,
	storagepb.Code_CODE_UNKNOWN_VERSION: codes.Unimplemented,
	storagepb.Code_CODE_WRONG_CLUSTER:   codes.PermissionDenied,
	storagepb.Code_CODE_INVALID:         codes.InvalidArgument,
	storagepb.Code_CODE_OVERLOADED:      codes.ResourceExhausted,
	storagepb.Code_CODE_UNAVAILABLE:     codes.Unavailable,
	storagepb.Code_CODE_NOT_FOUND:       codes.NotFound,
	storagepb.Code_CODE_ABANDONED:       codes.FailedPrecondition,
	storagepb.Code_CODE_FOREIGN:         codes.FailedPrecondition,
	storagepb.Code_CODE_TRIMMED:         codes.OutOfRange,
}

// retryable holds the codes after which the same request can succeed later or at
// another replica.
var retryable = map[storagepb.Code]bool{
	storagepb.Code_CODE_NOT_LEADER:  true,
	storagepb.Code_CODE_DISK_FULL:   true,
	storagepb.Code_CODE_OVERLOADED:  true,
	storagepb.Code_CODE_UNAVAILABLE: true,
	storagepb.Code_CODE_ABANDONED:   true, // at another member
}

// Retryable reports whether the same request can succeed later or elsewhere.
func Retryable(code storagepb.Code) bool { return retryable[code] }

// New returns an error with the given code and message.
func New(code storagepb.Code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// Proto returns e as a protobuf message.
func (e *Error) Proto() *storagepb.ErrorDetail {
	return &storagepb.ErrorDetail{
		Code: e.Code, Message: e.Message, Instrument: e.Instrument,
		ExpectedSeq: e.ExpectedSeq, LastSeq: e.LastSeq, Epoch: e.Epoch,
		LeaderId: e.LeaderID, LeaderAddress: e.LeaderAddress, Term: e.Term,
		FirstSeq: e.FirstSeq, Where: e.Where, History: e.History, CallerHistory: e.CallerHistory,
	}
}

// FromProto returns p as an Error, or nil if p is nil.
func FromProto(p *storagepb.ErrorDetail) *Error {
	if p == nil {
		return nil
	}
	return &Error{
		Code: p.Code, Message: p.Message, Instrument: p.Instrument,
		ExpectedSeq: p.ExpectedSeq, LastSeq: p.LastSeq, Epoch: p.Epoch,
		LeaderID: p.LeaderId, LeaderAddress: p.LeaderAddress, Term: p.Term,
		FirstSeq: p.FirstSeq, Where: p.Where, History: p.History, CallerHistory: p.CallerHistory,
	}
}

// GRPCStatus lets grpc-go send e as a status that has an ErrorDetail.
func (e *Error) GRPCStatus() *status.Status {
	code, ok := grpcCodes[e.Code]
	if !ok {
		code = codes.Unknown
	}
	st := status.New(code, e.Message)
	if detailed, err := st.WithDetails(e.Proto()); err == nil {
		return detailed
	}
	return st
}

// FromError returns the *Error in err, or in the details of its gRPC status. It returns
// nil if there is none.
func FromError(err error) *Error {
	var e *Error
	if errors.As(err, &e) {
		return e
	}
	st, ok := status.FromError(err)
	if !ok || st == nil {
		return nil
	}
	for _, d := range st.Details() {
		if p, ok := d.(*storagepb.ErrorDetail); ok {
			return FromProto(p)
		}
	}
	return nil
}
