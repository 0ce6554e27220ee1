package checkpoint

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// Source fetches another process's newest checkpoint. It returns nil unless that is newer than
// the given global sequence number.
type Source func(ctx context.Context, after uint64) (io.ReadCloser, error)

// Fetch returns the source's newest checkpoint, or nil if that is not newer than after. The checkpoint must be from the
// same cluster. Fetch does not save it. wait is the idle timeout: Fetch fails if no data arrives for that long.
func (d Dir) Fetch(ctx context.Context, from Source, after uint64, wait time.Duration) (*core.Snapshot, error) {
	var received counter
	var cluster string
	var newer *core.Snapshot
	err := sleep.UnlessStuck(ctx, wait, received.Load, func(ctx context.Context) error {
		r, err := from(ctx, after)
		if err != nil || r == nil {
			return err
		}
		defer r.Close()
		cluster, newer, err = readPaced(io.TeeReader(r, &received), nil)
		return err
	})
	switch {
	case err != nil || newer == nil:
		return nil, err
	case cluster != d.Cluster || newer.GlobalSeq <= after:
		return nil, fmt.Errorf("it is of record %d of cluster %q", newer.GlobalSeq, cluster)
	}
	if _, err := core.Restore(newer); err != nil {
		return nil, err
	}
	return newer, nil
}

// counter counts the bytes that are written to it.
type counter struct{ atomic.Uint64 }

func (c *counter) Write(p []byte) (int, error) {
	c.Add(uint64(len(p)))
	return len(p), nil
}
