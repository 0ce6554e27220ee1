// Package statefile stores an exchange's last known state next to its outbox. The next start
// checks its replay against it.
package statefile

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/record"
)

// ErrDiffers means that the records do not lead to the state that is known.
var ErrDiffers = errors.New("the records and the state file differ")

// State is what the state file holds: JSON, so that an operator can read it.
type State struct {
	Format  int    `json:"format"` // 1
	Cluster string `json:"cluster"`
	// GlobalSeq and Hash are the last known state; GlobalSeq 0 means none is known.
	GlobalSeq uint64    `json:"global"`
	Hash      string    `json:"hash"`
	Time      time.Time `json:"time"`
	// Durable says that the records up to GlobalSeq were durable. It is not set by a stop with undelivered records, nor by
	// v0.5 and earlier. The checksum leaves it out.
	Durable bool `json:"durable,omitempty"`
	// Incarnation is the one that the subscriber used last.
	Incarnation uint64 `json:"incarnation"`
	// IDs is the incarnation that selects the current range of order and trade ids. It is stored here because the
	// records do not show the range until an id from it is used.
	IDs uint64 `json:"ids,omitempty"`
	// NeedsShards is set from the first start after a machine crash until a start has compared outbox and shards. Only
	// the shards know what the outbox lost.
	NeedsShards bool `json:"needs_stores,omitempty"`
	// Dropped is the last known number of records lost to the policy Drop. If it is not zero, the
	// history is incomplete.
	Dropped uint64 `json:"dropped,omitempty"`
	// Mark names the mark of the last start; see IsOfLastStart. The checksum leaves it out, like Durable.
	Mark string `json:"mark,omitempty"`
	// CRC32C is the file's checksum in 8 hex digits, computed with this field empty and without
	// the final newline.
	CRC32C string `json:"crc32c"`

	path    string
	checked bool
	missing bool
}

const stateFormat = 1

// Path returns the state file that belongs to an outbox.
func Path(outboxDir string) string { return outboxDir + ".state" }

// New returns an empty state.
func New(outboxDir, cluster string) *State {
	return &State{Format: stateFormat, Cluster: cluster, path: Path(outboxDir)}
}

// Path returns the path of the file.
func (s *State) Path() string { return s.path }

// Checked reports whether Compare has found the known state.
func (s *State) Checked() bool { return s.checked }

// Missing reports whether Load found no file.
func (s *State) Missing() bool { return s.missing }

// Forget drops the last known state, so that no replay is checked against it.
func (s *State) Forget() { s.GlobalSeq, s.Hash, s.Durable = 0, "", false }

// Load reads the state file. If it is missing, the state is empty. If it is damaged, the error wraps record.ErrCorrupt.
func Load(outboxDir, cluster string) (*State, error) {
	s := New(outboxDir, cluster)
	b, err := os.ReadFile(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		s.missing = true
		return s, nil
	}
	if err != nil {
		return nil, fmt.Errorf("state file: %w", err)
	}
	read := State{path: s.path}
	err = json.Unmarshal(b, &read)
	if err != nil && read.Format <= stateFormat { // a later version's fields need not fit
		return nil, fmt.Errorf("state file %s: %w: %w", s.path, record.ErrCorrupt, err)
	}
	switch {
	case read.Format != stateFormat:
		return nil, fmt.Errorf("state file %s: %w: format %d; this build reads %d", s.path, record.ErrVersion, read.Format, stateFormat)
	case read.Cluster != cluster:
		return nil, fmt.Errorf("state file %s: belongs to cluster %q, this is %q: name another outbox directory", s.path, read.Cluster, cluster)
	}
	if want, err := read.checksum(); err != nil || want != read.CRC32C {
		return nil, fmt.Errorf("state file %s: %w: its CRC32C is %s, it says %q", s.path, record.ErrCorrupt, want, read.CRC32C)
	}
	return &read, nil
}

// checksum returns the CRC32C of the state.
func (s *State) checksum() (string, error) {
	bare := *s
	bare.CRC32C, bare.Durable, bare.Mark = "", false, ""
	b, err := json.MarshalIndent(&bare, "", "  ")
	return fmt.Sprintf("%08x", crc32.Checksum(b, record.Castagnoli)), err
}

// Store replaces the state file atomically.
func (s *State) Store() error {
	var err error
	if s.CRC32C, err = s.checksum(); err != nil {
		return fmt.Errorf("state file: %w", err)
	}
	b, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return fmt.Errorf("state file: %w", err)
	}
	if err := atomicfile.Write(s.path, append(b, '\n')); err != nil {
		return fmt.Errorf("state file: %w", err)
	}
	return nil
}

// Replayed is the state that a replay has built.
type Replayed interface {
	GlobalSeq() uint64
	Hash() string
	HasHash(hash string) bool
}

// Compare checks a replay that has reached GlobalSeq against the known state.
func (s *State) Compare(b Replayed) error {
	if b.GlobalSeq() != s.GlobalSeq {
		return fmt.Errorf("%w: %s notes a state after record %d, which does not end a transaction", ErrDiffers, s.path, s.GlobalSeq)
	}
	if !b.HasHash(s.Hash) {
		return fmt.Errorf("%w: the replay of records 1 to %d leads to state %.16s…, but %s notes %.16s… of %s",
			ErrDiffers, s.GlobalSeq, b.Hash(), s.path, s.Hash, s.Time.Format(time.RFC3339))
	}
	s.checked = true
	return nil
}

// Reached returns an error if a replay that ended at globalSeq did not reach the known state.
func (s *State) Reached(globalSeq uint64) error {
	if globalSeq >= s.GlobalSeq {
		return nil
	}
	return fmt.Errorf("%w: %s knows the state after record %d, but the records end with %d: %d are lost; "+
		"if that is so and must be accepted, remove the file (on Kubernetes, see \"Files in a pod\" in docs/repair/README.md)", ErrDiffers, s.path, s.GlobalSeq, globalSeq, s.GlobalSeq-globalSeq)
}
