package importer

import (
	"cmp"
	"slices"
)

// A trade that several files have is stored once, and stays until all of them are taken back. No trade names its files. Instead,
// each file claims a span of time for each instrument, and says whether it has the other files' trades in it.

// claim is what a file has of one instrument.
type claim struct {
	Instrument string `json:"instrument"`
	span
	Opener uint64 `json:"opener,string"` // digestOf its first trade
	Closer uint64 `json:"closer,string"` // repeatDigest of its last
	idRange
	// Others is for the first instant, those in between, and the last. Where the file lacks trades, its own have their origin.
	Others [3]portion `json:"others"`
}

// span is some times, with both ends. The zero value has none.
type span struct {
	First int64 `json:"first,string"`
	Last  int64 `json:"last,string"`
}

var allTimes = span{1, 1 << 62}

func (s *span) cover(other span) {
	s.First, s.Last = min(cmp.Or(s.First, other.First), cmp.Or(other.First, s.First)), max(s.Last, other.Last)
}

func (s span) has(time int64) bool       { return s.First <= time && time <= s.Last }
func (s span) meets(other span) bool     { return s.First <= other.Last && other.First <= s.Last }
func (s span) widened(margin int64) span { return span{s.First - margin, s.Last + margin} }

// portion says what a file has of the trades that other files have added.
type portion uint8

const (
	hasSome portion = 1 << iota
	lacksSome
)

// part returns the index in Others for a time of the span.
func (c *claim) part(time int64) int {
	switch time {
	case c.First:
		return 0
	case c.Last:
		return 2
	}
	return 1
}

// verdict says whether a file has a trade. The higher one of two counts.
type verdict int

const (
	no verdict = iota
	perhaps
	yes
)

// owner is an entry with its claim on one instrument. An unlisted entry needs none.
type owner struct {
	*entry
	claim *claim
}

// has judges a stored trade that is not busted.
func (o owner) has(r row) verdict {
	globalSeq := uint64(r.line)
	switch {
	case globalSeq > o.run.through:
		return no
	case o.run.isUnlisted && globalSeq > o.run.after:
		return yes
	case o.run.isUnlisted, !o.claim.has(r.Time):
		return no
	case r.file == o.Digest:
		return yes
	}
	switch o.claim.Others[o.claim.part(r.Time)] {
	case lacksSome:
		return no
	case lacksSome | hasSome:
		return perhaps
	}
	return yes
}

// likeliest returns the highest verdict of some owners, and whose it is.
func likeliest(owners []owner, r row) (best verdict, whose *entry) {
	for _, o := range owners {
		if v := o.has(r); v > best {
			best, whose = v, o.entry
		}
	}
	return best, whose
}

// hasSameTrades reports whether two files differ at most in their spelling, their order, their ids and their sides.
func (e *entry) hasSameTrades(other *entry) bool {
	sameInstrument := func(a, b claim) bool { return a.Instrument == b.Instrument }
	return e.Digest == other.Digest && slices.EqualFunc(e.Claims, other.Claims, sameInstrument)
}
