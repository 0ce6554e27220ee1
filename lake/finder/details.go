package finder

// The records of one event lie in several tables. This file collects them in the order in which a shard has them.

import (
	"cmp"
	"context"
	"slices"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
)

// detailsUsual is how many records after an event are read at first. If its details go on, eight times as many are.
const detailsUsual = 4

var detailSources = []source{{table: tables.PackedTexts}, {table: tables.AssetEntries}, {table: tables.OrderNames}}

// excerpt has some records, the oldest first. It is a finding.Records.
type excerpt []record.Record

func (x excerpt) At(place uint64) (*record.Record, error) {
	if place >= uint64(len(x)) {
		return nil, nil
	}
	return &x[place], nil
}

func (x excerpt) placeOf(globalSeq uint64) int {
	i, _ := slices.BinarySearchFunc(x, globalSeq, func(r record.Record, sought uint64) int { return cmp.Compare(r.GlobalSeq, sought) })
	return i
}

func excerptOf(parts ...[]record.Record) excerpt {
	all := slices.Concat(parts...)
	slices.SortFunc(all, func(a, b record.Record) int { return cmp.Compare(a.GlobalSeq, b.GlobalSeq) })
	return slices.CompactFunc(all, func(a, b record.Record) bool { return a.GlobalSeq == b.GlobalSeq })
}

// addEvents takes the events' own records.
func (s *search) addEvents(ctx context.Context, to *finding.Events, events []record.Record) error {
	if len(events) == 0 {
		return nil
	}
	after, err := s.details(ctx, events)
	if err != nil {
		return err
	}
	before, err := s.preambles(ctx, events)
	if err != nil {
		return err
	}
	all := excerptOf(events, after, before)
	for i := range events {
		if err := to.Add(s.Query, all, uint64(all.placeOf(events[i].GlobalSeq))); err != nil {
			return err
		}
	}
	return nil
}

// details returns the details of some events, among other records. For a note, they are the notes of its transaction.
func (s *search) details(ctx context.Context, events []record.Record) (all []record.Record, _ error) {
	open, before, after := map[uint64]bool{}, uint64(0), uint64(detailsUsual)
	for i := range events {
		switch r := &events[i]; {
		case r.IsNote():
			open[r.GlobalSeq], before, after = true, max(before, uint64(r.Note().Before)), max(after, uint64(r.Note().After))
		case len(s.ownTexts[r.GlobalSeq]) > 0: // then it has no other details
			all = append(all, s.ownTexts[r.GlobalSeq]...)
		case r.Flags&record.FlagLast == 0 && !s.IsExchange:
			open[r.GlobalSeq] = true
		}
	}
	for ; len(open) > 0; after *= 8 {
		rs, err := s.records(ctx, &scan{sources: detailSources, overlaps: near(open, before, after)}, anyHit)
		if err != nil {
			return nil, err
		}
		all = append(all, rs...)
		for event := range open {
			last, _ := excerpt(rs).At(uint64(excerpt(rs).placeOf(event + after)))
			mayGoOn := last != nil && last.IsDetailOf(event)
			if !mayGoOn {
				delete(open, event)
			}
		}
	}
	return all, nil
}

// preambles returns the units of prices and the names of orders that may precede some events in their transactions.
func (s *search) preambles(ctx context.Context, events []record.Record) ([]record.Record, error) {
	type moment struct {
		stream string
		time   int64
	}
	positions, orders, moments := map[uint64]bool{}, map[uint64]bool{}, map[moment]bool{}
	for i := range events {
		switch r := &events[i]; r.Type {
		case record.TypeOrderInsert, record.TypeOrderTriggered, record.TypeOrderAmend, record.TypeOrderCancel:
			orders[r.OrderInsert().OrderID] = true
			fallthrough
		case record.TypeTradeExecuted, record.TypeTradeBusted:
			positions[r.GlobalSeq], moments[moment{r.Instrument.String(), r.Time}] = true, true
		}
	}
	wanted := &scan{
		sources: []source{{table: tables.PriceUnits}, {table: tables.OrderNames, columns: ofOrder}},
		ids:     orders, overlaps: near(positions, finding.TransactionRecordsMax, 0),
	}
	return s.records(ctx, wanted, func(h tables.Hit) bool { return moments[moment{h.Stream, h.Time}] })
}
