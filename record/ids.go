package record

import (
	"math"
	"unsafe"
)

// IDKind says what an id names.
type IDKind uint8

// The kinds of ids by which records are found. Their numbers are part of the format of
// sorted tables.
const (
	OrderID   IDKind = 1
	TradeID   IDKind = 2
	AccountID IDKind = 3
)

// String returns "order", "trade" or "account".
func (k IDKind) String() string {
	switch k {
	case OrderID:
		return "order"
	case TradeID:
		return "trade"
	case AccountID:
		return "account"
	}
	return "unknown"
}

// ID is one order, trade or account that a record is about. The value 0 names
// nothing.
type ID struct {
	Kind  IDKind
	Value uint64
}

// CutAccount is the account id by which HistoryCuts are found, although they are about no account. Without it, a reader
// would have to scan the rest of a stream to learn whether a record is void. It is part of the format of sorted tables.
const CutAccount = math.MaxUint64

// MaxIDs is the largest number of ids that one record has.
const MaxIDs = 5

// IDs writes the ids of r to dst and returns their number. It leaves out ids of value
// 0. An id that both sides of a trade share appears twice.
func (r *Record) IDs(dst *[MaxIDs]ID) int {
	n := 0
	add := func(kind IDKind, value uint64) {
		if value != 0 {
			dst[n] = ID{kind, value}
			n++
		}
	}
	switch r.Type {
	case TypeOrderInsert, TypeOrderCancel, TypeOrderAmend, TypeOrderTriggered, TypeOrderNamed,
		TypeDecimalOrder, TypeDecimalTrigger, TypeDecimalAmend, TypeDecimalCancel, TypeRejection, TypeOtherEvent,
		TypeEngineOrder, TypeEngineTrigger, TypeEngineAmend, TypeEngineCancel:
		b := r.OrderInsert() // all of them have their ids at the same offsets
		add(OrderID, b.OrderID)
		add(AccountID, b.Account)
	case TypeTradeExecuted, TypeTradeBusted, TypeDecimalTrade, TypeDecimalBust, TypeEngineTrade, TypeEngineBust:
		b := r.TradeExecuted()
		add(OrderID, b.MakerOrderID)
		add(OrderID, b.TakerOrderID)
		add(TradeID, b.TradeID)
		add(AccountID, b.MakerAccount)
		add(AccountID, b.TakerAccount)
	case TypeAccountUpdate, TypeAccountOpened, TypeDeposit, TypeWithdraw, TypeParticipantState, TypeCashAdjusted, TypeAssetEntry, TypeWideAssetEntry, TypeAssetAdjusted:
		add(AccountID, r.AccountOpened().Account) // at the same offset in all of them
	case TypeHistoryCut:
		add(AccountID, CutAccount)
	}
	return n
}

// HasID reports whether r is about the given order, trade or account. No record
// is about an id of value 0.
func (r *Record) HasID(id ID) bool {
	if id.Value == 0 {
		return false
	}
	switch id.Kind {
	case OrderID:
		return r.hasOrder(id.Value)
	case TradeID:
		return r.Type.IsTradeOrBust() && r.TradeExecuted().TradeID == id.Value
	case AccountID:
		return r.hasAccount(id.Value)
	}
	return false
}

func (r *Record) hasOrder(id uint64) bool {
	switch r.Type {
	case TypeOrderInsert, TypeOrderCancel, TypeOrderAmend, TypeOrderTriggered, TypeOrderNamed,
		TypeDecimalOrder, TypeDecimalTrigger, TypeDecimalAmend, TypeDecimalCancel, TypeRejection, TypeOtherEvent,
		TypeEngineOrder, TypeEngineTrigger, TypeEngineAmend, TypeEngineCancel:
		return r.OrderInsert().OrderID == id
	case TypeTradeExecuted, TypeTradeBusted, TypeDecimalTrade, TypeDecimalBust, TypeEngineTrade, TypeEngineBust:
		b := r.TradeExecuted()
		return b.MakerOrderID == id || b.TakerOrderID == id
	}
	return false
}

func (r *Record) hasAccount(id uint64) bool {
	switch r.Type {
	case TypeOrderInsert, TypeOrderCancel, TypeOrderAmend, TypeOrderTriggered, TypeOrderNamed,
		TypeDecimalOrder, TypeDecimalTrigger, TypeDecimalAmend, TypeDecimalCancel, TypeRejection, TypeOtherEvent,
		TypeEngineOrder, TypeEngineTrigger, TypeEngineAmend, TypeEngineCancel:
		return r.OrderInsert().Account == id
	case TypeTradeExecuted, TypeTradeBusted, TypeDecimalTrade, TypeDecimalBust, TypeEngineTrade, TypeEngineBust:
		b := r.TradeExecuted()
		return b.MakerAccount == id || b.TakerAccount == id
	case TypeAccountUpdate, TypeAccountOpened, TypeDeposit, TypeWithdraw, TypeParticipantState, TypeCashAdjusted, TypeAssetEntry, TypeWideAssetEntry, TypeAssetAdjusted:
		return r.AccountOpened().Account == id
	case TypeHistoryCut:
		return id == CutAccount
	}
	return false
}

// IndexID returns the position of the first record in rs that has the id, or −1.
//
// Matches are rare, and a CPU cannot predict the record types. So each search first compares the words where an id of
// this kind may be, whatever the record's type. Those branches are hardly ever taken.
func IndexID(rs []Record, id ID) int {
	if id.Value == 0 {
		return -1
	}
	switch id.Kind {
	case OrderID:
		return indexOrder(rs, id.Value)
	case TradeID:
		return indexTrade(rs, id.Value)
	case AccountID:
		return indexAccount(rs, id.Value)
	}
	return -1
}

func indexOrder(rs []Record, id uint64) int {
	for i := range rs {
		t, o := rs[i].TradeExecuted(), rs[i].OrderInsert()
		if (o.OrderID == id || t.MakerOrderID == id || t.TakerOrderID == id) && rs[i].hasOrder(id) {
			return i
		}
	}
	return -1
}

func indexTrade(rs []Record, id uint64) int {
	for i := range rs {
		if rs[i].TradeExecuted().TradeID == id && rs[i].Type.IsTradeOrBust() {
			return i
		}
	}
	return -1
}

func indexAccount(rs []Record, id uint64) int {
	for i := range rs {
		a, o, t := rs[i].AccountOpened(), rs[i].OrderInsert(), rs[i].TradeExecuted()
		if (a.Account == id || o.Account == id || t.MakerAccount == id || t.TakerAccount == id || id == CutAccount) && rs[i].hasAccount(id) {
			return i
		}
	}
	return -1
}

// The offsets that IDs, hasOrder and hasAccount rely on.
var (
	_ = [1]struct{}{}[unsafe.Offsetof(OrderInsert{}.OrderID)-unsafe.Offsetof(OrderCancel{}.OrderID)]
	_ = [1]struct{}{}[unsafe.Offsetof(OrderInsert{}.OrderID)-unsafe.Offsetof(OrderAmend{}.OrderID)]
	_ = [1]struct{}{}[unsafe.Offsetof(OrderInsert{}.OrderID)-unsafe.Offsetof(OrderNamed{}.OrderID)]
	_ = [1]struct{}{}[unsafe.Offsetof(OrderInsert{}.Account)-unsafe.Offsetof(OrderNamed{}.Account)]
	_ = [1]struct{}{}[unsafe.Offsetof(OrderInsert{}.Account)-unsafe.Offsetof(OrderCancel{}.Account)]
	_ = [1]struct{}{}[unsafe.Offsetof(OrderInsert{}.Account)-unsafe.Offsetof(OrderAmend{}.Account)]
	_ = [1]struct{}{}[unsafe.Offsetof(AccountOpened{}.Account)-unsafe.Offsetof(AccountUpdate{}.Account)]
	_ = [1]struct{}{}[unsafe.Offsetof(AccountOpened{}.Account)-unsafe.Offsetof(CashMove{}.Account)]
	_ = [1]struct{}{}[unsafe.Offsetof(AccountOpened{}.Account)-unsafe.Offsetof(ParticipantState{}.Account)]
)
