package sidecar

import (
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/writer"
)

// entry is a pointer to a writer.Account, TradingState, Delisting or Other, or to one of the types below.
type entry any

type (
	tradeEntry         = writer.Trade[writer.Decimal]
	orderEntry         = writer.Order[writer.Decimal]
	amendEntry         = writer.Amend[writer.Decimal]
	cancelEntry        = writer.Cancel[writer.Decimal]
	accountUpdateEntry = writer.AccountUpdate[writer.Decimal]
	depositEntry       = writer.Transfer[writer.Decimal]
	balanceEntry       = writer.Balance[writer.Decimal]
	adjustmentEntry    = writer.Adjustment[writer.Decimal]
	settlementEntry    = writer.Settlement[writer.Decimal]
	rejectionEntry     = writer.Rejection[writer.Decimal]

	triggerEntry    orderEntry
	bustEntry       tradeEntry
	withdrawalEntry depositEntry
)

type entryList []entry

// stage hands the entries of one transaction to the encoder.
func (list entryList) stage(encoder *writer.Encoder) error {
	e := writer.Stager[writer.Decimal]{Encoder: encoder}
	for i := range list {
		switch v := list[i].(type) {
		case *tradeEntry:
			e.Trade(v)
		case *bustEntry:
			e.Bust((*tradeEntry)(v))
		case *orderEntry:
			e.Order(v)
		case *triggerEntry:
			e.Trigger((*orderEntry)(v))
		case *rejectionEntry:
			e.Rejection(v)
		case *writer.TradingState:
			e.TradingState(v)
		case *writer.Other:
			e.Other(v)
		case *amendEntry:
			e.Amend(v)
		case *cancelEntry:
			e.Cancel(v)
		case *accountUpdateEntry:
			e.AccountUpdate(v)
		case *writer.Account:
			e.Account(v)
		case *depositEntry:
			e.Transfer(v, record.AssetDeposit)
		case *withdrawalEntry:
			e.Transfer((*depositEntry)(v), record.AssetWithdrawal)
		case *balanceEntry:
			e.Balance(v)
		case *adjustmentEntry:
			e.Adjustment(v)
		case *settlementEntry:
			e.Settlement(v)
		case *writer.Delisting:
			e.Delisting(v)
		}
		if !e.EndEntry() {
			return e.Refusal(i)
		}
	}
	return nil
}
