package exchange

import (
	"context"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
)

// fetcher returns a checkpoint from elsewhere, nil if there is none that is newer than after.
type fetcher func(ctx context.Context, after uint64) *core.Snapshot

// fromPartner asks the other exchange.
func (c *Config) fromPartner(ctx context.Context, after uint64) *core.Snapshot {
	return c.fetch(ctx, after, c.FetchCheckpoint)
}

// fromArchives returns the newest checkpoint of all archives.
func (c *Config) fromArchives(ctx context.Context, after uint64) *core.Snapshot {
	return c.fetch(ctx, after, c.Archives...)
}

func (c *Config) fetch(ctx context.Context, after uint64, sources ...checkpoint.Source) (newest *core.Snapshot) {
	for _, from := range sources {
		if from == nil {
			continue
		}
		s, err := within(ctx, c.StorageWait, func(ctx context.Context) (*core.Snapshot, error) { return CheckpointDir(*c).Fetch(ctx, from, after) })
		if err != nil {
			c.Log.Warn("a checkpoint from elsewhere can not be used", "error", err)
		} else if s != nil {
			c.Log.Info("fetched a checkpoint", "global_seq", s.GlobalSeq)
			newest, after = s, s.GlobalSeq
		}
	}
	return newest
}

// noBeginning explains why an exchange can not start from the records that the shards have.
func noBeginning(own checkpoint.Dir, left error) error {
	return fmt.Errorf("%w: %w. No checkpoint reflects them: bring back the files of %s, or name an exporter, which has checkpoints in the lake, with Archives (--checkpoints-from)",
		ErrNoCheckpoint, left, own.Path)
}

// ErrNoCheckpoint means that the shards do not have all records any more, and that there is no
// checkpoint to go on from.
var ErrNoCheckpoint = errors.New("a start needs a checkpoint")

// reach sees to it that the replay begins with a checkpoint if the shards do not have all
// records any more.
func (r *recovery) reach(ctx context.Context) error {
	if r.stored == nil {
		return nil
	}
	left := r.stored.Left(nil)
	if r.base != nil {
		left = r.stored.Left(r.base.LastSeqs())
	}
	if left == nil {
		return nil
	}
	s, err := r.earlier()
	if err != nil {
		return err
	}
	if s == nil {
		if s = r.config.fromArchives(ctx, 0); s == nil || r.stored.Left(s.LastSeqs()) != nil {
			return noBeginning(r.checkpoints, left)
		}
		if err := errors.Join(r.checkpoints.Remove(), r.checkpoints.Save(s)); err != nil { // the others are of no use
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

// earlier returns the own checkpoint for a start that gives up records, if the shards still
// have all that it reflects.
func (r *recovery) earlier() (*core.Snapshot, error) {
	if !r.config.AcceptLoss {
		return nil, nil
	}
	s, _, err := r.checkpoints.Newest()
	if err != nil || s == nil || r.stored.Left(s.LastSeqs()) != nil {
		return nil, err
	}
	if _, err := r.stored.After(s.LastSeqs()); err != nil {
		r.config.Log.Warn("the checkpoint reflects records that are lost", "error", err)
		return nil, nil
	}
	return s, nil
}
