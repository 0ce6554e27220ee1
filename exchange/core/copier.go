package core

import (
	"maps"

	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/answers"
	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/record"
)

// A Copier takes a snapshot while orders go on. Accounts, positions and answers are shared with the exchange, which
// copies a page of them before it changes it. Markets are fixed a few at a time, or just before an order changes one.
// To fix a small market is to copy it. A large one gets a reading, which later steps complete.
//
// The calls are NewCopier, Begin, Step until it returns false, Snapshot and End. NewCopier and Snapshot may run beside
// requests, the others only between them. From NewCopier until Fixed is true, the only requests that may change the
// exchange are Submit, Amend, Cancel, CancelAll and Note, each after Before.
type Copier struct {
	// Pause becomes the snapshot's Pause, and paces the method Snapshot.
	Pause func()

	e             *Exchange
	s             *Snapshot
	ledger        account.View
	answers, cash answers.View
	fixed         []bool // by market
	next          int    // the markets before this one are fixed
	readings      []*reading
	read          int // the readings before this one are complete
}

const (
	marketItems = 4  // what a market itself counts for in a step
	smallOrders = 16 // the most that a small market has
)

// NewCopier prepares a snapshot of e.
func NewCopier(e *Exchange) *Copier {
	return &Copier{e: e, s: e.copyListed(), fixed: make([]bool, len(e.markets))}
}

// Begin fixes the moment that the snapshot shows.
func (c *Copier) Begin() {
	c.begin(c.e.published())
	c.s.Time = c.e.gw.Latest()
}

func (c *Copier) begin(globalSeq uint64) {
	c.e.copyCounters(c.s, globalSeq)
	c.ledger, c.answers, c.cash = c.e.ledger.Share(), c.e.answers.Share(), c.e.cash.Share()
}

// Fixed reports whether all markets are fixed. From then on, any request may run between steps, without Before.
func (c *Copier) Fixed() bool { return c.next == len(c.fixed) }

// Step fixes some markets, or else copies some orders. It reports whether more steps are needed.
func (c *Copier) Step() bool {
	if c.Fixed() && c.read < len(c.readings) && !c.readings[c.read].step() {
		c.read++
	}
	for items := 0; items < stepItems && !c.Fixed(); c.next++ {
		m := c.e.markets[c.next]
		c.fix(m)
		items += marketItems + min(m.Book.Len(), smallOrders) + m.Stops.Len()
	}
	return !c.Fixed() || c.read < len(c.readings)
}

// Before fixes the markets that a request in an instrument can change.
func (c *Copier) Before(instrument *record.Symbol) {
	if c.Fixed() {
		return
	}
	c.fix(c.e.bySymbol.Get(instrument))
	c.fix(c.e.matched)
	for c.e.sweeping && !c.Fixed() {
		c.Step()
	}
}

func (c *Copier) fix(m *market.Market) {
	if m == nil || c.fixed[m.Index] {
		return
	}
	c.fixed[m.Index] = true
	opened, readOpened := c.e.ledger.ReadOpened(m.Index)
	if opened == nil && m.Book.Len()+m.Stops.Len() <= smallOrders {
		c.e.copyMarket(c.s, m)
		return
	}
	to, late := &c.s.Markets[m.Index], c.s.Markets[m.Index].Late
	*to = m.Summary(c.e.marks[m.Index], c.e.ledger.LotWorth(m.Index))
	to.Late, to.Opened = late, opened
	r := read(m, to, m.Book.Orders(record.Buy), m.Book.Orders(record.Sell), m.Stops.Len(), anybodys)
	if opened != nil {
		r.steps = append(r.steps, readOpened)
	}
	c.readings = append(c.readings, r)
}

// Snapshot completes the snapshot, which is most of the work.
func (c *Copier) Snapshot() *Snapshot {
	c.s.Pause = c.Pause
	for _, r := range c.readings {
		r.collect(c.s.Pace)
		maps.DeleteFunc(r.to.Opened, func(_ account.Holder, lots []account.Lots) bool { return lots == nil })
	}
	c.readings, c.read = nil, 0
	copyLedger(c.s, &c.ledger)
	c.s.OlderAnswers, c.s.OlderCash = c.answers.Older(), c.cash.Older()
	return c.s
}

// End lets the exchange change its pages in place again.
func (c *Copier) End() {
	for _, r := range c.readings[c.read:] { // of a snapshot that was given up
		for r.step() {
		}
	}
	c.e.ledger.Unshare(&c.ledger)
	c.e.answers.Unshare()
	c.e.cash.Unshare()
}
