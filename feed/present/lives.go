package present

// This file folds the events that a search has found of some orders, by the rules of Apply.

import (
	"cmp"
	"maps"
	"slices"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
)

// Terms is what the events of an instrument do not state themselves.
type Terms struct {
	Instrument   record.Symbol
	Name         string
	Tick         int64 // of its first listing
	TickDecimals uint8
	Lot          string // a decimal; 1 if it is empty
	IsForeign    bool   // a user's engine writes the records
	Delistings   Delistings
}

// Delistings are the global sequence numbers at which an instrument was delisted, the oldest first. Each ends all its orders.
type Delistings []uint64

// LastBefore returns 0 if none precedes a global sequence number.
func (d Delistings) LastBefore(globalSeq uint64) uint64 {
	earlier, _ := slices.BinarySearch(d, globalSeq)
	if earlier == 0 {
		return 0
	}
	return d[earlier-1]
}

// Delistings returns those of an instrument. The caller may keep them.
func (s *State) Delistings(instrument record.Symbol) (Delistings, error) {
	if s.keepsNothing() {
		return nil, s.CheckOrders()
	}
	if b := s.books[instrument]; b != nil {
		return b.delistings, nil
	}
	return nil, nil
}

// Wanted reports whether the event at a global sequence number counts for the order with an id.
type Wanted func(id, globalSeq uint64) bool

// Life is one of the orders that have had an id.
type Life struct {
	*feedpb.OrderState
	ID, Owner  ID
	Role       feedpb.Found_Role // the order's part in its first event, if that is a trade
	Last       uint64            // the global sequence number of its last event
	IsInserted bool
}

// Lives folds the events of one instrument. They come the newest first, each as in storagepb.EventRecords. It returns the orders,
// the newest first, and the ids that the events have given with a text.
//
// Unlike the present, it also has the orders that no event enters, and that only trades and cancels name.
func Lives(terms Terms, events [][]record.Record, wanted Wanted) (lives []Life, texts []ID, _ error) {
	b := &book{symbol: terms.Instrument, name: terms.Name, tick: fixedOf(terms.Tick, terms.TickDecimals), lot: one, delistings: terms.Delistings}
	if lot := parse(terms.Lot); lot.isPositive() {
		b.lot = lot
	}
	p, err := replayed(b, terms.IsForeign, events, wanted)
	if err != nil {
		return nil, nil, err
	}
	begins := slices.SortedFunc(maps.Keys(p.lives), func(a, b beginning) int {
		return cmp.Or(cmp.Compare(b.globalSeq, a.globalSeq), cmp.Compare(b.role, a.role))
	})
	orders := make([]*Order, len(begins))
	for i, at := range begins {
		orders[i] = p.lives[at]
	}
	for i, state := range (&showing{Viewer: Viewer{All: true}}).orders(orders) {
		lives = append(lives, Life{state, orders[i].ID, orders[i].Account, begins[i].role, p.lasts[begins[i]], orders[i].isInserted})
	}
	return lives, slices.Collect(maps.Keys(p.texts)), nil
}

// beginning is where an order is first named.
type beginning struct {
	globalSeq uint64
	role      feedpb.Found_Role
}

// replay is a fold that remembers all orders.
type replay struct {
	wanted Wanted
	at     uint64 // the global sequence number of the present event
	lives  map[beginning]*Order
	lasts  map[beginning]uint64 // see Life.Last
	texts  map[ID]bool
	// unentered has the orders that no event has entered so far, by their ids. One id has one for each account.
	unentered map[uint64][]beginning
}

// replayed leaves the last order of each id in the book, which must have none.
func replayed(b *book, isForeign bool, events [][]record.Record, wanted Wanted) (*replay, error) {
	p := &replay{wanted, 0, make(map[beginning]*Order), make(map[beginning]uint64), make(map[ID]bool), make(map[uint64][]beginning)}
	s := &State{isForeign: isForeign, books: map[record.Symbol]*book{b.symbol: b}, holdings: holdings{budget: budget{isDropped: true}}}
	t := applying{State: s, replay: p}
	for _, found := range slices.Backward(events) {
		event := &found[0]
		if !finding.IsTrade(event) && !finding.IsOrderEvent(event) {
			continue
		}
		if b.delistings.LastBefore(event.GlobalSeq) > p.at {
			p.delist(&s.orders, b)
		}
		t.records, p.at = t.records[:0], event.GlobalSeq
		for i := range found {
			if r := &found[i]; t.belongsTo(event, r) {
				t.records = append(t.records, r)
			}
		}
		slices.SortFunc(t.records, func(a, b *record.Record) int { return cmp.Compare(a.GlobalSeq, b.GlobalSeq) })
		for i := range slices.Index(t.records, event) + 1 {
			if err := t.apply(i); err != nil {
				return nil, err
			}
		}
	}
	return p, nil
}

// belongsTo is false for the name of another order. A user's engine names only the next record.
func (s *State) belongsTo(event, r *record.Record) bool {
	isEarlierName := r.Type == record.TypeOrderNamed && r.GlobalSeq < event.GlobalSeq
	return !s.isForeign || !isEarlierName || r.GlobalSeq+1 == event.GlobalSeq
}

func (p *replay) apply(all *orders, c *change) {
	e := &c.entry
	id := e.ID
	if id.Number == 0 || !p.wanted(id.Number, e.GlobalSeq) {
		return
	}
	if id.Text != "" {
		p.texts[id] = true
	}
	old := e.book.find(id.Number)
	if !all.apply(c) {
		p.applyUnentered(c)
		return
	}
	next := e.book.find(id.Number)
	p.put(beginning{globalSeq: next.GlobalSeq}, next)
	p.absorb(id.Number, next.Account.Number)
	if isReplaced := old != nil && old.GlobalSeq != next.GlobalSeq; isReplaced && old.IsOpen() { // an order ends with the next one that has its id
		p.lives[beginning{globalSeq: old.GlobalSeq}] = old.after(&change{step: cancel, size: unstated})
	}
}

// delist ends all orders, so that a later event with one of their ids is of another.
func (p *replay) delist(all *orders, b *book) {
	for _, o := range b.orders {
		if o.IsOpen() {
			p.lives[beginning{globalSeq: o.GlobalSeq}] = o.after(&change{step: cancel, size: unstated})
		}
	}
	all.empty(b)
	clear(p.unentered)
}

// applyUnentered takes a fill or a cancel. Without an account, it is of the latest order with its id.
func (p *replay) applyUnentered(c *change) {
	e := &c.entry
	for _, at := range slices.Backward(p.unentered[e.ID.Number]) {
		if o := p.lives[at]; e.Account.Number == 0 || e.Account.Number == o.Account.Number {
			p.put(at, o.after(c))
			return
		}
	}
	o := entered(c)
	o.Side = c.side
	at := beginning{e.GlobalSeq, c.role}
	p.put(at, o.after(c))
	p.unentered[e.ID.Number] = append(p.unentered[e.ID.Number], at)
}

func (p *replay) put(at beginning, o *Order) { p.lives[at], p.lasts[at] = o, p.at }

// absorb drops what was named of an order before its entry. Some engines enter only the rest of an order that has traded.
func (p *replay) absorb(id, account uint64) {
	for _, at := range p.unentered[id] {
		if own := p.lives[at].Account.Number; own == account || own == 0 || account == 0 {
			delete(p.lives, at)
		}
	}
	delete(p.unentered, id)
}

// describeFill adds what a trade says about one of its orders.
func (t *applying) describeFill(c *change, r *record.Record) {
	trade, e := r.TradeExecuted(), &c.entry
	makerSide, takerSide := record.Side(0), record.Side(0)
	switch {
	case trade.TakerSide == record.Buy:
		makerSide, takerSide = record.Sell, record.Buy
	case trade.TakerSide == record.Sell, trade.HasNoTaker(t.details.Marks()):
		makerSide, takerSide = record.Buy, record.Sell
	}
	e.Time, e.TriggerPrice = r.Time, unstated
	if c.role == feedpb.Found_ROLE_MAKER {
		e.ID.Text, e.Account = t.said(record.TopicMakerOrderText), ID{trade.MakerAccount, t.said(record.TopicMakerAccountText)}
		c.side, e.Offset = makerSide, trade.MakerOffset
	} else {
		e.ID.Text, e.Account = t.said(record.TopicTakerOrderText), ID{trade.TakerAccount, t.said(record.TopicTakerAccountText)}
		c.side, e.Offset = takerSide, trade.TakerOffset
	}
}
