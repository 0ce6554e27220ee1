package importer

import (
	"fmt"
	"slices"
)

// The same trades can be written so that no row matches: with rounded times, in another zone, with other ids, or aggregated.
// Such a file both adds trades and lacks some that the store or another file has between its first and last time. It is refused.

// overlap says how a series compares with the others of its instrument. Each row is the first of its kind, or nil.
type overlap struct {
	adds, lacks *row
	guessed     *guess
}

// spans follows which series cover the present instant.
type spans struct {
	series []*series
	open   map[int32][]int32 // by market
}

func newSpans(all []*series) *spans { return &spans{all, make(map[int32][]int32)} }

func (p *spans) note(in *instant) {
	now, market := in.rows[0].Time, in.rows[0].market
	open := slices.DeleteFunc(p.open[market], func(i int32) bool { return p.series[i].closer.Time <= now })
	for _, i := range open {
		if s := p.series[i]; s.lacks == nil {
			s.lacks = in.lackedBy(i)
		}
	}
	for _, own := range in.shares {
		s := p.series[own.series]
		if s.opener.Time == now {
			open = append(open, own.series)
		}
		if own.to == own.from {
			continue
		}
		if s.adds == nil {
			s.adds = new(in.trades[own.from])
		}
		if s.lacks == nil {
			s.lacks = in.replacedBy(own)
		}
	}
	p.open[market] = open
}

// replacedBy returns an earlier trade that a series lacks although it adds one, or nil. A file that it only touches does not count.
func (in *instant) replacedBy(own share) *row {
	for i, has := range own.has {
		if !has && !in.trades[i].touches(in.trades[own.from].origin) {
			return new(in.trades[i])
		}
	}
	return nil
}

// lackedBy returns a trade that a series does not have, or nil.
func (in *instant) lackedBy(series int32) *row {
	at := slices.IndexFunc(in.shares, func(s share) bool { return s.series == series })
	if at < 0 {
		return new(in.trades[0])
	}
	if i := slices.Index(in.shares[at].has, false); i >= 0 {
		return new(in.trades[i])
	}
	if next := in.shares[at].to; next < len(in.trades) {
		return new(in.trades[next])
	}
	return nil
}

// checkMerge refuses to guess for a file that is no copy of the others: its row may equal one of theirs by chance.
func (j *job) checkMerge(s *series) error {
	if s.lacks == nil || s.guessed == nil || j.equalRows == equalAreSame {
		return nil
	}
	return j.errGuess(*s.guessed, "If it is a further trade, join both files into one, and import that")
}

func (j *job) checkOverlap(s *series) error {
	if s.adds == nil {
		return nil
	}
	if j.merge {
		return j.checkMerge(s)
	}
	if err := s.checkTwins(); err != nil {
		return err
	}
	lacks := s.lacks
	if lacks == nil {
		return nil
	}
	return fmt.Errorf("%s is new, but the file lacks a trade of %s within its time: %s at %s on %s, in %s. "+
		"If these are the same trades with other times, amounts or ids, they would count twice; --columns id= compares them without ids. "+
		"If they are of another market, give another --instrument. If they are further trades of this one, give --merge",
		j.placeOf(*s.adds), s.market.name, lacks.Quantity, lacks.Price, timeText(lacks.Time), j.placeOf(*lacks))
}
