package engine

import "errors"

// ErrPlace means that a request does not follow the engine's last transaction.
var ErrPlace = errors.New("the request is out of order")

// Place is where a request stands in an engine's order. The zero value stands after whichever transaction is the last.
type Place struct {
	After   uint64 // the number of the transaction before the request
	IsGiven bool
}

// Admits reports whether a request may run after the transaction with the number last. Otherwise it would pass a
// transaction that a takeover has lost, or undo a later request. A repeated request that changes nothing does no harm.
func (p Place) Admits(last uint64, changesSomething bool) bool {
	switch {
	case !p.IsGiven:
		return true
	case p.After > last:
		return false
	}
	return p.After == last || !changesSomething
}
