package datadir

import (
	"errors"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/record"
)

// Mend writes the identity and the recoveries anew if their files are damaged, and returns the names of those files.
func Mend(fs vfs.FS, dir string, id Identity, recoveries []Recovery) (mended []string, err error) {
	damaged := func(_ any, err error) bool { return errors.Is(err, record.ErrCorrupt) || errors.Is(err, unix.EIO) }
	if damaged(ReadIdentity(fs, dir)) {
		mended, err = append(mended, IdentityFile), writeIdentity(fs, dir, id)
	}
	if damaged(ReadRecoveries(fs, dir)) {
		mended, err = append(mended, RecoveryFile), errors.Join(err, WriteRecoveries(fs, dir, recoveries))
	}
	return mended, err
}
