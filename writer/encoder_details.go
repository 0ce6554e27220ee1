//go:build linux

package writer

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
)

// This file stages what does not fit into an event's own record: texts, data and amounts of assets.

const (
	// TextBytesMax is the maximum length of a textual id. With a volume, a client's order id has at most record.OrderNameMax bytes.
	TextBytesMax = 100
	// DataBytesMax is the maximum length of an entry's Data.
	DataBytesMax = record.PackedTextMax
)

// more stages a record that the transaction's entries do not count. It may move the staged records.
func (e *Encoder) more(s *stream, t record.Type) *record.Record {
	e.planned++
	if e.planned >= len(e.slots) {
		slots := make([]record.Record, 2*e.planned)
		copy(slots, e.slots[:len(e.staged)])
		e.discard()
		e.slots = slots
	}
	if e.planned > recordsMax {
		e.refuse("with its texts, data, fields and fees the transaction has over %d records: split it", recordsMax)
	}
	return e.stage(s, t)
}

func (e *Encoder) stageNotes(s *stream, notes ...record.Note) {
	for _, note := range notes {
		n := e.more(s, record.TypeOrderNamed).Note()
		note.Header = n.Header
		*n = note
	}
}

// stageUnit stages a PriceUnit, unless the transaction has one for the stream.
func (e *Encoder) stageUnit(s *stream, unit Decimal) {
	if s.unitIn != e.turn {
		b := e.more(s, record.TypePriceUnit).PriceUnit()
		b.Size, b.Decimals, s.unitIn = uint32(unit.Units), unit.Scale, e.turn
	}
}

// stageText adds a textual id to the event that is being staged.
func (e *Encoder) stageText(topic record.Topic, field, text string) {
	if text != "" && e.checkText(field, text, TextBytesMax) {
		e.packer.Add(topic, text)
	}
}

// stageTagged is stageText for a topic that only tagged texts have.
func (e *Encoder) stageTagged(topic record.Topic, field, text string) {
	if text != "" && e.checkText(field, text, TextBytesMax) {
		e.packer.AddTagged(topic, text)
	}
}

// stagePacked adds an event's fields. It must follow the event's last stageText, stageTagged and stageData.
func (e *Encoder) stagePacked(event int, fields record.OwnFields) {
	e.stagePackedIn(e.staged[event], event, fields)
}

func (e *Encoder) stagePackedIn(s *stream, event int, fields record.OwnFields) {
	if fields != "" {
		e.stageFields(fields)
	}
	for e.packer.HasPiece() {
		distance := len(e.staged) - event
		e.packer.TakeNext(e.more(s, e.packer.NextType(e.slots[event].Type, distance)), distance)
	}
}

func (e *Encoder) stageFields(fields record.OwnFields) {
	if err := fields.Check(); err != nil {
		e.refuse("Fields: %w", err)
		return
	}
	e.packer.AddTagged(record.TopicFields, string(fields))
}

func (e *Encoder) checkText(field, text string, bytesMax int) bool {
	if len(text) > bytesMax || !isPrintable(text) {
		e.refuse("%s %.40q: use at most %d bytes of UTF-8, without control characters", field, strings.Clone(text), bytesMax)
	}
	return e.fault == nil
}

func isPrintable(text string) bool {
	for i := range len(text) {
		if isPrintableASCII := ' ' <= text[i] && text[i] <= '~'; !isPrintableASCII {
			return utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl)
		}
	}
	return true
}

func (e *Encoder) stageData(data string) {
	switch {
	case data == "":
	case len(data) > DataBytesMax:
		e.refuse("Data has %d bytes: use at most %d", len(data), DataBytesMax)
	default:
		e.packer.Add(record.TopicData, data)
	}
}

func (e *Encoder) stagePieces(event int, topic record.Topic, text string) {
	for text != "" {
		n := e.more(e.staged[event], record.TypeOrderNamed).Note()
		n.Topic, n.Before = topic, uint32(len(e.staged)-1-event)
		text = text[n.SetPiece(text):]
	}
}

// stageTexts directly follows the record of an event that has no more details than these.
func (e *Encoder) stageTexts(accountText, data string, fields record.OwnFields) {
	event := len(e.staged) - 1
	e.stageText(record.TopicAccountText, "AccountText", accountText)
	e.stageData(data)
	e.stagePacked(event, fields)
}

// Transfer stages a deposit or a withdrawal.
func (e Stager[D]) Transfer(t *Transfer[D], kind record.AssetKind) {
	if t == nil {
		return
	}
	event := len(e.staged)
	b := e.stageAssetEntry(kind, e.idOf(catalog.AccountID, t.Account, t.AccountText))
	b.Reference = e.idOf(catalog.ReferenceID, t.Reference, t.ReferenceText)
	e.requireID(b.Account)
	e.limitIDs(b.Reference)
	amount := e.assetAmount("Amount", Decimal(t.Amount))
	if b.Amount, b.AmountHigh, b.Decimals = amount.low, amount.high, amount.decimals; !amount.isPositive() {
		e.refuse("Amount %s: use a positive number", Decimal(t.Amount))
	}
	e.finishAssetEntry(event, t.Asset, t.AccountText, t.Data)
	e.stageText(record.TopicReferenceText, "ReferenceText", t.ReferenceText)
	e.stagePacked(event, t.Fields)
}

// Balance stages what an account has of an asset.
func (e Stager[D]) Balance(u *Balance[D]) {
	if u == nil {
		return
	}
	event := len(e.staged)
	b := e.stageAssetEntry(record.AssetBalance, e.idOf(catalog.AccountID, u.Account, u.AccountText))
	e.requireID(b.Account)
	total, locked := e.assetAmount("Total", Decimal(u.Total)), e.assetAmount("Locked", Decimal(u.Locked))
	b.Amount, b.AmountHigh, b.Decimals = total.low, total.high, total.decimals
	b.Locked, b.LockedHigh, b.LockedDecimals = locked.low, locked.high, locked.decimals
	e.finishAssetEntry(event, u.Asset, u.AccountText, u.Data)
	e.stagePacked(event, u.Fields)
}

func (e *Encoder) stageAssetEntry(kind record.AssetKind, account uint64) *record.AssetEntry {
	b := e.stage(e.accounts, record.TypeAssetEntry).AssetEntry()
	b.Kind, b.Account = kind, account
	e.inAccounts, e.hasAssets = true, true
	return b
}

func (e *Encoder) finishAssetEntry(event int, asset, accountText, data string) {
	if asset == "" {
		copy(e.slots[event].AssetEntry().Asset[:], e.money.currency[:])
		e.slots[event].AssetEntry().SetType()
	} else {
		e.nameAsset(event, record.TopicAsset, "Asset", asset)
	}
	e.stageText(record.TopicAccountText, "AccountText", accountText)
	e.stageData(data)
}

// nameAsset sets the asset of the AssetEntry that was staged last, which has its amounts. It may move the staged records.
func (e *Encoder) nameAsset(event int, topic record.Topic, field, name string) {
	symbol, isName := e.assetSymbol(field, name)
	b := e.slots[len(e.staged)-1].AssetEntry()
	b.Asset = symbol
	b.SetType()
	if !isName && e.fault == nil {
		e.stagePieces(event, topic, name)
	}
}

// assetSymbol is record.AssetSymbol, and checks the name.
func (e *Encoder) assetSymbol(field, name string) (symbol record.Symbol, isName bool) {
	if name == record.NoCurrency && e.money.is(name) && !e.repeats && !e.imports {
		e.refuse("%s %s stands for no asset in a cluster without a currency: leave it out, or choose another name", field, record.NoCurrency)
	}
	symbol, isName = record.AssetSymbol(name)
	if isName {
		return symbol, true
	}
	if err := record.CheckPublishedName(name); err != nil {
		e.refuse("%s %w", field, err)
	}
	return symbol, false
}

// assetUnits is an amount as a record.AssetEntry has it.
type assetUnits struct {
	low, high int64
	decimals  uint8
}

func (a assetUnits) isPositive() bool { return a.high > 0 || a.high == 0 && a.low > 0 }

// assetAmount keeps an amount's decimals, as far as they fit.
func (e *Encoder) assetAmount(field string, amount Decimal) assetUnits {
	if !isStated(amount) {
		return assetUnits{decimals: record.UnstatedDecimals}
	}
	d := amount.Plain()
	if !d.IsWide() && d.Scale <= record.AssetDecimalsMax {
		return assetUnits{low: d.Units, decimals: d.Scale}
	}
	low, high, decimals, fits := d.Amount()
	if !fits {
		e.refuse("%s %s: use at most %d digits before the point and %d after", field, d, record.AssetWholeDigitsMax, record.AssetDecimalsMax)
	}
	return assetUnits{low, high, decimals}
}
