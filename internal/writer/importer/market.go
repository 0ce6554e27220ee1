package importer

import (
	"cmp"
	"fmt"
	"math/big"

	"github.com/countinghouse/countinghouse/internal/writer/decimal"
	"github.com/countinghouse/countinghouse/internal/writer/tradefile"
)

const (
	// lotDecimals is how fine a lot is made, even for whole numbers. A lot never changes, and later files may be finer.
	lotDecimals = 8
	// spareDigits leaves room for later quantities that are larger.
	spareDigits = 4
)

// market is an instrument of the files.
type market struct {
	name        string
	index       int32
	rows        int64
	first, last int64 // times

	priceDecimals, quantityDecimals uint8
	quantityDigits                  int // before the point

	storedTick, storedLot decimal.Decimal // zero if the store has none
	tick, lot             decimal.Decimal
	finestTick            decimal.Decimal // replaces the stored tick if a price needs it

	added     int64
	addedLots big.Int
}

func (m *market) note(t tradefile.Trade) {
	m.rows++
	m.first, m.last = min(m.first, t.Time), max(m.last, t.Time)
	m.priceDecimals, m.quantityDecimals = max(m.priceDecimals, t.Price.Scale), max(m.quantityDecimals, t.Quantity.Scale)
	digits := 0
	for n := t.Quantity.Units; n > 0; n /= 10 {
		digits++
	}
	m.quantityDigits = max(m.quantityDigits, digits-int(t.Quantity.Scale))
}

// chooseTerms takes the values of the flags, which may be zero.
func (m *market) chooseTerms(tick, lot decimal.Decimal) error {
	decimals := max(int(m.quantityDecimals), min(lotDecimals, decimal.DigitsMax-spareDigits-m.quantityDigits))
	m.lot = cmp.Or(m.storedLot, lot, decimal.Decimal{Units: 1, Scale: uint8(decimals)})
	if lot.Units != 0 && lot != m.lot {
		return fmt.Errorf("--lot %s: %s is stored with the lot %s, which cannot change", lot, m.name, m.lot)
	}
	m.finestTick = cmp.Or(tick, decimal.Decimal{Units: 1, Scale: max(m.priceDecimals, m.storedTick.Scale)})
	m.tick = cmp.Or(tick, m.storedTick, m.finestTick)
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
	lots, fits := steps(t.Quantity, m.lot)
	if !fits {
		return fmt.Errorf("the quantity %s is no multiple of the lot %s, or has over %d digits with its decimals. "+
			"A stored lot cannot change: import this file as another --instrument, or all files into a new cluster with a --lot that fits", t.Quantity, m.lot, decimal.DigitsMax)
	}
	m.added++
	m.addedLots.Add(&m.addedLots, big.NewInt(lots))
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
