// Package subscriber delivers the outbox's records to the shards that own them, exactly once.
//
// It connects the outbox's files to a Pipeline of recorder/journal. A writer makes all records durable in the journal, in
// order, and a sender for each shard copies them on. The outbox's cursor says what the journal has.
//
// Each write has an epoch. Its upper 32 bits are the exchange's incarnation, the next 16 the tenure (see below), and the
// lowest 16 count the sessions. After any error the writer ends its session, and reopens the journal with the next epoch.
//
// # In the exchange's process or beside it
//
// A Process delivers the records of one exchange. It runs as a goroutine of the exchange or in
// another process; either way, the two communicate through files in the outbox's directory.
// Three rules decide who may write:
//
//   - The exchange fences. At its start it opens the journal with an incarnation above
//     all earlier ones. Only then does it write a Grant: the incarnation, and the open count of
//     the outbox for which the grant holds. A Process never takes an incarnation by
//     itself. Otherwise the Process of an exchange that was replaced could take the
//     streams back.
//   - The writer takes a tenure of the incarnation before it delivers: it opens the journal in the tenure after
//     the journal's epoch. The writer of an earlier Process is then fenced, and ends with ErrSuperseded.
//   - A lock in the outbox's directory, see TakeHold, keeps a second Process
//     out to begin with.
//
// A grant expires when a writer reopens the outbox or the machine goes down. The Process then
// releases the cursor and waits for the next grant. Until it notices, it may still deliver
// records. They belong to the same history, and the new exchange's fence stops them.
//
// The exchange has a Tracker, which reads the memory-mapped cursor. It says what is durable, and why
// delivery has stopped for good. The two sides wake each other through package wakeup.
package subscriber

import (
	"errors"

	"github.com/countinghouse/countinghouse/recorder/journal"
)

// Why a sender stops for good; test with errors.Is. Every other error is retried.
var (
	// ErrFenced means that an exchange with a higher incarnation writes the
	// shard's streams: this process is the old one and must end.
	ErrFenced = journal.ErrFenced
	// ErrSuperseded means that a newer subscriber process for the same outbox has started. This one must exit.
	ErrSuperseded = journal.ErrSuperseded
	// ErrDiverged means that shard and outbox have different records under the same number. They belong to different
	// histories.
	ErrDiverged = journal.ErrDiverged
	// ErrMissing means that the outbox no longer has records that the shard
	// still lacks.
	ErrMissing = journal.ErrMissing
	// ErrOutbox means that the outbox cannot be read, or has a damaged record. The records before the damage are
	// delivered.
	ErrOutbox = journal.ErrOutbox
	// ErrSessions means that the session numbers of this incarnation, or of this
	// tenure of it, are used up; a restart of the exchange raises the incarnation.
	ErrSessions = journal.ErrSessions
)

// ErrUnowned means that no shard owns the next record's instrument. That record and all later ones stay in the outbox
// until the shard map names an owner.
var ErrUnowned = journal.ErrUnowned

// ErrStopped means that the subscriber stopped before the awaited records were durable.
var ErrStopped = errors.New("subscriber stopped")
