package present

// A state keeps only the latest of the orders that are not open. This file gets an older one back from its events.

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/countinghouse/countinghouse/record"
)

const (
	// recalledAtOnce bounds the ids of one search.
	recalledAtOnce = 256
	// doubtBytes is what an order counts until it is recalled.
	doubtBytes = 32
)

var (
	// ErrUnrecalled means that the orders are not right until Recall is called.
	ErrUnrecalled = errors.New("the earlier events of an order are being searched: call again")
	// ErrLateLot means that the orders have been dropped for good.
	ErrLateLot = errors.New("an instrument got its lot long after orders that had both volumes and quantities, so the open orders " +
		"of this cluster are no longer kept: ask SQL's orders_at and book_at")
)

// Forgotten says which orders of an instrument a state has dropped.
type Forgotten uint8

const (
	noOrder     Forgotten = iota
	uninserted            // only orders that no insert has entered
	insertedToo           // also one that an insert has entered
)

// MayHave reports whether an amend or a trigger of an order that is not kept may mean one of them. A whole one states side, price
// and size. It begins a new order if the engine publishes no inserts.
func (f Forgotten) MayHave(isWhole bool) bool {
	return f == insertedToo || f == uninserted && !isWhole
}

// Gaps says where a state does not stand for all earlier events of an instrument's orders.
type Gaps struct {
	Forgotten Forgotten
	// TakesLotAsOne is set if an order has had both volumes and quantities before a lot was stated.
	TakesLotAsOne bool
}

// Gaps returns those of each instrument that has some, by its name.
func (s *State) Gaps() map[string]Gaps {
	all := make(map[string]Gaps)
	for _, b := range s.books {
		if b.gaps != (Gaps{}) {
			all[b.name] = b.gaps
		}
	}
	return all
}

// noteForgotten is called for an order that has left the line of dormant ones.
func (b *book) noteForgotten(o *Order) {
	b.gaps.Forgotten = max(b.gaps.Forgotten, uninserted)
	if o.isInserted {
		b.gaps.Forgotten = insertedToo
	}
	b.hasForgottenMixed = b.hasForgottenMixed || o.isMixed
}

// doubt notes that an order must be recalled.
func (all *orders) doubt(b *book, id uint64) {
	if all.doubts == nil {
		all.doubts = make(map[*book]map[uint64]bool)
	}
	if all.doubts[b] == nil {
		all.doubts[b] = make(map[uint64]bool)
	}
	if !all.doubts[b][id] {
		all.doubts[b][id] = true
		all.bytes += doubtBytes
	}
}

func (all *orders) dropDoubts(b *book) {
	all.bytes -= doubtBytes * len(all.doubts[b])
	delete(all.doubts, b)
}

// stateLot takes an instrument's lot, which the volumes of its earlier events have too.
func (s *State) stateLot(b *book, lot Fixed) {
	if lot == b.lot {
		return
	}
	b.lot, b.gaps.TakesLotAsOne = lot, false
	if b.hasForgottenMixed && !s.orders.isDropped { // any of them may be open with this lot
		s.dropOrders()
		s.hasLateLot = true
	}
	for id, o := range b.orders {
		if o.isMixed {
			s.orders.doubt(b, id)
		}
	}
}

// Search asks for the events that name some orders of an instrument, after one global sequence number and up to another.
type Search struct {
	Instrument     record.Symbol
	IDs            []uint64
	After, Through uint64
}

// Past answers a search. The events come the newest first, each as in storagepb.EventRecords. It may add others, and may leave out
// those before an order's last insert.
type Past func(context.Context, Search) ([][]record.Record, error)

// Recall searches the events of the orders whose state depends on more than is kept. That is rare, but may take long. It only reads
// the state, and returns the function that corrects it. Call both after Apply, and before the orders are asked for.
func (s *State) Recall(ctx context.Context, past Past) (correct func(), _ error) {
	var all []*recalled
	for b, doubts := range s.orders.doubts {
		for ids := range slices.Chunk(slices.Sorted(maps.Keys(doubts)), recalledAtOnce) {
			r := &recalled{book: b, ids: ids}
			if err := r.search(ctx, past, s.Through()); err != nil {
				return nil, err
			}
			all = append(all, r)
		}
	}
	return func() {
		for _, r := range all {
			s.orders.dropDoubts(r.book)
			r.replace(&s.orders)
		}
	}, nil
}

// recalled has the orders that some ids of a book have now.
type recalled struct {
	book   *book
	ids    []uint64
	orders map[uint64]*Order
}

// search is repeated if the events show a text, under which an order may have been entered.
func (r *recalled) search(ctx context.Context, past Past, through uint64) error {
	b, delisted := r.book, r.book.delistings.LastBefore(through+1)
	wanted := func(id, globalSeq uint64) bool {
		return delisted < globalSeq && globalSeq <= through && slices.Contains(r.ids, id)
	}
	for searched := 0; searched < len(r.ids); {
		searched = len(r.ids)
		events, err := past(ctx, Search{b.symbol, r.ids, delisted, through})
		if err != nil {
			return err
		}
		empty := &book{symbol: b.symbol, name: b.name, tick: b.tick, lot: b.lot}
		p, err := replayed(empty, true, events, wanted)
		if err != nil {
			return err
		}
		r.orders = empty.orders
		for id := range p.texts {
			if ofText := record.TextID(id.Text); !slices.Contains(r.ids, ofText) {
				r.ids = append(r.ids, ofText)
			}
		}
	}
	return nil
}

func (r *recalled) replace(all *orders) {
	for _, id := range r.ids {
		if o := r.book.orders[id]; o != nil {
			all.forget(o)
		}
	}
	for _, id := range r.ids {
		if o := r.orders[id]; o != nil {
			o.book, o.dormant = r.book, 0
			all.put(nil, o)
		}
	}
}
