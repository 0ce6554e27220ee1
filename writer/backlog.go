//go:build linux

package writer

import (
	"cmp"
	"errors"
	"log/slog"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/writer/engine"
)

const (
	backlogBytesDefault = 1 << 30
	// backlogPercentMax of a volume leaves room for the outbox's reserve and the checkpoints.
	backlogPercentMax = 90
)

// backlogBytes returns BacklogBytes, or less if the volume is too small. The outbox keeps delivered records and reports its
// free room by this bound, so it would otherwise fill the disk before any alert.
func (o *Options) backlogBytes(log *slog.Logger) int64 {
	wanted := cmp.Or(o.BacklogBytes, backlogBytesDefault)
	volume := volumeBytes(filepath.Join(o.Dir, engine.OutboxName))
	fitting := max(volume/100*backlogPercentMax, backlogBytesMin)
	if volume <= 0 || wanted <= fitting {
		return wanted
	}
	log.Warn("the volume bounds the backlog: for more, enlarge it and then restart", "backlog_bytes", fitting, "wanted_bytes", wanted)
	return fitting
}

// volumeBytes returns the size of the file system that has or will have dir, without root's reserve. It is 0 if that is unknown.
func volumeBytes(dir string) int64 {
	var disk unix.Statfs_t
	err := unix.Statfs(dir, &disk)
	if parent := filepath.Dir(dir); errors.Is(err, unix.ENOENT) && parent != dir {
		return volumeBytes(parent)
	}
	if err != nil {
		return 0
	}
	return int64(disk.Blocks-disk.Bfree+disk.Bavail) * disk.Frsize
}
