package stablestore

import "github.com/countinghouse/countinghouse/record"

// ErrCorrupt has moved.
//
// Deprecated: Use [record.ErrCorrupt].
var ErrCorrupt = record.ErrCorrupt
