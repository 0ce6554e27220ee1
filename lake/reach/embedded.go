package reach

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/writer/engine"
)

// Embedded reports whether --data-dir has the embedded node of a writer, or is to get one.
func (s *Shards) Embedded() bool {
	if s.dataDir == "" {
		return false
	}
	has, err := engine.HasEmbedded(s.dataDir)
	return has || s.Foreign && errors.Is(err, fs.ErrNotExist)
}

// Contains reports whether the shards are an embedded node, and the lake is the one in its directory.
func (s *Shards) Contains(lake *warehouse.Lake) bool {
	dir := cmp.Or(s.dataDir, filepath.Dir(s.File))
	path, isLocal := warehouse.LocalPath(lake.Root())
	isEmbedded, _ := engine.HasEmbedded(dir) // false after an error
	if !isLocal || !isEmbedded {
		return false
	}
	given, givenErr := os.Stat(path)
	own, ownErr := os.Stat(engine.LakeIn(dir))
	return givenErr == nil && ownErr == nil && os.SameFile(given, own)
}

// startEmbedded runs the embedded node of --data-dir in this process.
func (s *Shards) startEmbedded(log *slog.Logger) (nextMap, func(), error) {
	if err := os.MkdirAll(s.dataDir, 0o750); err != nil {
		return nil, nil, fmt.Errorf("%w: --data-dir: %w", program.ErrUsage, err)
	}
	node, err := engine.StartNode(s.dataDir)
	if errors.Is(err, outbox.ErrLocked) {
		return nil, nil, fmt.Errorf("%w: --data-dir: %w: give its shards.yaml with --shards", program.ErrUsage, err)
	}
	if err != nil {
		return nil, nil, err
	}
	next := func(ctx context.Context, last *client.Map) (*client.Map, error) {
		if last == nil {
			return client.LoadMap(node.MapPath)
		}
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return next, func() {
		if err := node.Close(); err != nil {
			log.Error("the storage node has failed", "error", err)
		}
	}, nil
}
