package storagepb

// droppedMax bounds MoveState.Dropped.
const droppedMax = 16

// NoteDropped adds a move to Dropped. An old entry of the log gives nil.
func (x *MoveState) NoteDropped(m *Move) {
	if m != nil {
		x.Dropped = append(x.Dropped[max(0, len(x.Dropped)+1-droppedMax):], m)
	}
}
