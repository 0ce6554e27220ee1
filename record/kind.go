package record

import "strconv"

// Kind is the kind of an order.
type Kind uint8

// The kinds. A market order carries no price of its own. A post-only order is a limit order that never trades on entry.
const (
	Limit    Kind = 1
	Market   Kind = 2
	PostOnly Kind = 3
)

// kindRules describes a kind. Other packages ask for these properties, and do not compare kinds.
type kindRules struct {
	name                 string
	priced, rests, takes bool
}

// kinds has a row for each kind, without gaps. Row 0 stands for unknown kinds.
var kinds = [...]kindRules{
	Limit:    {name: "limit", priced: true, rests: true, takes: true},
	Market:   {name: "market", takes: true},
	PostOnly: {name: "post-only", priced: true, rests: true},
}

// Kinds returns all kinds, in numeric order.
func Kinds() []Kind { return upTo(Kind(len(kinds) - 1)) }

// Known reports whether k is a kind of this version.
func (k Kind) Known() bool { return k != 0 && int(k) < len(kinds) }

// Priced reports whether the sender states a price. Other orders may trade up or down to the daily limit.
func (k Kind) Priced() bool { return int(k) < len(kinds) && kinds[k].priced }

// Rests reports whether such an order may rest in the book.
func (k Kind) Rests() bool { return int(k) < len(kinds) && kinds[k].rests }

// Takes reports whether such an order may trade on entry.
func (k Kind) Takes() bool { return int(k) < len(kinds) && kinds[k].takes }

// Allows reports whether such an order may enter matching with the given time in force.
func (k Kind) Allows(t TimeInForce) bool {
	if t.Rests() {
		return k.Rests()
	}
	return k.Takes()
}

// String returns the kind's name, such as "limit", or the number of an unknown kind.
func (k Kind) String() string {
	if k.Known() {
		return kinds[k].name
	}
	return strconv.Itoa(int(k))
}

// upTo returns the values from 1 to last.
func upTo[T ~uint8](last T) []T {
	all := make([]T, last)
	for i := range all {
		all[i] = T(i + 1)
	}
	return all
}
