package tables

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/record"
)

// Batch holds consecutive whole transactions, sorted into tables and instruments. It
// refers to the added records and does not copy them. The zero value is an empty batch
// after global sequence number 0.
type Batch struct {
	After, Through uint64         // global sequence numbers of the last record before the batch, and of its last record
	Last           *record.Record // the record with the number Through; valid if there are records
	Records        int
	Day            int64 // day of the first record, counted from 1970, UTC
	rows           map[*Table]map[record.Symbol]*run
	runs           map[record.Symbol]*runsByType // an index of rows
	units          map[record.Symbol][]unit
	details        *Details // nil unless Finish was called
	repacker       repacker
}

// noRows stands for a table in Batch.rows. It has the texts that are own values of their events.
var noRows = new(Table)

// run holds the records of one table and instrument, in the order of seq.
type run struct{ records []*record.Record }

// unit is a record.PriceUnit, with the global sequence numbers of the records to which it applies.
type unit struct {
	from, through uint64
	scale         Scale
}

// runsByType has one instrument's runs, by record type. So an event and its details need one lookup.
type runsByType struct {
	of  [len(byType)]*run
	own *run // see noRows
}

const nanosPerDay = int64(24 * time.Hour)

// DayOf returns the UTC day of a time in Unix nanoseconds, counted from 1970.
func DayOf(t int64) int64 {
	day := t / nanosPerDay
	if t%nanosPerDay < 0 {
		day--
	}
	return day
}

// Reset empties the batch, which then begins after a global sequence number.
func (b *Batch) Reset(after uint64) {
	b.After, b.Through, b.Records = after, after, 0
	for _, byInstrument := range b.rows {
		for sym, r := range byInstrument {
			if len(r.records) == 0 {
				delete(byInstrument, sym) // the previous batch had no record for it
				continue
			}
			clear(r.records)
			r.records = r.records[:0]
		}
	}
	b.runs, b.units, b.details = nil, nil, nil
}

// Add adds whole transactions. voids is the number of void records at the start; they go to the table Voids.
func (b *Batch) Add(records []*record.Record, voids int) {
	if b.Records == 0 {
		b.Day = DayOf(records[0].Time)
	}
	end := 0 // of the last transaction with a PriceUnit
	var runs *runsByType
	for i := 0; i < len(records); i++ {
		r := records[i]
		if i < voids {
			void := b.run(Voids, r.Instrument)
			void.records = append(void.records, r)
			continue
		}
		if r.Type == record.TypePriceUnit {
			for end = max(end, i); end < len(records)-1 && records[end].Flags&record.FlagLast == 0; {
				end++
			}
			b.addUnit(r.PriceUnit(), records[end].GlobalSeq)
		}
		if runs == nil || r.Instrument != records[i-1].Instrument {
			runs = b.runsOf(r.Instrument)
		}
		if runs.of[r.Type] == nil {
			runs.of[r.Type] = b.run(Of(r.Type), r.Instrument)
		}
		runs.of[r.Type].records = append(runs.of[r.Type].records, r)
		if own := b.repacker.countOwn(r, records[i+1:]); own > 0 {
			if runs.own == nil {
				runs.own = b.run(noRows, r.Instrument)
			}
			runs.own.records = append(runs.own.records, records[i+1:][:own]...)
			i += own
		}
	}
	b.Records += len(records)
	b.Last = records[len(records)-1]
	b.Through = b.Last.GlobalSeq
}

func (b *Batch) addUnit(u *record.PriceUnit, through uint64) {
	if b.units == nil {
		b.units = make(map[record.Symbol][]unit)
	}
	units := b.units[u.Instrument]
	if n := len(units); n > 0 {
		units[n-1].through = min(units[n-1].through, u.GlobalSeq)
	}
	b.units[u.Instrument] = append(units, unit{u.GlobalSeq, through, scaleOfUnit(u)})
}

func (b *Batch) runsOf(instrument record.Symbol) *runsByType {
	if b.runs == nil {
		b.runs = make(map[record.Symbol]*runsByType)
	}
	runs := b.runs[instrument]
	if runs == nil {
		runs = new(runsByType)
		b.runs[instrument] = runs
	}
	return runs
}

func (b *Batch) run(t *Table, instrument record.Symbol) *run {
	if b.rows == nil {
		b.rows = make(map[*Table]map[record.Symbol]*run)
	}
	byInstrument := b.rows[t]
	if byInstrument == nil {
		byInstrument = make(map[record.Symbol]*run)
		b.rows[t] = byInstrument
	}
	r := byInstrument[instrument]
	if r == nil {
		r = new(run)
		byInstrument[instrument] = r
	}
	return r
}

// Has reports whether the batch has rows of a table.
func (b *Batch) Has(t *Table) bool {
	for _, r := range b.rows[t] {
		if len(r.records) > 0 {
			return true
		}
	}
	return false
}

// Groups returns the rows of a table after a global sequence number, sorted by symbol
// and seq. scale returns how an instrument's ticks become prices, and its long name.
func (b *Batch) Groups(t *Table, after uint64, scale func(record.Symbol) (Scale, error)) ([]Group, error) {
	var out []Group
	var texts *Details
	if t.isDescribed {
		texts = b.texts()
	}
	for sym, r := range b.rows[t] {
		first, _ := slices.BinarySearchFunc(r.records, after+1, func(r *record.Record, globalSeq uint64) int { return cmp.Compare(r.GlobalSeq, globalSeq) })
		if first == len(r.records) {
			continue
		}
		if t == PackedTexts && slices.ContainsFunc(r.records[first:], isUUIDs) {
			return nil, fmt.Errorf("%w: %s has a record of UUIDs that follows no trade", record.ErrCorrupt, sym)
		}
		s, err := scale(sym)
		if err != nil {
			return nil, err
		}
		out = appendGroups(out, Group{Instrument: cmp.Or(s.name, sym.String()), Scale: s, Records: r.records[first:], Details: b.details, texts: texts}, b.units[sym])
	}
	slices.SortStableFunc(out, func(a, b Group) int { return a.Records[0].Instrument.Compare(b.Records[0].Instrument) })
	return out, nil
}

// isUUIDs reports whether a record can only be stored as own values.
func isUUIDs(r *record.Record) bool { return r.Type == record.TypeTradeUUIDs }

// appendGroups appends a group, split wherever the unit of its prices changes.
func appendGroups(out []Group, g Group, units []unit) []Group {
	if len(units) == 0 {
		return append(out, g)
	}
	begin := 0
	for i, r := range g.Records {
		for len(units) > 0 && units[0].through < r.GlobalSeq {
			units = units[1:]
		}
		scale := g.Scale
		if len(units) > 0 && units[0].from <= r.GlobalSeq {
			scale = units[0].scale.WithAssets(g.Scale.assets)
		}
		if i == 0 || scale != out[len(out)-1].Scale {
			out, begin = append(out, Group{Instrument: g.Instrument, Scale: scale, Details: g.Details, texts: g.texts}), i
		}
		out[len(out)-1].Records = g.Records[begin : i+1]
	}
	return out
}
