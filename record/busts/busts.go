// Package busts decides which trade a bust undoes, so that the feed, lookups and SQL agree.
//
// A bust undoes the latest earlier standing trade of its instrument that has its id, price and quantity, and rather one
// with the accounts that it names. A bust that fits no standing trade changes nothing.
//
// Two ids are the same if their numbers are, or if they have the same text and one of them has no number beside it.
package busts

// Candidate is an earlier trade with a bust's instrument, id, price and quantity. The zero value is none.
type Candidate struct {
	GlobalSeq   uint64
	HasAccounts bool // as far as the bust names them
	IsUndone    bool // by an earlier bust
}

// Better returns the trade that a bust rather means. best is the zero value, or an earlier result.
func Better(best, other Candidate) Candidate {
	switch {
	case other.IsUndone:
		return best
	case other.HasAccounts && !best.HasAccounts:
		return other
	case other.HasAccounts == best.HasAccounts && other.GlobalSeq > best.GlobalSeq:
		return other
	}
	return best
}

// IsBest reports whether no earlier trade can be better than this result of Better.
func (c Candidate) IsBest() bool { return c.HasAccounts }
