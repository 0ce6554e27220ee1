// Package findtest makes a seeded history, and answers queries by a plain scan of it. It shares no rule with package finding.
package findtest

import (
	"math/rand/v2"
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	accounts  = 100
	clientIDs = 20
	ids       = 3000 // of orders and trades, which are used again and again
)

// History has the records of some streams. Each event is a transaction.
type History struct {
	Dice     *rand.Rand
	Streams  []record.Symbol
	WithCuts bool

	All     []record.Record // by global sequence number, less one
	Of      map[record.Symbol][]record.Record
	Trimmed map[record.Symbol]uint64 // seq
	isVoid  map[uint64]bool
}

// New returns an empty history.
func New(seed uint64, streams ...record.Symbol) *History {
	return &History{
		Dice: rand.New(rand.NewPCG(7, seed)), Streams: streams,
		Of: map[record.Symbol][]record.Record{}, Trimmed: map[record.Symbol]uint64{}, isVoid: map[uint64]bool{},
	}
}

// Add appends a record. Times rise on the whole, but not from one record to the next.
func (h *History) Add(sym record.Symbol, kind record.Type, fill func(*record.Record)) {
	var r record.Record
	r.Begin(kind)
	r.Instrument, r.Seq, r.GlobalSeq = sym, uint64(len(h.Of[sym])+1), uint64(len(h.All)+1)
	r.Time = int64(r.GlobalSeq) + h.Dice.Int64N(50)
	if h.Dice.IntN(9000) == 0 {
		r.Time = 1 + h.Dice.Int64N(2*r.Time)
	}
	fill(&r)
	h.All, h.Of[sym] = append(h.All, r), append(h.Of[sym], r)
}

// id returns one of n ids, the low ones more often. Every seventh is spread like the hash of a text.
func (h *History) id(n uint64) uint64 {
	id := 1 + h.Dice.Uint64N(1+h.Dice.Uint64N(n))
	if id%7 == 0 {
		return id * 0xd6e8feb86659fd93 >> 1
	}
	return id
}

// AddEvents appends random events.
func (h *History) AddEvents(n int) {
	for range n {
		sym := h.Streams[h.Dice.IntN(1+h.Dice.IntN(len(h.Streams)))]
		h.addEvent(sym)
		h.All[len(h.All)-1].SetLast()
		h.Of[sym][len(h.Of[sym])-1].SetLast()
	}
}

func (h *History) addEvent(sym record.Symbol) {
	order := func(r *record.Record) {
		b := r.OrderInsert()
		b.OrderID, b.ClientOrderID, b.Account = h.id(ids), h.id(clientIDs)-1, h.id(accounts)
	}
	trade := func(r *record.Record) {
		b := r.TradeExecuted()
		b.TradeID, b.MakerOrderID, b.TakerOrderID, b.MakerAccount, b.TakerAccount = h.id(ids), h.id(ids), h.id(ids), h.id(accounts), h.id(accounts)
	}
	switch n := h.Dice.IntN(1000); {
	case n == 0 && h.WithCuts:
		voided := h.Of[sym][len(h.Of[sym])-min(len(h.Of[sym]), h.Dice.IntN(40)):]
		for _, r := range voided {
			h.isVoid[r.GlobalSeq] = true
		}
		h.Add(sym, record.TypeHistoryCut, func(r *record.Record) { r.HistoryCut().Records = uint64(len(voided)) })
	case n < 10:
		h.Add(sym, record.TypeTradeBusted, trade)
	case n < 20: // of an import
		h.Add(sym, record.TypeTradeBusted, func(r *record.Record) { r.TradeExecuted().MakerOrderID = 1 + h.Dice.Uint64N(r.GlobalSeq) })
	case n < 150:
		h.Add(sym, record.TypeOrderCancel, order)
	case n < 300:
		h.Add(sym, record.TypeOrderInsert, func(r *record.Record) {
			order(r)
			r.OrderInsert().Trigger = record.Trigger(h.Dice.IntN(2))
		})
	case n < 350:
		h.Add(sym, record.TypeDecimalOrder, order)
	case n < 400:
		h.Add(sym, record.TypeAssetEntry, func(r *record.Record) {
			r.AssetEntry().Account, r.AssetEntry().Kind = h.id(accounts), record.AssetDeposit+record.AssetKind(h.Dice.IntN(3))
		})
	case n < 450:
		kinds := []record.Type{record.TypeDeposit, record.TypeCashAdjusted, record.TypeAccountUpdate}
		h.Add(sym, kinds[n%len(kinds)], func(r *record.Record) { r.AccountUpdate().Account = h.id(accounts) })
	default:
		h.Add(sym, []record.Type{record.TypeTradeExecuted, record.TypeDecimalTrade}[n%2], trade)
		for back := range h.Dice.Uint32N(3) {
			h.Add(sym, record.TypeAssetEntry, func(r *record.Record) {
				b := r.AssetEntry()
				b.Account, b.Back, b.Kind = h.id(accounts), back+1, record.AssetMakerFee
			})
		}
	}
}

// Query returns a random query.
func (h *History) Query() *storagepb.FindQuery {
	soughts := []storagepb.Sought{fills, trades, order, orders, clientOrder, transfers, market, stops, money, busts, sequels}
	q := &storagepb.FindQuery{Sought: soughts[h.Dice.IntN(len(soughts))], Id: h.id(accounts), Limit: 1 + h.Dice.Uint32N(100), OldestFirst: h.Dice.IntN(3) == 0}
	if q.Sought == market || h.Dice.IntN(3) == 0 {
		q.Instrument = h.Streams[h.Dice.IntN(len(h.Streams))].String()
	}
	if q.Sought == clientOrder {
		q.ClientOrderId = max(1, h.id(clientIDs)-1)
	}
	somewhere := func() int64 { return max(0, h.Dice.Int64N(3*int64(len(h.All)))-2*int64(len(h.All))) } // mostly 0
	q.Since, q.Until, q.After = somewhere(), somewhere(), uint64(somewhere())
	if q.Sought == market { // it would be long
		q.Id, q.Until = 0, q.Since+3000
	}
	return q
}

const (
	fills       = storagepb.Sought_SOUGHT_FILLS
	trades      = storagepb.Sought_SOUGHT_TRADES
	order       = storagepb.Sought_SOUGHT_ORDER
	orders      = storagepb.Sought_SOUGHT_ORDERS
	clientOrder = storagepb.Sought_SOUGHT_CLIENT_ORDER
	transfers   = storagepb.Sought_SOUGHT_TRANSFERS
	market      = storagepb.Sought_SOUGHT_MARKET
	stops       = storagepb.Sought_SOUGHT_STOPS
	money       = storagepb.Sought_SOUGHT_MONEY
	busts       = storagepb.Sought_SOUGHT_BUSTS
	sequels     = storagepb.Sought_SOUGHT_SEQUELS
)

func isTrade(r *record.Record) bool {
	return r.Type == record.TypeTradeExecuted || r.Type == record.TypeDecimalTrade
}

func isSought(q *storagepb.FindQuery, r *record.Record) bool {
	isOfAccount := r.HasID(record.ID{Kind: record.AccountID, Value: q.Id})
	isEntry := r.Type == record.TypeOrderInsert || r.Type == record.TypeDecimalOrder
	isTransfer := r.Type == record.TypeDeposit || r.Type == record.TypeCashAdjusted
	if r.Type == record.TypeAssetEntry {
		isTransfer = r.AssetEntry().Kind <= record.AssetWithdrawal
	}
	isBust, t := r.Type == record.TypeTradeBusted, r.TradeExecuted()
	isOfImport := isBust && t.TradeID == 0
	switch q.Sought {
	case fills:
		return isOfAccount && isTrade(r)
	case trades:
		return r.HasID(record.ID{Kind: record.TradeID, Value: q.Id})
	case order:
		return r.HasID(record.ID{Kind: record.OrderID, Value: q.Id}) && !isOfImport
	case orders:
		return isOfAccount && isEntry
	case clientOrder:
		mayBeOwnCancel := r.Type == record.TypeOrderCancel && (isOfAccount || r.OrderInsert().Account == 0)
		return (isOfAccount && isEntry || mayBeOwnCancel) && r.OrderInsert().ClientOrderID == q.ClientOrderId
	case transfers:
		return isOfAccount && isTransfer
	case stops:
		return isOfAccount && r.Type == record.TypeOrderInsert && r.OrderInsert().Trigger != 0
	case money:
		return isOfAccount && (isTrade(r) || isBust || isTransfer || r.Type == record.TypeAccountUpdate)
	case sequels:
		return isOfAccount && (isTrade(r) || r.Type == record.TypeOrderCancel)
	case busts:
		return isBust && t.TradeID == q.Id || isOfImport && t.MakerOrderID == q.Id
	}
	return isTrade(r)
}

// Stands reports whether a record is neither void nor trimmed.
func (h *History) Stands(r *record.Record) bool {
	return !h.isVoid[r.GlobalSeq] && r.Seq > h.Trimmed[r.Instrument]
}

// Scan returns the events that a query wants, each with its details, in the query's order. lacked is the newest one that is trimmed.
func (h *History) Scan(q *storagepb.FindQuery) (events [][]record.Record, lacked uint64) {
	for i := int(q.After); i < len(h.All); i++ {
		r := &h.All[i]
		isInTime := r.Time >= q.Since && (q.Until == 0 || r.Time < q.Until)
		switch {
		case !isInTime, !isSought(q, r), h.isVoid[r.GlobalSeq]:
		case q.Instrument != "" && q.Instrument != r.Instrument.String():
		case h.Stands(r):
			end := i + 1
			for end < len(h.All) && h.All[end].Back() != 0 {
				end++
			}
			events = append(events, h.All[i:end])
		default:
			lacked = r.GlobalSeq
		}
	}
	if !q.OldestFirst {
		slices.Reverse(events)
	}
	return events, lacked
}

// Busts returns the busts that stand.
func (h *History) Busts() (all []record.Record) {
	for i := range h.All {
		if r := &h.All[i]; r.Type == record.TypeTradeBusted && h.Stands(r) {
			all = append(all, *r)
		}
	}
	return all
}

// HasBust reports whether r is a trade, and one of some busts follows it and names it.
func HasBust(r *record.Record, busts []record.Record) bool {
	for i := 0; i < len(busts) && isTrade(r); i++ {
		b := busts[i].TradeExecuted()
		namesIt := b.TradeID == r.TradeExecuted().TradeID
		if b.TradeID == 0 {
			namesIt = b.MakerOrderID == r.GlobalSeq
		}
		if namesIt && b.Instrument == r.Instrument && b.GlobalSeq > r.GlobalSeq {
			return true
		}
	}
	return false
}
