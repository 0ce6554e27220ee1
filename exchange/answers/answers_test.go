package answers

import (
	"testing"

	"github.com/countinghouse/countinghouse/record"
)

// At least the last Kept answers are found, and at most twice as many are kept. A
// copy of the list does not change.
func TestOldOnesAreForgotten(t *testing.T) {
	var a List
	var copied [][]Answer
	const n = 3*Kept + 77
	for id := uint64(1); id <= n; id++ {
		*a.Add(id%3, id) = Answer{Account: id % 3, ID: id, Seq: id, Request: record.TypeOrderInsert}
		if id == Kept+5 {
			copied = a.Chunks()
		}
	}
	for id := uint64(n); id > n-Kept; id-- {
		if x := a.Find(id%3, id); x == nil || x.Seq != id {
			t.Fatalf("id %d: %v", id, x)
		}
		if a.Find(id%3+1, id) != nil {
			t.Fatalf("id %d is found for another account", id)
		}
	}
	if a.Find(1, 1) != nil {
		t.Error("the first one is not forgotten")
	}
	kept := 0
	for _, chunk := range a.Chunks() {
		kept += len(chunk)
	}
	if kept < Kept || kept > 2*Kept {
		t.Errorf("%d are kept", kept)
	}
	next := uint64(0)
	for _, chunk := range copied {
		for i := range chunk {
			if next++; chunk[i].ID != next {
				t.Fatalf("the copy has %d in place of %d", chunk[i].ID, next)
			}
		}
	}
	if next != Kept+5 {
		t.Errorf("the copy has %d answers", next)
	}
}

// Every order with a client id adds an answer. If that allocated, the garbage collector would run beside the trading.
func TestAFullListReusesItsMemory(t *testing.T) {
	var a List
	id := uint64(0)
	generation := func() {
		for range Kept {
			id++
			added := a.Add(1, id)
			if *added != (Answer{Account: 1, ID: id}) {
				t.Fatalf("a new answer is %+v", *added)
			}
			added.Seq = id
		}
	}
	generation()
	generation()
	const chunks = Kept / answersChunk
	if n := testing.AllocsPerRun(2, generation); n > chunks/10 {
		t.Errorf("%v allocations for %d chunks", n, chunks)
	}
}

// Clients choose their ids, and can read the hash function. These ids collide under it unless it has a secret.
func TestChosenIDsDoNotCluster(t *testing.T) {
	inverse := func(odd uint64) uint64 {
		x := odd
		for range 5 { // Newton's method doubles the correct bits
			x *= 2 - odd*x
		}
		return x
	}
	const account, n = 1, 2000
	var list List
	for hash := range uint64(n) {
		h := hash * inverse(hashIDID)
		list.Add(account, ((h^h>>32)*inverse(hashIDAccount)^account)*inverse(hashIDID))
	}
	run, longest := 0, 0
	for _, slot := range list.young.slots {
		if run++; slot == 0 {
			run = 0
		}
		longest = max(longest, run)
	}
	if longest > n/10 {
		t.Errorf("a lookup may walk %d slots", longest)
	}
}
