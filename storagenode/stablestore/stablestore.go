// Package stablestore stores a Raft server's term and vote.
//
// hashicorp/raft stores a vote in two writes: first the term, then the candidate. A
// crash in between leaves the new term with the candidate of an earlier vote. After the
// restart the server grants that candidate its vote without checking its log, so a
// server that lacks committed entries may become leader. Store combines the two writes
// into one.
//
// bbolt has checksums only for its two meta pages, and accepts the file if one of them
// is valid. If damage hides the latest term or vote, a server may vote twice. So Store
// keeps term and vote as one value, with a serial number and a checksum. Damage to the
// pages that lead to the latest value may make bbolt find an earlier one, or none. Open
// therefore searches the whole file for the latest (see scan.go).
package stablestore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/record"
)

// hashicorp/raft stores its term and vote under the first three keys. Store keeps all three values together under
// keyState.
const (
	keyTerm          = "CurrentTerm"
	keyVoteTerm      = "LastVoteTerm"
	keyVoteCandidate = "LastVoteCand"
	keyState         = "countinghouse.State"
)

// lockTimeout is how long Open waits for another process to release the file.
const lockTimeout = time.Second

// errNotFound tells hashicorp/raft that there is no value. It compares the text.
var errNotFound = raftboltdb.ErrKeyNotFound

// Store is a raft.StableStore on top of another one, only for the keys of
// hashicorp/raft. It is safe for concurrent use.
//
// Store holds a vote's term in memory until the candidate is set, then stores both in
// one write. Readers get the pair that was stored last. A term without a candidate is
// never stored, because it is no vote.
type Store struct {
	inner raft.StableStore
	close func() error
	path  string // empty unless Open made the store

	mu       sync.Mutex
	last     state // as it was stored; see Mend
	heldTerm uint64
	held     bool // heldTerm waits for its candidate
}

var _ raft.StableStore = (*Store)(nil)

// New returns a Store on top of inner, which must write each key atomically and sync it.
func New(inner raft.StableStore) *Store {
	return &Store{inner: inner, close: func() error { return nil }}
}

// Open returns a Store on top of the raft-boltdb file at path, and creates the file if
// it does not exist. It fails if another process has the file open, and with record.ErrCorrupt
// if the file is damaged.
func Open(path string) (*Store, error) {
	latest, err := examine(path)
	if errors.Is(err, os.ErrNotExist) {
		err = create(path)
	}
	if err != nil {
		return nil, err
	}
	bolt, err := openBolt(path, false)
	if err != nil {
		return nil, err
	}
	s := New(bolt)
	s.close, s.path, s.last = bolt.Close, path, latest
	if err := s.adopt(latest); err != nil {
		_ = bolt.Close()
		return nil, fmt.Errorf("stable store %s: %w", path, err)
	}
	return s, nil
}

// openBolt opens a raft-boltdb file that does not store a list of free pages. Instead
// bbolt finds them at each start.
func openBolt(path string, readOnly bool) (*raftboltdb.BoltStore, error) {
	bolt, err := raftboltdb.New(raftboltdb.Options{
		Path: path,
		BoltOptions: &bbolt.Options{
			Timeout: lockTimeout, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, ReadOnly: readOnly,
		},
	})
	if err != nil {
		return nil, fmt.Errorf("stable store %s: %w", path, err)
	}
	return bolt, nil
}

// create writes the new file under a temporary name and renames it, so that path is
// never an incomplete file.
func create(path string) error {
	begun := path + ".tmp"
	if err := os.Remove(begun); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("stable store: %w", err)
	}
	bolt, err := openBolt(begun, false)
	if err != nil {
		return err
	}
	if err := bolt.Close(); err != nil {
		return fmt.Errorf("stable store %s: %w", begun, err)
	}
	if err := os.Rename(begun, path); err != nil {
		return fmt.Errorf("stable store: %w", err)
	}
	if err := atomicfile.SyncDir(filepath.Dir(path)); err != nil {
		return fmt.Errorf("stable store %s: %w", path, err)
	}
	return nil
}

// Close closes what Open opened.
func (s *Store) Close() error { return s.close() }

// Set stores a vote's candidate, in one write with the vote's term that SetUint64 is holding. key must be
// keyVoteCandidate.
func (s *Store) Set(key, val []byte) error {
	if string(key) != keyVoteCandidate {
		return unknownKey(key)
	}
	if len(val) > candidateBytesMax {
		return fmt.Errorf("stable store: a candidate of %d bytes; at most %d are allowed", len(val), candidateBytesMax)
	}
	return s.update(func(st *state) {
		if s.held { // it stays held, because the caller may repeat this write
			st.voteTerm = s.heldTerm
		}
		st.candidate = val
	})
}

// SetUint64 stores the current term (keyTerm), or holds a vote's term (keyVoteTerm) in memory until Set stores the
// candidate.
func (s *Store) SetUint64(key []byte, val uint64) error {
	switch string(key) {
	case keyTerm:
		return s.update(func(st *state) { st.term = val })
	case keyVoteTerm:
		s.mu.Lock()
		defer s.mu.Unlock()
		s.heldTerm, s.held = val, true
		return nil
	}
	return unknownKey(key)
}

// Get returns a vote's candidate, or raft-boltdb's "not found" error.
func (s *Store) Get(key []byte) ([]byte, error) {
	if string(key) != keyVoteCandidate {
		return nil, unknownKey(key)
	}
	st, err := s.read()
	if err == nil && len(st.candidate) == 0 {
		err = errNotFound
	}
	return bytes.Clone(st.candidate), err
}

// GetUint64 returns the current term or a vote's term, or raft-boltdb's "not found"
// error.
func (s *Store) GetUint64(key []byte) (uint64, error) {
	st, err := s.read()
	var n uint64
	switch string(key) {
	case keyTerm:
		n = st.term
	case keyVoteTerm:
		n = st.voteTerm
	default:
		return 0, unknownKey(key)
	}
	if err == nil && n == 0 {
		err = errNotFound
	}
	return n, err
}

func unknownKey(key []byte) error {
	return fmt.Errorf("stable store: %q is not a key of hashicorp/raft's", key)
}

func (s *Store) read() (state, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current()
}

// current returns the state without trusting a file that may have been damaged since Open. REQUIRES: mu held.
func (s *Store) current() (state, error) {
	if s.path != "" {
		return s.last, nil
	}
	return s.state()
}

func (s *Store) update(change func(*state)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	st, err := s.current()
	if err != nil {
		return err
	}
	st.serial++
	change(&st)
	if err := s.inner.Set([]byte(keyState), st.encode()); err != nil {
		return err
	}
	st.candidate = bytes.Clone(st.candidate)
	s.last = st
	return nil
}

// state returns the stored state. REQUIRES: mu held.
func (s *Store) state() (state, error) {
	b, err := s.inner.Get([]byte(keyState))
	if notFound(err) || err == nil && len(b) == 0 {
		return state{}, nil
	}
	if err != nil {
		return state{}, err
	}
	st, rest, err := decodeState(b)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%w: %d bytes too many", record.ErrCorrupt, len(rest))
	}
	return st, err
}

// state is a server's term and vote as they are stored, little-endian, under keyState in the
// bucket "conf" of raft-boltdb:
//
//	offset size  field
//	     0    8  magic "CHSTABLE"
//	     8    2  version, 1
//	    10    2  n, bytes of the candidate, at most candidateBytesMax
//	    12    8  serial: 1 for the first state that was stored, and so on
//	    20    8  current term
//	    28    8  term of the last vote, 0 if there was none
//	    36    n  its candidate: an address
//	  36+n    4  CRC32C of the bytes before
type state struct {
	serial, term, voteTerm uint64
	candidate              []byte
}

const (
	stateMagic   = "CHSTABLE"
	stateVersion = 1
	stateHead    = 36
	stateTail    = 4

	candidateBytesMax = 1<<10 - stateHead - stateTail // so that a state fits into a page
)

func (st state) encode() []byte {
	le := binary.LittleEndian
	b := append(make([]byte, 0, stateHead+len(st.candidate)+stateTail), stateMagic...)
	b = le.AppendUint16(b, stateVersion)
	b = le.AppendUint16(b, uint16(len(st.candidate)))
	b = le.AppendUint64(b, st.serial)
	b = le.AppendUint64(b, st.term)
	b = le.AppendUint64(b, st.voteTerm)
	b = append(b, st.candidate...)
	return le.AppendUint32(b, crc32.Checksum(b, record.Castagnoli))
}

// decodeState decodes the state at the start of b and returns the rest of b. Errors
// wrap record.ErrCorrupt or record.ErrVersion.
func decodeState(b []byte) (st state, rest []byte, err error) {
	le := binary.LittleEndian
	if len(b) < stateHead+stateTail || string(b[:8]) != stateMagic {
		return st, b, fmt.Errorf("%w: %d bytes that are not a term and vote", record.ErrCorrupt, len(b))
	}
	end := stateHead + int(le.Uint16(b[10:]))
	if len(b) < end+stateTail || crc32.Checksum(b[:end], record.Castagnoli) != le.Uint32(b[end:]) {
		return st, b, fmt.Errorf("%w: the checksum does not match", record.ErrCorrupt)
	}
	if v := le.Uint16(b[8:]); v != stateVersion {
		return st, b, fmt.Errorf("%w: version %d; this build reads version %d", record.ErrVersion, v, stateVersion)
	}
	st = state{serial: le.Uint64(b[12:]), term: le.Uint64(b[20:]), voteTerm: le.Uint64(b[28:]), candidate: b[stateHead:end]}
	return st, b[end+stateTail:], nil
}

// notFound reports whether err means that a key has no value. Like hashicorp/raft it
// compares the text, because there is no common error value.
func notFound(err error) bool {
	return err != nil && (errors.Is(err, errNotFound) || err.Error() == errNotFound.Error())
}
