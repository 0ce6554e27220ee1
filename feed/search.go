package feed

import (
	"context"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/storagenode/client"
)

// search calls read, which looks for earlier records. A shard that is being filled again lacks some without an error. So
// "not found" counts only from a second read, after storage was seen to be whole.
func (s Source) search(ctx context.Context, read func() (found bool, err error)) error {
	if found, err := read(); found || err != nil || s.hasEnded() {
		return err
	}
	if err := s.checkWhole(ctx); err != nil {
		return err
	}
	_, err := read()
	return err
}

var errUnrepaired = errors.New("the journal is not open, so the shards may lack records until an exchange has repaired it")

// checkWhole fails unless the journal is open, or the venue is from before there was one. With an open journal, the read
// of a shard that lacks records fails.
func (s Source) checkWhole(ctx context.Context) error {
	state, err := s.Storage.Journal(ctx)
	if err != nil || state.IsOpen() {
		return err
	}
	return s.Storage.AskAll(ctx, func(shards []client.Shard) error {
		for _, shard := range shards {
			switch at, err := s.Storage.Position(ctx, shard.Name); {
			case err != nil:
				return fmt.Errorf("shard %s: %w", shard.Name, err)
			case at.CompleteThrough > 0:
				return errUnrepaired
			}
		}
		return nil
	})
}
