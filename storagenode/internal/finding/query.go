// Package finding says which records a storagepb.FindQuery wants, and collects them with their details. The searches of a
// shard's streams and of the journal's newest records share it.
package finding

import (
	"math"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Sought says which events are wanted.
type Sought = storagepb.Sought

// The values of Sought.
const (
	Fills      = storagepb.Sought_SOUGHT_FILLS
	Trades     = storagepb.Sought_SOUGHT_TRADES
	Order      = storagepb.Sought_SOUGHT_ORDER
	Rejections = storagepb.Sought_SOUGHT_REJECTIONS
)

// limitMax keeps an answer below 32 MiB, even if each event and its bust have all the fields that they may.
const limitMax = 1024

// AccountStream is record.AccountStream as a symbol.
var AccountStream = record.MustSymbol(record.AccountStream)

// Query is a checked storagepb.FindQuery.
type Query struct {
	Sought        Sought
	ID, OrderID   uint64
	Instrument    record.Symbol // zero for all
	After, Before uint64        // global sequence numbers, exclusive
	Limit         int
	IsExchange    bool
}

// QueryOf fails with CODE_INVALID.
func QueryOf(in *storagepb.FindQuery) (*Query, error) {
	q := &Query{
		Sought: in.GetSought(), ID: in.GetId(), OrderID: in.GetOrderId(), After: in.GetAfter(), Before: in.GetBefore(),
		Limit: int(in.GetLimit()), IsExchange: in.GetIsExchange(),
	}
	switch {
	case q.Sought < Fills || q.Sought > Rejections:
		return nil, rpcerr.New(storagepb.Code_CODE_INVALID, "sought: %d is unknown to this member", q.Sought)
	case q.ID == 0:
		return nil, rpcerr.New(storagepb.Code_CODE_INVALID, "id: give one above 0")
	case q.Limit < 1 || q.Limit > limitMax:
		return nil, rpcerr.New(storagepb.Code_CODE_INVALID, "limit: use 1 to %d", limitMax)
	}
	if q.Before == 0 {
		q.Before = math.MaxUint64
	}
	if in.Instrument == "" {
		return q, nil
	}
	var err error
	if q.Instrument, err = record.MakeSymbol(in.Instrument); err != nil {
		return nil, rpcerr.New(storagepb.Code_CODE_INVALID, "instrument: %v", err)
	}
	return q, nil
}

// IndexID returns the id under which sorted tables have the sought records, among others.
func IndexID(sought Sought, id uint64) record.ID {
	switch sought {
	case Trades:
		return record.ID{Kind: record.TradeID, Value: id}
	case Order:
		return record.ID{Kind: record.OrderID, Value: id}
	}
	return record.ID{Kind: record.AccountID, Value: id}
}

// IDs returns the ids by which a record is found; 0 for none.
func IDs(sought Sought, r *record.Record) (one, other uint64) {
	t := r.TradeExecuted()
	switch sought {
	case Fills:
		if IsTrade(r) {
			return t.MakerAccount, t.TakerAccount
		}
	case Trades:
		if r.Type.IsTradeOrBust() {
			return t.TradeID, 0
		}
	case Order:
		if r.Type.IsTradeOrBust() {
			return t.MakerOrderID, t.TakerOrderID
		}
		if id := r.OrderInsert().OrderID; r.Type != record.TypeOrderNamed && r.HasID(record.ID{Kind: record.OrderID, Value: id}) {
			return id, 0
		}
	case Rejections:
		if r.IsNote() && r.Note().Topic == record.TopicRejection {
			return r.Note().Account, 0
		}
	}
	return 0, 0
}

// SearchesAccounts reports whether the accounts' stream may have sought records.
func (q *Query) SearchesAccounts() bool { return q.Sought == Order || q.Sought == Rejections }

// Wants reports whether r is the record of a sought event, or a part of a rejection that may be one.
func (q *Query) Wants(r *record.Record) bool {
	if one, other := IDs(q.Sought, r); one != q.ID && other != q.ID {
		return false
	}
	if q.Sought == Order && IsBust(r) && r.TradeExecuted().TradeID == 0 { // see BustKey
		return false
	}
	isInStreams := q.Instrument == record.Symbol{} || r.Instrument == q.Instrument || r.Instrument == AccountStream
	return isInStreams && q.After < r.GlobalSeq && r.GlobalSeq < q.Before
}

// IsTrade reports whether r is a trade, in ticks or as sent.
func IsTrade(r *record.Record) bool {
	return r.Type == record.TypeTradeExecuted || r.Type == record.TypeDecimalTrade
}

// IsBust is IsTrade for busts.
func IsBust(r *record.Record) bool {
	return r.Type == record.TypeTradeBusted || r.Type == record.TypeDecimalBust
}

// BustKey returns what a bust says of its trade: the id. The bust of an import has none, and states the trade's global
// sequence number in place of the maker's order.
func BustKey(bust *record.Record) uint64 {
	b := bust.TradeExecuted()
	if b.TradeID == 0 {
		return b.MakerOrderID
	}
	return b.TradeID
}

// Landmarks has the global sequence number of the last record of some rare kinds; 0 for none.
type Landmarks struct{ Bust, Cut, Terms, Opening uint64 }

// Note takes a record, in any order.
func (l *Landmarks) Note(r *record.Record) {
	switch r.Type {
	case record.TypeTradeBusted, record.TypeDecimalBust:
		l.Bust = max(l.Bust, r.GlobalSeq)
	case record.TypeHistoryCut:
		l.Cut = max(l.Cut, r.GlobalSeq)
	case record.TypeOrderNamed:
		if r.IsNote() && r.Note().Topic == record.TopicTerms {
			l.Terms = max(l.Terms, r.GlobalSeq)
		}
		if r.IsNote() && r.Note().Topic == record.TopicOwner { // it may be a new catalog.Label
			l.Opening = max(l.Opening, r.GlobalSeq)
		}
	case record.TypeAccountOpened:
		if r.AccountOpened().Account != 0 {
			l.Opening = max(l.Opening, r.GlobalSeq)
		}
	}
}
