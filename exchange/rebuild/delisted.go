package rebuild

import "github.com/countinghouse/countinghouse/record"

// Delisted reports whether an instrument was listed once, and is not now. Its stream may have left the shards.
func (b *Rebuilder) Delisted(instrument record.Symbol) bool { return b.replay.Delisted(instrument) }

// Unlisted is like Delisted, but is also true for an instrument whose listing a history cut has voided.
func (b *Rebuilder) Unlisted(instrument record.Symbol) bool {
	return b.replay.FormerSeq(instrument) > 0
}

// UndelistedSeqs is LastSeqs without the instruments that are Delisted.
func (b *Rebuilder) UndelistedSeqs() map[record.Symbol]uint64 {
	last := b.replay.VoidedSeqs()
	for sym, seq := range b.seqs {
		if !b.Delisted(sym) {
			last[sym] = *seq
		}
	}
	return last
}
