package raftlog

import (
	"bytes"
	"errors"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/storagenode/disk"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/wal"
)

// EntryID identifies a log entry within its shard.
type EntryID struct{ Index, Term uint64 }

// store is a log store on a watched disk. It also knows the last entry of the newest
// snapshot.
type store struct {
	raft.LogStore
	disk     *disk.Disk
	snapshot atomic.Pointer[EntryID] // nil before the first snapshot
}

// SnapshotEntry returns the last entry that the newest snapshot covers, the zero value
// if there is no snapshot.
func (s *store) SnapshotEntry() EntryID {
	if last := s.snapshot.Load(); last != nil {
		return *last
	}
	return EntryID{}
}

// SetSnapshotEntry sets what SnapshotEntry returns, unless that is a later entry: a member's own snapshot can be
// finished after a newer one from the leader.
func (s *store) SetSnapshotEntry(e EntryID) {
	for {
		old := s.snapshot.Load()
		if old != nil && old.Index > e.Index || s.snapshot.CompareAndSwap(old, &e) {
			return
		}
	}
}

// GetLog implements raft.LogStore. If the log lacks the snapshot's last entry, GetLog returns a synthetic no-op with
// that index and term. After a snapshot from a leader, the log begins after that entry, but the library looks for it in
// the log to check the leader's next request. Without it, a follower whose last entries must be overwritten would be
// sent the snapshot again and again.
//
// A leader normally does not send the synthetic entry: it reads the predecessor first, finds none, and sends its
// snapshot. IsSynthetic covers the exception. Entry 1 has no predecessor, so GetLog never synthesises it.
func (s *store) GetLog(index uint64, log *raft.Log) error {
	err := s.LogStore.GetLog(index, log)
	if last := s.SnapshotEntry(); errors.Is(err, raft.ErrLogNotFound) && index == last.Index && index > 1 {
		*log = raft.Log{Index: last.Index, Term: last.Term, Type: raft.LogNoop, Extensions: syntheticMark}
		return nil
	}
	return err
}

var syntheticMark = []byte("synthetic")

// IsSynthetic reports whether GetLog has made up an entry. A leader gets such an entry if its log is compacted between
// two reads, and must not send it: it stands in for a command.
func IsSynthetic(log *raft.Log) bool {
	return log.Type == raft.LogNoop && bytes.Equal(log.Extensions, syntheticMark)
}

// StoredTerm returns the term of an entry that the log really holds; otherwise the
// error matches raft.ErrLogNotFound.
func (s *store) StoredTerm(index uint64) (uint64, error) { return termAt(s.LogStore, index) }

func termAt(logs raft.LogStore, index uint64) (uint64, error) {
	var l raft.Log
	err := logs.GetLog(index, &l)
	return l.Term, err
}

// IsMonotonic implements raft.MonotonicLogStore.
func (s *store) IsMonotonic() bool {
	m, ok := s.LogStore.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

// StoreLogs implements raft.LogStore. On a full disk it makes room once and stores the entries that the first attempt
// did not. If that fails too, a prefix of the entries may be stored.
func (s *store) StoreLogs(logs []*raft.Log) error {
	return s.disk.Write("append to the log", IsFull, func() error {
		err := s.LogStore.StoreLogs(logs)
		if err == nil || !IsFull(err) || !s.disk.MakeRoom(bytesOf(logs)) {
			return err
		}
		last, lastErr := s.LogStore.LastIndex()
		if lastErr != nil {
			return errors.Join(err, lastErr)
		}
		for len(logs) > 0 && logs[0].Index <= last {
			logs = logs[1:]
		}
		return s.LogStore.StoreLogs(logs)
	})
}

func bytesOf(logs []*raft.Log) (n int64) {
	for _, l := range logs {
		n += int64(len(l.Data)) + int64(len(l.Extensions))
	}
	return n
}

// DeleteRange implements raft.LogStore. On a full disk it makes room once. If that does
// not help, the log stays as it is.
func (s *store) DeleteRange(first, last uint64) error {
	return s.disk.Write("shorten the log", IsFull, func() error {
		err := s.LogStore.DeleteRange(first, last)
		if err != nil && IsFull(err) && s.disk.MakeRoom(1) {
			err = s.LogStore.DeleteRange(first, last)
		}
		return err
	})
}

// IsFull reports whether err comes from a full disk and left the log usable. After any
// other error the log must not be used.
func IsFull(err error) bool {
	return errors.Is(err, unix.ENOSPC) && !errors.Is(err, wal.ErrPoisoned) && !errors.Is(err, durable.ErrSyncFailed)
}
