package wal

import "github.com/countinghouse/countinghouse/record"

// ErrCorrupt has moved.
//
// Deprecated: Use [record.ErrCorrupt].
var ErrCorrupt = record.ErrCorrupt

// ErrVersion has moved.
//
// Deprecated: Use [record.ErrVersion].
var ErrVersion = record.ErrVersion
