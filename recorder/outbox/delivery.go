package outbox

// Up to v0.8, an outbox had a cursor for each shard, named deliveryPrefix and the shard's name.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

const (
	deliveryPrefix = "storage-"
	// DeliveryCursor is the subscriber's cursor: all records up to it are durable. v0.8 takes it for the cursor of a shard
	// that has left the map, and so moves it with its own.
	DeliveryCursor = deliveryPrefix + "__JOURNAL__"
)

// DeliveryCursors returns the names of the cursors that a subscriber must move. That is only DeliveryCursor, unless v0.8
// has used the outbox since the last Open of this release. An exchange of v0.8 watches its shards' cursors.
func DeliveryCursors(dir string) ([]string, error) {
	names, err := cursorNames(dir)
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, deliveryPrefix) })
	if len(names) == 0 {
		return []string{DeliveryCursor}, err
	}
	return names, err
}

// mergeShardCursors replaces the shards' cursors by DeliveryCursor. If that is missing, the slowest becomes it. The caller
// holds the cursor lock.
func mergeShardCursors(dir string) error {
	names, err := DeliveryCursors(dir)
	if err != nil {
		return err
	}
	if !slices.Contains(names, DeliveryCursor) {
		if err := renameSlowest(dir, names); err != nil {
			return err
		}
		return mergeShardCursors(dir)
	}
	for _, name := range names {
		if name == DeliveryCursor {
			continue
		}
		if err := files.Remove(cursorPath(dir, name)); err != nil {
			return fmt.Errorf("outbox: %w", err)
		}
	}
	return nil
}

func renameSlowest(dir string, names []string) error {
	cursors := make([]Cursor, len(names))
	for i, name := range names {
		at, err := readCursor(dir, name)
		if err != nil {
			return err
		}
		cursors[i] = Cursor{name, at}
	}
	if err := files.Rename(cursorPath(dir, slowest(cursors).Name), cursorPath(dir, DeliveryCursor)); err != nil {
		return fmt.Errorf("outbox: %w", err)
	}
	return files.SyncDir(dir) // before the others go
}
