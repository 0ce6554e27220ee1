package feed

import (
	"context"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
)

// measures are what a converter needs beside the records of an event. Those that the event does not need are zero.
type measures struct {
	*scale
	money *catalog.Asset // of balances
	quote *catalog.Asset // of margins and fees
	terms assets

	instrument, scope string // the names of the record's stream, and of a countdown's instrument
}

// assets says what a foreign engine's instrument exchanges; see catalog.Terms.
type assets struct{ Base, Quote, Lot string }

// measurer knows units, or looks them up. A consumer has its own, and the lookups in a cluster share one.
type measurer interface {
	scale(ctx context.Context, instrument record.Symbol) (*scale, error)
	assetsOf(ctx context.Context, instrument record.Symbol) (assets, error)
	name(ctx context.Context, instrument record.Symbol) (string, error)
	asset(ctx context.Context, name record.Symbol) (*catalog.Asset, error)
	money(ctx context.Context) (*catalog.Asset, error)
}

// measure looks up only what r needs: listings and settlements can precede the first record with a currency. finer is the
// scale that r's transaction states, or nil.
func measure(ctx context.Context, from measurer, r *record.Record, finer *scale) (m measures, err error) {
	if r.Instrument != accountStream {
		if m.terms, err = from.assetsOf(ctx, r.Instrument); err != nil {
			return m, err
		}
		if m.instrument, err = from.name(ctx, r.Instrument); err != nil {
			return m, err
		}
	}
	if r.Type == record.TypeParticipantState && r.IsCountdown() {
		if m.scope, err = from.name(ctx, r.Countdown().Scope); err != nil {
			return m, err
		}
	}
	switch r.Type {
	case record.TypeInstrumentListed, record.TypeTradingState, record.TypeEngineSettlement, record.TypeDelisting:
	case record.TypeOtherEvent, record.TypeRejection:
	case record.TypeDecimalTrade, record.TypeDecimalBust, record.TypeDecimalOrder, record.TypeDecimalTrigger, record.TypeDecimalAmend, record.TypeDecimalCancel,
		record.TypeEngineTrade, record.TypeEngineBust, record.TypeEngineOrder, record.TypeEngineTrigger, record.TypeEngineAmend, record.TypeEngineCancel:
		m.money, err = from.money(ctx)
		m.quote = m.money
	case record.TypeSettlement:
		m.scale, err = from.scale(ctx, r.Instrument)
	case record.TypeAccountOpened, record.TypeParticipantState, record.TypeAssetEntry, record.TypeWideAssetEntry, record.TypeAssetAdjusted:
		m.money, err = from.money(ctx)
	case record.TypeDeposit, record.TypeWithdraw, record.TypeCashAdjusted:
		if name := r.CashMove().Asset; name != (record.Symbol{}) {
			m.money, err = from.asset(ctx, name)
		} else {
			m.money, err = from.money(ctx)
		}
	default:
		if m.scale = finer; finer == nil {
			if m.scale, err = from.scale(ctx, r.Instrument); err != nil {
				return m, err
			}
		}
		m.money, err = from.money(ctx)
		if m.quote = &m.Quote; m.InCurrency() {
			m.quote = m.money
		}
	}
	return m, err
}

// assetsOf returns nothing for an instrument of the exchange.
func (u *units) assetsOf(ctx context.Context, instrument record.Symbol) (assets, error) {
	if u.foreign == nil {
		return assets{}, nil
	}
	t, err := u.foreign.termsOf(ctx, instrument)
	return assets{t.Base, t.Quote, t.Lot}, err
}
