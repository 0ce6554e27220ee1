package query

// An earlier release has stored another engine's texts and fees only as rows of other tables. Until the exporter has
// finished such a file, a join gives its events their derived columns.

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strings"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

const (
	// joinRows is about how many events are joined at a time, because DuckDB cannot spill the texts that it assembles.
	joinRows = 1 << 16
	// joinsAtOnce bounds the joins of one scan.
	joinsAtOnce = 2
	// usualDetails is how many records after each event joinRows allows for.
	usualDetails = 8
)

// topicClientText stands for the text of a client order id, which is no note, and comes just before its event.
const topicClientText = '#'

var topicsOfColumns = map[string]record.Topic{
	"trade_text": record.TopicTradeText, "order_text": record.TopicOrderText, "client_order_text": topicClientText,
	"maker_order_text": record.TopicMakerOrderText, "taker_order_text": record.TopicTakerOrderText,
	"account_text": record.TopicAccountText, "maker_account_text": record.TopicMakerAccountText, "taker_account_text": record.TopicTakerAccountText,
	"reference_text": record.TopicReferenceText, "reason": record.TopicCause, "for_instrument": record.TopicInstrument, "data": record.TopicData,
	"fields": record.TopicFields,
}

// join is the query for the events of one part of an unfinished file.
type join struct {
	*aside
	part        part
	texts, fees []string // the aggregates of the details that are needed
	topics      []string // of those texts
	lots, units bool
}

// joined returns a query for the rows of events, with some derived columns. events has the rows of a part.
func (a *aside) joined(p part, events string, derived []string) string {
	j, columns := join{aside: a, part: p}, []string{"e.*"}
	for _, name := range derived {
		value := j.value(name)
		if slices.Contains(a.reading.cut.ownValues(p.file.Table()), name) {
			value = fmt.Sprintf("coalesce(e.%s, %s)", ownPrefix+name, value)
		}
		columns = append(columns, value+` AS "`+name+`"`)
	}
	return fmt.Sprintf("WITH e AS MATERIALIZED (%s) SELECT %s FROM e%s", events, strings.Join(columns, ", "), j.textsJoin()+j.packedJoin()+j.feesJoin()+j.lotsJoin()+j.unitsJoin())
}

// value returns the expression of a derived column, and notes what it needs.
func (j *join) value(name string) string {
	if topic, isText := topicsOfColumns[name]; isText {
		j.topics = append(j.topics, string(rune(topic)))
		j.texts = append(j.texts, fmt.Sprintf(`string_agg(place || piece, chr(0)) FILTER (topic = '%c') AS "%s"`, topic, name))
		noted, packed := assembled(`texts."`+name+`"`), fmt.Sprintf("internal_unpacked(packed.pieces, '%c')", topic)
		switch topic {
		case record.TopicData:
			return fmt.Sprintf("coalesce(from_base64(%s), %s)", noted, packed)
		case topicClientText:
			packed = fmt.Sprintf("internal_unpacked(packed.pieces, '%c')", record.TopicClientOrderText)
		}
		return fmt.Sprintf("coalesce(%s, decode(%s))", noted, packed)
	}
	if side, what, isFee := strings.Cut(name, "_fee_"); isFee {
		j.fees = append(j.fees, fmt.Sprintf("any_value(%s) FILTER (event = '%s-fee') AS %s", what, side, name))
		if what == "asset" {
			return fmt.Sprintf("coalesce(fees.%s, %s)", name, quote(j.reading.cut.facts.currency))
		}
		return fmt.Sprintf("coalesce(fees.%s, CAST(%s_fee AS DECIMAL(38, %d)))", name, side, record.AssetDecimalsMax)
	}
	switch name {
	case "old_price":
		j.units = true
		const ofTicks = "if(event = 'amend', coalesce(old_price_ticks, 0), NULL) * coalesce(list_min([u.unit FOR u IN units IF u.seq < e.seq]), first_tick)"
		return j.reading.cut.byForm(tables.OrderEvents, ofTicks, "stated_old_price")
	case "quantity":
		j.lots = true
		return j.quantity()
	}
	j.lots = true
	return "lots." + name
}

func (j *join) quantity() string {
	const ofLots = "try(CAST(volume AS DECIMAL(26, 0)) * lots.lot)"
	t, stated := j.part.file.Table(), "stated_quantity"
	if t == tables.OrderEvents {
		stated = "if(stated_in = 'lots' AND stated_quantity IS NOT NULL, " + ofLots + ", stated_quantity)"
	}
	return j.reading.cut.byForm(t, ofLots, stated)
}

// assembled returns the text of some pieces. They come in any order, with zeros between them, and each begins with a
// character for its place. An ordered aggregate would take ten times as long.
func assembled(pieces string) string {
	return fmt.Sprintf("if(contains(%[1]s, chr(0)), array_to_string([p[2:] FOR p IN list_sort(string_split(%[1]s, chr(0)))], ''), %[1]s[2:])", pieces)
}

// details returns the rows of a table that lie beside the events.
func (j *join) details(t *tables.Table) string {
	first, last := max(j.part.first, 1)-1, j.part.last+tables.DetailsWithin
	return fmt.Sprintf("(FROM (%s) WHERE global_seq BETWEEN %d AND %d)", j.rows(t, between(first, last)), first, last)
}

func (j *join) textsJoin() string {
	if len(j.texts) == 0 {
		return ""
	}
	return fmt.Sprintf(` LEFT JOIN (SELECT noted, %s FROM (
		SELECT if(order_id = 0, client_order_id >> 32, -1) AS distance, global_seq - distance AS noted, chr(CAST(least(distance, %d) + 2 AS INTEGER)) AS place,
		       if(order_id = 0, left(client_order_text, 1), '%c') AS topic, if(order_id = 0, substr(client_order_text, 2), client_order_text) AS piece FROM %s
		) WHERE topic IN %s AND noted IN (SELECT global_seq FROM e) GROUP BY noted) texts ON noted = e.global_seq`,
		strings.Join(j.texts, ", "), tables.DetailsWithin, topicClientText, j.details(tables.OrderNames), list(j.topics))
}

// packedJoin serves a file that has become unfinished by a late lot, or by a merge with an unfinished one.
func (j *join) packedJoin() string {
	if len(j.texts) == 0 {
		return ""
	}
	piece := "hex(packed)"
	if j.reading.cut.mayHaveTagged() {
		piece = fmt.Sprintf("if(tagged, '%s', '') || %s", taggedMark, piece)
	}
	return fmt.Sprintf(` LEFT JOIN (SELECT event_global_seq AS packed_for, string_agg(%s, ',') AS pieces FROM %s
		WHERE event_global_seq IN (SELECT global_seq FROM e) GROUP BY event_global_seq) packed ON packed_for = e.global_seq`, piece, j.details(tables.PackedTexts))
}

// taggedMark precedes a piece that is a record.TaggedTexts.
const taggedMark = "t"

// unpacked returns the texts of one topic, and fields as JSON. Its first argument has the pieces of an event, in hexadecimal and in any order.
func unpacked(arguments []Vector, rows int, out bindings.Vector) error {
	pieces, topics, texts := &arguments[0], &arguments[1], writable(out)
	var details record.Details
	for row := range rows {
		if pieces.Null(row) || topics.Null(row) || len(topics.Bytes(row)) != 1 {
			texts.setNull(row)
			continue
		}
		records, err := packedRecords(pieces.Bytes(row))
		if err != nil {
			return err
		}
		if err := details.Read(0, records); err != nil {
			return err
		}
		topic := record.Topic(topics.Bytes(row)[0])
		text := details.Text(topic)
		if topic == record.TopicFields && len(text) > 0 {
			text = details.Fields().AppendJSON(nil)
		}
		if len(text) > 0 {
			bindings.VectorAssignStringElementLen(out, bindings.IdxT(row), text)
		} else {
			texts.setNull(row)
		}
	}
	return nil
}

// packedRecords numbers the pieces as if their event had the global sequence number 0.
func packedRecords(pieces []byte) (records []*record.Record, err error) {
	for digits := range bytes.SplitSeq(pieces, []byte(",")) {
		r := &record.Record{Header: record.Header{Type: record.TypePackedTexts}}
		digits, isTagged := bytes.CutPrefix(digits, []byte(taggedMark))
		if isTagged {
			r.Type = record.TypeTaggedTexts
		}
		if len(digits) > hex.EncodedLen(len(r.Body)) {
			return nil, fmt.Errorf("%w: a piece of packed texts is too long", record.ErrCorrupt)
		}
		if _, err := hex.Decode(r.Body[:], digits); err != nil {
			return nil, err
		}
		r.GlobalSeq = uint64(r.Back())
		records = append(records, r)
	}
	slices.SortFunc(records, func(a, b *record.Record) int { return cmp.Compare(a.GlobalSeq, b.GlobalSeq) })
	return records, nil
}

func (j *join) feesJoin() string {
	if len(j.fees) == 0 {
		return ""
	}
	return fmt.Sprintf(` LEFT JOIN (SELECT event_global_seq, %s FROM %s WHERE event_global_seq IN (SELECT global_seq FROM e) GROUP BY event_global_seq) fees
		ON fees.event_global_seq = e.global_seq`, strings.Join(j.fees, ", "), j.details(tables.AssetEntries))
}

func (j *join) lotsJoin() string {
	if !j.lots {
		return ""
	}
	return fmt.Sprintf(` LEFT JOIN (SELECT instrument, internal_stated(instrument, 'base', %[1]s) AS base, internal_stated(instrument, 'quote', %[1]s) AS quote,
		CAST(internal_stated(instrument, 'lot', %[1]s) AS DECIMAL(20, 12)) AS lot FROM e GROUP BY instrument) lots ON lots.instrument = e.instrument`, quote(j.keyOf(j.reading.cut)))
}

// unitsJoin adds what ticks count: the first tick, or the finest unit that was stated before them. A transaction repeats
// its unit, so the units of the same time are enough.
func (j *join) unitsJoin() string {
	if !j.units {
		return ""
	}
	first, last, timed := j.part.file.Range("time")
	units := func(f *warehouse.File) bool {
		low, high, known := f.Range("time")
		isOutside := high < first || low > last
		return !timed || !known || !isOutside
	}
	return fmt.Sprintf(` LEFT JOIN (SELECT instrument, any_value(tick_size) AS first_tick FROM (%s) WHERE seq = 1 GROUP BY instrument) ticks ON ticks.instrument = e.instrument
		LEFT JOIN (SELECT time, instrument, list({'seq': seq, 'unit': unit}) AS units FROM (
			SELECT time, instrument, unit, min(seq) AS seq FROM (%s) WHERE time IN (SELECT time FROM e WHERE event = 'amend') GROUP BY ALL
		) GROUP BY time, instrument) stated ON stated.time = e.time AND stated.instrument = e.instrument`,
		j.rows(tables.TermsTable, between(0, math.MaxUint64)), j.rows(tables.PriceUnits, units))
}

// derivedIn returns the derived columns that a text may name. It must put all names in double quotes.
func (s *source) derivedIn(text string) []string {
	return slices.DeleteFunc(slices.Clone(s.reading.cut.derived(s.table)), func(name string) bool { return !strings.Contains(text, `"`+name+`"`) })
}

// joinRows returns the constant of that name, or less if the events of a part may have many fields.
func (c *cut) joinRows(p part) int64 {
	if !c.facts.asSent {
		return joinRows
	}
	recordsEach := (p.last - min(p.first, p.last)) / uint64(max(p.rows, 1))
	return joinRows * usualDetails / int64(min(max(recordsEach, usualDetails), tables.DetailsWithin))
}

// split divides a part into some with about so many rows.
func (p part) split(rows int64) (parts []part) {
	count := uint64(p.file.Rows/rows + 1)
	step := (p.last-min(p.first, p.last))/count + 1
	for first := p.first; first <= p.last; first += step {
		parts = append(parts, part{file: p.file, first: first, last: min(first+step-1, p.last), rows: p.rows / int64(count)})
	}
	return parts
}

// unfinishedRows returns the query for a part's rows that meet the scan's conditions, with the derived columns that it needs.
func (s *scan) unfinishedRows(a *aside, p part) string {
	where, names := cmp.Or(s.where, "true"), slices.Clone(s.reading.cut.underived(s.table))
	for _, name := range s.reading.cut.ownValues(s.table) {
		names = append(names, ownPrefix+name)
	}
	events := s.eventRows(p, where)
	if compared := s.derivedIn(where); len(compared) > 0 { // only the rows that pass get the other columns
		events = fmt.Sprintf("SELECT %s FROM (%s) WHERE %s", nameList(names), a.joined(p, s.eventRows(p, "true"), compared), where)
	}
	return a.joined(p, events, s.derived)
}

// ownPrefix begins the name under which a join has a row's own value; see tables.Table.OwnValues.
const ownPrefix = "own_"

func (c *cut) ownValues(t *tables.Table) []string {
	if !c.facts.forms.HasOneForm {
		return nil
	}
	return t.OwnValues()
}

// eventRows returns the query for what a join reads of a part's own file.
func (s *scan) eventRows(p part, where string) string {
	released, own := s.reading.cut.underived(s.table), s.reading.cut.ownValues(s.table)
	if len(own) == 0 {
		return s.storedRows(p, released, where)
	}
	columns := []string{nameList(released)}
	for _, name := range own {
		columns = append(columns, fmt.Sprintf(`"%s" AS %s`, name, ownPrefix+name))
	}
	// A file with the newest of these, tables.LastSeqColumn, has the others too; see readParquet.
	read := slices.Concat(released, own)
	return fmt.Sprintf("SELECT %s FROM (%s)", strings.Join(columns, ", "), s.storedRows(p, read, where))
}
