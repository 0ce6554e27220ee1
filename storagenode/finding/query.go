// Package finding says which records a storagepb.FindQuery wants, and collects them with their details. The searches of a
// shard's streams, of the journal's newest records and of the lake share it.
package finding

import (
	"cmp"
	"math"
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Sought says which events are wanted.
type Sought = storagepb.Sought

// The values of Sought.
const (
	Fills        = storagepb.Sought_SOUGHT_FILLS
	Trades       = storagepb.Sought_SOUGHT_TRADES
	Order        = storagepb.Sought_SOUGHT_ORDER
	Rejections   = storagepb.Sought_SOUGHT_REJECTIONS
	Orders       = storagepb.Sought_SOUGHT_ORDERS
	ClientOrder  = storagepb.Sought_SOUGHT_CLIENT_ORDER
	Transfers    = storagepb.Sought_SOUGHT_TRANSFERS
	MarketTrades = storagepb.Sought_SOUGHT_MARKET
	Stops        = storagepb.Sought_SOUGHT_STOPS
	Money        = storagepb.Sought_SOUGHT_MONEY
	Busts        = storagepb.Sought_SOUGHT_BUSTS
	Sequels      = storagepb.Sought_SOUGHT_SEQUELS
)

// soughts describes each Sought.
var soughts = [...]struct {
	kinds      []Kind
	id         record.IDKind // of the query's id; 0 if that is no record.ID
	inAccounts bool          // the accounts' stream may have such events
}{
	Fills:        {[]Kind{AccountFills}, record.AccountID, false},
	Trades:       {[]Kind{TradeByID}, record.TradeID, false},
	Order:        {[]Kind{OrderByID}, record.OrderID, true},
	Rejections:   {[]Kind{AccountRejections}, record.AccountID, true},
	Orders:       {[]Kind{AccountOrders}, record.AccountID, false},
	ClientOrder:  {[]Kind{NamedOrder}, record.AccountID, false},
	Transfers:    {[]Kind{AccountTransfers}, record.AccountID, true},
	MarketTrades: {[]Kind{Market}, 0, false},
	Stops:        {[]Kind{AccountStops}, record.AccountID, false},
	Money:        {[]Kind{AccountFills, AccountTotals, AccountTransfers}, record.AccountID, true},
	Busts:        {[]Kind{Bust}, 0, false},
	Sequels:      {[]Kind{AccountFills, AccountRest}, record.AccountID, false},
}

// LimitMax keeps an answer below 32 MiB, even if each event and its bust have all the fields that they may.
const LimitMax = 1024

// AccountStream is record.AccountStream as a symbol.
var AccountStream = record.MustSymbol(record.AccountStream)

// Query is a checked storagepb.FindQuery.
type Query struct {
	Sought                     Sought
	ID, OrderID, ClientOrderID uint64
	Instrument                 record.Symbol // zero for all
	After, Before              uint64        // global sequence numbers, exclusive
	Times                      Times
	Limit                      int
	IsExchange, OldestFirst    bool

	value uint64 // of the keys
}

// Times is a range of Unix nanoseconds that includes both ends.
type Times struct{ First, Last int64 }

// Always is the range of all times.
var Always = Times{math.MinInt64, math.MaxInt64}

// TimesOf returns the times that a query wants.
func TimesOf(in *storagepb.FindQuery) Times {
	t := Always
	if in.GetSince() != 0 {
		t.First = in.Since
	}
	if in.GetUntil() != 0 {
		t.Last = max(in.Until, math.MinInt64+1) - 1
	}
	return t
}

// Has reports whether a time is in the range.
func (t Times) Has(time int64) bool { return t.First <= time && time <= t.Last }

// Meets reports whether two ranges overlap.
func (t Times) Meets(other Times) bool { return max(t.First, other.First) <= min(t.Last, other.Last) }

// With returns the smallest range that includes both.
func (t Times) With(other Times) Times {
	return Times{min(t.First, other.First), max(t.Last, other.Last)}
}

// QueryOf fails with CODE_INVALID.
func QueryOf(in *storagepb.FindQuery) (*Query, error) {
	q := &Query{
		Sought: in.GetSought(), ID: in.GetId(), OrderID: in.GetOrderId(), ClientOrderID: in.GetClientOrderId(), After: in.GetAfter(),
		Before: cmp.Or(in.GetBefore(), math.MaxUint64), Times: TimesOf(in), Limit: int(in.GetLimit()), IsExchange: in.GetIsExchange(),
		OldestFirst: in.GetOldestFirst(), value: in.GetId(),
	}
	switch {
	case q.Sought < Fills || int(q.Sought) >= len(soughts):
		return nil, invalid("sought: %d is unknown to this member", q.Sought)
	case q.Sought == MarketTrades && in.Instrument == "":
		return nil, invalid("instrument: name the market")
	case q.Sought != MarketTrades && q.ID == 0:
		return nil, invalid("id: give one above 0")
	case q.Sought == ClientOrder && q.ClientOrderID == 0:
		return nil, invalid("client_order_id: give one above 0")
	case q.Sought == Rejections && q.OldestFirst:
		return nil, invalid("oldest_first: rejections are found only from the newest backwards")
	case q.Limit < 1 || q.Limit > LimitMax:
		return nil, invalid("limit: use 1 to %d", LimitMax)
	}
	if in.Instrument != "" {
		var err error
		if q.Instrument, err = record.MakeSymbol(in.Instrument); err != nil {
			return nil, invalid("instrument: %v", err)
		}
	}
	switch q.Sought {
	case MarketTrades:
		q.value = StreamKey(q.Instrument)
	case ClientOrder:
		q.value = pairKey(q.ID, q.ClientOrderID)
	}
	return q, nil
}

func invalid(format string, args ...any) error {
	return rpcerr.New(storagepb.Code_CODE_INVALID, format, args...)
}

// AppendKeys appends the keys that lead to all wanted records, among others.
func (q *Query) AppendKeys(keys []Key) []Key {
	for _, kind := range soughts[q.Sought].kinds {
		keys = append(keys, Key{kind, q.value})
	}
	if q.Sought == ClientOrder {
		keys = append(keys, Key{NamedOrder, pairKey(0, q.ClientOrderID)})
	}
	return keys
}

// RecordID returns an id that all wanted records have, if there is one.
func (q *Query) RecordID() (id record.ID, exists bool) {
	kind := soughts[q.Sought].id
	return record.ID{Kind: kind, Value: q.ID}, kind != 0
}

// Covers reports whether a stream may have wanted records.
func (q *Query) Covers(stream record.Symbol) bool {
	isOfAll := q.Instrument == record.Symbol{}
	switch {
	case stream != AccountStream:
		return isOfAll || stream == q.Instrument
	case isOfAll, q.Instrument == AccountStream:
		return soughts[q.Sought].inAccounts
	}
	return q.Sought == Order || q.Sought == Rejections // only a text names a rejection's instrument
}

// Wants reports whether r is the record of a sought event, or a part of a rejection that may be one.
func (q *Query) Wants(r *record.Record) bool {
	var keys [KeysMax]Key
	isSought := func(k Key) bool { return k.Value == q.value && slices.Contains(soughts[q.Sought].kinds, k.Kind) }
	switch {
	case r.GlobalSeq <= q.After, r.GlobalSeq >= q.Before, !q.Times.Has(r.Time):
		return false
	case !q.Covers(r.Instrument):
		return false
	case q.Sought == ClientOrder:
		return IsOrderEvent(r) && q.statesClientID(r)
	case !slices.ContainsFunc(AppendKeys(keys[:0], r), isSought):
		return false
	case q.Sought == Sequels:
		return IsTrade(r) || IsOrderEvent(r)
	case q.Sought == Order:
		isBustOfImport := IsBust(r) && r.TradeExecuted().TradeID == 0 // see BustKey
		return !isBustOfImport && r.Type != record.TypeOrderNamed
	}
	return true
}

// statesClientID takes an order's event. One that follows the insert need not name the account.
func (q *Query) statesClientID(r *record.Record) bool {
	o, isInsert := r.OrderInsert(), r.Type.PresentType() == record.TypeEngineOrder
	mayBeOwn := o.Account == 0 && !isInsert
	return o.ClientOrderID == q.ClientOrderID && (o.Account == q.ID || mayBeOwn)
}

// IsTrade reports whether r is a trade, in ticks or as sent.
func IsTrade(r *record.Record) bool {
	return r.Type == record.TypeTradeExecuted || r.Type == record.TypeDecimalTrade || r.Type == record.TypeEngineTrade
}

// IsOrderEvent reports whether r is an order's insert, trigger, amend or cancel, in ticks or as sent.
func IsOrderEvent(r *record.Record) bool {
	switch r.Type {
	case record.TypeOrderInsert, record.TypeOrderTriggered, record.TypeOrderAmend, record.TypeOrderCancel,
		record.TypeDecimalOrder, record.TypeDecimalTrigger, record.TypeDecimalAmend, record.TypeDecimalCancel,
		record.TypeEngineOrder, record.TypeEngineTrigger, record.TypeEngineAmend, record.TypeEngineCancel:
		return true
	}
	return false
}

// IsBust is IsTrade for busts.
func IsBust(r *record.Record) bool {
	return r.Type == record.TypeTradeBusted || r.Type == record.TypeDecimalBust || r.Type == record.TypeEngineBust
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
type Landmarks struct{ Bust, Terms, Opening uint64 }

// Note takes a record, in any order.
func (l *Landmarks) Note(r *record.Record) {
	if IsBust(r) {
		l.Bust = max(l.Bust, r.GlobalSeq)
	}
	if r.Type != record.TypeOrderNamed && r.Type != record.TypeAccountOpened {
		return
	}
	var keys [KeysMax]Key
	for _, key := range AppendKeys(keys[:0], r) {
		switch key {
		case Key{Catalog, TermsKey}:
			l.Terms = max(l.Terms, r.GlobalSeq)
		case Key{Catalog, OpeningKey}:
			l.Opening = max(l.Opening, r.GlobalSeq)
		}
	}
}
