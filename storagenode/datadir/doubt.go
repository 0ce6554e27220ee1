package datadir

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
)

// doubtVersion is the version of the content of AbstainFile.
const doubtVersion = 1

// Doubt is the content of AbstainFile: why the member may lack entries that it has acknowledged. The zero value is that of
// a member that started empty.
type Doubt struct {
	Format int    `json:"format"`
	Reason string `json:"reason"`
	// Tail is set if only the log's end may be missing. Index and Term are those of its last entry, or 0 if unknown.
	Tail  bool   `json:"tail,omitempty"`
	Index uint64 `json:"index,omitempty"`
	Term  uint64 `json:"term,omitempty"`
	// Differs is set while the files hold other records than those of the other members.
	Differs bool `json:"differs,omitempty"`
	// Aside is the directory that the files must be moved to before the member starts.
	Aside string `json:"aside,omitempty"`
	// Reseed is the term of the leader under which the member gave up its files, or 0.
	Reseed uint64 `json:"reseed,omitempty"`
}

// ReadDoubt reads AbstainFile. The error matches os.ErrNotExist if there is none.
func ReadDoubt(fs vfs.FS, dir string) (d Doubt, err error) {
	name := fs.PathJoin(dir, AbstainFile)
	b, err := durable.ReadSealed(fs, name)
	if errors.Is(err, record.ErrCorrupt) { // empty or damaged
		return d, nil
	}
	if err != nil {
		return d, err
	}
	err = json.Unmarshal(b, &d)
	if err != nil && d.Format <= doubtVersion { // a later version's fields need not fit
		return d, fmt.Errorf("%s: %w: %w", name, record.ErrCorrupt, err)
	}
	if d.Format > doubtVersion {
		return d, fmt.Errorf("%s: %w: %d, this build knows %d", name, record.ErrVersion, d.Format, doubtVersion)
	}
	return d, nil
}

// Write durably replaces AbstainFile.
func (d Doubt) Write(fs vfs.FS, dir string) error {
	d.Format = doubtVersion
	b, err := json.MarshalIndent(d, "", "  ")
	if err != nil {
		return err
	}
	return durable.ReplaceFile(fs, fs.PathJoin(dir, AbstainFile), durable.Seal(b))
}
