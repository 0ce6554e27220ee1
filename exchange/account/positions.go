package account

import (
	"iter"
	"slices"
	"unsafe"

	"github.com/countinghouse/countinghouse/internal/system/prefetch"
)

// The positions in all instruments are rows of one array. An account gets a row in an instrument with its first
// accepted order or deposit. A settlement frees the rows that are Unused, and a delisting frees all. Row 0 stays zero,
// and stands for every position that has no row.

// link puts a row into its account's ring.
//
// Invariant: counted from Ledger.first, the positions with lots come before the empty ones.
type link struct {
	book       uint32 // book.id
	prev, next uint32 // rows
}

// entry is a row of a book.
type entry struct{ account, row uint32 }

// Unused reports whether the position has no lots, no orders and no results.
func (p *Position) Unused() bool {
	return p.Realised|p.Fees|p.Bids.Orders|p.Asks.Orders == 0 && p.Long == Holding{} && p.Short == Holding{}
}

// Position returns an account's position for a change, and makes room for it if it is new. The pointer is valid until
// the next Share, Settle or RemoveInstrument.
func (l *Ledger) Position(instrument int, i uint32) *Position { return l.edit(l.books[instrument], i) }

// Peek returns an account's position for reading. The pointer is valid until the ledger changes.
func (l *Ledger) Peek(instrument int, i uint32) *Position { return l.peek(l.books[instrument], i) }

func (l *Ledger) peek(b *book, i uint32) *Position { return l.positions.Get(b.rows.get(i)) }

func (l *Ledger) edit(b *book, i uint32) *Position {
	row := b.rows.get(i)
	if row == 0 {
		row = l.addRow(b, i)
	}
	return l.positions.Edit(row)
}

func (l *Ledger) addRow(b *book, i uint32) (row uint32) {
	if n := len(l.freeRows); n > 0 {
		row, l.freeRows = l.freeRows[n-1], l.freeRows[:n-1]
	} else {
		row = l.positions.Append(Position{})
		l.links.Append(link{})
	}
	l.links.Edit(row).book = b.id
	l.linkLast(i, row)
	b.rows.put(i, row)
	b.entries = append(b.entries, entry{i, row})
	return row
}

// freeRow undoes addRow, but leaves b.entries to the caller.
func (l *Ledger) freeRow(b *book, e entry) {
	l.unlink(e.account, e.row)
	*l.positions.Edit(e.row) = Position{}
	l.freeRows = append(l.freeRows, e.row)
	b.rows.remove(e.account)
}

func (l *Ledger) linkLast(i, row uint32) {
	k, first := l.links.Edit(row), *l.first.Get(i)
	if first == 0 {
		k.prev, k.next, *l.first.Edit(i) = row, row, row
		return
	}
	k.prev, k.next = l.links.Get(first).prev, first
	l.links.Edit(k.prev).next = row
	l.links.Edit(first).prev = row
}

func (l *Ledger) unlink(i, row uint32) {
	k := *l.links.Get(row)
	l.links.Edit(k.prev).next = k.next
	l.links.Edit(k.next).prev = k.prev
	switch row {
	case k.next:
		*l.first.Edit(i) = 0
	case *l.first.Get(i):
		*l.first.Edit(i) = k.next
	}
}

// note restores the order of an account's ring after its position has got its first lot, or lost its last.
func (l *Ledger) note(b *book, i uint32) {
	row := b.rows.get(i)
	l.unlink(i, row)
	l.linkLast(i, row)
	if !l.positions.Get(row).Empty() {
		*l.first.Edit(i) = row
	}
}

// held yields the positions in which account i has lots, with their instruments.
func (l *Ledger) held(i uint32) iter.Seq2[int, *Position] {
	return func(yield func(int, *Position) bool) {
		first := *l.first.Get(i)
		for row := first; ; {
			k, p := l.links.Get(row), l.positions.Get(row)
			if row = k.next; p.Empty() || !yield(int(l.indexOf[k.book]), p) || row == first {
				return
			}
		}
	}
}

// Instruments returns, in ascending order, the instruments in which account i may have lots, resting orders or results.
func (l *Ledger) Instruments(i uint32) (all []int) {
	first := *l.first.Get(i)
	for row := first; row != 0 && (all == nil || row != first); row = l.links.Get(row).next {
		all = append(all, int(l.indexOf[l.links.Get(row).book]))
	}
	slices.Sort(all)
	return all
}

// rowsAhead is how far ahead a scan of a book prefetches. A book's rows are scattered in memory.
const rowsAhead = 8

// scan yields a book's rows, with their positions for reading.
func (l *Ledger) scan(b *book) iter.Seq2[entry, *Position] {
	return func(yield func(entry, *Position) bool) {
		for n, e := range b.entries {
			if n+rowsAhead < len(b.entries) {
				l.prefetch(b.entries[n+rowsAhead])
			}
			if !yield(e, l.positions.Get(e.row)) {
				return
			}
		}
	}
}

// Prefetch starts to load an account's position into the CPU cache.
func (l *Ledger) Prefetch(instrument int, i uint32) {
	p := unsafe.Pointer(l.Peek(instrument, i))
	prefetch.Lines(p, unsafe.Add(p, third), unsafe.Add(p, 2*third), p)
}

// PrefetchUpdate is Prefetch for all that Update reads.
func (l *Ledger) PrefetchUpdate(instrument int, i uint32) {
	l.prefetch(entry{i, l.books[instrument].rows.get(i)})
}

// PositionCount returns the number of positions that take memory, including empty ones.
func (l *Ledger) PositionCount() int { return int(l.positions.Len()) - 1 - len(l.freeRows) }

// third is a cache line of a position.
const third = unsafe.Sizeof(Position{}) / 3

func (l *Ledger) prefetch(e entry) {
	p := unsafe.Pointer(l.positions.Get(e.row))
	prefetch.Lines(p, unsafe.Add(p, third), unsafe.Add(p, 2*third), unsafe.Pointer(l.accounts.Get(e.account)))
}

// Holders returns the indexes of the accounts with a position in an instrument, in ascending order.
func (l *Ledger) Holders(instrument int) (held []uint32) {
	for e, p := range l.scan(l.books[instrument]) {
		if !p.Empty() {
			held = append(held, e.account)
		}
	}
	slices.Sort(held)
	return held
}

// Resting returns how many orders accounts have in an instrument's book.
func (l *Ledger) Resting(instrument int, accounts ...uint32) (orders int) {
	for _, i := range accounts {
		p := l.Peek(instrument, i)
		orders += int(p.Bids.Orders + p.Asks.Orders)
	}
	return orders
}
