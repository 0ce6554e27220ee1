//go:build linux

package writer

import (
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
)

// Trade stages a trade.
func (e Stager[D]) Trade(t *Trade[D]) { e.trade(t, record.TypeEngineTrade) }

// Bust stages the undoing of a trade.
func (e Stager[D]) Bust(t *Trade[D]) { e.trade(t, record.TypeEngineBust) }

func (e Stager[D]) trade(t *Trade[D], kind record.Type) {
	var n record.TradeNumbers
	if t == nil || !e.measureTrade(t, &n) {
		return
	}
	e.requirePrice(Decimal(t.Price))
	if e.isEarlier && n.Unit != 0 {
		e.stageEarlierUnit()
	}
	event := len(e.staged)
	b := e.stage(e.current, kind).EngineTrade()
	b.TakerSide, b.MakerOffset, b.TakerOffset = e.optionalSide(t.TakerSide), e.offset(t.MakerOffset), e.offset(t.TakerOffset)
	marks := e.sideMarks(t, kind)
	e.setTradeIDs(b, t)
	maker := sentFee{feeSide: &makersFee, asset: t.MakerFeeAsset}
	taker := sentFee{feeSide: &takersFee, asset: t.TakerFeeAsset}
	marks |= e.checkFee(&maker, Decimal(t.MakerFee), &n.MakerFee)
	marks |= e.checkFee(&taker, Decimal(t.TakerFee), &n.TakerFee)
	needsRecords := maker.needsRecord || taker.needsRecord || e.isEarlier
	if needsRecords {
		n.MakerFee, n.TakerFee = record.TradeFee{MinorUnits: n.MakerFee.MinorUnits}, record.TradeFee{MinorUnits: n.TakerFee.MinorUnits}
	}
	hasAll := b.SetNumbers(&n)
	if e.isEarlier {
		e.slots[event] = e.slots[event].InEarlierForm()
	}
	if needsRecords || !hasAll {
		e.stageFee(event, &maker)
		e.stageFee(event, &taker)
	}
	if marks != 0 || t.hasTexts() {
		e.stageTradeTexts(event, t, marks)
	}
}

// measureTrade finds a trade's instrument, and sets its price and size. It returns false if there is no such instrument.
func (e Stager[D]) measureTrade(t *Trade[D], n *record.TradeNumbers) bool {
	price, quantity := Decimal(t.Price), Decimal(t.Quantity)
	switch {
	case !isStated(quantity) && t.Volume == 0:
		e.refuse("Volume 0: use 1 or more lots, or give a quantity")
		return false
	case !e.findFor(t.Instrument, !isStated(quantity)):
		return false
	case !isStated(quantity):
		n.Price, n.Quantity, n.Unit = e.priceInUnits("Price", price), inLots(e.lots("Volume", t.Volume, 1)), uint32(e.current.unit.Units)
		return true
	case t.Volume != 0:
		e.refuseMixed()
	case quantity.Units == 0:
		e.refuse("Quantity 0: use a positive number")
	}
	n.Price, n.Quantity, n.Lot = e.number("Price", price), e.quantity("Quantity", quantity), e.current.statedLot()
	return true
}

// sideMarks checks what a trade or a bust says in place of its taker's side; see record.TradeExecuted.HasNoTaker.
func (e Stager[D]) sideMarks(t *Trade[D], kind record.Type) record.Marks {
	saysOther := t.NoTaker || t.TakerSideUnknown
	if t.TakerSide != 0 && !saysOther {
		return 0
	}
	namesMaker, namesTaker := t.MakerAccount != 0 || t.MakerAccountText != "", t.TakerAccount != 0 || t.TakerAccountText != ""
	namesBoth := namesMaker && namesTaker
	switch {
	case t.TakerSide != 0, t.NoTaker && t.TakerSideUnknown:
		e.refuse("it has more than one of TakerSide, NoTaker and TakerSideUnknown: give one")
	case t.NoTaker:
		return record.NoTaker.If(!namesBoth)
	case t.TakerSideUnknown, namesBoth && kind == record.TypeEngineBust:
		return record.UnknownSide
	case namesBoth && !e.repeats:
		e.refuse("TakerSide is missing, so nobody can tell which of its two accounts has bought: give it, or set NoTaker or TakerSideUnknown")
	}
	return 0
}

func (e Stager[D]) setTradeIDs(b *record.EngineTrade, t *Trade[D]) {
	b.TradeID, b.MakerOrderID, b.TakerOrderID, b.MakerAccount, b.TakerAccount = t.ID, t.MakerOrderID, t.TakerOrderID, t.MakerAccount, t.TakerAccount
	if t.hasTexts() {
		b.TradeID = e.idOf(catalog.TradeID, t.ID, t.IDText)
		b.MakerOrderID, b.TakerOrderID = e.idOf(catalog.OrderID, t.MakerOrderID, t.MakerOrderText), e.idOf(catalog.OrderID, t.TakerOrderID, t.TakerOrderText)
		b.MakerAccount, b.TakerAccount = e.idOf(catalog.AccountID, t.MakerAccount, t.MakerAccountText), e.idOf(catalog.AccountID, t.TakerAccount, t.TakerAccountText)
	}
	if !e.imports {
		e.requireID(b.TradeID)
	}
	e.limitIDs(b.TradeID | b.MakerOrderID | b.TakerOrderID | b.MakerAccount | b.TakerAccount)
}

func (t *Trade[D]) hasTexts() bool {
	return len(t.IDText)|len(t.MakerOrderText)|len(t.TakerOrderText)|len(t.MakerAccountText)|len(t.TakerAccountText)|len(t.Data)|len(t.Fields) != 0
}

func (e Stager[D]) stageTradeTexts(event int, t *Trade[D], marks record.Marks) {
	e.packer.AddMarks(marks)
	e.stageText(record.TopicTradeText, "IDText", t.IDText)
	e.stageText(record.TopicMakerOrderText, "MakerOrderText", t.MakerOrderText)
	e.stageText(record.TopicTakerOrderText, "TakerOrderText", t.TakerOrderText)
	e.stageText(record.TopicMakerAccountText, "MakerAccountText", t.MakerAccountText)
	e.stageText(record.TopicTakerAccountText, "TakerAccountText", t.TakerAccountText)
	e.stageData(t.Data)
	e.stagePacked(event, t.Fields)
}

// feeSide has what differs between the maker's fee and the taker's.
type feeSide struct {
	field, assetField string
	kind              record.AssetKind
	topic             record.Topic // of its asset's name
	zero, lacks       record.Marks
}

var (
	makersFee = feeSide{"MakerFee", "MakerFeeAsset", record.AssetMakerFee, record.TopicAsset, record.ZeroMakerFee, record.LacksMakerFee}
	takersFee = feeSide{"TakerFee", "TakerFeeAsset", record.AssetTakerFee, record.TopicTakerAsset, record.ZeroTakerFee, record.LacksTakerFee}
)

// sentFee is one side's fee. The fields after asset are zero if that is empty.
type sentFee struct {
	*feeSide
	asset       string
	amount      assetUnits
	needsRecord bool // it has over 64 bits, or its asset's name is no symbol
}

// checkFee completes a fee, and sets what a trade's record can have of it.
func (e *Encoder) checkFee(f *sentFee, amount Decimal, inTrade *record.TradeFee) record.Marks {
	if f.asset == "" {
		inTrade.MinorUnits = e.fee(f.field, amount)
		return f.zero.If(isStatedZero(amount))
	}
	f.amount = e.assetAmount(f.field, amount)
	symbol, isName := e.assetSymbol(f.assetField, f.asset)
	f.needsRecord = !isName || f.amount.high != 0
	inTrade.Asset, inTrade.Units, inTrade.Decimals = symbol, f.amount.low, f.amount.decimals
	if f.amount.decimals == record.UnstatedDecimals {
		return f.lacks
	}
	if !e.money.is(f.asset) {
		return 0
	}
	if units, isExact := rescale(amount, e.money.decimals); isExact {
		inTrade.MinorUnits = units
	}
	return f.zero.If(f.amount.low == 0 && f.amount.high == 0)
}

// fee is amount for a fee, which may be finer if it names its asset.
func (e *Encoder) fee(field string, fee Decimal) int64 {
	if e.minor(fee) {
		return fee.Units
	}
	units, exact := rescale(fee, e.money.decimals)
	if !exact {
		e.refuse("%s %s: use a multiple of %s, of at most %d digits, or keep it exact by naming its asset in %[1]sAsset", field, fee, e.money, digitsMax)
	}
	return units
}

// stageFee gives a fee a record of its own, if it names its asset.
func (e *Encoder) stageFee(event int, f *sentFee) {
	if f.asset == "" {
		return
	}
	b := e.more(e.current, record.TypeAssetEntry).AssetEntry()
	describeFee(b, e.slots[event].TradeExecuted(), f.kind, len(e.staged)-1-event)
	b.Amount, b.AmountHigh, b.Decimals = f.amount.low, f.amount.high, f.amount.decimals
	e.nameAsset(event, f.topic, f.assetField, f.asset)
}

// describeFee says whose fee an entry is, which lies so many records after its trade.
func describeFee(b *record.AssetEntry, trade *record.TradeExecuted, kind record.AssetKind, distance int) {
	b.Kind, b.Account, b.Reference, b.Back = kind, trade.MakerAccount, trade.TradeID, uint32(distance)
	if kind == record.AssetTakerFee {
		b.Account = trade.TakerAccount
	}
}
