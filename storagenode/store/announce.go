package store

// v0.7 takes a record of a type that it does not know for damage, and the member then deletes its files. But it stops at a SHARD of a later
// version, which it reads first. So that file announces such a record before any other file can have it.

import "github.com/countinghouse/countinghouse/record"

// announce makes SHARD say that the shard has a record of a type, if v0.7 does not know that. On a full disk it waits. FSM goroutine only.
func (s *Shard) announce(t record.Type) error {
	if t <= record.TypePackedTexts || t == record.TypeJournal || s.hasAsSent.Load() {
		return nil
	}
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	s.hasAsSent.Store(true)
	return s.writeStateWhenRoom(s.state.OwnedIndex, s.owned.Load())
}

func (s *Shard) announceBatch(b *record.Batch) error {
	if b.Instrument == journalStream || s.hasAsSent.Load() { // this spares a look at each record
		return nil
	}
	return s.announce(b.HighestType())
}

func (s *Shard) announcePiece(p *Piece) error {
	switch {
	case p.batch != nil:
		return s.announceBatch(p.batch)
	case p.stub != nil:
		return s.announce(p.stub.LastRecord.Type)
	}
	return nil
}
