package checkpoint

import (
	"context"
	"fmt"
	"io"

	"github.com/countinghouse/countinghouse/exchange/core"
)

// Source fetches another process's newest checkpoint. It returns nil unless that is newer than
// the given global sequence number.
type Source func(ctx context.Context, after uint64) (io.ReadCloser, error)

// Fetch returns from's newest checkpoint, or nil if that is not newer than after. It must be of the same cluster. Fetch
// does not save it.
func (d Dir) Fetch(ctx context.Context, from Source, after uint64) (*core.Snapshot, error) {
	r, err := from(ctx, after)
	if err != nil || r == nil {
		return nil, err
	}
	defer r.Close()
	cluster, newer, err := Read(r)
	switch {
	case err != nil:
		return nil, err
	case cluster != d.Cluster || newer.GlobalSeq <= after:
		return nil, fmt.Errorf("it is of record %d of cluster %q", newer.GlobalSeq, cluster)
	}
	if _, err := core.Restore(newer); err != nil {
		return nil, err
	}
	return newer, nil
}
