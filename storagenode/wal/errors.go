package wal

import (
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/record"
)

// Callers can match these errors with errors.Is, and record.ErrVersion for a segment of
// another format version. Damage of acknowledged entries is a *CorruptError.
var (
	// ErrLocked means that another WAL has the directory open.
	ErrLocked = errors.New("directory is in use")
	// ErrGap means that entries do not follow the last one of the log.
	ErrGap = errors.New("entries are not contiguous")
	// ErrTooLarge means that an entry does not fit into a segment.
	ErrTooLarge = errors.New("entry is too large")
	// ErrClosed is returned by calls after Close.
	ErrClosed = errors.New("log is closed")
	// ErrPoisoned is returned by every change after a write or an fsync has failed.
	// What the disk holds after that point is unknown until the log is opened again.
	ErrPoisoned = errors.New("log is out of service after an I/O error")
)

// Remedy is the advice at the end of a CorruptError's message.
const Remedy = "keep the directory, and replace this member with one that has a new id, a new address and --join"

// CorruptError says which file is damaged, where, and how. It matches
// record.ErrCorrupt.
type CorruptError struct {
	File   string // path
	Offset int64  // bytes from the start of the file
	Reason string
}

// Error describes the damage and what to do about it.
func (e *CorruptError) Error() string {
	return fmt.Sprintf("wal: %s at offset %d: %v: %s; %s", e.File, e.Offset, record.ErrCorrupt, e.Reason, Remedy)
}

// Unwrap returns record.ErrCorrupt.
func (e *CorruptError) Unwrap() error { return record.ErrCorrupt }
