//go:build unix

package editlock

import (
	"os"

	"golang.org/x/sys/unix"
)

// lockAlone holds until the file is closed.
func lockAlone(file *os.File) error { return unix.Flock(int(file.Fd()), unix.LOCK_EX) }
