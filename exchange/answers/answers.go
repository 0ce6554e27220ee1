// Package answers remembers the answers to recent requests with a client id, so that a retried
// request executes only once.
package answers

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"unsafe"

	"github.com/countinghouse/countinghouse/internal/system/prefetch"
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
	// About is one more than the trade id of a cash adjustment. It is 0 in checkpoints of v0.4, and no part of the state's hash.
	About uint64
}

// List finds the last answers by account and id. It is not safe for concurrent use. The
// zero value is empty.
//
// The answers are kept in two generations, so that they are dropped in bulk and never one by one. A new generation
// reuses the memory of the one that it replaces, so a full list gives the garbage collector no work.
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

// Add returns a new answer with only Account and ID set. The caller must fill it in before it calls any other method.
func (a *List) Add(account, id uint64) *Answer {
	g := &a.young
	if g.count%answersChunk == 0 {
		a.extend()
	}
	queued := &g.queue[g.count%answersQueued]
	if g.count >= answersQueued {
		g.index(*queued, g.count-answersQueued)
	}
	*queued = hashID(account, id)
	prefetch.Line(unsafe.Pointer(&g.slots[*queued>>answersShift]))
	added := &g.last[g.count%answersChunk]
	g.count++
	*added = Answer{}
	added.Account, added.ID = account, id
	return added
}

// extend adds a chunk to the young generation.
func (a *List) extend() {
	g := a.turn()
	if len(g.spare) > 0 {
		g.last, g.spare = g.spare[0], g.spare[1:]
	} else {
		g.last = new([answersChunk]Answer)
	}
	g.chunks = append(g.chunks, g.last)
}

// turn returns the young generation. If that is full, it becomes the old one first.
func (a *List) turn() *generation {
	if a.young.count == Kept {
		a.young, a.old = generation{slots: a.old.slots, spare: slices.Clone(a.old.chunks[a.old.shared:])}, a.young
		if a.young.slots != nil {
			clear(a.young.slots[:])
		}
	}
	g := &a.young
	if g.slots == nil {
		g.slots = new([answersSlots]uint32)
	}
	return g
}

// restore adds chunk[k], after the answers before it. It shares a whole chunk instead of copying it.
func (a *List) restore(chunk []Answer, k int) {
	g, from := &a.young, &chunk[k]
	if len(chunk) != answersChunk || g.count%answersChunk != uint(k) {
		*a.Add(from.Account, from.ID) = *from
		return
	}
	if k == 0 {
		g = a.turn()
		g.last = (*[answersChunk]Answer)(chunk)
		g.chunks = append(g.chunks, g.last)
		g.shared = int32(len(g.chunks))
	}
	queued := &g.queue[g.count%answersQueued]
	if g.count >= answersQueued {
		g.index(*queued, g.count-answersQueued)
	}
	*queued = hashID(from.Account, from.ID)
	prefetch.Line(unsafe.Pointer(&g.slots[*queued>>answersShift]))
	g.count++
}

// Append adds an answer to chunks, which it cuts so that Memory.Restore need not copy them.
func Append(chunks [][]Answer, a Answer) [][]Answer {
	chunks, added := Extend(chunks)
	*added = a
	return chunks
}

// Extend is Append for a caller that sets every field of the answer itself.
func Extend(chunks [][]Answer) (_ [][]Answer, added *Answer) {
	if n := len(chunks); n == 0 || len(chunks[n-1]) >= answersChunk {
		chunks = append(chunks, make([]Answer, 0, min(n, 1)*answersChunk))
	}
	last := &chunks[len(chunks)-1]
	n := len(*last)
	*last = slices.Grow(*last, 1)[:n+1]
	return chunks, &(*last)[n]
}

// Chunks returns all answers, oldest first. They share memory with the exchange and must not be modified. Several
// goroutines may call it at once, as long as none is adding answers.
func (a *List) Chunks() [][]Answer {
	all := make([][]Answer, 0, len(a.old.chunks)+len(a.young.chunks))
	for _, g := range []*generation{&a.old, &a.young} {
		atomic.StoreInt32(&g.shared, int32(len(g.chunks)))
		for i, chunk := range g.chunks {
			n := min(g.count-uint(i)*answersChunk, answersChunk)
			all = append(all, chunk[:n:n])
		}
	}
	return all
}

const (
	answersChunk  = 1 << 10 // allocated at once
	answersQueued = 8       // not in the index yet, while their slots are fetched from memory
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
	chunks []*[answersChunk]Answer
	last   *[answersChunk]Answer // of chunks
	// The first shared chunks were restored, or returned by Chunks. A checkpoint may still read them, so they are never reused.
	shared int32
	spare  []*[answersChunk]Answer // of a forgotten generation
	count  uint
	slots  *[answersSlots]uint32
	queue  [answersQueued]uint64 // hashes of the newest answers, by position modulo answersQueued
}

// hashSeed keeps clients from choosing ids that collide, which would slow everybody's orders.
var hashSeed = rand.Uint64()

func hashID(account, id uint64) uint64 {
	h := (hashSeed ^ account ^ id*hashIDID) * hashIDAccount
	return (h ^ h>>32) * hashIDID
}

func (g *generation) find(h, account, id uint64) *Answer {
	if g.count == 0 {
		return nil
	}
	for i := g.count - min(g.count, answersQueued); i < g.count; i++ {
		if g.queue[i%answersQueued] != h {
			continue
		}
		if a := g.at(i); a.Account == account && a.ID == id {
			return a
		}
	}
	for i := h >> answersShift; ; i = (i + 1) & (answersSlots - 1) {
		slot := g.slots[i]
		if slot == 0 {
			return nil
		}
		if (slot^uint32(h))&^slotPosition != 0 {
			continue
		}
		if a := g.at(uint(slot&slotPosition) - 1); a.Account == account && a.ID == id {
			return a
		}
	}
}

func (g *generation) at(i uint) *Answer { return &g.chunks[i/answersChunk][i%answersChunk] }

// index enters the answer at position i, whose hash is h.
func (g *generation) index(h uint64, i uint) {
	at := h >> answersShift
	for g.slots[at%answersSlots] != 0 {
		at++
	}
	g.slots[at%answersSlots] = uint32(h)&^slotPosition | uint32(i+1)
}
