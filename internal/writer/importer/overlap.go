package importer

import (
	"cmp"
	"fmt"
	"slices"
)

// The same trades can be written so that no row matches: with rounded times, in another zone, with other ids, or aggregated.
// Such a file both adds trades and lacks some that the store or another file has between its first and last time. It is refused.

// overlap says how a series compares with the others of its instrument. Each row is the first of its kind, or nil.
type overlap struct {
	adds, lacks *row
	// replaces is an earlier trade that the series lacks at an instant where it adds one. At its first and last instant that
	// is no fault if two files were only cut there, and so have no other instant in common.
	replaces *row
	repeats  bool // it has an earlier trade at another instant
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
		adds, lacked := own.to > own.from, slices.Index(own.has, false)
		if adds && s.adds == nil {
			s.adds = new(in.trades[own.from])
		}
		if adds && lacked >= 0 {
			s.replaces = cmp.Or(s.replaces, new(in.trades[lacked]))
		} else if slices.Contains(own.has, true) {
			s.repeats = true
		}
	}
	p.open[market] = open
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

func (j *job) checkOverlap(s *series) error {
	if s.adds == nil || j.merge {
		return nil
	}
	if err := s.checkTwins(); err != nil {
		return err
	}
	lacks := s.lacks
	if lacks == nil && s.repeats {
		lacks = s.replaces
	}
	if lacks == nil {
		return nil
	}
	return fmt.Errorf("%s is new, but the file lacks a trade of %s within its time: %s at %s on %s, in %s. "+
		"If these are the same trades with other times, amounts or ids, they would count twice. "+
		"If they are of another market, give another --instrument. If they are further trades of this one, give --merge",
		j.placeOf(*s.adds), s.market.name, lacks.Quantity, lacks.Price, timeText(lacks.Time), j.placeOf(*lacks))
}
