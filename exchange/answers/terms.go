package answers

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// TermsOf hashes an order request: the order, its trigger, its last day (zero for none) and
// its display size (zero for all). Checkpoints and state hashes include the result, so it must not change.
func (a *List) TermsOf(instrument *record.Symbol, o *order.Order, trigger record.Trigger, triggerPrice int64, until uint32, display int64) uint32 {
	price := o.Price
	if !o.Kind.Priced() {
		price = 0 // it follows from the daily limits
	}
	// The bytes are instrument, four enums, price and volume. They are stored in the same words that the checksum
	// loads, because a load that spans several smaller stores stalls.
	four := uint64(o.Side) | uint64(o.Offset)<<8 | uint64(o.Kind)<<16 | uint64(o.TimeInForce)<<24
	copy(a.terms[:], instrument[:])
	binary.LittleEndian.PutUint64(a.terms[16:], four|uint64(price)<<32)
	binary.LittleEndian.PutUint64(a.terms[24:], uint64(price)>>32|uint64(o.Volume)<<32)
	binary.LittleEndian.PutUint32(a.terms[32:], uint32(o.Volume>>32))
	b := a.terms[:36]
	if trigger != 0 || until != 0 {
		b = binary.LittleEndian.AppendUint64(append(b, byte(trigger)), uint64(triggerPrice))
		b = binary.LittleEndian.AppendUint32(b, until)
	}
	if display != 0 {
		b = binary.LittleEndian.AppendUint64(b, uint64(display))
	}
	return crc32.Checksum(b, record.Castagnoli)
}
