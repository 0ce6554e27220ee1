package server

// Answered returns the last record that a client was told of without a durable answer. The records after it belong to
// requests that still wait, or to none. It is for pair.Config.Answered.
func (s *Server) Answered() uint64 {
	t := s.x.Load()
	if t == nil {
		return 0
	}
	return t.answered.Load()
}

// noteAnswer must precede an answer that reports a change and is not durable.
func (t *backendState) noteAnswer(globalSeq uint64) {
	for last := t.answered.Load(); last < globalSeq; last = t.answered.Load() {
		t.answered.CompareAndSwap(last, globalSeq)
	}
}

// noteAnswerToAll is noteAnswer for a request whose last record is not known.
func (t *backendState) noteAnswerToAll() {
	if t.active {
		t.noteAnswer(published(t.backend))
	}
}

// epochSince returns the epoch for the answer to a request that began with a backend. It is unknown if another backend
// may have run the request.
func (s *Server) epochSince(began *backendState) uint32 {
	if s.x.Load() != began {
		return 0
	}
	return began.epoch
}
