package core

import (
	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/answers"
	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/record"
)

// A Copier takes a snapshot while orders go on. Accounts, positions and answers are shared with the exchange, which
// copies a page of them before it changes it. Markets are copied a few at a time, or just before an order changes one.
//
// The calls are NewCopier, Begin, Step until it returns false, Snapshot and End. NewCopier and Snapshot may run beside
// requests, the others only between them. From NewCopier to the last Step, the only requests that may change the
// exchange are Submit, Amend, Cancel and CancelAll, each after Before.
type Copier struct {
	e             *Exchange
	s             *Snapshot
	ledger        account.View
	answers, cash answers.View
	copied        []bool // by market
	next          int    // the markets before this one are copied
}

// A Step ends once it has copied stepOrders orders. A market itself counts as marketOrders orders.
const (
	stepOrders   = 4096
	marketOrders = 16
)

// NewCopier prepares a snapshot of e.
func NewCopier(e *Exchange) *Copier {
	return &Copier{e: e, s: e.copyListed(), copied: make([]bool, len(e.markets))}
}

// Begin fixes the moment that the snapshot shows.
func (c *Copier) Begin() {
	c.e.copyCounters(c.s, c.e.published())
	c.s.Time, c.ledger = c.e.gw.Latest(), c.e.ledger.Share()
	c.answers, c.cash = c.e.answers.Share(), c.e.cash.Share()
}

// Step copies some markets, and reports whether any are left.
func (c *Copier) Step() bool {
	for orders := 0; orders < stepOrders && c.next < len(c.copied); c.next++ {
		m := c.e.markets[c.next]
		c.copy(m)
		if orders += marketOrders + m.Book.Len() + m.Stops.Len(); m.Terms.CostByLot {
			orders += len(c.s.Markets[m.Index].Opened)
		}
	}
	return c.next < len(c.copied)
}

// Before copies the markets that a request in an instrument can change.
func (c *Copier) Before(instrument *record.Symbol) {
	c.copy(c.e.bySymbol.Get(instrument))
	c.copy(c.e.matched)
	for more := c.e.sweeping; more; {
		more = c.Step()
	}
}

func (c *Copier) copy(m *market.Market) {
	if m != nil && !c.copied[m.Index] {
		c.copied[m.Index] = true
		c.e.copyMarket(c.s, m)
	}
}

// Snapshot completes the sparse snapshot, which is most of the work.
func (c *Copier) Snapshot() *Snapshot {
	copyLedger(c.s, &c.ledger)
	c.s.OlderAnswers, c.s.OlderCash = c.answers.Older(), c.cash.Older()
	return c.s
}

// End lets the exchange change its pages in place again.
func (c *Copier) End() {
	c.e.ledger.Unshare(&c.ledger)
	c.e.answers.Unshare()
	c.e.cash.Unshare()
}
