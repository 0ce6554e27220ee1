// Package subscriber delivers the outbox's records to the shards that own them, exactly once.
//
// A Process does so through the journal: a writer makes all records durable there, in order, and a sender for each shard
// copies them on. See internal/journal. The cursors of all shards then move together, behind the journal.
//
// # Without a journal
//
// Records go straight from the outbox to the shards before the journal of an upgraded cluster begins, while a lost one is
// repaired, and for a Subscriber that runs by itself.
//
// Each shard then has a sender: a goroutine with its own durable cursor. It reads the outbox in
// order and collects its shard's records into one batch per instrument. It sends a batch when
// the batch is full, when its first record has waited for the linger time, or at once if
// nothing is in flight. The window limits the number of batches in flight.
//
// After any error the sender ends its session: it drops all batches and goes back to its
// cursor. It reopens each stream with the next epoch when it reads that stream's next record,
// and skips the records that the shard already has. The upper 32 bits of an epoch are the
// exchange's incarnation, the next 16 the tenure (see below), and the lowest 16 count its sessions.
//
// The cursor is the global sequence number up to which every record of the shard is durable on
// a quorum. Memory is bounded by (instruments + window) × batch size; while a shard is down,
// its records stay in the outbox.
//
// # In the exchange's process or beside it
//
// A Process delivers the records of one exchange. It runs as a goroutine of the exchange or in
// another process; either way, the two communicate through files in the outbox's directory.
// Three rules decide who may write:
//
//   - The exchange fences. At its start it opens the journal, or all streams, with an incarnation above
//     all earlier ones. Only then does it write a Grant: the incarnation, and the open count of
//     the outbox for which the grant holds. A Process never takes an incarnation by
//     itself. Otherwise the Process of an exchange that was replaced could take the
//     streams back.
//   - Each sender takes a tenure of the incarnation before it delivers.
//     It opens all streams of its shard. If the shard reports a higher epoch of the same
//     incarnation, it retries with the tenure after that epoch's. The sender of an earlier
//     Process is then fenced, and ends with ErrSuperseded. Tenures need no file.
//   - A lock in the outbox's directory, see TakeHold, keeps a second Process
//     out to begin with.
//
// A grant expires when a writer reopens the outbox or the machine goes down. The Process then
// releases its cursors and waits for the next grant. Until it notices, it may still deliver
// records. They belong to the same history, and the new exchange's fence stops them.
//
// The exchange has a Tracker, which reads the senders' memory-mapped cursors. They say what is durable, and why a
// sender has stopped for good. The two sides wake each other through package wakeup.
package subscriber

import (
	"errors"

	"github.com/countinghouse/countinghouse/internal/journal"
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
	ErrSessions = errors.New("no session numbers left")
)

// ErrUnowned means that no shard owns the next record's instrument. That record and all later ones stay in the outbox
// until the shard map names an owner.
var ErrUnowned = journal.ErrUnowned

// ErrStopped means that the subscriber stopped before the awaited records were durable.
var ErrStopped = errors.New("subscriber stopped")
