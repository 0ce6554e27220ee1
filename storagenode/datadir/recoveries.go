package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
)

// RecoveryVersion is the version of the recovery file that this build writes and reads.
const RecoveryVersion = 1

// recoveriesKept bounds the entries in the recovery file. Recoveries are manual, so there are few.
const recoveriesKept = 64

var tokenPattern = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

// CheckToken returns an error that explains what is wrong with a recovery's token.
func CheckToken(token string) error {
	if !tokenPattern.MatchString(token) {
		return fmt.Errorf("token %q: use 1 to 64 letters, digits, '.', '_' and '-'", token)
	}
	return nil
}

// Timeline returns the timeline of a Raft term, that is, how many times the shard had been recovered from a lost
// quorum. A recovery continues in the first term of the next timeline, which no member of the previous one can have
// reached. So a term never has two leaders, and every message shows its timeline.
func Timeline(term uint64) uint64 { return term >> timelineShift }

const timelineShift = 32

// FirstTerm returns the term of a timeline's first entry.
func FirstTerm(timeline uint64) uint64 { return timeline << timelineShift }

// Recovery records the decision to recover a member whose shard has lost its quorum,
// and whether that is done.
type Recovery struct {
	Token    string    `json:"token"`
	Timeline uint64    `json:"timeline"`
	Planned  time.Time `json:"planned"`
	// Index is the index of the log entry that makes the member the only voter, or 0 if it was the only voter already.
	// That entry has the timeline's first term.
	Index uint64 `json:"index"`
	// Address is the member's address in the Raft configuration.
	Address string `json:"address"`
	// Abandoned are all other members of the previous Raft configuration.
	Abandoned []Peer `json:"abandoned,omitempty"`
	Done      bool   `json:"done"`
}

// UnmarshalJSON also reads the keys that release 715613b had for Timeline and Abandoned.
func (r *Recovery) UnmarshalJSON(b []byte) error {
	type plain Recovery
	return json.Unmarshal(b, &struct {
		*plain
		Generation *uint64 `json:"generation"`
		GivenUp    *[]Peer `json:"given_up"`
	}{(*plain)(r), &r.Timeline, &r.Abandoned})
}

type recoveries struct {
	Format     int        `json:"format"`
	Recoveries []Recovery `json:"recoveries"` // oldest first; only the last may be unfinished
}

// ReadRecoveries returns the recoveries of a data directory, oldest first.
func ReadRecoveries(fs vfs.FS, dir string) ([]Recovery, error) {
	name := fs.PathJoin(dir, RecoveryFile)
	b, err := durable.ReadSealed(fs, name)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil, nil
	case errors.Is(err, record.ErrCorrupt):
		return nil, fmt.Errorf("%w: replace the member", err)
	case err != nil:
		return nil, err
	}
	var c recoveries
	err = json.Unmarshal(b, &c)
	if err != nil && c.Format <= RecoveryVersion { // a later version's fields need not fit
		return nil, fmt.Errorf("%s: %w: %w: replace the member", name, record.ErrCorrupt, err)
	}
	if c.Format > RecoveryVersion {
		return nil, fmt.Errorf("%s: %w: %d, this build knows %d", name, record.ErrVersion, c.Format, RecoveryVersion)
	}
	return c.Recoveries, nil
}

// WriteRecoveries replaces the recoveries of a data directory. It keeps only the last
// recoveriesKept.
func WriteRecoveries(fs vfs.FS, dir string, all []Recovery) error {
	if n := len(all); n > recoveriesKept {
		all = all[n-recoveriesKept:]
	}
	b, err := json.MarshalIndent(recoveries{RecoveryVersion, all}, "", "  ")
	if err != nil {
		return err
	}
	return durable.ReplaceFile(fs, fs.PathJoin(dir, RecoveryFile), durable.Seal(b))
}
