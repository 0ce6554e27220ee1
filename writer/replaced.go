//go:build linux

package writer

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
	"github.com/countinghouse/countinghouse/recorder/succession/pairhost"
)

// retireOutbox makes way for a new outbox, after a start has found that storage has another writer's records. It deletes the
// old one if storage has all its records, and otherwise renames it. Unless storage shows a later writer, it returns the
// start's refusal: the directory may be an old copy, and only a person knows which one is right.
func (o *Options) retireOutbox(ctx context.Context, shards string, refusal error) error {
	config, err := o.exchangeConfig(shards)
	if err != nil {
		return err
	}
	if pairhost.CheckMovable(config.OutboxDir) != nil {
		return refusal
	}
	config = config.ForEngine()

	// The outbox's own lock ends before it is renamed. Another start must not put a new outbox there meanwhile.
	lock, err := lockDir(o.Dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	wasReplaced, err := recorder.Succeeded(ctx, config)
	if err != nil {
		return fmt.Errorf("ask whether another writer has taken over: %w: %w", recorder.ErrShards, err)
	}
	if !wasReplaced {
		return refusal
	}
	lost, err := recorder.Retire(ctx, config)
	if lost.Records > 0 && o.Log != nil {
		o.Log.Error("records were lost when another writer took over: publish them again", "records", lost.Records, "kept", lost.Kept)
	}
	return err
}

// lockDir locks a directory until the file is closed.
func lockDir(path string) (*os.File, error) {
	dir, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	isLocked, err := files.TryLock(dir)
	if isLocked {
		return dir, nil
	}
	if err == nil {
		err = fmt.Errorf("%w: it is just starting in %s", ErrOccupied, path)
	}
	return nil, errors.Join(err, dir.Close())
}
