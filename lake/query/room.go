package query

// The disk of the temporary files is often that of a storage node too, which refuses records once it is nearly full.

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

const (
	// reserveBytes is the free space that spills and copies leave. A storage node needs half of it.
	reserveBytes = 512 << 20
	// The limit of the spills follows the free space every roomEvery, in steps of roomStepBytes.
	roomEvery     = time.Second
	roomStepBytes = 16 << 20

	spillSetting = "max_temp_directory_size"
)

// room returns how many bytes the temporary files may still grow. It is negative if the reserve is not free.
func (e *Engine) room() (bytes int64, known bool) {
	disk, known := e.diskOf(e.dir)
	return disk.Free - reserveBytes, known
}

func (e *Engine) spillDir() string { return filepath.Join(e.dir, "spill") }

// spillLimit returns how much all queries may spill, with what they have spilled. DuckDB takes no limit below that.
func (e *Engine) spillLimit() int64 {
	spilled := int64(0)
	entries, _ := os.ReadDir(e.spillDir()) // it is missing until the first spill
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil {
			spilled += info.Size()
		}
	}
	room, known := e.room() // after the files, so that no growth counts twice
	if !known {
		return e.SpillBytes
	}
	return min(e.SpillBytes, max(spilled, (spilled+room)/roomStepBytes*roomStepBytes))
}

func setSpillLimit(bytes int64) string {
	return fmt.Sprintf("SET GLOBAL %s = '%dB'", spillSetting, bytes)
}

// followRoom keeps the limit of the spills up to date, until ctx ends.
func (e *Engine) followRoom(ctx context.Context, limit int64) {
	for sleep.For(ctx, roomEvery) {
		next := e.spillLimit()
		if next == limit {
			continue
		}
		if _, err := e.db.ExecContext(ctx, setSpillLimit(next)); err == nil { // it fails if more was spilled meanwhile
			limit = next
		}
	}
}

// makeRoom removes the unused copies if one more would take from the reserve.
func (e *Engine) makeRoom(bytes int64) {
	if room, known := e.room(); known && bytes > room {
		e.copies.DropAll("")
	}
}
