//go:build linux

package writer

import (
	"cmp"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
)

// Adjustment stages a change of an account's money.
func (e Stager[D]) Adjustment(a *Adjustment[D]) {
	if a == nil {
		return
	}
	if a.Reason == "" {
		e.refuse(`Reason is missing: give one such as "funding", "rebate" or "liquidation"`)
	}
	if a.Instrument != "" && cmp.Or(e.streams[a.Instrument], e.recalled[a.Instrument]) == nil && !e.isDelisted(a.Instrument) {
		e.refuseUnlisted(a.Instrument)
	}
	event := len(e.staged)
	b := e.stageAssetEntry(record.AssetAdjustment, e.idOf(catalog.AccountID, a.Account, a.AccountText))
	b.Reference = e.idOf(catalog.ReferenceID, a.Reference, a.ReferenceText)
	e.requireID(b.Account)
	e.limitIDs(b.Reference)
	amount := e.assetAmount("Amount", Decimal(a.Amount))
	b.Amount, b.AmountHigh, b.Decimals = amount.low, amount.high, amount.decimals
	e.finishAssetEntry(event, a.Asset, a.AccountText, a.Data)
	e.stageText(record.TopicReferenceText, "ReferenceText", a.ReferenceText)
	e.stageText(record.TopicCause, "Reason", a.Reason)
	e.stageText(record.TopicInstrument, "Instrument", a.Instrument)
	e.stagePacked(event, a.Fields)
}

// Settlement stages a daily or a final settlement.
func (e Stager[D]) Settlement(s *Settlement[D]) {
	if s == nil || !e.find(s.Instrument) {
		return
	}
	b := e.stage(e.current, record.TypeEngineSettlement).Settlement()
	b.Day, b.LowerLimit = s.Day, 1
	if s.Final {
		b.Final = 1
	}
	e.checkDate("Day", s.Day)
	b.FinalPrice, b.FinalDecimals = e.settlementPrice(Decimal(s.Price))
	e.stageTexts("", s.Data, s.Fields)
}

// TradingState stages a halt, or a change of the phase.
func (e Stager[D]) TradingState(s *TradingState) {
	if s == nil || !e.findOrList(s.Instrument) {
		return
	}
	b := e.stage(e.current, record.TypeTradingState).TradingState()
	b.Phase, b.PhaseEnds, b.LastDay = s.Phase, s.PhaseEnds, e.optionalDate("LastTradingDay", s.LastTradingDay)
	if s.Halted {
		b.Halted = 1
	}
	if s.Phase > record.Closed {
		e.refuse("Phase %s is unknown", s.Phase)
	}
	if s.PhaseEnds < 0 {
		e.refuse("PhaseEnds %d: use Unix nanoseconds, or 0 for no end", s.PhaseEnds)
	}
	if s.IsContinuous && s.Phase != record.Continuous {
		e.refuse("Phase %s is also said to be continuous", s.Phase)
	}
	e.packer.AddMarks(record.LacksPhase.If(s.Phase == record.Continuous && !s.IsContinuous))
	if s.Data != "" {
		e.packer.Tag() // a resent state must equal the stored one
	}
	e.stageTexts("", s.Data, s.Fields)
}

func (e *Encoder) optionalDate(field string, day uint32) uint32 {
	if day != 0 {
		e.checkDate(field, day)
	}
	return day
}

func (e *Encoder) checkDate(field string, day uint32) {
	if !isDate(day) {
		e.refuse("%s %d: use a date from 1971 to 2199 as yyyymmdd, such as 20261218", field, day)
	}
}

func isDate(yyyymmdd uint32) bool {
	year, month, day := int(yyyymmdd/10000), time.Month(yyyymmdd/100%100), int(yyyymmdd%100)
	date := time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
	return year >= 1971 && year < 2200 && date.Month() == month && date.Day() == day
}

// settlementPrice returns a price with the decimals of the first tick, or with more if it needs them. So equal prices have equal records.
func (e *Encoder) settlementPrice(price Decimal) (int64, uint8) {
	e.requirePrice(price)
	for decimals := max(e.current.first.Scale, 1); decimals <= decimalsMax; decimals++ {
		if units, exact := rescale(price, decimals); exact {
			return units, decimals
		}
	}
	e.refuse("Price %s: use at most %d decimals, and %d digits with those of the tick", price, decimalsMax, digitsMax)
	return 0, 0
}

// Delisting stages the end of an instrument.
func (e Stager[D]) Delisting(d *Delisting) {
	if d == nil || !e.find(d.Instrument) {
		return
	}
	s := e.current
	b := e.stage(s, record.TypeDelisting).Delisting()
	b.Delisted, b.Terms = 1, digestOf(s.name, s.base, s.quote, s.lot)
	b.UnitSize, b.UnitDecimals = uint32(s.unit.Units), s.unit.Scale
	b.TickSize, b.TickDecimals = uint32(s.first.Units), s.first.Scale
	s.delistedIn, e.current = e.turn, nil
	e.inAccounts = true // with a mark, the stream is never needed to count the engine's numbers
	e.stagePackedIn(e.accounts, len(e.staged)-1, d.Fields)
}

func (e *Encoder) refuseUnlisted(instrument string) {
	if cmp.Or(e.streams[instrument], e.recalled[instrument]) != nil || e.isDelisted(instrument) {
		e.refuse("instrument %q is delisted: list it again first", strings.Clone(instrument))
	} else {
		e.refuse("instrument %.80q is not listed: list it first, or begin with an event that has a quantity", strings.Clone(instrument))
	}
}
