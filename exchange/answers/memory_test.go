package answers

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

// Of the test's accounts, the first busyAccounts belong to one participant. An account's id is its index.
const testAccounts, busyAccounts = 64, 16

func openMemory() *Memory {
	m := &Memory{Filtered: true}
	for i := range testAccounts {
		var owner record.Symbol
		if i < busyAccounts {
			owner = record.MustSymbol("busy")
		}
		m.Open(owner)
	}
	return m
}

func restored(t *testing.T, recent [][]Answer, older Older) *Memory {
	t.Helper()
	m := openMemory()
	if err := m.Restore(recent, &older, func(id uint64) (uint32, bool) { return uint32(id), true }); err != nil {
		t.Fatal(err)
	}
	return m
}

// Every accepted id is either found or known to be too old, the last Kept answers of quiet participants are found, and
// an id that never came may run. A memory that was restored on the way ends the same.
func TestNoAcceptedIDIsTakenForNew(t *testing.T) {
	long.Scenario(t)
	type sent struct {
		account uint32
		id      uint64
	}
	const total = 5*Kept + Kept/4
	rng, m := rand.New(rand.NewPCG(1, 4)), openMemory()
	var twin *Memory
	all, restoreAt := make([]sent, total), total-Kept/2-rng.IntN(Kept/4)
	for n := range all {
		s := sent{rng.Uint32N(busyAccounts), uint64(2*n + 2)}
		if n < 3*Kept && rng.IntN(4) > 0 || rng.IntN(20) == 0 { // first the others overflow the spared list
			s.account = busyAccounts + rng.Uint32N(testAccounts-busyAccounts)
		}
		if s.account%2 == 1 {
			s.id = rng.Uint64() &^ 1
		}
		if n == restoreAt {
			twin = restored(t, m.Recent().Chunks(), m.View().Older())
		}
		all[n] = s
		m.Add(s.account, uint64(s.account), s.id, uint64(n+1))
		if twin != nil {
			twin.Add(s.account, uint64(s.account), s.id, uint64(n+1))
		}
	}
	if !reflect.DeepEqual(m.forgotten.Slice(), twin.forgotten.Slice()) || m.spared.young.count != twin.spared.young.count {
		t.Error("the restored memory differs")
	}
	quiet, quietLost := 0, 0
	for n := total - 1; n >= 0; n-- {
		s := all[n]
		if s.account >= busyAccounts {
			quiet++
		}
		if rng.IntN(16) > 0 {
			continue
		}
		switch a := twin.Find(s.account, uint64(s.account), s.id); {
		case a != nil && a.GlobalSeq == uint64(n+1):
		case a != nil, n >= total-Kept, s.account >= busyAccounts && quiet <= Kept:
			t.Fatalf("request %d of account %d: got %+v", n, s.account, a)
		case !twin.Forgot(s.account, s.id, 0), !twin.Forgot(s.account, s.id, uint64(n)):
			t.Fatalf("request %d of account %d would run twice", n, s.account)
		case s.account >= busyAccounts:
			quietLost++
		}
		if twin.Forgot(s.account, s.id+1, 0) {
			t.Fatalf("id %d of account %d never came, and is too old", s.id+1, s.account)
		}
	}
	if quietLost == 0 || !m.Counts(0) || m.Counts(1) {
		t.Errorf("%d spared answers were lost; counting %t, random %t", quietLost, m.Counts(0), m.Counts(1))
	}
}

// A checkpoint of release f7594b1 has only the recent list. Its older half must still retire.
func TestAListAloneIsRestored(t *testing.T) {
	var list List
	for id := range uint64(Kept + 5) {
		list.Add(0, id+1)
	}
	if m := restored(t, list.Chunks(), Older{}); !m.Forgot(0, 5, 0) || m.Forgot(0, 6, 0) {
		t.Errorf("forgotten: %+v", m.forgotten.Slice())
	}
}

// Checkpoints hold the filter, so an id keeps its place.
func TestTheFilterKeepsItsLayout(t *testing.T) {
	if block, bits := place(7, 12345); block != 2545 || bits != 0x8cdb301238ca09fc {
		t.Errorf("block %d, bits %#x", block, bits)
	}
}
