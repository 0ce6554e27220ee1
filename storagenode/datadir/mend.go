package datadir

import (
	"errors"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
)

// Mend writes the identity and the recoveries anew if their files are damaged, and returns the names of those files. It
// replaces a missing identity only if the member's other files are about to be set aside.
func Mend(fs vfs.FS, dir string, id Identity, recoveries []Recovery) (mended []string, err error) {
	plan, _ := ReadDoubt(fs, dir)
	if _, found := ReadIdentity(fs, dir); errors.Is(found, record.ErrCorrupt) || errors.Is(found, os.ErrNotExist) && plan.Aside != "" {
		mended, err = append(mended, IdentityFile), writeIdentity(fs, dir, id)
	}
	if _, found := ReadRecoveries(fs, dir); errors.Is(found, record.ErrCorrupt) {
		mended, err = append(mended, RecoveryFile), errors.Join(err, WriteRecoveries(fs, dir, recoveries))
	}
	return mended, err
}
