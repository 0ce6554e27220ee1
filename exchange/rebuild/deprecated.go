package rebuild

// ErrDoubled has a new name.
//
// Deprecated: Use [ErrDuplicate].
var ErrDoubled = ErrDuplicate

// Global has a new name.
//
// Deprecated: Use [Rebuilder.GlobalSeq].
func (b *Rebuilder) Global() uint64 { return b.GlobalSeq() }
