package tables

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"slices"

	"github.com/countinghouse/countinghouse/record"
)

// Details holds what finishes the rows of some events. Once it is filled, it is safe for concurrent use.
type Details struct {
	currency string
	lots     *Lots
	through  uint64 // see FinishedColumn
	streams  map[record.Symbol]*streamDetails
}

// streamDetails holds one stream's records of order_names, asset_entries and price_units, each in the order of seq.
type streamDetails struct{ names, entries, units []*record.Record }

// NewDetails returns details without records. currency is that of the accounts. lots must have all statements up to the
// global sequence number through.
func NewDetails(currency string, lots *Lots, through uint64) *Details {
	return &Details{currency: currency, lots: lots, through: through, streams: make(map[record.Symbol]*streamDetails)}
}

// CurrencyOf returns the currency that the opening of an account or a sequence mark states.
func CurrencyOf(opening *record.Record) string {
	return string(bytes.TrimRight(opening.AccountOpened().Currency[:], "\x00"))
}

func (d *Details) of(sym record.Symbol) *streamDetails {
	s := d.streams[sym]
	if s == nil {
		s = new(streamDetails)
		d.streams[sym] = s
	}
	return s
}

// Finish makes Groups return the details too, until Reset. The batch must be of a user's engine, and get no more records.
// lots must have all statements before the batch, and learns those in it.
func (b *Batch) Finish(currency string, lots *Lots) {
	b.details = NewDetails(currency, lots, b.Through)
	for _, listings := range b.rows[TermsTable] {
		lots.learnAll(listings.records)
	}
	for sym, names := range b.rows[OrderNames] {
		b.details.of(sym).names = names.records
	}
	for sym, entries := range b.rows[AssetEntries] {
		b.details.of(sym).entries = entries.records
	}
	lots.learnAll(b.details.of(record.MustSymbol(record.AccountStream)).names)
}

// eventOf returns the global sequence number of the event that a record is about. ok is false if it is no detail.
func eventOf(r *record.Record) (event uint64, ok bool) {
	switch {
	case r.IsNote():
		return r.GlobalSeq - uint64(r.Note().Before), r.Note().Topic.OfEvent()
	case r.Type == record.TypeOrderNamed: // a client's text precedes its order
		return r.GlobalSeq + 1, true
	case r.Type.IsAssetEntry():
		return r.GlobalSeq - uint64(r.AssetEntry().Back), r.AssetEntry().Back != 0
	}
	return 0, false
}

// cursor finds the details of one stream's events. It is quickest if they come in order.
type cursor struct {
	details *Details
	through int64
	money   Scale // turns minor units into the amount of a fee
	amounts [][16]byte

	all, ahead streamDetails // of the stream, and from the event on
	lot        statement
	scale      Scale // of prices, unless the stream has a unit before the event

	event      uint64
	notes      []*record.Record
	clientText string
}

func (d *Details) cursor(money int) *cursor {
	return &cursor{details: d, through: int64(d.through), money: Scale{tick: 1, power: assetPower(uint8(money))}}
}

// cursor returns a cursor for the group's records.
func (g *Group) cursor(money int) *cursor {
	c := g.Details.cursor(money)
	c.enter(g.Records[0].Instrument)
	c.scale = g.Scale
	return c
}

// enter moves to the start of a stream.
func (c *cursor) enter(sym record.Symbol) {
	c.all = orZero(c.details.streams[sym])
	listed := c.details.lots.find(sym)
	c.ahead, c.lot, c.scale, c.event = c.all, listed.statement, listed.scale, 0
}

// from returns the records from a global sequence number on.
func from(records []*record.Record, globalSeq uint64) []*record.Record {
	const near = 16 // records; the details of the previous event are mostly fewer
	for i, r := range records[:min(near, len(records))] {
		if r.GlobalSeq >= globalSeq {
			return records[i:]
		}
	}
	i, _ := slices.BinarySearchFunc(records, globalSeq, func(r *record.Record, sought uint64) int { return cmp.Compare(r.GlobalSeq, sought) })
	return records[i:]
}

// about returns the first records, as far as they are about an event.
func about(records []*record.Record, event uint64) []*record.Record {
	for i, r := range records {
		if of, ok := eventOf(r); !ok || of != event {
			return records[:i]
		}
	}
	return records
}

func (c *cursor) moveTo(globalSeq int64) {
	event := uint64(globalSeq)
	if event < c.event { // another engine has sorted the file in its own way
		c.ahead = c.all
	}
	c.event, c.clientText = event, ""
	c.ahead.names = from(c.ahead.names, event-1)
	if name := about(c.ahead.names, event); len(name) > 0 && !name[0].IsNote() {
		c.clientText = textIn(name[0])
	}
	c.notes = about(from(c.ahead.names, event), event)
}

// text returns the event's text of a topic, or "".
func (c *cursor) text(topic record.Topic) (text string) {
	for _, r := range c.notes {
		if r.Note().Topic == topic {
			text += textIn(r)[1:]
		}
	}
	return text
}

// data returns the engine's own bytes, or nil.
func (c *cursor) data() []byte {
	text := c.text(record.TopicData)
	if text == "" {
		return nil
	}
	data, err := base64.StdEncoding.DecodeString(text)
	if err != nil { // no writer makes such notes, and they stay in order_names
		return nil
	}
	return data
}

// fee returns the asset and the amount of one side's fee. Unless an entry names its asset, it is minorUnits of the currency.
func (c *cursor) fee(kind record.AssetKind, assetTopic record.Topic, minorUnits int64) (string, *[16]byte) {
	c.ahead.entries = from(c.ahead.entries, c.event)
	for _, r := range about(c.ahead.entries, c.event) {
		b := r.AssetEntry()
		if b.Kind != kind {
			continue
		}
		amount, _ := assetAmount(b.Amount, b.AmountHigh, b.Decimals)
		if name := c.text(assetTopic); name != "" {
			return name, c.keep(amount)
		}
		return b.Asset.String(), c.keep(amount)
	}
	return c.details.currency, c.keep(c.money.price(minorUnits))
}

func (c *cursor) inAssets(volume int64) inAssets {
	in := inAssets{Base: c.lot.base, Quote: c.lot.quote}
	if quantity, known := c.lot.times(volume); known {
		in.Quantity = c.keep(quantity)
	}
	return in
}

// price converts ticks as of the event. A unit that was stated once is repeated or refined in all later transactions.
func (c *cursor) price(ticks int64) *[16]byte {
	scale := c.scale
	if before := len(c.all.units) - len(from(c.all.units, c.event)); before > 0 {
		scale = scaleOfUnit(c.all.units[before-1].PriceUnit())
	}
	return c.keep(scale.price(ticks))
}

var zeroAmount [16]byte

// keep returns a pointer to an amount, without an allocation for each.
func (c *cursor) keep(amount [16]byte) *[16]byte {
	if amount == zeroAmount {
		return &zeroAmount
	}
	if len(c.amounts) == cap(c.amounts) {
		c.amounts = make([][16]byte, 0, pieceRows)
	}
	c.amounts = append(c.amounts, amount)
	return &c.amounts[len(c.amounts)-1]
}
