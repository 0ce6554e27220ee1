package sstable

import (
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/storagenode/durable"
)

// TempSuffix has moved.
//
// Deprecated: Use [durable.TempSuffix].
const TempSuffix = durable.TempSuffix

// ErrSyncFailed has moved.
//
// Deprecated: Use [durable.ErrSyncFailed].
var ErrSyncFailed = durable.ErrSyncFailed

// SyncDir has moved.
//
// Deprecated: Use [durable.SyncDir].
func SyncDir(fs vfs.FS, dir string) error { return durable.SyncDir(fs, dir) }
