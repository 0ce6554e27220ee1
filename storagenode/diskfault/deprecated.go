// Package diskfault forwards to lab/diskfault.
//
// Deprecated: Use [github.com/countinghouse/countinghouse/lab/diskfault].
package diskfault

import (
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/lab/diskfault"
)

// BlockBytes is [diskfault.BlockBytes].
const BlockBytes = diskfault.BlockBytes

// Create is [diskfault.Create].
const Create = diskfault.Create

// Link is [diskfault.Link].
const Link = diskfault.Link

// List is [diskfault.List].
const List = diskfault.List

// MkdirAll is [diskfault.MkdirAll].
const MkdirAll = diskfault.MkdirAll

// Open is [diskfault.Open].
const Open = diskfault.Open

// OpenDir is [diskfault.OpenDir].
const OpenDir = diskfault.OpenDir

// OpenWrite is [diskfault.OpenWrite].
const OpenWrite = diskfault.OpenWrite

// Preallocate is [diskfault.Preallocate].
const Preallocate = diskfault.Preallocate

// Read is [diskfault.Read].
const Read = diskfault.Read

// Remove is [diskfault.Remove].
const Remove = diskfault.Remove

// RemoveAll is [diskfault.RemoveAll].
const RemoveAll = diskfault.RemoveAll

// Rename is [diskfault.Rename].
const Rename = diskfault.Rename

// Stat is [diskfault.Stat].
const Stat = diskfault.Stat

// Sync is [diskfault.Sync].
const Sync = diskfault.Sync

// SyncDir is [diskfault.SyncDir].
const SyncDir = diskfault.SyncDir

// Write is [diskfault.Write].
const Write = diskfault.Write

// Bounded is [diskfault.Bounded].
type Bounded = diskfault.Bounded

// Fault is [diskfault.Fault].
type Fault = diskfault.Fault

// Hook is [diskfault.Hook].
type Hook = diskfault.Hook

// Kind is [diskfault.Kind].
type Kind = diskfault.Kind

// Op is [diskfault.Op].
type Op = diskfault.Op

// NewBounded is [diskfault.NewBounded].
func NewBounded(fs vfs.FS, capacity int64) *diskfault.Bounded {
	return diskfault.NewBounded(fs, capacity)
}

// Wrap is [diskfault.Wrap].
func Wrap(fs vfs.FS, hook diskfault.Hook) vfs.FS { return diskfault.Wrap(fs, hook) }
