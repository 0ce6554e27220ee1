package feature

import "github.com/countinghouse/countinghouse/record"

// typeLevels has the level that each record type needs. A released level never gets another type.
var typeLevels = [256]Level{
	record.TypeOrderInsert:      Direct,
	record.TypeOrderCancel:      Direct,
	record.TypeOrderAmend:       Direct,
	record.TypeTradeExecuted:    Direct,
	record.TypeAccountUpdate:    Direct,
	record.TypeAccountOpened:    Direct,
	record.TypeDeposit:          Direct,
	record.TypeWithdraw:         Direct,
	record.TypeInstrumentListed: Direct,
	record.TypeTradingState:     Direct,
	record.TypeSettlement:       Direct,
	record.TypeHistoryCut:       Direct,
	record.TypeOrderTriggered:   Direct,
	record.TypeParticipantState: Direct,
	record.TypeOrderNamed:       Direct,
	record.TypeJournal:          Journal,
	record.TypeTradeBusted:      Named,
	record.TypeBustBasis:        Named,
	record.TypeCashAdjusted:     Named,
	record.TypePriceUnit:        Named,
	record.TypeAssetEntry:       Named,
	record.TypeWideAssetEntry:   Wide,
	record.TypeAssetAdjusted:    Lifecycle,
	record.TypeEngineSettlement: Lifecycle,
	record.TypeDelisting:        Lifecycle,
	record.TypePackedTexts:      Packed,
	record.TypeDecimalTrade:     AsSent,
	record.TypeDecimalBust:      AsSent,
	record.TypeDecimalOrder:     AsSent,
	record.TypeDecimalTrigger:   AsSent,
	record.TypeDecimalAmend:     AsSent,
	record.TypeDecimalCancel:    AsSent,
	record.TypeRejection:        AsSent,
	record.TypeOtherEvent:       AsSent,
	record.TypeTaggedTexts:      AsSent,
	record.TypeEngineTrade:      OneForm,
	record.TypeEngineBust:       OneForm,
	record.TypeEngineOrder:      OneForm,
	record.TypeEngineTrigger:    OneForm,
	record.TypeEngineAmend:      OneForm,
	record.TypeEngineCancel:     OneForm,
	record.TypeTradeUUIDs:       OneForm,
}

// Of returns the level that a record needs, or 0 for an unknown type. Readers skip topics that they do not know, so all notes need
// the same level.
func Of(r *record.Record) Level {
	if r.IsNote() {
		return Named
	}
	return typeLevels[r.Type]
}

// OfEarlierForm is Of for the record that v0.8 would have stored in r's place.
func OfEarlierForm(r *record.Record) Level {
	switch {
	case r.Type == record.TypeTradeUUIDs:
		return Packed
	case r.Type.HasEarlierForm():
		return typeLevels[r.EarlierType()]
	}
	return Of(r)
}
