package pairhost

import (
	"fmt"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/recorder"
)

// CheckMovable rejects an outbox directory that a change of roles cannot rename and replace. With a mount point, this
// exchange could never be the standby again. A symbolic link would be replaced by a directory on another disk.
func CheckMovable(dir string) error {
	var s unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, filepath.Clean(dir), unix.AT_SYMLINK_NOFOLLOW, unix.STATX_TYPE, &s)
	if err == nil && (s.Mode&unix.S_IFMT == unix.S_IFLNK || s.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0) {
		return fmt.Errorf("%w: OutboxDir: %s is a mount point or a symbolic link, but an exchange with a partner renames its outbox: "+
			"use a directory inside it", recorder.ErrConfig, dir)
	}
	return nil
}
