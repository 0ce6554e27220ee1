package finding

import (
	"encoding/binary"

	"github.com/countinghouse/countinghouse/record"
)

// Kind says what a key names. A shard's index keeps the kinds apart, so a rare key never shares its entries with a busy one.
type Kind uint8

// The kinds. They are part of the index's format: a change to them, or to AppendKeys, needs a new index.Version.
const (
	TradeByID    Kind = iota // trades and busts
	OrderByID                // all records with the id
	Market                   // trades, by StreamKey
	Bust                     // by BustKey
	Cut                      // by StreamKey
	Catalog                  // by TermsKey and OpeningKey
	NamedOrder               // by a hash of account and client order id
	AccountStops             // these are in AccountOrders too

	// Each record with an account is in one of these, by that account.
	AccountFills
	AccountOrders
	AccountTransfers
	AccountTotals // busts and AccountUpdates
	AccountRejections
	AccountRest

	Kinds = iota
)

// The values of the kind Catalog.
const (
	TermsKey uint64 = iota + 1
	OpeningKey
)

// Key leads to records.
type Key struct {
	Kind  Kind
	Value uint64
}

// KeysMax is the most keys that a record has.
const KeysMax = 6

// StreamKey returns a hash of a stream's name.
func StreamKey(sym record.Symbol) uint64 {
	return pairKey(binary.LittleEndian.Uint64(sym[8:]), binary.LittleEndian.Uint64(sym[:]))
}

// pairKey differs for any two pairs that share a member.
func pairKey(a, b uint64) uint64 { return a*0x9e3779b97f4a7c15 + b }

// AppendKeys appends the keys of a record, each once.
func AppendKeys(keys []Key, r *record.Record) []Key {
	switch o := r.OrderInsert(); r.Type { // all events of an order have their ids at the same offsets
	case record.TypeTradeExecuted, record.TypeDecimalTrade, record.TypeEngineTrade:
		return appendTrade(append(keys, Key{Market, StreamKey(r.Instrument)}), AccountFills, r.TradeExecuted())
	case record.TypeTradeBusted, record.TypeDecimalBust, record.TypeEngineBust:
		return appendTrade(appendID(keys, Bust, BustKey(r)), AccountTotals, r.TradeExecuted())
	case record.TypeOrderInsert, record.TypeDecimalOrder, record.TypeEngineOrder:
		if hasTrigger(r) {
			keys = appendID(keys, AccountStops, o.Account)
		}
		return appendOrder(appendName(keys, o), AccountOrders, o)
	case record.TypeOrderTriggered, record.TypeOrderAmend, record.TypeOrderCancel, record.TypeDecimalTrigger, record.TypeDecimalAmend, record.TypeDecimalCancel,
		record.TypeEngineTrigger, record.TypeEngineAmend, record.TypeEngineCancel:
		return appendOrder(appendName(keys, o), AccountRest, o)
	case record.TypeRejection, record.TypeOtherEvent:
		return appendOrder(keys, AccountRest, o)
	case record.TypeOrderNamed:
		if r.IsNote() {
			return appendNote(keys, r.Note())
		}
		return appendOrder(keys, AccountRest, o)
	case record.TypeHistoryCut:
		return append(keys, Key{Cut, StreamKey(r.Instrument)})
	}
	return appendAccount(keys, r)
}

func appendID(keys []Key, kind Kind, id uint64) []Key {
	if id == 0 {
		return keys
	}
	return append(keys, Key{kind, id})
}

func appendSides(keys []Key, kind Kind, maker, taker uint64) []Key {
	if maker != taker {
		keys = appendID(keys, kind, maker)
	}
	return appendID(keys, kind, taker)
}

func appendTrade(keys []Key, ofAccount Kind, t *record.TradeExecuted) []Key {
	keys = appendSides(appendID(keys, TradeByID, t.TradeID), OrderByID, t.MakerOrderID, t.TakerOrderID)
	return appendSides(keys, ofAccount, t.MakerAccount, t.TakerAccount)
}

func appendOrder(keys []Key, ofAccount Kind, o *record.OrderInsert) []Key {
	return appendID(appendID(keys, OrderByID, o.OrderID), ofAccount, o.Account)
}

func appendName(keys []Key, o *record.OrderInsert) []Key {
	if o.ClientOrderID == 0 {
		return keys
	}
	return append(keys, Key{NamedOrder, pairKey(o.Account, o.ClientOrderID)})
}

func appendNote(keys []Key, n *record.Note) []Key {
	switch n.Topic {
	case record.TopicRejection:
		return appendID(keys, AccountRejections, n.Account)
	case record.TopicTerms:
		keys = append(keys, Key{Catalog, TermsKey})
	case record.TopicOwner: // it may be a new catalog.Label
		keys = append(keys, Key{Catalog, OpeningKey})
	}
	return appendID(keys, AccountRest, n.Account)
}

func appendAccount(keys []Key, r *record.Record) []Key {
	switch account := r.AccountOpened().Account; r.Type { // it is at the same offset in all of them
	case record.TypeAccountOpened:
		if account != 0 {
			return append(keys, Key{Catalog, OpeningKey}, Key{AccountRest, account})
		}
	case record.TypeAccountUpdate:
		return appendID(keys, AccountTotals, account)
	case record.TypeDeposit, record.TypeWithdraw, record.TypeCashAdjusted:
		return appendID(keys, AccountTransfers, account)
	case record.TypeParticipantState:
		return appendID(keys, AccountRest, account)
	case record.TypeAssetEntry, record.TypeWideAssetEntry, record.TypeAssetAdjusted:
		if kind := r.AssetEntry().Kind; kind == record.AssetDeposit || kind == record.AssetWithdrawal || kind == record.AssetAdjustment {
			return appendID(keys, AccountTransfers, account)
		}
		return appendID(keys, AccountRest, account)
	}
	return keys
}

func hasTrigger(order *record.Record) bool {
	if order.Type.IsDecimalOrder() {
		return order.DecimalOrder().Trigger != 0
	}
	return order.OrderInsert().Trigger != 0
}

// KeysOf returns the keys of all records in a stream that have an id; see record.Record.HasID.
func KeysOf(stream record.Symbol, id record.ID) []Key {
	switch id.Kind {
	case record.OrderID:
		return []Key{{OrderByID, id.Value}}
	case record.TradeID:
		return []Key{{TradeByID, id.Value}}
	}
	keys := make([]Key, 0, Kinds-AccountFills+1)
	for kind := AccountFills; kind < Kinds; kind++ {
		keys = append(keys, Key{kind, id.Value})
	}
	if id.Value == record.CutAccount {
		keys = append(keys, Key{Cut, StreamKey(stream)})
	}
	return keys
}
