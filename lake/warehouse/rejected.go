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

// commitFiles commits what stage adds to a transaction, unless the table has a new snapshot by then. If the commit fails
// for certain, the error wraps ErrNotCommitted. If the catalog has rejected it, its manifests are removed too.
func commitFiles(ctx context.Context, t *table.Table, stage func(*table.Transaction) error) (*table.Table, error) {
	if err := CheckLive(ctx, t); err != nil {
		return nil, notCommitted(err)
	}
	tx, err := begin(ctx, t)
	if err != nil {
		return nil, notCommitted(err)
	}
	if err := tx.AssertRefSnapshotID(""); err != nil {
		return nil, notCommitted(err)
	}
	if err := stage(tx); err != nil {
		return nil, notCommitted(err)
	}
	committed, err := end(ctx, tx, t)
	if !slices.ContainsFunc(rejections, func(target error) bool { return errors.Is(err, target) }) {
		return committed, err
	}
	staged, stagedErr := tx.StagedTable()
	if stagedErr != nil {
		return nil, err
	}
	own := staged.CurrentSnapshot()
	if own == nil || t.SnapshotByID(own.SnapshotID) != nil || !lacks(ctx, *t, own, err) { // a commit without files adds no snapshot
		return nil, err
	}
	removeManifests(ctx, t, own)
	return nil, notCommitted(err)
}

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

// removeManifests removes the metadata files that were written for a snapshot. Orphans finds those that an error leaves.
func removeManifests(ctx context.Context, t *table.Table, s *table.Snapshot) {
	io, err := t.FS(ctx)
	if err != nil {
		return
	}
	manifests, _ := s.Manifests(io)
	for _, m := range manifests {
		if m.SnapshotID() == s.SnapshotID { // the others belong to earlier snapshots
			_ = io.Remove(m.FilePath())
		}
	}
	_ = io.Remove(s.ManifestList)
}

// shortened is an error with another text.
type shortened struct {
	error
	text string
}

func (s shortened) Error() string { return s.text }
func (s shortened) Unwrap() error { return s.error }
