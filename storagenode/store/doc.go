// Package store holds the data of one shard. For each instrument it keeps a directory
// of sorted tables, and a memtable of committed batches that are in no table yet. It
// checks epochs and sequence numbers, so that every record is stored exactly once.
//
// Only the state machine's goroutine may call the writers: SetOwned, OpenStream, Append,
// Trim and Snapshot. Any goroutine may call the rest. Readers take no lock that a writer waits
// for. The files of a shard are described in package sharddir, the invariants in DESIGN.md.
package store
