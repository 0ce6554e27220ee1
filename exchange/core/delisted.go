package core

import (
	"iter"

	"github.com/countinghouse/countinghouse/record"
)

// Delisted reports whether an instrument was listed once, and is not now.
func (p *Replayer) Delisted(instrument record.Symbol) bool {
	_, is := p.e.FormerTick(instrument)
	return is
}

// FormerSeq returns the last seq of an instrument that has records and is not listed. It returns 0 for any other.
func (p *Replayer) FormerSeq(instrument record.Symbol) uint64 { return p.e.former[instrument].Seq }

// FormerSeqs yields all instruments that have a FormerSeq. It also returns their number.
func (p *Replayer) FormerSeqs() (iter.Seq2[record.Symbol, uint64], int) {
	return func(yield func(record.Symbol, uint64) bool) {
		for sym, f := range p.e.former {
			if !yield(sym, f.Seq) {
				return
			}
		}
	}, len(p.e.former)
}

// VoidedSeqs returns the FormerSeq of each instrument that is not Delisted: a history cut has voided its listing.
func (p *Replayer) VoidedSeqs() map[record.Symbol]uint64 {
	last := make(map[record.Symbol]uint64)
	for sym, f := range p.e.former {
		if f.TickSize == 0 {
			last[sym] = f.Seq
		}
	}
	return last
}
