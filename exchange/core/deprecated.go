package core

import "time"

// Global has a new name.
//
// Deprecated: Use [Replayer.GlobalSeq].
func (p *Replayer) Global() uint64 { return p.GlobalSeq() }

// SystemClock returns a clock of Unix nanoseconds.
//
// Deprecated: Use [time.Now].
func SystemClock() func() int64 { return func() int64 { return time.Now().UnixNano() } }
