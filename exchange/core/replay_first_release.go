package core

import (
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/internal/firstrelease"
	"github.com/countinghouse/countinghouse/exchange/market"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// The records of the first release, 715613b, have today's version number, but follow four other rules:
//
//   - A listing states its fees differently; see package firstrelease.
//   - The cost of closed lots is rounded down to whole ticks.
//   - An amend sets the order's volume to its remaining lots.
//   - Client order ids may repeat, so no answer is remembered.
//
// No record names its release. A replay decides at the first order of the history, before which the rules change no
// amount. The old rules then hold until the upgrade record, which Finish writes: an AccountOpened for account 0.

// upgradeAccount is the account of the upgrade record. No account has this id.
const upgradeAccount = 0

func (p *Replayer) followFirstRelease(on bool) {
	p.firstRelease = on
	p.e.ledger.RoundCostsToTicks(on)
}

// undecided reports whether the history has no order yet, and the first release may have written it. That release
// recorded no currency.
func (p *Replayer) undecided() bool {
	if p.e.orders > 0 || p.e.money != (order.Asset{}) {
		return false
	}
	for _, m := range p.e.markets {
		if _, err := (*firstrelease.Listing)(&m.Terms).Terms(); err != nil {
			return false
		}
	}
	return true
}

// decideRelease switches to the first release's rules if b is the first order, and that release wrote it.
func (p *Replayer) decideRelease(m *market.Market, b *record.OrderInsert) error {
	if !p.undecided() || !(*firstrelease.Listing)(&m.Terms).Explains(b) {
		return nil
	}
	p.followFirstRelease(true)
	for _, m := range p.e.markets {
		terms, err := (*firstrelease.Listing)(&m.Terms).Terms()
		if err = errors.Join(err, terms.Check()); err != nil {
			return err
		}
		p.e.list(terms)
	}
	return nil
}

// readListing returns the terms that b states, by the rules of the release that wrote it.
func (p *Replayer) readListing(b *record.InstrumentListed) (order.Instrument, error) {
	terms := order.FromListed(b)
	if !p.firstRelease && p.e.orders > 0 {
		return terms, nil
	}
	if p.e.firstListings == nil {
		p.e.firstListings = make(map[record.Symbol]firstrelease.Listing)
	}
	listing := firstrelease.Listing(terms)
	p.e.firstListings[terms.Symbol] = listing
	if p.firstRelease {
		return listing.Terms()
	}
	return terms, nil
}

// HasHash reports whether hash is that of the state, as the release that wrote the records noted it.
func (p *Replayer) HasHash(hash string) bool {
	s := p.Snapshot()
	if p.answersHash != "" && p.globalSeq == p.restoredAt && s.HashWith(p.answersHash) == hash {
		return true
	}
	return s.Hash() == hash || (p.firstRelease || p.undecided()) && firstrelease.Hash(s, p.e.firstListings) == hash
}

// upgrade ends the first release's part of a history. In one transaction it writes the upgrade record, which states the
// currency, and every listing in today's form. It writes nothing to any other history.
func (p *Replayer) upgrade() error {
	e := p.e
	lacksCurrency := p.undecided() && e.ledger.Len() > 0 && e.gw.Money() != (order.Asset{})
	if !p.firstRelease && !lacksCurrency {
		return nil
	}
	if !e.gw.Begin(1+len(e.markets), gateway.Urgent) {
		return fmt.Errorf("upgrade from the first release: %w", &risk.Error{Reason: risk.BacklogFull, Detail: "start again with the shards running"})
	}
	e.money = e.gw.Money()
	e.gw.Opened(&e.accounts, p.time, upgradeAccount, record.Symbol{})
	if p.firstRelease {
		for _, m := range e.markets {
			e.gw.Listed(&m.Stream, p.time, &m.Terms)
		}
	}
	e.gw.End()
	p.followFirstRelease(false)
	return nil
}
