package request

import (
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// Order fills d, which must be zero, with the requested order, except for the account's index. terms is nil for an
// unlisted instrument. It returns false if the request describes no possible order.
func (n *NewOrder) Order(terms *order.Instrument, d *order.Order) bool {
	kind, tif := n.defaults()
	offset := n.Offset
	if offset == record.ClosePosition && (n.Trigger == 0 || kind.Rests() || n.Volume != 1) {
		return false
	}
	if terms != nil && terms.Spot() {
		if !n.FitsSpot() {
			return false
		}
		offset = spotOffset(n.Side)
	}
	active := order.ActiveForce(kind, tif, n.Trigger)
	if risk.Form(n.Side, offset, kind, active) != risk.OK || (tif == record.GTD || n.ValidUntil != 0) && !order.LastDayFits(tif, n.ValidUntil, 0) {
		return false
	}
	if n.Display != 0 && !order.DisplayFits(active, n.Display, n.Volume) {
		return false
	}
	d.ClientOrderID, d.Account = n.ClientOrderID, n.Account
	d.Side, d.Offset, d.Kind, d.TimeInForce = n.Side, offset, kind, tif
	d.Price, d.Volume, d.Remaining = n.Price, n.Volume, n.Volume
	if terms == nil {
		return true
	}
	if !kind.Priced() {
		d.Price = terms.Protection(n.Side)
	}
	if !offset.Opens() && !offset.Reduces() {
		d.Offset = terms.Closes(offset)
	}
	return true
}

// FitsSpot reports whether a spot order can keep the promise of its offset. Every sale only reduces, and no buy does.
func (n *NewOrder) FitsSpot() bool {
	return !n.Offset.Reduces() || n.Offset == record.Reduce && n.Side == record.Sell
}

// spotOffset returns the offset of a spot order, whatever its sender gave.
func spotOffset(side record.Side) record.Offset {
	if side == record.Buy {
		return record.Open
	}
	return record.Close
}

func (n *NewOrder) defaults() (record.Kind, record.TimeInForce) {
	kind, tif := n.Kind, n.TimeInForce
	if kind == 0 {
		kind = record.Limit
	}
	if tif == 0 {
		tif = record.GFD
		if !kind.Rests() {
			tif = record.IOC
		}
	}
	return kind, tif
}
