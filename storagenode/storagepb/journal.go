package storagepb

// IsOpen reports whether the status is JOURNAL_STATUS_OPEN.
func (x *JournalState) IsOpen() bool { return x.GetStatus() == JournalStatus_JOURNAL_STATUS_OPEN }

// IsSealed reports whether the status is JOURNAL_STATUS_SEALED.
func (x *JournalState) IsSealed() bool { return x.GetStatus() == JournalStatus_JOURNAL_STATUS_SEALED }

// Covers reports whether a position is within the journal, so that what follows it can be read.
func (x *JournalState) Covers(position uint64) bool {
	return x.GetSeq() > 0 && x.Start <= position && position <= x.End
}

// Incarnation identifies the start of the exchange that last opened the journal.
func (x *JournalState) Incarnation() uint64 { return x.GetEpoch() >> 32 }
