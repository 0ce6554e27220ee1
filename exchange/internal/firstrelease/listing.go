// Package firstrelease reads what release 715613b wrote differently from all later releases, under the same version
// numbers: an instrument's listing, and the hash in the state file.
package firstrelease

import (
	"fmt"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// The fee modes. They stand in the byte that holds record.Rules today.
const (
	byTurnover = 1 // fees are parts per million
	byLot      = 2 // fees are minor units
)

const (
	million   = 1_000_000
	ppbPerPPM = 1000
)

// Listing is a listing of the first release as order.FromListed decodes it: Closing holds the fee mode, and each fee
// is a plain number.
type Listing order.Instrument

// Terms returns what the listing means. It fails if the first release cannot have written it.
func (l *Listing) Terms() (order.Instrument, error) {
	t := order.Instrument(*l)
	if l.Options != 0 || l.Stated != (order.Stated{}) {
		return t, fmt.Errorf("instrument %s: the first release had no such terms", l.Symbol)
	}
	t.Closing = record.CloseAsAsked
	for _, fee := range []*record.Fee{&t.FeeOpen, &t.FeeClose, &t.FeeCloseToday} {
		switch {
		case l.Closing == byTurnover && *fee <= million:
			*fee = record.MakeFee(int64(*fee)*ppbPerPPM, 0)
		case l.Closing == byLot && *fee <= record.FeeLotMax:
			*fee = record.MakeFee(0, int64(*fee))
		default:
			return t, fmt.Errorf("instrument %s: fee %d in the first release's mode %d is out of range", l.Symbol, uint64(*fee), uint8(l.Closing))
		}
	}
	return t, nil
}

// Explains reports whether the first release would have recorded b as the first order under this listing. Later releases
// read another fee from the same listing, and so freeze another amount.
func (l *Listing) Explains(b *record.OrderInsert) bool {
	t, err := l.Terms()
	return err == nil && b.Offset == record.Open && b.Kind <= record.Market && b.TimeInForce <= record.FOK && b.Trigger == 0 &&
		t.LowerLimit <= b.Price && b.Price <= t.UpperLimit && b.FrozenFee == t.LotFee(b.Offset, b.Price)*b.Volume
}
