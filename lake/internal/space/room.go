package space

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// ErrNoRoom means that upkeep would take the room that new records need.
var ErrNoRoom = errors.New("the lake's upkeep waits for room")

const (
	mib = 1 << 20
	gib = 1 << 30
	// The reserve of a volume that the lake has to itself is at least ownReserveMin. Elsewhere a storage node may need
	// the disk too, which refuses records with less than 256 MiB.
	ownReserveMin    = 32 * mib
	sharedReserveMin = 384 * mib
)

// Disk is the file system of a lake.
type Disk struct {
	Size, Free int64
	// IsShared says that the lake's directory is not the root of the file system.
	IsShared bool
}

// DiskOf takes the root of a lake. It reports false for a bucket, and for a directory that cannot be examined.
func DiskOf(root string) (Disk, bool) {
	dir := strings.TrimPrefix(root, "file://")
	var fs unix.Statfs_t
	if strings.Contains(dir, "://") || unix.Statfs(dir, &fs) != nil {
		return Disk{}, false
	}
	var own, parent unix.Stat_t
	isKnown := unix.Stat(dir, &own) == nil && unix.Stat(dir+string(filepath.Separator)+"..", &parent) == nil
	block := int64(fs.Bsize) //nolint:unconvert // not on every platform
	return Disk{Size: int64(fs.Blocks) * block, Free: int64(fs.Bavail) * block, IsShared: !isKnown || own.Dev == parent.Dev}, fs.Blocks > 0
}

// Reserve returns the room that upkeep leaves: a quarter of the disk up to 1 GiB, or a tenth up to 8 GiB.
func (d Disk) Reserve() int64 {
	least := int64(ownReserveMin)
	if d.IsShared {
		least = sharedReserveMin
	}
	return max(least, min(d.Size/4, gib), min(d.Size/10, 8*gib))
}

// Ask returns an error that wraps ErrNoRoom unless upkeep may write so many bytes.
func (d Disk) Ask(bytes int64) error {
	if d.Free-bytes >= d.Reserve() {
		return nil
	}
	return fmt.Errorf("%w: its disk has %d MiB free, and it needs %d MiB, because it leaves %d MiB to new records; "+
		"unless the removal of replaced files frees enough, enlarge the disk", ErrNoRoom, d.Free/mib, (d.Reserve()+bytes+mib-1)/mib, d.Reserve()/mib)
}
