package synthetic

import "github.com/countinghouse/countinghouse/record"

// resting is an order that, as far as the generator knows, is in the book.
type resting struct {
	id        uint64
	account   uint64
	price     int64
	remaining int64
	side      record.Side
	offset    record.Offset
	at        int // index in its market's live list
	market    int32
	entered   bool // it is in the live list, so it is known to rest
}

// holding is an account's position, and the part of it that orders are closing.
type holding struct {
	long, short               int64 // lots
	closingLong, closingShort int64 // lots of resting and pending closing orders
}

type holder struct {
	account uint64
	market  int32
}

// shadow is the generator's view of its orders and of the resulting positions.
type shadow struct {
	orders   map[uint64]*resting
	live     [][]*resting // by market, roughly from old to young, because removals swap entries
	holdings map[holder]*holding
	free     []*resting
}

func newShadow(markets int) *shadow {
	return &shadow{orders: make(map[uint64]*resting), live: make([][]*resting, markets), holdings: make(map[holder]*holding)}
}

func (s *shadow) holding(account uint64, market int32) *holding {
	key := holder{account, market}
	h := s.holdings[key]
	if h == nil {
		h = &holding{}
		s.holdings[key] = h
	}
	return h
}

// hasMore reports whether more than some lots rest on a side.
func (s *shadow) hasMore(market int32, side record.Side, lots int64) bool {
	for _, r := range s.live[market] {
		if r.side == side {
			lots -= r.remaining
		}
		if lots < 0 {
			return true
		}
	}
	return false
}

// closable returns how many lots an account could close with an order on this side.
func (h *holding) closable(side record.Side) int64 {
	if side == record.Sell {
		return h.long - h.closingLong
	}
	return h.short - h.closingShort
}

// reserve adds lots to those being closed; a negative number releases them.
func (h *holding) reserve(side record.Side, lots int64) {
	if side == record.Sell {
		h.closingLong += lots
	} else {
		h.closingShort += lots
	}
}

func (s *shadow) submit(o resting) {
	var r *resting
	if n := len(s.free); n > 0 {
		r, s.free = s.free[n-1], s.free[:n-1]
	} else {
		r = new(resting)
	}
	*r = o
	s.orders[o.id] = r
	if o.offset != record.Open {
		s.holding(o.account, o.market).reserve(o.side, o.remaining)
	}
}

func (s *shadow) enter(r *resting) {
	if !r.entered {
		r.entered, r.at = true, len(s.live[r.market])
		s.live[r.market] = append(s.live[r.market], r)
	}
}

// drop removes an order and releases its reserved lots.
func (s *shadow) drop(r *resting) {
	if r.offset != record.Open {
		s.holding(r.account, r.market).reserve(r.side, -r.remaining)
	}
	if r.entered {
		list := s.live[r.market]
		last := list[len(list)-1]
		list[r.at], last.at = last, r.at
		s.live[r.market] = list[:len(list)-1]
	}
	delete(s.orders, r.id)
	s.free = append(s.free, r)
}

// fill applies a fill to the order and to the account's position.
func (s *shadow) fill(r *resting, lots int64) {
	h := s.holding(r.account, r.market)
	if r.offset != record.Open {
		h.reserve(r.side, -lots)
	}
	switch {
	case r.side == record.Buy && r.offset == record.Open:
		h.long += lots
	case r.side == record.Sell && r.offset == record.Open:
		h.short += lots
	case r.side == record.Sell:
		h.long -= lots
	default:
		h.short -= lots
	}
	if r.remaining -= lots; r.remaining <= 0 {
		r.remaining = 0
		s.drop(r)
	}
}
