// Package wal is the write-ahead log of a storage node. It implements raft.LogStore in preallocated, recycled segment
// files.
//
// Every StoreLogs is one contiguous write and one fdatasync. The CRC32C of a frame is salted per segment, so that old
// frames in a recycled file never pass for entries. Open distinguishes a torn write from damage: it cuts off the torn
// write, but fails if acknowledged entries are damaged. The formats are in segment.go and frame.go, the invariants and
// the argument for recovery in DESIGN.md.
package wal
