// Package answers remembers the answers to recent requests with a client id, so that a retried
// request executes only once.
package answers

import (
	"sync/atomic"

	"github.com/countinghouse/countinghouse/record"
)

// Kept is the minimum number of answers that a List remembers. At twice that number it forgets the older half.
const Kept = 1 << 18

// Answer holds enough of an accepted request with a client id to answer it again. A standby or a replay derives the
// same answers from the records.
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
// The answers are kept in two generations, so that they are dropped in bulk and never one by one.
type List struct {
	young, old generation
	terms      [64]byte // scratch for TermsOf
}

// Find returns the answer to a request of an account, nil if there is none.
func (a *List) Find(account, id uint64) *Answer {
	h := hashID(account, id)
	if found := a.young.find(h, account, id); found != nil {
		return found
	}
	return a.old.find(h, account, id)
}

// Add returns the slot for a new answer. The caller must fill it in before it calls any other method.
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

// generation is a list of answers with a hash index: open addressing with linear probing, at most half full. A slot
// holds the answer's position, counted from 1, in its low bits and part of the hash in the rest, so that a lookup
// rarely reads a wrong answer.
type generation struct {
	chunks  [][]Answer
	count   int
	indexed int // answers in the index; later ones are searched linearly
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
		atomic.LoadUint32(&g.slots[h>>answersShift]) // a prefetch: the compiler keeps atomic loads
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
