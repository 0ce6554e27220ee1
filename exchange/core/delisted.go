package core

import "github.com/countinghouse/countinghouse/record"

// Delisted reports whether an instrument was listed once, and is not now.
func (p *Replayer) Delisted(instrument record.Symbol) bool {
	_, is := p.e.FormerTick(instrument)
	return is
}
