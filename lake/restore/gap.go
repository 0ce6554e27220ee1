package restore

import (
	"context"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// An exchange takes the journal's shard back as soon as its outbox has all that is still missing. The restore then gives it
// overtakenPause, and looks again, up to overtakenMax times.
const (
	overtakenMax   = 10
	overtakenPause = time.Second
)

func (r *run) isJournals() bool {
	s := r.Client.JournalShard()
	return s != nil && s.Name == r.Shard
}

// limitToGap prepares the restore of a shard that stays in use. That is allowed if the shard lacks records from before the
// journal's start: its sender then waits, and goes on by itself once the restore has stored exactly those.
// It is also allowed if the shard has lost the journal, because a named history takes no new records without one.
func (r *run) limitToGap(ctx context.Context, journal *storagepb.JournalState) error {
	if r.isJournals() && !r.Fence && r.history != "" && (!journal.IsOpen() || r.overtaken) {
		r.gap = true
		return nil
	}
	asking, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	at, err := r.Client.Position(asking, r.Shard)
	if err != nil {
		return err
	}
	if !journal.IsOpen() || r.Fence || at.CompleteThrough >= journal.Start || r.isJournals() {
		return fmt.Errorf("%w: %s does not wait for a restore, and an exchange may write there: restore to a new shard", ErrInUse, r.Shard)
	}
	if r.Cut.GlobalSeq < journal.Start {
		return fmt.Errorf("%w: it has the records up to %d, and the journal those after %d", readback.ErrMissingRecords, r.Cut.GlobalSeq, journal.Start)
	}
	r.gap = true
	r.Cut, err = r.contents.Cut(ctx, readback.Point{GlobalSeq: journal.Start})
	return err
}

func (r *run) journal(ctx context.Context) (*storagepb.JournalState, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	return r.Client.Journal(ctx)
}
