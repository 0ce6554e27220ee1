package warehouse

import (
	"context"
	"errors"
	"slices"
	"syscall"

	"github.com/apache/iceberg-go/catalog/rest"
	"github.com/apache/iceberg-go/table"
)

// ErrNotCommitted means that a commit was not made and never will be. Its data files may be removed, unless an earlier
// commit had them too.
var ErrNotCommitted = errors.New("nothing was committed")

// rejections are the errors after which a commit is no longer under way.
var rejections = []error{
	table.ErrCommitFailed, ErrInvalidCommit, syscall.ENOSPC,
	rest.ErrBadRequest, rest.ErrUnauthorized, rest.ErrForbidden, rest.ErrAuthorizationExpired, rest.ErrOAuthError,
}

func notCommitted(err error) error { return shortened{errors.Join(ErrNotCommitted, err), err.Error()} }

// lacks reloads a table and reports whether it will never have a snapshot whose commit was rejected. A rejection alone
// does not prove that. A proxy may have repeated a commit that succeeded or is still running.
// So another snapshot must have the sequence number. An
// unused number is enough unless the rejection was a conflict: a catalog gives the other answers to every repetition.
func lacks(ctx context.Context, t table.Table, own *table.Snapshot, rejection error) bool {
	if t.Refresh(ctx) != nil {
		return false
	}
	if t.Metadata().LastSequenceNumber() < own.SequenceNumber {
		return !errors.Is(rejection, table.ErrCommitFailed)
	}
	return slices.ContainsFunc(t.Metadata().Snapshots(), func(s table.Snapshot) bool {
		return s.SequenceNumber == own.SequenceNumber && s.SnapshotID != own.SnapshotID
	})
}

// shortened is an error with another text.
type shortened struct {
	error
	text string
}

func (s shortened) Error() string { return s.text }
func (s shortened) Unwrap() error { return s.error }
