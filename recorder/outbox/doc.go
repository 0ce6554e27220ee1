// Package outbox buffers the exchange's records between the trading path and the storage nodes. It consists of
// memory-mapped segment files with one writer and any number of readers, in this process or in others.
//
// The writer fills records in place and publishes a whole transaction with one atomic store. It never enters the
// kernel. Published records survive a crash of the process at any instant. They may not survive a crash of the machine,
// because they are not synced. DESIGN.md explains both.
//
// A directory holds
//
//	LOCK                 flock'ed by the writer; its pid in decimal
//	LOCK.cursors         flock'ed while cursors or segments are added or removed
//	control              one page: identity, open count, published counter
//	segment-<number>     records; number counts from 0, 20 decimal digits
//	cursor-<name>        one page per reader: everything up to here is done
//	reserve              disk space that is freed in pieces when the disk is full
//	spare-<number>       a segment being created or recycled; safe to delete
//
// Package recorder/subscriber also keeps the files "grant", "epoch" and "LOCK.subscriber" and two sockets there.
//
// All integers are little-endian. A file whose length differs from that given here is damaged.
//
// # Control file, 4096 bytes
//
//	offset size  field
//	     0  256  header, copy A; the valid copy of the higher generation counts
//	   256  256  zero
//	   512  256  header, copy B
//	   768  256  zero
//	  1024    8  published: the last global sequence number that readers may see
//	  1032 1016  zero
//	  2048    8  id of the last writer's witness: /dev/shm/countinghouse-outbox-<16 hex digits>, a copy of published
//	  2056    8  the open count of that writer
//	  2064    8  once that writer has synced all records and stopped: seal.Number(id ^ published)
//	  2072 2024  zero
//
// Each Open writes the next generation over the older copy, and syncs it before it writes a record. If one copy is
// damaged, the other counts and the open count rises by one, because the damaged copy may have been newer. Every
// commit stores published, without a sync or a checksum. Open checks it against the records.
//
// # Header, 256 bytes
//
//	offset size  field
//	     0    8  magic "CHOUTBX1"
//	     8    4  version: 2; 1 is read too
//	    12    4  records per segment
//	    16    8  generation of this copy, from 1
//	    24    8  open count: how many times a writer opened the outbox
//	    32    8  base: the global sequence number before the first slot of segment 0
//	    40   40  boot id of the machine when it was last opened, zero-padded
//	    80   64  cluster, zero-padded
//	   144  108  zero
//	   252    4  CRC32C of bytes 0–251
//
// # Segment, 4096 + 136n bytes for n records
//
//	   offset size  field
//	        0    8  magic "CHOUTSEG"
//	        8    4  version, 1
//	       12    4  records n
//	       16    8  number
//	       24    8  base
//	       32    4  CRC32C of bytes 0–31
//	       36 4060  zero
//	     4096 128n  records; slot i holds the global sequence number base + number×n + i + 1
//	4096+128n   8n  check word of each record, see seal.Word; it is no CRC
//
// A slot may hold a void instead of a record, see Void.
//
// # Cursor, 4096 bytes
//
//	offset size  field
//	     0    8  magic "CHOUTCUR"
//	     8    4  version, 1
//	    12   52  zero
//	    64    8  value A: the reader is done with all records up to this global sequence number
//	    72    8  check word of value A, see seal.Number
//	    80   48  zero
//	   128    8  value B
//	   136    8  check word of value B
//	   144   48  zero
//	   192    8  the open count that the note is for, 0 for none; stored last
//	   200    4  length of the note
//	   204    4  CRC32C of the note
//	   208 3888  note: a message from the reader to the writer's process, see Reader.SetNote
//
// The two values are written in turn, without a sync, so one of them is always intact. The higher intact one counts. If
// neither is intact, the cursor is damaged. It can be removed, and its reader then starts at the oldest record kept.
package outbox

import (
	"errors"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

// Errors that callers handle; test with errors.Is. Every error names the file.
var (
	// ErrLocked means that another writer has the outbox open.
	ErrLocked = errors.New("another process writes here")
	// ErrWrongCluster means that the outbox belongs to another exchange.
	ErrWrongCluster = errors.New("belongs to another cluster")
	// ErrDamaged wraps record.ErrCorrupt, and means that the fault is in a file of the outbox.
	ErrDamaged = files.ErrDamaged
	// ErrVersion means that a file was written by a later version.
	ErrVersion = record.ErrVersion
	// ErrCursorInUse means that a live reader holds the cursor.
	ErrCursorInUse = errors.New("cursor is in use")
	// ErrNotFound means that there is no outbox or cursor of that name.
	ErrNotFound = errors.New("not found")
	// ErrClosed means that the Reader or Writer was closed before.
	ErrClosed = errors.New("closed")
)
