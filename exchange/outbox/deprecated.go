package outbox

// Global has a new name.
//
// Deprecated: Use [CursorView.GlobalSeq].
func (v *CursorView) Global() uint64 { return v.GlobalSeq() }

// Incarnation has a new name.
//
// Deprecated: Use [Writer.OpenCount].
func (w *Writer) Incarnation() uint64 { return w.OpenCount() }

// ReserveUrgent has a new name.
//
// Deprecated: Use [Writer.Reserve].
func (w *Writer) ReserveUrgent(n int) bool { return w.Reserve(n) }
