package raftlog

import (
	"errors"
	"math/rand/v2"
	"testing"
)

func TestTermsOutlastTheEntries(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	log := []uint64{0, 1}
	var terms Terms
	var known EntryID
	for range 200 {
		for range random.IntN(40) {
			log = append(log, log[len(log)-1]+uint64(random.IntN(10)/9*(1+random.IntN(3))))
		}
		last := EntryID{Index: uint64(len(log) - 1), Term: log[len(log)-1]}
		terms = terms.Extend(known, last, func(index uint64) (uint64, error) {
			if index <= known.Index {
				t.Fatalf("it reads entry %d, which is compacted", index)
			}
			return log[index], nil
		})
		known = last
	}
	for index, want := range log {
		if got := terms.At(uint64(index)); got != want {
			t.Fatalf("entry %d has term %d, not %d", index, want, got)
		}
	}
	last := EntryID{Index: known.Index + 10, Term: known.Term + 2}
	terms = terms.Extend(known, last, func(uint64) (uint64, error) { return 0, errors.New("damaged") })
	if terms.At(last.Index-1) != 0 || terms.At(last.Index) != last.Term {
		t.Errorf("after a failed read: %v", terms)
	}
}
