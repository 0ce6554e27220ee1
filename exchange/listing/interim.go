package listing

import (
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// listParts makes those parts of a refused change that need not wait, such as a last trading day beside new fees. It
// reports whether it made any.
func listParts(l List, have, want order.Instrument) (changed bool) {
	if have.Keeps(&want) != nil { // that is another contract
		return false
	}
	for _, with := range []func(have, want order.Instrument) order.Instrument{withAllButCharges, withLastDay, withSizes, withCharges} {
		next := with(have, want)
		if next == have || next == want {
			continue
		}
		if _, err := l.ListInstrument(next); err == nil { // the whole change has said why not
			have, changed = next, true
		}
	}
	return changed
}

func withAllButCharges(have, want order.Instrument) order.Instrument { return want.WithCharges(&have) }

func withCharges(have, want order.Instrument) order.Instrument { return have.WithCharges(&want) }

// withLastDay leaves the price limits. It clears the last day's width, so that reconcile still finds them to be changed.
func withLastDay(have, want order.Instrument) order.Instrument {
	if have.LastDay != want.LastDay {
		have.LastDay, have.LastLimit = want.LastDay, 0
	}
	return have
}

func withSizes(have, want order.Instrument) order.Instrument {
	have.Options = have.Options&^record.PooledLimit | want.Options&record.PooledLimit
	have.MaxOrderVolume, have.PositionLimit, have.Floating = want.MaxOrderVolume, want.PositionLimit, want.Floating
	return have
}
