// Package replica is one member of a shard. It combines Raft, the log, the state machine,
// the snapshots and the transport, and adds proposals, reads and membership changes.
//
// Open starts a member from its data directory. ProposeParsed, OpenStream, SetOwned and Trim
// propose entries. They succeed once a quorum has the entry on disk and this member has
// applied it. Read pins the store for a reader.
//
// A data directory holds:
//
//	IDENTITY        whose directory it is (JSON), written once
//	LOCK            locked while a process uses the directory
//	stable.db       Raft's term and vote
//	wal/            the Raft log
//	CURRENT         name of the live store
//	store-nnnnnn/   the live store
//	snapshots/      the newest snapshot: META and data/
//	BALLAST         reserved space, released when the disk is full
//	RECOVERY        recoveries from a lost quorum, if there were any
//
// DESIGN.md explains how the parts fit together and how each known trap of the Raft
// library is closed.
package replica
