package present

// This file folds the events that a lookup has found of one order.

import (
	"cmp"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
)

// Lives returns a state for each order that has had an id, the oldest first. It takes the events that name the id in one instrument, and
// that instrument's delistings, the oldest first. lot is the instrument's lot as a decimal; if it is empty, it counts as 1.
func Lives(id uint64, lot string, events []*feedpb.Event) []*feedpb.OrderState {
	b := &book{lot: one}
	if size := parse(lot); size.isPositive() {
		b.lot = size
	}
	var lives []*Order
	var now *Order
	apply := func(c *change) {
		isNew := now == nil || c.step == insert
		now = now.after(c)
		switch {
		case now == nil:
		case isNew:
			lives = append(lives, now)
		default:
			lives[len(lives)-1] = now
		}
	}
	isExchange := false
	for _, e := range events {
		b.name = cmp.Or(b.name, e.Instrument)
		c := change{entry: Entry{book: b, GlobalSeq: e.GlobalSeq, Time: e.Time, TriggerPrice: unstated}, size: unstated, display: unstated, inLots: !e.AsSent, omitsClientText: isExchange}
		switch body := e.Body.(type) {
		case *feedpb.Event_Order:
			isExchange = body.Order.FrozenFee != "" // only it states that
			apply(c.setOrder(insert, e, body.Order))
		case *feedpb.Event_Trigger:
			apply(c.setOrder(trigger, e, body.Trigger))
		case *feedpb.Event_Amend:
			c.setEvent(amend, e, body.Amend)
			c.keepsPriority = body.Amend.KeptPriority
			apply(&c)
		case *feedpb.Event_Cancel:
			c.setEvent(cancel, e, body.Cancel)
			if isExchange && body.Cancel.Reason == feedpb.CancelReason_CANCEL_REASON_CARRIED {
				c.step = carry
			}
			apply(&c)
		case *feedpb.Event_Trade:
			t := body.Trade
			c.step, c.price, c.size = fill, parse(t.Price), sizeOf(e, t.Quantity, t.Volume)
			if t.TakerOrderId == id {
				apply(&c)
			}
			if t.MakerOrderId == id {
				c.takesSlice = isExchange
				apply(&c)
			}
		case *feedpb.Event_TradingState:
			if body.TradingState.Delisted {
				c.step = cancel
				apply(&c)
				now = nil
			}
		}
	}
	for i := range len(lives) - 1 { // an order ends with the next one that has its id
		if lives[i].IsOpen() {
			lives[i] = lives[i].after(&change{step: cancel, size: unstated})
		}
	}
	return (&showing{Viewer: Viewer{All: true}}).orders(lives)
}

func sizeOf(e *feedpb.Event, quantity string, volume int64) Fixed {
	if e.AsSent {
		return parse(quantity)
	}
	return fixedOf(volume, 0)
}

// orderEvent is what the bodies of orders, amends and cancels have in common.
type orderEvent interface {
	GetOrderId() uint64
	GetOrderText() string
	GetAccount() uint64
	GetAccountText() string
	GetClientOrderId() uint64
	GetClientOrderText() string
	GetSide() feedpb.Side
	GetOffset() feedpb.Offset
	GetPrice() string
	GetQuantity() string
	GetVolume() int64
}

func (c *change) setEvent(s step, e *feedpb.Event, body orderEvent) {
	c.step, c.side, c.price, c.size = s, record.Side(body.GetSide()), parse(body.GetPrice()), sizeOf(e, body.GetQuantity(), body.GetVolume())
	entry := &c.entry
	entry.ID, entry.Account = ID{body.GetOrderId(), body.GetOrderText()}, ID{body.GetAccount(), body.GetAccountText()}
	entry.Client, entry.Offset = ID{body.GetClientOrderId(), body.GetClientOrderText()}, record.Offset(body.GetOffset())
	entry.Fields, entry.data = record.MakeOwnFields(e.Fields), string(e.Data)
}

func (c *change) setOrder(s step, e *feedpb.Event, o *feedpb.Order) *change {
	c.setEvent(s, e, o)
	entry := &c.entry
	entry.Kind, entry.TimeInForce, entry.validUntil = record.Kind(o.Kind), record.TimeInForce(o.TimeInForce), o.ValidUntil
	entry.Trigger, entry.TriggerPrice = record.Trigger(o.Trigger), parse(o.TriggerPrice)
	if o.Display != 0 || o.DisplayQuantity != "" {
		c.display = sizeOf(e, o.DisplayQuantity, o.Display)
	}
	return c
}
