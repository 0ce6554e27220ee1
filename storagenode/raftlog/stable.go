package raftlog

import (
	"errors"
	"os"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/storagenode/disk"
)

// Stable stores a member's term and vote on a watched disk. On a full disk it frees space and
// retries once. Another failure stops the node, because Raft needs this write.
type Stable struct {
	raft.StableStore
	disk *disk.Disk
}

// NewStable returns a Stable that writes to s, a bbolt file.
func NewStable(s raft.StableStore, d *disk.Disk) *Stable { return &Stable{StableStore: s, disk: d} }

func (s *Stable) write(write func() error) error {
	return s.disk.Write("write term or vote", never, func() error {
		err := write()
		if err != nil && boltIsFull(err) && s.disk.MakeRoom(1) {
			err = write()
		}
		return err
	})
}

func never(error) bool { return false }

// boltIsFull distinguishes a write that did not fit, which bbolt rolls back, from a failed
// sync. Only the write returns a *PathError.
func boltIsFull(err error) bool {
	var own *os.PathError
	return errors.As(err, &own) && errors.Is(own.Err, unix.ENOSPC)
}

// Set implements raft.StableStore.
func (s *Stable) Set(key, value []byte) error {
	return s.write(func() error { return s.StableStore.Set(key, value) })
}

// SetUint64 implements raft.StableStore.
func (s *Stable) SetUint64(key []byte, value uint64) error {
	return s.write(func() error { return s.StableStore.SetUint64(key, value) })
}

// Uint64 returns the number under a key, 0 if there is none.
func (s *Stable) Uint64(key string) (uint64, error) {
	n, err := s.GetUint64([]byte(key))
	if err != nil && err.Error() == "not found" { // Raft compares the text too
		return 0, nil
	}
	return n, err
}
