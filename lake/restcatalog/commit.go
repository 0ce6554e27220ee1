package restcatalog

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// allowedUpdates are the updates that compactions, snapshot expiry and statistics need.
var allowedUpdates = map[string]bool{
	table.UpdateAddSnapshot: true, table.UpdateSetSnapshotRef: true,
	table.UpdateRemoveSnapshots: true, table.UpdateRemoveSnapshotRef: true,
	table.UpdateSetStatistics: true, table.UpdateRemoveStatistics: true,
	table.UpdateSetPartitionStatistics: true, table.UpdateRemovePartitionStatistics: true,
}

func refuse(format string, values ...any) error {
	return &failure{http.StatusForbidden, "ForbiddenException", "refused: " + fmt.Sprintf(format, values...)}
}

func (h *Handler) commit(w http.ResponseWriter, r *http.Request) error {
	lake, t, err := h.tableOf(r)
	if err != nil {
		return err
	}
	var request struct {
		Requirements table.Requirements `json:"requirements"`
		Updates      table.Updates      `json:"updates"`
	}
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		return &failure{http.StatusBadRequest, "BadRequestException", fmt.Sprintf("the commit can not be read: %v", err)}
	}
	for _, u := range request.Updates {
		if !allowedUpdates[u.Action()] {
			return refuse("%s: clients may only compact tables, expire snapshots and set statistics", u.Action())
		}
	}
	metadata, location, err := lake.CommitChecked(r.Context(), t, request.Requirements, request.Updates, func(before, after *table.Table) error {
		if err := checkSnapshots(before, after); err != nil {
			return err
		}
		return h.checkRows(r.Context(), before, after)
	})
	if errors.Is(err, table.ErrCommitFailed) || errors.Is(err, warehouse.ErrInvalidCommit) {
		err = cmp.Or(checkNotRepeated(r.Context(), lake, t, request.Updates), err)
	}
	if err != nil {
		return commitFailure(t.Name, err)
	}
	text, err := json.Marshal(metadata)
	if err != nil {
		return commitFailure(t.Name, err)
	}
	reply(w, http.StatusOK, loadResult{Location: location, Metadata: text})
	return nil
}

// checkNotRepeated fails if the table has, or may have, a snapshot of a rejected commit. A client or proxy that repeats a
// commit after a lost answer conflicts with its own first attempt.
func checkNotRepeated(ctx context.Context, lake *warehouse.Lake, t *tables.Table, updates table.Updates) error {
	var added []struct {
		Snapshot *table.Snapshot `json:"snapshot"`
	}
	text, err := json.Marshal(updates) // the library does not export the types of updates
	if err == nil {
		err = json.Unmarshal(text, &added)
	}
	if err != nil {
		return err
	}
	now, err := lake.LoadTable(ctx, warehouse.ID(t))
	if err != nil {
		return err
	}
	for _, u := range added {
		if u.Snapshot == nil {
			continue
		}
		if s := now.SnapshotByID(u.Snapshot.SnapshotID); s != nil && s.ManifestList == u.Snapshot.ManifestList {
			return fmt.Errorf("an earlier request has committed snapshot %d: load the table again", s.SnapshotID)
		}
	}
	return nil
}

// commitFailure returns the protocol's error for a failed commit. A client that is told
// of a failure removes its files, so an unknown state must be reported as unknown.
func commitFailure(name string, err error) error {
	var f *failure
	switch {
	case errors.As(err, &f):
		return err
	case errors.Is(err, catalog.ErrNoSuchTable):
		return noTable(name)
	case errors.Is(err, table.ErrCommitFailed):
		return &failure{http.StatusConflict, "CommitFailedException", err.Error()}
	case errors.Is(err, warehouse.ErrInvalidCommit):
		return &failure{http.StatusBadRequest, "BadRequestException", err.Error()}
	}
	return &failure{http.StatusInternalServerError, "CommitStateUnknownException", err.Error()}
}

// aheadMax is how far a client's clock may be ahead. A later snapshot would make the exporter's next ones look too old.
const aheadMax = 30 * time.Second

// checkSnapshots rejects a snapshot that reuses an id, or whose time or sequence number would make later commits fail.
func checkSnapshots(before, after *table.Table) error {
	all := after.Metadata().Snapshots()
	for _, s := range all {
		switch was := before.SnapshotByID(s.SnapshotID); {
		case was != nil && (was.ManifestList != s.ManifestList || was.SequenceNumber != s.SequenceNumber || was.TimestampMs != s.TimestampMs):
			return refuse("snapshot %d exists, and has other content", s.SnapshotID)
		case was != nil:
		case time.Until(time.UnixMilli(s.TimestampMs)) > aheadMax:
			return refuse("snapshot %d is dated %s: check the client's clock", s.SnapshotID, time.UnixMilli(s.TimestampMs).UTC().Format(time.RFC3339))
		case s.SequenceNumber <= before.Metadata().LastSequenceNumber():
			return refuse("snapshot %d has a sequence number that is already used", s.SnapshotID)
		case s.SequenceNumber > before.Metadata().LastSequenceNumber()+int64(len(all)):
			return refuse("snapshot %d skips sequence numbers", s.SnapshotID)
		}
	}
	return nil
}

// checkRows rejects a commit that changes the rows of the main branch.
func (h *Handler) checkRows(ctx context.Context, before, after *table.Table) error {
	was, is := before.CurrentSnapshot(), after.CurrentSnapshot()
	switch {
	case was == nil && is == nil, was != nil && is != nil && was.SnapshotID == is.SnapshotID:
		return nil
	case is == nil:
		return refuse("the main branch would have no snapshot")
	}
	fs, err := before.FS(ctx)
	if err != nil {
		return err
	}
	for was == nil || is.SnapshotID != was.SnapshotID {
		var parent *table.Snapshot
		if is.ParentSnapshotID != nil {
			parent = after.SnapshotByID(*is.ParentSnapshotID)
		}
		if parent == nil && was != nil || parent != nil && parent.SequenceNumber >= is.SequenceNumber { // also ends a circle
			return refuse("the main branch's new snapshot does not follow its present one")
		}
		if err := h.checkStep(fs, before.Location(), parent, is); err != nil {
			return err
		}
		if parent == nil {
			return nil
		}
		is = parent
	}
	return nil
}

// checkStep rejects a snapshot whose rows differ from those of its parent. parent is nil
// for the first snapshot.
func (h *Handler) checkStep(fs iceio.IO, location string, parent, s *table.Snapshot) error {
	var was rows
	var err error
	if parent != nil {
		if was, err = countRows(fs, location, parent); err != nil {
			return err
		}
	}
	is, err := countRows(fs, location, s)
	if err != nil {
		return err
	}
	switch {
	case s.Summary == nil:
		return refuse("snapshot %d does not say what it does", s.SnapshotID)
	case s.Summary.Operation == table.OpReplace && is.all == was.all:
		return nil
	case s.Summary.Operation == table.OpAppend && is.all == was.all+is.added && h.options.AllowAppends:
		return nil
	case s.Summary.Operation == table.OpAppend && !h.options.AllowAppends:
		return refuse("only the exporter adds rows")
	}
	return refuse("snapshot %d (%s) has %d rows, the one before it %d, and the exchange's history does not change", s.SnapshotID, s.Summary.Operation, is.all, was.all)
}

// rows is the number of rows of a snapshot, and how many of them the snapshot added.
type rows struct{ all, added int64 }

// countRows adds up the row counts in a snapshot's manifest list.
func countRows(fs iceio.IO, location string, s *table.Snapshot) (n rows, err error) {
	if !strings.HasPrefix(s.ManifestList, location+"/") || strings.Contains(s.ManifestList, "/../") {
		return n, refuse("the manifest list %q is not in the table's directory", s.ManifestList)
	}
	manifests, err := s.Manifests(fs)
	if err != nil {
		return n, refuse("the manifest list of snapshot %d can not be read: %v", s.SnapshotID, err)
	}
	for _, m := range manifests {
		if m.ManifestContent() != iceberg.ManifestContentData {
			return n, refuse("snapshot %d has delete files", s.SnapshotID)
		}
		n.all += m.AddedRows() + m.ExistingRows()
		if m.SnapshotID() == s.SnapshotID {
			n.added += m.AddedRows()
		}
	}
	return n, nil
}
