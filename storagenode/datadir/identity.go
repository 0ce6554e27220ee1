package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
)

// FormatVersion is the version of the data directory's layout that this build
// writes and reads.
const FormatVersion = 1

// Identity binds a data directory to one member of one shard of one cluster. It is
// written once, as a sealed file.
type Identity struct {
	Format  int       `json:"format"`
	Cluster string    `json:"cluster"`
	Shard   string    `json:"shard"`
	ID      string    `json:"id"`
	Created time.Time `json:"created"`
	// Peers are the initial voters of the shard. Empty for a member that joined later.
	Peers []Peer `json:"peers,omitempty"`
}

// Peer is a member of the shard and its address.
type Peer struct {
	ID      string `json:"id"`
	Address string `json:"address"` // host:port
}

// Callers can match these errors with errors.Is.
var (
	// ErrLocked means that another process uses the data directory.
	ErrLocked = errors.New("data directory is in use by another process")
	// ErrIdentity means that the data directory belongs to another member.
	ErrIdentity = errors.New("data directory belongs to another member")
)

// Lock locks the data directory, and creates it if it does not exist. The error matches
// ErrLocked if another process has locked it.
func Lock(fs vfs.FS, dir string) (io.Closer, error) {
	if err := makeDurableDir(fs, dir); err != nil {
		return nil, fmt.Errorf("data directory %s: %w", dir, err)
	}
	path := fs.PathJoin(dir, LockFile)
	lock, err := fs.Lock(path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w: stop it, or choose another --data-dir (%w)", dir, ErrLocked, err)
	}
	if vfs.Root(fs) == vfs.Default { // whoever can read the file can hold the lock, and dir may be open to all
		_ = os.Chmod(path, 0o640) // only its owner can
	}
	return lock, nil
}

// makeDurableDir creates the directory and its missing parents, and makes their names
// durable. If a member's data directory vanished in a power failure, the member would
// restart empty under its old id, without its log and vote.
func makeDurableDir(fs vfs.FS, dir string) error {
	parent := fs.PathDir(dir)
	_, err := fs.Stat(dir)
	switch {
	case err == nil:
		// The process that created dir may have crashed before it synced the parent. A permission error is ignored: a
		// mount point needs no sync, and its parent may not be readable.
		if err := durable.SyncDir(fs, parent); err != nil && !errors.Is(err, os.ErrPermission) {
			return err
		}
		return nil
	case !errors.Is(err, os.ErrNotExist):
		return err
	}
	if parent != dir {
		if err := makeDurableDir(fs, parent); err != nil {
			return err
		}
	}
	if err := fs.MkdirAll(dir, durable.DirMode); err != nil {
		return err
	}
	return durable.SyncDir(fs, parent)
}

// ReadIdentity returns the identity of a data directory. The error matches
// os.ErrNotExist if there is none.
func ReadIdentity(fs vfs.FS, dir string) (Identity, error) {
	var id Identity
	name := fs.PathJoin(dir, IdentityFile)
	b, err := durable.ReadSealed(fs, name)
	if errors.Is(err, record.ErrCorrupt) {
		err = fmt.Errorf("%w: restore the file from another copy of the directory, or replace the member", err)
	}
	if err != nil {
		return id, err
	}
	err = json.Unmarshal(b, &id)
	if err != nil && id.Format <= FormatVersion { // a later version's fields need not fit
		return id, fmt.Errorf("%s: not readable: %w: restore the file from another copy of the directory", name, err)
	}
	if id.Format > FormatVersion {
		return id, fmt.Errorf("%s: %w: %d, this build knows %d", name, record.ErrVersion, id.Format, FormatVersion)
	}
	return id, nil
}

// Assign checks that the directory belongs to the member want. If the directory is
// empty, Assign gives it to the member. It reports whether the directory was empty.
func Assign(fs vfs.FS, dir string, want Identity) (fresh bool, err error) {
	got, err := ReadIdentity(fs, dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		if err := refuseForeignFiles(fs, dir); err != nil {
			return false, err
		}
		return true, writeIdentity(fs, dir, want)
	case err != nil:
		return false, err
	}
	return false, got.match(dir, want)
}

func (id Identity) match(dir string, want Identity) error {
	for _, f := range []struct{ name, flag, got, want string }{
		{"cluster", "--cluster", id.Cluster, want.Cluster},
		{"shard", "--shard", id.Shard, want.Shard},
		{"member id", "--id", id.ID, want.ID},
	} {
		if f.got != f.want {
			return fmt.Errorf("%s: %w: its %s is %q, not %q: correct %s or --data-dir", dir, ErrIdentity, f.name, f.got, f.want, f.flag)
		}
	}
	return nil
}

// refuseForeignFiles protects other people's files from a mistyped --data-dir.
func refuseForeignFiles(fs vfs.FS, dir string) error {
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	if slices.Contains(names, WalDir) && slices.Contains(names, StableFile) && slices.Contains(names, CurrentFile) {
		return fmt.Errorf("%s: %w: it is missing beside a member's files", fs.PathJoin(dir, IdentityFile), record.ErrCorrupt)
	}
	for _, name := range names {
		if name != LockFile && name != IdentityFile+".tmp" {
			return fmt.Errorf("%s: not empty (%s) and no %s file in it: choose an empty --data-dir", dir, name, IdentityFile)
		}
	}
	return nil
}

func writeIdentity(fs vfs.FS, dir string, id Identity) error {
	id.Format, id.Created = FormatVersion, time.Now().UTC().Truncate(time.Second)
	return storeIdentity(fs, dir, id)
}

// RewriteIdentity stores the identity again, without the fields that only earlier releases know.
func RewriteIdentity(fs vfs.FS, dir string) error {
	id, err := ReadIdentity(fs, dir)
	if err != nil {
		return err
	}
	return storeIdentity(fs, dir, id)
}

func storeIdentity(fs vfs.FS, dir string, id Identity) error {
	b, err := json.MarshalIndent(id, "", "  ")
	if err != nil {
		return err
	}
	return durable.ReplaceFile(fs, fs.PathJoin(dir, IdentityFile), durable.Seal(b))
}
