package importer

import (
	"cmp"
	"fmt"
	"math/big"

	"github.com/countinghouse/countinghouse/internal/cli/table"
	"github.com/countinghouse/countinghouse/record/decimal"
	"github.com/countinghouse/countinghouse/record/imports"
	"github.com/countinghouse/countinghouse/up/tradefile"
)

// A lot has lotDecimals even for whole numbers, because it never changes, and later files may be finer.
const lotDecimals = 8

// market is an instrument of the files, or of an import that is taken back.
type market struct {
	name          string
	index         int32
	rows          int64
	times         span // of the files' trades
	low, high     decimal.Decimal
	ids           idTrend
	waiting, open []*series // those that begin after the present instant, by their first times, and those that cover it

	window           span    // the times of the stored trades that matter
	reach            span    // the window, and the times of the stored trades whose ids the files may repeat
	lacksZone        bool    // a file names none
	leaving, staying []owner // the imports in it, if some are taken back
	bustedDigits     int     // the most before the point of a price that is taken back

	idRange
	idsFall    bool // an id was read that is not above all before it
	isOfNoDump bool // a file is no public dump
	// The nearby imports, for checkZone: by their first time modulo zoneStep, and by when their last trade would come.
	byFirst       map[int64][]owner
	byShiftedLast map[int64]owner

	priceDecimals, quantityDecimals uint8
	quantityDigits                  int // before the point

	stored     terms // zero if the store has none
	tick, lot  decimal.Decimal
	finestTick decimal.Decimal // replaces the stored tick if a price needs it

	hasParties bool            // a row has an account or an order
	unproven   map[uint64]bool // the digests of its files that nothing shows to be the venue's own
	live       liveMarket
	kept       []*entry // the ended imports of the market that stay
	files      []*entry

	marks imports.Marks // what the ends of its files tell readers

	added           int64
	quantity, value sum // of the new trades
}

// sum adds products of decimals exactly.
type sum struct {
	byDecimals    [2*table.DecimalsMax + 1]big.Int
	a, b, product big.Int // scratch
}

func (s *sum) add(a, b decimal.Decimal) {
	total := &s.byDecimals[a.Scale+b.Scale]
	total.Add(total, s.product.Mul(s.a.SetInt64(a.Units), s.b.SetInt64(b.Units)))
}

func (s *sum) rat() *big.Rat {
	total := new(big.Rat)
	for i := len(s.byDecimals) - 1; i >= 0; i-- {
		total.Add(total.Quo(total, big.NewRat(10, 1)), new(big.Rat).SetInt(&s.byDecimals[i]))
	}
	return total
}

// isBelow mostly spares the exact comparison, which is slow.
func isBelow(a, b decimal.Decimal) bool {
	if a.Float() != b.Float() || a == b {
		return a.Float() < b.Float()
	}
	return a.Cmp(b) < 0
}

func (m *market) cover(times span) {
	m.window.cover(times)
	m.reach.cover(times)
}

func (m *market) note(t tradefile.Trade) {
	m.rows++
	m.hasParties = m.hasParties || t.Details.NamesParty()
	m.priceDecimals, m.quantityDecimals = max(m.priceDecimals, t.Price.Scale), max(m.quantityDecimals, t.Quantity.Scale)
	m.quantityDigits = max(m.quantityDigits, wholeDigits(t.Quantity))
	if m.rows == 1 || isBelow(t.Price, m.low) {
		m.low = t.Price
	}
	if m.rows == 1 || isBelow(m.high, t.Price) {
		m.high = t.Price
	}
}

func (m *market) noteID(id string) {
	if id != "" && !m.idRange.add(id) {
		m.idsFall = true
	}
}

// wholeDigits returns the number of digits before the point.
func wholeDigits(d decimal.Decimal) int {
	digits := 0
	for n := d.Units; n != 0; n /= 10 {
		digits++
	}
	return digits - int(d.Scale)
}

// chooseTerms takes the values of the flags, which may be zero.
func (m *market) chooseTerms(tick, lot decimal.Decimal) error {
	usualLot := decimal.Decimal{Units: 1, Scale: uint8(max(int(m.quantityDecimals), min(lotDecimals, decimal.DigitsMax-m.quantityDigits)))}
	m.lot = cmp.Or(m.stored.lot, lot, m.live.lot, usualLot)
	if lot.Units != 0 && lot != m.lot {
		return fmt.Errorf("--lot %s: %s is stored with the lot %s, which cannot change", lot, m.name, m.lot)
	}
	m.finestTick = cmp.Or(tick, decimal.Decimal{Units: 1, Scale: max(m.priceDecimals, m.stored.tick.Scale)})
	m.tick = cmp.Or(tick, m.stored.tick, m.finestTick)
	return nil
}

// count adds a new trade, if it fits the terms.
func (m *market) count(t tradefile.Trade) error {
	if _, fits := steps(t.Price, m.tick); !fits {
		m.tick = m.finestTick
	}
	if _, fits := steps(t.Price, m.finestTick); !fits {
		return fmt.Errorf("the price %s is no multiple of the tick %s, or has over %d digits with its decimals: give another --tick", t.Price, m.finestTick, decimal.DigitsMax)
	}
	m.added++
	m.quantity.add(t.Quantity, decimal.Decimal{Units: 1})
	m.value.add(t.Quantity, t.Price)
	return nil
}

// checkBusts refuses a tick on which the prices that are taken back could not be written.
func (m *market) checkBusts() error {
	if m.bustedDigits+int(m.tick.Scale) > decimal.DigitsMax {
		return fmt.Errorf("the old prices of %s are too large for the tick %s: first take them back with --undo alone", m.name, m.tick)
	}
	return nil
}

// steps returns amount / step, and whether that is whole and can be stored. amount has no trailing zeros.
func steps(amount, step decimal.Decimal) (int64, bool) {
	const limit = 1e17 // from here on, one more digit is too many
	for amount.Scale < step.Scale && -limit < amount.Units && amount.Units < limit {
		amount.Units *= 10
		amount.Scale++
	}
	return amount.Units / step.Units, amount.Scale == step.Scale && amount.Units%step.Units == 0
}
