package feed

import (
	"context"
	"maps"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/record"
)

// lookupsMax bounds the instruments that one consumer looks up at a time.
const lookupsMax = 32

// lookAhead looks up the unknown instruments of a run side by side. A consumer that begins in the middle knows none. What
// fails here is looked up again when its record is converted.
func (s *selection) lookAhead(ctx context.Context, run []step) {
	unknown := s.unknownInstruments(run)
	if len(unknown) < 2 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, shardWait)
	defer cancel()
	var lookups errgroup.Group
	lookups.SetLimit(lookupsMax)
	found := make([]*units, len(unknown))
	for i, instrument := range unknown {
		found[i] = s.units.blank()
		lookups.Go(func() error { return found[i].lookUp(ctx, instrument) })
	}
	_ = lookups.Wait()
	for i, instrument := range unknown {
		s.units.adopt(found[i], instrument)
	}
}

// unknownInstruments leaves out those that the run itself lists.
func (s *selection) unknownInstruments(run []step) (unknown []record.Symbol) {
	seen := map[record.Symbol]bool{accountStream: true}
	for _, st := range run {
		for i, r := range st.records {
			switch {
			case r.Back() != 0, s.units.scales[r.Instrument] != nil, seen[r.Instrument]:
			case r.Seq == 1:
				seen[r.Instrument] = true
			case s.wants(st.records[i:]):
				seen[r.Instrument] = true
				unknown = append(unknown, r.Instrument)
			}
		}
	}
	return unknown
}

// blank returns units for another goroutine. They know nothing yet, and ask only the shards.
func (u *units) blank() *units {
	b := newUnits(Source{Storage: u.Storage})
	if u.foreign != nil {
		b.foreign = newForeign(b.Source, u.foreign.began)
	}
	return b
}

func (u *units) lookUp(ctx context.Context, instrument record.Symbol) error {
	if u.foreign != nil {
		if _, err := u.foreign.termsOf(ctx, instrument); err != nil {
			return err
		}
	}
	if _, err := u.name(ctx, instrument); err != nil {
		return err
	}
	return u.readScale(ctx, instrument)
}

// adopt takes over what lookUp has found.
func (u *units) adopt(found *units, instrument record.Symbol) {
	if found.scales[instrument] == nil {
		return
	}
	u.scales[instrument] = found.scales[instrument]
	maps.Copy(u.assets, found.assets)
	if name, _ := found.names.Of(instrument); instrument.Derived() {
		_, _ = u.names.Add(name) // found has taken it
	}
	if u.foreign == nil {
		return
	}
	if _, hasPassed := u.foreign.terms[instrument]; !hasPassed {
		u.foreign.terms[instrument] = found.foreign.terms[instrument]
	}
}
