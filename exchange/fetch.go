package exchange

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/exchange/streams"
	"github.com/countinghouse/countinghouse/internal/sleep"
)

// fetcher returns a checkpoint from elsewhere, nil if there is none that is newer than after.
type fetcher func(ctx context.Context, after uint64) *core.Snapshot

// fromPartner asks the other exchange.
func (c *Config) fromPartner(ctx context.Context, after uint64) *core.Snapshot {
	s, _ := c.fetch(ctx, after, c.FetchCheckpoint)
	return s
}

// archivePause is the time between two rounds of asking the archives.
const archivePause = 500 * time.Millisecond

// fromArchives returns the newest checkpoint of all archives. Without any, it waits StorageWait for those that fail,
// because an exporter may be starting too.
func (c *Config) fromArchives(ctx context.Context, after uint64) *core.Snapshot {
	for began := time.Now(); ; {
		s, failed := c.fetch(ctx, after, c.Archives...)
		if s != nil || !failed || time.Since(began) >= c.StorageWait || !sleep.For(ctx, archivePause) {
			return s
		}
	}
}

func (c *Config) fetch(ctx context.Context, after uint64, sources ...checkpoint.Source) (newest *core.Snapshot, failed bool) {
	for _, from := range sources {
		if from == nil {
			continue
		}
		s, err := sparseCheckpoints(*c).Fetch(ctx, from, after, c.StorageWait)
		if err != nil {
			c.Log.Warn("fetching a checkpoint failed", "error", err)
			failed = true
		} else if s != nil {
			c.Log.Info("fetched a checkpoint", "global_seq", s.GlobalSeq)
			newest, after = s, s.GlobalSeq
		}
	}
	return newest, failed
}

// errTrimmedStart returns the error for a start whose first records were trimmed, and that has no checkpoint.
func errTrimmedStart(own checkpoint.Dir, trimmed error) error {
	return fmt.Errorf("%w: %w. No checkpoint covers them: restore the files of %s, or fetch a checkpoint from an exporter with --checkpoints-from",
		ErrNoCheckpoint, trimmed, own.Path)
}

// ErrNoCheckpoint means that records were trimmed from the shards, and no checkpoint covers them.
var ErrNoCheckpoint = errors.New("a start needs a checkpoint")

// reach makes sure that the replay starts from a checkpoint that covers all trimmed records.
func (r *recovery) reach(ctx context.Context) error {
	if r.replaysOutbox() || r.plan.route == byJournal && r.after() >= r.stored.journal.Start {
		return nil
	}
	ends := r.stored.ends
	if ends == nil {
		var err error
		if ends, err = readEnds(ctx, r.client, r.config.StorageWait); err != nil {
			return fmt.Errorf("%w, and this start needs them: it has no checkpoint within the journal: %w", ErrShards, err)
		}
	}
	trimmed := ends.CheckTrimmed(r.lastSeqs())
	if trimmed == nil {
		return nil
	}
	s, err := r.earlier(ends)
	if err != nil {
		return err
	}
	if s == nil {
		if s = r.config.fromArchives(ctx, 0); s == nil || ends.CheckTrimmed(s.LastSeqs()) != nil {
			return errTrimmedStart(r.checkpoints, trimmed)
		}
		if err := errors.Join(r.checkpoints.Remove(), r.checkpoints.Save(s)); err != nil { // the older ones are useless
			return err
		}
	}
	if r.base, err = rebuild.After(s); err != nil {
		return err
	}
	r.recovery.Checkpoint = s.GlobalSeq
	r.saved.Note(s)
	return nil
}

// earlier returns the newest local checkpoint for a start with AcceptLoss, if it covers the trimmed records and
// includes no lost ones.
func (r *recovery) earlier(ends streams.Ends) (*core.Snapshot, error) {
	if r.plan.origin == fromCheckpoint {
		return nil, nil
	}
	s, _, err := r.checkpoints.Newest()
	if err != nil || s == nil || ends.CheckTrimmed(s.LastSeqs()) != nil {
		return nil, err
	}
	if _, err := ends.After(s.LastSeqs()); err != nil {
		r.config.Log.Warn("the checkpoint reflects records that are lost", "error", err)
		return nil, nil
	}
	return s, nil
}
