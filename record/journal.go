package record

// JournalStream is the reserved stream that carries the journal. No list of a shard's instruments names it.
const JournalStream = "__JOURNAL__"

// TypeJournal is the type of all records of JournalStream, and invalid elsewhere. The body is a piece of a frame.
const TypeJournal Type = 127

var journalStream = MustSymbol(JournalStream)

// CarriesJournal reports whether r is a piece of a journal's frame.
func (r *Record) CarriesJournal() bool { return r.Type == TypeJournal && r.Instrument == journalStream }
