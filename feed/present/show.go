package present

// This file turns parts of a state into messages.

import (
	"maps"
	"math/big"
	"strconv"
	"unsafe"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/calls/wire"
	"github.com/countinghouse/countinghouse/internal/system/prefetch"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
)

// showing makes the messages of one answer.
type showing struct {
	Viewer
	isForeign bool
	terms     map[*book]*book // if set, copies of the names and lots, which the state may change meanwhile
	texts     wire.Texts
	room      [64]byte
}

func (s *showing) termsOf(b *book) *book {
	if s.terms != nil {
		return s.terms[b]
	}
	return b
}

func (s *showing) keep(text []byte) string {
	if len(text) == 0 {
		return ""
	}
	return s.texts.String(text)
}

func (s *showing) fixed(f Fixed) string { return s.keep(f.AppendTo(s.room[:0])) }

func (s *showing) amount(a Amount) string { return s.keep(a.AppendTo(s.room[:0])) }

// id returns an id, and its text if it was also given a number. numberOf returns the number that stands for a text alone.
func (s *showing) id(id ID, numberOf func(string) uint64) (shown, label string) {
	switch {
	case id.Number == 0:
		return "", ""
	case id.Text != "" && numberOf(id.Text) == id.Number:
		return id.Text, ""
	}
	return s.keep(strconv.AppendUint(s.room[:0], id.Number, 10)), id.Text
}

func (s *showing) clientID(id ID) (shown, label string) {
	if id.Text == "" && id.Number != 0 {
		text, _ := clientid.Text(id.Number)
		return text, ""
	}
	return s.id(id, func(text string) uint64 {
		number, _ := clientid.Of(text)
		return number
	})
}

// showAll allocates the messages of a list at once.
func showAll[T, M any](values []T, show func(*T, *M)) []*M {
	messages, list := make([]M, len(values)), make([]*M, len(values))
	for i := range values {
		list[i] = &messages[i]
		show(&values[i], list[i])
	}
	return list
}

// load brings some orders into the processor's cache side by side. Each has three parts that lie anywhere in memory.
func load(all []*Order) {
	for _, o := range all {
		prefetch.Lines(unsafe.Pointer(o), unsafe.Pointer(&o.Display), unsafe.Pointer(&o.fillPrice), unsafe.Pointer(&o.isTextAlone))
	}
	for _, o := range all {
		e := o.Entry
		prefetch.Lines(unsafe.Pointer(e), unsafe.Pointer(&e.Client), unsafe.Pointer(&e.Fields), unsafe.Pointer(&e.Trigger))
	}
	for _, o := range all {
		for _, text := range [...]string{o.ID.Text, o.Account.Text} {
			if text != "" {
				prefetch.Line(unsafe.Pointer(unsafe.StringData(text)))
			}
		}
	}
}

func (s *showing) orders(all []*Order) []*feedpb.OrderState {
	load(all)
	var account ID // of the previous order
	var shown, label string
	return showAll(all, func(o **Order, m *feedpb.OrderState) {
		if (*o).Account != account {
			account = (*o).Account
			shown, label = s.id(account, record.TextID)
		}
		m.Account, m.AccountText = shown, label
		s.order(*o, m)
	})
}

// order sets all but the account.
func (s *showing) order(o *Order, m *feedpb.OrderState) {
	terms := s.termsOf(o.book)
	quantity := func(size Fixed) string {
		if o.InLots {
			size = size.timesLot(terms.lot)
		}
		return s.fixed(size)
	}
	if o.isTextAlone {
		m.OrderId = o.ID.Text
	} else {
		m.OrderId, m.OrderText = s.id(o.ID, record.TextID)
	}
	m.ClientOrderId, m.ClientOrderText = s.clientID(o.Client)
	m.Instrument, m.Side, m.Price, m.Status = terms.name, feedpb.Side(o.Side), s.fixed(o.Price), o.status()
	m.Quantity, m.FilledQuantity, m.AveragePrice = quantity(o.size), quantity(o.filled), s.fixed(o.averagePrice())
	if m.Status == Cancelled {
		m.RemainingQuantity = "0"
	} else {
		m.RemainingQuantity, m.RemainingVolume = quantity(o.Left), o.leftLots(terms.lot)
	}
	m.Time, m.GlobalSeq = o.Time, o.GlobalSeq
	if m.Status == Open {
		m.QueueSeq = o.QueueSeq
	}
	m.Kind, m.TimeInForce, m.Offset, m.ValidUntil = feedpb.Kind(o.Kind), feedpb.TimeInForce(o.TimeInForce), feedpb.Offset(o.Offset), o.validUntil
	m.Trigger, m.TriggerPrice, m.DisplayQuantity = feedpb.Trigger(o.Trigger), s.fixed(o.TriggerPrice), quantity(o.Display)
	if s.All && o.Fields != "" {
		m.Fields = maps.Collect(o.Fields.All())
	}
	if s.All && o.data != "" {
		m.Data = []byte(o.data)
	}
}

// leftLots returns 0 unless what is left is a whole number of lots.
func (o *Order) leftLots(lot Fixed) int64 {
	switch {
	case !o.Left.isPositive():
		return 0
	case o.InLots:
		return o.Left.whole()
	case o.Left.high == 0 && lot.high == 0:
		if o.Left.low%lot.low != 0 {
			return 0
		}
		return max(0, int64(o.Left.low/lot.low))
	}
	lots, rest := new(big.Int).QuoRem(o.Left.big(), lot.big(), new(big.Int))
	if rest.Sign() != 0 || !lots.IsInt64() {
		return 0
	}
	return lots.Int64()
}

func (s *showing) balances(all []Balance) []*feedpb.HeldBalance {
	return showAll(all, func(b *Balance, m *feedpb.HeldBalance) {
		m.Account, m.AccountText = s.id(b.Account, record.TextID)
		m.Total, m.Locked = s.amount(b.Total), s.amount(b.Locked)
		if isUnnamed := s.isForeign && b.Asset == record.NoCurrency; !isUnnamed {
			m.Asset = b.Asset
		}
	})
}

func (s *showing) positions(all []Position) []*feedpb.HeldPosition {
	return showAll(all, func(p *Position, m *feedpb.HeldPosition) {
		long, short := p.LongToday, p.ShortToday
		long.low, short.low = long.low+p.LongHistory.low, short.low+p.ShortHistory.low
		m.Account, m.AccountText = s.id(p.Account, record.TextID)
		m.Instrument, m.Long, m.Short, m.Realised, m.Fees = s.termsOf(p.book).name, s.amount(long), s.amount(short), s.amount(p.Realised), s.amount(p.Fees)
	})
}

// levels returns the best first.
func (s *showing) levels(of side, lot Fixed, limit int) []*feedpb.DepthLevel {
	best := make([]*level, min(limit, len(of)))
	for i := range best {
		best[i] = of[len(of)-1-i]
	}
	return showAll(best, func(l **level, m *feedpb.DepthLevel) {
		left, hidden := (*l).left.total(lot), (*l).hidden.total(lot)
		m.Price, m.Quantity, m.Orders = s.fixed((*l).price), s.fixed(left.minus(hidden)), (*l).orders
		if hidden.isPositive() {
			m.HiddenQuantity = s.fixed(hidden)
		}
	})
}
