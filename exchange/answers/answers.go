// Package answers remembers the answers to recent requests with a client id, so that a retried
// request executes only once.
package answers

import (
	"sync/atomic"

	"github.com/countinghouse/countinghouse/record"
)

// Kept is how many answers a List remembers at least. It forgets the oldest ones when it
// has twice as many.
const Kept = 1 << 18

// Answer is what an exchange remembers of an accepted request that had its sender's own
// id: enough to answer it again. Exchanges that follow the records remember the same.
type Answer struct {
	Account   uint64
	ID        uint64 // client order id, or the reference of a deposit or withdrawal
	OrderID   uint64 // 0 for a deposit or withdrawal
	Filled    int64  // as in core.Result; of a deposit or withdrawal the balance after it
	Remaining int64  // as in core.Result; of a deposit or withdrawal its amount
	Seq       uint64
	GlobalSeq uint64
	// Of an order, amend or cancel:
	Instrument record.Symbol
	Turnover   int64 // as in core.Result
	Fees       int64 // as in core.Result
	// Request is the type of the record that the request led to: OrderInsert, OrderAmend,
	// OrderCancel, Deposit or Withdraw.
	Request record.Type
	Status  uint8  // a core.Status
	Terms   uint32 // hash of an order's terms
}

// List finds the last answers by account and id. It is not safe for concurrent use. The
// zero value is empty.
//
// The answers are in two generations, so that none has to be removed alone.
type List struct {
	young, old generation
	terms      [64]byte // scratch of TermsOf
}

// Find returns the answer to a request of an account, nil if there is none.
func (a *List) Find(account, id uint64) *Answer {
	h := hashID(account, id)
	if found := a.young.find(h, account, id); found != nil {
		return found
	}
	return a.old.find(h, account, id)
}

// Add adds an answer to a request that has none, and returns it for the caller to fill in before the next call of
// any method.
func (a *List) Add() *Answer {
	if a.young.count == Kept {
		a.young.index()
		a.young, a.old = generation{slots: a.old.slots}, a.young
		clear(a.young.slots)
	}
	return a.young.add()
}

// Chunks returns all answers, oldest first. They share memory with the exchange and must not
// be modified.
func (a *List) Chunks() [][]Answer {
	all := make([][]Answer, 0, len(a.old.chunks)+len(a.young.chunks))
	return append(append(all, a.old.chunks...), a.young.chunks...)
}

const (
	answersChunk  = 1 << 10 // allocated at once
	answersBatch  = 1 << 5  // indexed at once, so that the processor fetches their slots together
	answersSlots  = 2 * Kept
	slotPosition  = answersSlots - 1 // bits of a slot that hold a position
	answersShift  = 64 - 19          // 64 − log2(answersSlots)
	hashIDAccount = 0x9E3779B97F4A7C15
	hashIDID      = 0xD6E8FEB86659FD93
)

// generation is a list of answers with an index: open addressing with linear probing, half
// full at most. A slot has the answer's position, counted from 1, and above it bits of the
// hash, so that hardly any other answer is looked at.
type generation struct {
	chunks  [][]Answer
	count   int
	indexed int // the others are searched one by one
	slots   []uint32
}

func hashID(account, id uint64) uint64 {
	h := (account ^ id*hashIDID) * hashIDAccount
	return (h ^ h>>32) * hashIDID
}

func (g *generation) find(h, account, id uint64) *Answer {
	for i := g.indexed; i < g.count; i++ {
		if a := g.at(i); a.Account == account && a.ID == id {
			return a
		}
	}
	if g.indexed == 0 {
		return nil
	}
	for i := h >> answersShift; ; i = (i + 1) & (answersSlots - 1) {
		slot := g.slots[i]
		if slot == 0 {
			return nil
		}
		if (slot^uint32(h))&^slotPosition != 0 {
			continue
		}
		if a := g.at(int(slot&slotPosition) - 1); a.Account == account && a.ID == id {
			return a
		}
	}
}

func (g *generation) at(i int) *Answer { return &g.chunks[i/answersChunk][i%answersChunk] }

func (g *generation) add() *Answer {
	if g.count-g.indexed == answersBatch {
		g.index()
	}
	n := g.count % answersChunk
	if n == 0 {
		g.chunks = append(g.chunks, make([]Answer, 0, answersChunk))
	}
	last := &g.chunks[len(g.chunks)-1]
	*last = (*last)[:n+1]
	g.count++
	return &(*last)[n]
}

func (g *generation) index() {
	if g.slots == nil {
		g.slots = make([]uint32, answersSlots)
	}
	// No branch depends on the first look at each slot, so that the cache misses overlap.
	var hashes [answersBatch]uint64
	batch := hashes[:g.count-g.indexed]
	for n := range batch {
		a := g.at(g.indexed + n)
		batch[n] = hashID(a.Account, a.ID)
	}
	for _, h := range batch {
		atomic.LoadUint32(&g.slots[h>>answersShift]) // which the compiler does not leave out
	}
	for _, h := range batch {
		g.indexed++
		i := h >> answersShift
		for g.slots[i] != 0 {
			i = (i + 1) & (answersSlots - 1)
		}
		g.slots[i] = uint32(h)&^slotPosition | uint32(g.indexed)
	}
}
