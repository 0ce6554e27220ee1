package tables

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/countinghouse/countinghouse/internal/calls/wire"
	"github.com/countinghouse/countinghouse/record"
)

// Details holds what finishes the rows of some events. Once it is filled, it is safe for concurrent use.
type Details struct {
	currency string
	lots     *Lots
	through  uint64 // see FinishedColumn
	streams  map[record.Symbol]*streamDetails
}

// streamDetails holds one stream's records of order_names, packed_texts, asset_entries and price_units, and the texts that get
// no rows. Each list is in the order of seq.
type streamDetails struct{ names, packed, entries, units, own []*record.Record }

// NewDetails returns details without records. currency is that of the accounts. lots must have all statements up to the
// global sequence number through.
func NewDetails(currency string, lots *Lots, through uint64) *Details {
	return &Details{currency: currency, lots: lots, through: through, streams: make(map[record.Symbol]*streamDetails)}
}

var noDetails = NewDetails("", new(Lots), 0)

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
	for sym, packed := range b.rows[PackedTexts] {
		b.details.of(sym).packed = packed.records
	}
	for sym, entries := range b.rows[AssetEntries] {
		b.details.of(sym).entries = entries.records
	}
	lots.learnAll(b.details.of(record.MustSymbol(record.AccountStream)).names)
}

// texts returns the details that a describer needs.
func (b *Batch) texts() *Details {
	d := NewDetails("", noDetails.lots, 0)
	for sym, names := range b.rows[OrderNames] {
		d.of(sym).names = names.records
	}
	for sym, packed := range b.rows[PackedTexts] {
		d.of(sym).packed = packed.records
	}
	for sym, own := range b.rows[noRows] {
		d.of(sym).own = own.records
	}
	return d
}

// eventOf returns the global sequence number of the event that a record is about. ok is false if it is no detail.
func eventOf(r *record.Record) (event uint64, ok bool) {
	if isClientText(r) {
		return r.GlobalSeq + 1, true
	}
	return r.GlobalSeq - uint64(r.Back()), r.Back() != 0
}

// isClientText reports whether a record has the text of a client's order id. It precedes its event.
func isClientText(r *record.Record) bool { return r.Type == record.TypeOrderNamed && !r.IsNote() }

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
	said       record.Details // about event
	clientText string
	feeAsset   string // the last one
	texts      wire.Texts
	json       []byte // scratch space
	err        error  // the first damaged detail
}

func (d *Details) cursor(money int) *cursor {
	return &cursor{details: d, through: int64(d.through), texts: wire.Texts{Large: true}, money: Scale{tick: 1, power: assetPower(uint8(money))}}
}

// cursor returns a cursor for the group's records.
func (g *Group) cursor(d *Details, money int) *cursor {
	c := d.cursor(money)
	c.enter(g.Records[0].Instrument)
	c.scale = g.Scale
	return c
}

// failure returns the error of the first damaged detail. c may be nil.
func (c *cursor) failure() error {
	if c == nil {
		return nil
	}
	return c.err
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

func (c *cursor) moveTo(globalSeq int64) {
	event := uint64(globalSeq)
	if event < c.event { // another engine has sorted the file in its own way
		c.ahead = c.all
	}
	c.event, c.clientText = event, ""
	names := from(c.ahead.names, event-1)
	if len(names) > 0 && names[0].GlobalSeq == event-1 && isClientText(names[0]) {
		c.clientText = textIn(names[0])
	}
	c.ahead.names, c.ahead.packed, c.ahead.entries = names, from(c.ahead.packed, event), from(c.ahead.entries, event+1)
	prefetchAhead(c.ahead.packed, 1)
	prefetchAhead(c.ahead.entries, 2)
	if err := c.said.Read(event, c.ahead.entries, from(names, event), c.ahead.packed); err != nil {
		c.err = cmp.Or(c.err, err)
	}
}

// moveToInAccounts is moveTo for an event whose details are in the account stream.
func (c *cursor) moveToInAccounts(globalSeq int64) {
	own, accounts := c.all, orZero(c.details.streams[record.MustSymbol(record.AccountStream)])
	c.all, c.ahead = accounts, accounts
	c.moveTo(globalSeq)
	c.all, c.ahead = own, own
}

// prefetchAhead prefetches the details of a later event, if each event has so many in a list.
func prefetchAhead(details []*record.Record, each int) {
	for i := recordsAhead * each; i < min((recordsAhead+1)*each, len(details)); i++ {
		prefetchRecord(details[i])
	}
}

// text returns the event's text of a topic, or "".
func (c *cursor) text(topic record.Topic) string {
	if text := c.said.Text(topic); len(text) > 0 {
		return c.texts.String(text)
	}
	return ""
}

// data returns the engine's own bytes, or nil.
func (c *cursor) data() []byte {
	if data := c.said.Text(record.TopicData); len(data) > 0 {
		return c.texts.Bytes(data)
	}
	return nil
}

// fields returns the engine's own fields as JSON, or "".
func (c *cursor) fields() string {
	fields := c.said.Fields()
	if fields == "" {
		return ""
	}
	c.json = fields.AppendJSON(c.json[:0])
	return c.texts.String(c.json)
}

// fee returns the asset and the amount of one side's fee. Unless an entry names its asset, it is minorUnits of the currency.
func (c *cursor) fee(named *record.AssetEntry, assetTopic record.Topic, minorUnits int64) (string, derivedAmount) {
	if named == nil {
		return c.details.currency, c.keep(c.money.price(minorUnits))
	}
	asset := c.said.Text(assetTopic)
	if len(asset) == 0 {
		asset = bytes.TrimRight(named.Asset[:], "\x00")
	}
	amount, _ := assetAmount(named.Amount, named.AmountHigh, named.Decimals)
	return c.asset(asset), c.keep(amount)
}

// asset returns the name of a fee's asset.
func (c *cursor) asset(name []byte) string {
	if string(name) != c.feeAsset {
		c.feeAsset = c.texts.String(name)
	}
	return c.feeAsset
}

func (c *cursor) inAssets(volume int64) inAssets {
	in := inAssets{Base: c.lot.base, Quote: c.lot.quote}
	if quantity, known := c.lot.times(volume); known {
		in.Quantity = c.keep(quantity)
	}
	return in
}

// price converts ticks as of the event. A unit that was stated once is repeated or refined in all later transactions.
func (c *cursor) price(ticks int64) derivedAmount {
	scale := c.scale
	if before := len(c.all.units) - len(from(c.all.units, c.event)); before > 0 {
		scale = scaleOfUnit(c.all.units[before-1].PriceUnit())
	}
	return c.keep(scale.price(ticks))
}

var zeroAmount [16]byte

// keep returns a copy of an amount, without an allocation for each.
func (c *cursor) keep(amount [16]byte) derivedAmount {
	if amount == zeroAmount {
		return zeroAmount[:]
	}
	if len(c.amounts) == cap(c.amounts) {
		c.amounts = make([][16]byte, 0, pieceRows)
	}
	c.amounts = append(c.amounts, amount)
	return c.amounts[len(c.amounts)-1][:]
}
