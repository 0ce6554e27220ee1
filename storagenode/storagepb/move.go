package storagepb

// MoveStreamsMax is the most streams of one Move.
const MoveStreamsMax = 1024

// Switched reports whether the source has frozen the streams, or the target has taken them over. m may be nil.
func (m *Move) Switched() bool { return m.GetSwitchedAt() != 0 }
