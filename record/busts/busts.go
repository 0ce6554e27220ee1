// Package busts decides which trade a bust undoes. An engine may use a trade's id again, and lookups and SQL must agree.
package busts

import "cmp"

// Likeness says how much an earlier trade has in common with a bust. Each includes those before it.
type Likeness uint8

// The likenesses.
const (
	SameID       Likeness = iota // in the same instrument
	SameSize                     // price and quantity
	SameAccounts                 // as far as the bust names them
)

// Candidate is an earlier trade with a bust's id. The zero value is none.
type Candidate struct {
	GlobalSeq uint64
	Likeness  Likeness
	IsUndone  bool // by an earlier bust
}

// Better returns the trade that a bust rather means: the more alike, then one that stands, then the later.
func Better(a, b Candidate) Candidate {
	if cmp.Or(cmp.Compare(a.Likeness, b.Likeness), cmp.Compare(a.freshness(), b.freshness()), cmp.Compare(a.GlobalSeq, b.GlobalSeq)) < 0 {
		return b
	}
	return a
}

// freshness does not count for an id alone, or a repeated bust would undo a trade that it does not describe.
func (c Candidate) freshness() int {
	if c.Likeness == SameID || c.IsUndone {
		return 0
	}
	return 1
}

// IsBest reports whether no earlier trade can be better.
func (c Candidate) IsBest() bool { return c.Likeness == SameAccounts && !c.IsUndone }
