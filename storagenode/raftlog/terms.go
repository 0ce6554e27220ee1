package raftlog

import (
	"slices"
	"sort"
)

// termsMax bounds Terms. Older ones are forgotten.
const termsMax = 1024

// Terms has the first entry of each of a log's latest terms, oldest first. It outlasts the entries themselves. By Log
// Matching, two logs of one Raft group that have the same term at an index have the same entries up to there.
type Terms []EntryID

// At returns the term of an entry of the log, or 0 if that is forgotten. The log must reach the index.
func (t Terms) At(index uint64) uint64 {
	i := sort.Search(len(t), func(i int) bool { return t[i].Index > index })
	if i == 0 {
		return 0
	}
	return t[i-1].Term
}

// Extend returns the terms up to last. t is complete up to known, which is zero for an empty log. termAt reads the
// entries between the two.
func (t Terms) Extend(known, last EntryID, termAt func(index uint64) (uint64, error)) Terms {
	if t = slices.Clone(t); len(t) == 0 && known.Index > 0 {
		t = Terms{known}
	}
	for known.Index < last.Index && known.Term < last.Term {
		next, failed := last, false
		for low := known.Index + 1; low < next.Index && !failed; {
			middle := low + (next.Index-low)/2
			term, err := termAt(middle)
			if failed = err != nil; term > known.Term {
				next = EntryID{Index: middle, Term: term}
			} else {
				low = middle + 1
			}
		}
		if failed {
			return Terms{last}
		}
		t, known = append(t, next), next
	}
	return t[max(len(t)-termsMax, 0):]
}
