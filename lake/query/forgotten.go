package query

// A checkpoint lacks the orders that ended long before it. Only a statement's own run shows whether a later amend brings one back.
// It then fails before its first row, and runs again without the checkpoints' orders.

import (
	"errors"
	"slices"
	"sync/atomic"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/record/decimal"
)

var errForgottenOrder = errors.New("an amend may bring back an order that the checkpoint of the present lacks: run the statement again, which then reads all records")

// recalling says whether a connection's statements pass over the orders of checkpoints.
type recalling struct {
	isNeeded atomic.Bool // the last run has met errForgottenOrder
	isOn     bool        // the present run reads all records of orders
}

// withRecall calls run, which begins a statement, and repeats that if a checkpoint has not been enough.
func withRecall[T any](w *window, run func() (T, error)) (T, error) {
	w.recalling.isOn = w.recalling.isNeeded.Swap(false)
	result, err := run()
	if err == nil || !w.recalling.isNeeded.Swap(false) {
		return result, err
	}
	w.recalling.isOn = true
	return run()
}

// mayNeedRecall reports whether the statement that has begun reads a checkpoint that lacks some orders.
func (w *window) mayNeedRecall() bool {
	return slices.ContainsFunc(w.seen, func(c *cut) bool {
		r, err := w.engine.readingOf(w.keyOf(c))
		return err == nil && r.chosen.hasGaps()
	})
}

func (ch *chosen) hasGaps() bool {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	for _, c := range ch.loaded {
		if c != nil && len(c.gaps) > 0 {
			return true
		}
	}
	return false
}

// hasPart reports whether a checkpoint stands for the earlier records of a part.
func (r *reading) hasPart(c *checkpoint, part string) bool {
	if c.parts[part] == nil {
		return false
	}
	if part != "orders" {
		return true
	}
	for name, gaps := range c.gaps {
		if gaps.TakesLotAsOne && !isOne(r.cut.lots.byInstrument[name].Size) {
			return false
		}
	}
	return !r.recalling.isOn
}

// isOne is also true for a lot that is not stated.
func isOne(lot string) bool {
	size, err := decimal.Parse(lot)
	return err != nil || size.Cmp(decimal.Decimal{Units: 1}) == 0
}

// beginOrders is the SQL function (end of a checkpoint, instrument, whether side, price and size are stated, key of a window). It is
// called for an order that has no insert after the checkpoint, and is not in that. It returns true, or fails.
func (e *Engine) beginOrders(arguments []Vector, rows int, out bindings.Vector) error {
	ends, instruments, areWhole, results := &arguments[0], &arguments[1], &arguments[2], Slice[bool](writable(out), rows)
	for row := range results {
		results[row] = true
		if ends.Null(row) || instruments.Null(row) || areWhole.Null(row) || At[int64](ends, row) == 0 {
			continue
		}
		r, err := e.readingIn(&arguments[3], rows)
		if err != nil {
			return err
		}
		c, err := r.checkpointAt(At[int64](ends, row))
		if err != nil {
			return err
		}
		if c.gaps[string(instruments.Bytes(row))].Forgotten.MayHave(At[bool](areWhole, row)) {
			r.recalling.isNeeded.Store(true)
			return errForgottenOrder
		}
	}
	return nil
}
