// Package datadir handles the small files of a member's data directory. They say which
// member owns it, which store is live, and which recoveries were decided.
package datadir

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// The content of a data directory.
const (
	IdentityFile = "IDENTITY"
	LockFile     = "LOCK"
	CurrentFile  = "CURRENT"
	StableFile   = "stable.db"
	RecoveryFile = "RECOVERY"
	AbstainFile  = "ABSTAIN" // while it exists, the member's vote is restricted; see Doubt
	WalDir       = "wal"
	SnapshotsDir = "snapshots"
	storePrefix  = "store-"
)

const currentBytesMax = 256

// LiveStore returns the name of the live store's directory, or "" if there is none yet.
func LiveStore(fs vfs.FS, dataDir string) (string, error) {
	b, err := durable.ReadFile(fs, fs.PathJoin(dataDir, CurrentFile), currentBytesMax)
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	name := strings.TrimSpace(string(b))
	if !strings.HasPrefix(name, storePrefix) || strings.ContainsAny(name, "/\\") {
		return "", fmt.Errorf("%s: %w: %q is not the name of a store", fs.PathJoin(dataDir, CurrentFile), record.ErrCorrupt, name)
	}
	if _, err := fs.Stat(fs.PathJoin(dataDir, name)); err != nil {
		return "", fmt.Errorf("%s: %w: it names %s, which is not there (%w): replace the member",
			fs.PathJoin(dataDir, CurrentFile), record.ErrCorrupt, name, err)
	}
	return name, nil
}

// SetLiveStore makes a store live. After a crash either this store or the previous one
// is live.
func SetLiveStore(fs vfs.FS, dataDir, name string) error {
	return durable.ReplaceFile(fs, fs.PathJoin(dataDir, CurrentFile), []byte(name+"\n"))
}

// CheckNoStore returns an error if a store holds records although CURRENT is missing. A
// new store would then drop these records. A crash during the first start can leave an
// empty store without CURRENT, which is no error.
func CheckNoStore(fs vfs.FS, dataDir string) error {
	names, err := Stores(fs, dataDir)
	if err != nil {
		return err
	}
	for _, name := range names {
		used, err := sharddir.Used(fs, fs.PathJoin(dataDir, name))
		if used && err == nil {
			err = fmt.Errorf("%s holds records", name)
		}
		if err != nil {
			return fmt.Errorf("%s: %w: it is missing, and %w: replace the member", fs.PathJoin(dataDir, CurrentFile), record.ErrCorrupt, err)
		}
	}
	return nil
}

// Stores returns the names of all stores, live or not.
func Stores(fs vfs.FS, dataDir string) ([]string, error) {
	names, err := fs.List(dataDir)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, storePrefix) }), err
}

// NextStore returns the name of the store after name. "" gives the name of the first
// store.
func NextStore(name string) string {
	n := 0
	if name != "" {
		_, _ = fmt.Sscanf(name, storePrefix+"%d", &n) // n stays 0 if name has another form
	}
	return fmt.Sprintf("%s%06d", storePrefix, n+1)
}

// DropOtherStores deletes all stores except the live one.
func DropOtherStores(fs vfs.FS, dataDir, live string) error {
	names, err := Stores(fs, dataDir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if name != live {
			if err := fs.RemoveAll(fs.PathJoin(dataDir, name)); err != nil {
				return err
			}
		}
	}
	return nil
}
