package answers

import (
	"encoding/binary"
	"math/bits"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// TermsOf hashes an order request: the order, its trigger, its last day (zero for none) and its display size (zero for
// all). The hash tells a resent order from another one with the same id. Checkpoints store it, so it must not change.
func TermsOf(instrument *record.Symbol, o *order.Order, trigger record.Trigger, triggerPrice int64, until uint32, display int64) uint32 {
	price := o.Price
	if o.Kind == record.Market {
		price = 0 // it follows from the daily limits
	}
	form := uint64(o.Side) | uint64(o.Offset)<<8 | uint64(o.Kind)<<16 | uint64(o.TimeInForce)<<24 | uint64(until)<<32
	h := mix(binary.LittleEndian.Uint64(instrument[:8]), binary.LittleEndian.Uint64(instrument[8:]))
	h = mix(h, form) + mix(uint64(price), uint64(o.Volume))
	if trigger != 0 {
		h = mix(h, uint64(trigger)) + mix(uint64(triggerPrice), 0)
	}
	return uint32(mix(h, uint64(display)) >> 32)
}

// mix folds the 128-bit product of two words. The constants keep small values, and zero, from erasing the other word.
func mix(a, b uint64) uint64 {
	high, low := bits.Mul64(a^0xBF58476D1CE4E5B9, b^0x94D049BB133111EB)
	return high ^ low
}
