// Package refusal forwards to storagenode/rpcerr.
//
// Deprecated: Use [github.com/countinghouse/countinghouse/storagenode/rpcerr].
package refusal

import (
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// ErrCorrupt is [rpcerr.ErrCorrupt].
var ErrCorrupt = rpcerr.ErrCorrupt

// ErrDiskFull is [rpcerr.ErrDiskFull].
var ErrDiskFull = rpcerr.ErrDiskFull

// ErrDuplicate is [rpcerr.ErrDuplicate].
var ErrDuplicate = rpcerr.ErrDuplicate

// ErrFenced is [rpcerr.ErrFenced].
var ErrFenced = rpcerr.ErrFenced

// ErrGap is [rpcerr.ErrGap].
var ErrGap = rpcerr.ErrGap

// ErrGivenUp is [rpcerr.ErrAbandoned].
var ErrGivenUp = rpcerr.ErrAbandoned

// ErrInvalid is [rpcerr.ErrInvalid].
var ErrInvalid = rpcerr.ErrInvalid

// ErrNotFound is [rpcerr.ErrNotFound].
var ErrNotFound = rpcerr.ErrNotFound

// ErrNotLeader is [rpcerr.ErrNotLeader].
var ErrNotLeader = rpcerr.ErrNotLeader

// ErrNotOwner is [rpcerr.ErrNotOwner].
var ErrNotOwner = rpcerr.ErrNotOwner

// ErrOverloaded is [rpcerr.ErrOverloaded].
var ErrOverloaded = rpcerr.ErrOverloaded

// ErrUnavailable is [rpcerr.ErrUnavailable].
var ErrUnavailable = rpcerr.ErrUnavailable

// ErrUnknownVersion is [rpcerr.ErrUnknownVersion].
var ErrUnknownVersion = rpcerr.ErrUnknownVersion

// ErrWrongCluster is [rpcerr.ErrWrongCluster].
var ErrWrongCluster = rpcerr.ErrWrongCluster

// Error is [rpcerr.Error].
type Error = rpcerr.Error

// FromError is [rpcerr.FromError].
func FromError(err error) *rpcerr.Error { return rpcerr.FromError(err) }

// FromProto is [rpcerr.FromProto].
func FromProto(p *storagepb.ErrorDetail) *rpcerr.Error { return rpcerr.FromProto(p) }

// New is [rpcerr.New].
func New(code storagepb.Code, format string, args ...any) *rpcerr.Error {
	return rpcerr.New(code, format, args...)
}

// Retryable is [rpcerr.Retryable].
func Retryable(code storagepb.Code) bool { return rpcerr.Retryable(code) }
