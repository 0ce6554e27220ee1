package main

import (
	"fmt"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/orderflow/recorded"
	"github.com/countinghouse/countinghouse/lab/trial"
	"github.com/countinghouse/countinghouse/record"
)

// accountsPerSide is how many accounts a replay spreads recorded orders over, for each side.
const accountsPerSide = 64

// replayFlow feeds a recording to the exchange of a trial.
type replayFlow struct {
	*recorded.Flow
	steps uint64
}

// replayEntry adapts an in-process exchange to the interface that a recording needs.
type replayEntry struct{ *trial.Entry }

func (e replayEntry) Order(instrument record.Symbol, _, id uint64) (order.Stop, bool) {
	return e.Entry.Order(instrument, id)
}

// Prepare opens the accounts and deposits half of order.MaxAmount in each. It also lets the flow see the books.
func (f replayFlow) Prepare(e *trial.Entry) error {
	f.Books.Of = e.Book
	for id := uint64(1); id <= 2*accountsPerSide; id++ {
		if r := e.OpenAccount(id); r.Reason != risk.OK {
			return fmt.Errorf("open account %d: %s", id, r.Reason)
		}
		if r := e.Deposit(id, order.MaxAmount/2, id); r.Reason != risk.OK {
			return fmt.Errorf("deposit to account %d: %s", id, r.Reason)
		}
	}
	return nil
}

// Steps returns the number of events.
func (f replayFlow) Steps() uint64 { return f.steps }

// Step replays the next event.
func (f replayFlow) Step(e *trial.Entry) (bool, error) { return f.Flow.Step(replayEntry{e}) }
