//go:build linux

package writer

import (
	"bytes"
	"cmp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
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

// idOf returns the number of an id, of which the engine gives the number, the text or both.
func idOf(number uint64, text string) uint64 {
	if number != 0 || text == "" {
		return number
	}
	return record.TextID(text)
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
	for e.packer.IsTagged() {
		piece := e.more(s, record.TypeTaggedTexts).TaggedTexts()
		e.packer.TakeTagged(piece, len(e.staged)-1-event)
	}
	for e.packer.HasPiece() {
		piece := e.more(s, record.TypePackedTexts).PackedTexts()
		e.packer.Take(piece, len(e.staged)-1-event)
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

// noteStatedZero tells an optional price of 0 from one that was left out, because a record in ticks has 0 for both. It must follow
// the event's texts.
func (e *Encoder) noteStatedZero(event int, price Decimal) {
	isStatedZero := isStated(price) && price.Units == 0
	if !isStatedZero {
		return
	}
	n := e.more(e.staged[event], record.TypeOrderNamed).Note()
	n.Topic, n.Before = record.TopicStatedZero, uint32(len(e.staged)-1-event)
}

// orderIDs are the ids that an order, an amend and a cancel have in common.
type orderIDs struct {
	order, client, account uint64
}

// stageOrderName completes the ids from their texts, and stages the text of the client's id.
func (e *Encoder) stageOrderName(ids orderIDs, orderText, clientText, accountText string) orderIDs {
	ids.order, ids.account = idOf(ids.order, orderText), idOf(ids.account, accountText)
	if clientText == "" || !e.checkText("ClientOrderText", clientText, record.OrderNameMax) {
		e.checkIDs(ids.order, ids.client|ids.account)
		return ids
	}
	number, _ := clientid.Of(clientText)
	if ids.client = cmp.Or(ids.client, number); ids.client != number { // the number of a text may be above 2^63-1
		e.checkIDs(ids.order, ids.client)
	}
	e.checkIDs(ids.order, ids.account)
	b := e.more(e.current, record.TypeOrderNamed).OrderNamed()
	b.OrderID, b.ClientOrderID, b.Account = ids.order, ids.client, ids.account
	b.SetText(clientText)
	return ids
}

// stageTexts directly follows the record of an event that has no more details than these.
func (e *Encoder) stageTexts(field, orderText, accountText, data string, fields record.OwnFields) {
	event := len(e.staged) - 1
	e.stageText(record.TopicOrderText, field, orderText)
	e.stageText(record.TopicAccountText, "AccountText", accountText)
	e.stageData(data)
	e.stagePacked(event, fields)
}

func (t *Trade[D]) hasDetails() bool {
	return len(t.IDText)|len(t.MakerOrderText)|len(t.TakerOrderText)|len(t.MakerAccountText)|len(t.TakerAccountText)|
		len(t.MakerFeeAsset)|len(t.TakerFeeAsset)|len(t.WideMakerFee)|len(t.WideTakerFee)|len(t.Data)|len(t.Fields) != 0
}

// stageDetails completes the trade that was staged last.
func (e Stager[D]) stageDetails(t *Trade[D]) {
	event := len(e.staged) - 1
	b := e.slots[event].TradeExecuted()
	b.TradeID, b.MakerOrderID, b.TakerOrderID = idOf(t.ID, t.IDText), idOf(t.MakerOrderID, t.MakerOrderText), idOf(t.TakerOrderID, t.TakerOrderText)
	b.MakerAccount, b.TakerAccount = idOf(t.MakerAccount, t.MakerAccountText), idOf(t.TakerAccount, t.TakerAccountText)
	e.checkIDs(e.requiredTradeID(b.TradeID), b.MakerOrderID|b.TakerOrderID|b.MakerAccount|b.TakerAccount)
	e.stageFee(event, record.AssetMakerFee, t.MakerFeeAsset, Decimal(t.MakerFee), t.WideMakerFee)
	e.stageFee(event, record.AssetTakerFee, t.TakerFeeAsset, Decimal(t.TakerFee), t.WideTakerFee)
	e.stageText(record.TopicTradeText, "IDText", t.IDText)
	e.stageText(record.TopicMakerOrderText, "MakerOrderText", t.MakerOrderText)
	e.stageText(record.TopicTakerOrderText, "TakerOrderText", t.TakerOrderText)
	e.stageText(record.TopicMakerAccountText, "MakerAccountText", t.MakerAccountText)
	e.stageText(record.TopicTakerAccountText, "TakerAccountText", t.TakerAccountText)
	e.stageData(t.Data)
	e.stagePacked(event, t.Fields)
}

// stageFee puts a fee into its trade if it is in minor units of the currency. If it names its asset, it gets a record too.
func (e *Encoder) stageFee(event int, kind record.AssetKind, asset string, fee Decimal, wide string) {
	trade := e.slots[event].TradeExecuted()
	field, assetField, topic, account, inCurrency := "MakerFee", "MakerFeeAsset", record.TopicAsset, trade.MakerAccount, &trade.MakerFee
	if kind == record.AssetTakerFee {
		field, assetField, topic, account, inCurrency = "TakerFee", "TakerFeeAsset", record.TopicTakerAsset, trade.TakerAccount, &trade.TakerFee
	}
	if asset == "" && wide == "" {
		*inCurrency = e.fee(field, fee)
		return
	}
	amount := e.assetAmount(field, fee, wide)
	if fee = (Decimal{Units: amount.low, Scale: amount.decimals}); asset == "" {
		if *inCurrency = e.fee(field, fee); amount.high != 0 {
			e.refuse("%s %s: a fee of over %d digits must name its asset", field, strings.Clone(wide), digitsMax)
		}
		return
	}
	if units, exact := rescale(fee, e.money.decimals); exact && amount.high == 0 && asset == string(bytes.TrimRight(e.money.currency[:], "\x00")) {
		*inCurrency = units
	}
	id := trade.TradeID
	b := e.more(e.current, record.TypeAssetEntry).AssetEntry()
	b.Kind, b.Account, b.Reference, b.Back = kind, account, id, uint32(len(e.staged)-1-event)
	b.Amount, b.AmountHigh, b.Decimals = amount.low, amount.high, amount.decimals
	e.nameAsset(event, topic, assetField, asset)
}

// Transfer stages a deposit or a withdrawal.
func (e Stager[D]) Transfer(t *Transfer[D], kind record.AssetKind) {
	if t == nil {
		return
	}
	event := len(e.staged)
	b := e.stageAssetEntry(kind, idOf(t.Account, t.AccountText))
	b.Reference = idOf(t.Reference, t.ReferenceText)
	e.checkIDs(b.Account, b.Reference)
	amount := e.assetAmount("Amount", Decimal(t.Amount), t.WideAmount)
	if b.Amount, b.AmountHigh, b.Decimals = amount.low, amount.high, amount.decimals; !amount.isPositive() {
		e.refuse("Amount %s: use a positive number", cmp.Or(strings.Clone(t.WideAmount), Decimal(t.Amount).String()))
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
	b := e.stageAssetEntry(record.AssetBalance, idOf(u.Account, u.AccountText))
	e.checkIDs(b.Account, 0)
	total, locked := e.assetAmount("Total", Decimal(u.Total), u.WideTotal), e.assetAmount("Locked", Decimal(u.Locked), u.WideLocked)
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
	symbol, isName := record.AssetSymbol(name)
	b := e.slots[len(e.staged)-1].AssetEntry()
	b.Asset = symbol
	if b.SetType(); isName {
		return
	}
	if err := record.CheckPublishedName(name); err != nil {
		e.refuse("%s %w", field, err)
		return
	}
	e.stagePieces(event, topic, name)
}

// assetAmount keeps an amount's decimals, as far as they fit.
func (e *Encoder) assetAmount(field string, amount Decimal, wide string) assetUnits {
	d := amount.Plain()
	if wide == "" && d.Scale <= record.AssetDecimalsMax {
		return assetUnits{low: d.Units, decimals: d.Scale}
	}
	if wide != "" && d.Units != 0 {
		e.refuse("%s and Wide%[1]s are both set: use one", field)
	}
	if wide == "" {
		wide = d.String()
	}
	units, err := parseWide(wide)
	if err != nil {
		e.refuse("%s %w", field, err)
	}
	return units
}
