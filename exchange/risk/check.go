package risk

import (
	"math/bits"

	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Form reports whether side, offset, kind and time in force exist and can be combined.
func Form(side record.Side, offset record.Offset, kind record.Kind, tif record.TimeInForce) Reason {
	switch {
	case side < record.Buy || side > record.Sell,
		!offset.Known(),
		tif < record.GFD || tif > record.GTD,
		!kind.Allows(tif):
		return Malformed
	}
	return OK
}

// Terms checks volume and price (ticks) against the instrument's terms.
func Terms(t *order.Instrument, volume, price int64) Reason {
	switch {
	case volume <= 0 || volume > t.MaxOrderVolume:
		return BadVolume
	case price < t.LowerLimit || price > t.UpperLimit:
		return OutsideLimits
	}
	return OK
}

// Priced is Terms, but if the volume is valid it returns fault, a price error that the caller found, unless that is OK.
func Priced(t *order.Instrument, volume, price int64, fault Reason) Reason {
	r := Terms(t, volume, price)
	if fault != OK && r != BadVolume {
		return fault
	}
	return r
}

// Holdings checks an order for volume additional lots. A closing order needs that many
// lots that are free to close. An opening order must stay within the position limit.
func Holdings(t *order.Instrument, p *account.Position, side record.Side, offset record.Offset, volume int64) Reason {
	if volume <= 0 {
		return OK
	}
	h := p.Holding(side, offset)
	switch {
	case offset.Opens():
		if t.PositionLimit > 0 && volume > t.PositionLimit-h.Volume()-h.Opening {
			return PositionLimit
		}
	case volume <= h.Free(t.Closing, offset):
	case t.Closing != record.CloseAsAsked || offset == record.CloseAny:
		return InsufficientPosition
	case offset == record.Close:
		return InsufficientHistory
	default:
		return InsufficientToday
	}
	return OK
}

// Worth checks that volume additional lots, each worth lotWorth, keep the worth of all
// lots that the account holds and will open within order.MaxAmount. Closing orders
// pass.
func Worth(a *account.Account, lotWorth int64, offset record.Offset, volume int64) Reason {
	high, worth := bits.Mul64(uint64(volume), uint64(lotWorth))
	if offset.Opens() && volume > 0 && lotWorth > 0 && (high != 0 || worth > uint64(max(0, order.MaxAmount-a.Worth))) {
		return PositionLimit
	}
	return OK
}

// Funds checks an opening order. The available funds must cover freeze, the amount it
// freezes beyond what it froze before. The balance must be within account.BalanceBound.
// Closing orders pass.
func Funds(a *account.Account, offset record.Offset, freeze int64) Reason {
	switch {
	case !offset.Opens():
	case freeze > 0 && freeze > a.Available():
		return InsufficientFunds
	case a.Balance > account.BalanceBound || a.Balance < -account.BalanceBound:
		return BadAmount
	}
	return OK
}

// Move checks the deposit or withdrawal of amount minor units of an asset, nil for an unknown one.
func Move(x *account.Asset, typ record.Type, i uint32, amount int64) Reason {
	switch {
	case x == nil:
		return NotAnAsset
	case amount <= 0 || typ == record.TypeDeposit && amount > x.Room():
		return BadAmount
	case typ == record.TypeWithdraw && amount > x.Of(i).Free():
		return InsufficientFunds
	}
	return OK
}

// MayMeetItself reports whether an order could trade with a resting order of its own account. It does not look at the
// book, so it can give false positives, but no false negatives.
func MayMeetItself(p *account.Position, side record.Side, price int64) bool {
	q := p.Quotes(side.Opposite())
	if q.Orders == 0 {
		return false
	}
	if side == record.Buy {
		return price >= q.Best
	}
	return price <= q.Best
}
