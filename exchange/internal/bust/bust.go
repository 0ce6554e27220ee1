// Package bust reads from an instrument's stream what is needed to undo a trade, since the exchange remembers no trades.
package bust

import (
	"errors"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// ErrUnknown means that the stream has no such trade.
var ErrUnknown = errors.New("no such trade is stored")

// Day is an instrument's trading day up to one moment.
type Day struct {
	Terms      order.Instrument
	After      uint64 // the last seq before the day; 0 if unknown
	Through    uint64 // the last seq at that moment
	Volume     int64  // lots traded by then
	Settlement int64  // ticks
}

// Stream reads an instrument's records, without the void ones.
type Stream struct {
	Trimmed uint64 // the last seq that cannot be read
	// Read passes on the records from seq from to seq to, until more returns false. An id other than zero selects records.
	Read func(id record.ID, from, to uint64, more func(*record.Record) bool) error
}

// Trade is a trade with its circumstances.
type Trade struct {
	record.TradeExecuted
	Day     Day
	Busted  bool // already
	Settled bool // it was before Day

	// The other fields are set if it is neither.
	Sides [2]Side // maker, taker
	Last  int64   // ticks, of the day's last other trade that stands, or else of the settlement
	// LastTrimmed means that another trade of the day stands, but cannot be read. Last is then unknown.
	LastTrimmed bool
}

// Side is what a trade did to one of its accounts.
type Side struct {
	Closed record.Reopened
	Nets   bool // the account keeps one net position, not long and short lots side by side
}

// Party is an account's part in a trade.
type Party struct {
	Account uint64
	Side    record.Side
	Offset  record.Offset
	Fee     int64
}

// Parties returns the maker and the taker.
func Parties(t *record.TradeExecuted) [2]Party {
	return [2]Party{{t.MakerAccount, t.TakerSide.Opposite(), t.MakerOffset, t.MakerFee}, {t.TakerAccount, t.TakerSide, t.TakerOffset, t.TakerFee}}
}

// Find reads a trade. The stream must reach day.Through.
func Find(s Stream, day Day, id uint64) (*Trade, error) {
	if id == 0 || s.Trimmed >= day.Through {
		return nil, ErrUnknown
	}
	t := &Trade{Day: day, Last: day.Settlement}
	err := s.Read(record.ID{Kind: record.TradeID, Value: id}, s.Trimmed+1, day.Through, func(r *record.Record) bool {
		if t.Busted = r.Type == record.TypeTradeBusted; t.Seq == 0 {
			t.TradeExecuted = *r.TradeExecuted()
		}
		return !t.Busted
	})
	switch {
	case err != nil:
		return nil, err
	case t.Seq == 0:
		return nil, ErrUnknown
	case day.After == 0: // the exchange has started from a checkpoint of an earlier release
		if err := s.back(record.ID{}, 0, day.Through, t.findDay); err != nil {
			return nil, err
		}
	}
	if t.Settled = t.Seq <= t.Day.After; t.Settled || t.Busted {
		return t, nil
	}
	for n, p := range Parties(&t.TradeExecuted) {
		if t.Sides[n], err = t.side(s, p); err != nil {
			return nil, err
		}
	}
	return t, t.findLast(s)
}

func (t *Trade) findDay(r *record.Record) (more bool) {
	if r.Type == record.TypeSettlement || r.Type == record.TypeTradingState && r.TradingState().Delisted != 0 {
		t.Day.After = r.Seq
	}
	return t.Day.After == 0
}

func (t *Trade) findLast(s Stream) error {
	if t.Day.Volume == t.Volume {
		return nil
	}
	busted := map[uint64]bool{t.TradeID: true}
	t.LastTrimmed = s.Trimmed > t.Day.After
	return s.back(record.ID{}, t.Day.After, t.Day.Through, func(r *record.Record) bool {
		switch other := r.TradeExecuted(); {
		case r.Type == record.TypeTradeBusted:
			busted[other.TradeID] = true
		case r.Type == record.TypeTradeExecuted && !busted[other.TradeID]:
			t.Last, t.LastTrimmed = other.Price, false
			return false
		}
		return true
	})
}

// A stream is read backwards in steps that grow from stepRecordsMin to stepRecordsMax.
const stepRecordsMin, stepRecordsMax = 256, 1 << 17

// back is Read from seq to down to the record that follows seq after.
func (s Stream) back(id record.ID, after, to uint64, more func(*record.Record) bool) error {
	after = max(after, s.Trimmed)
	var some []record.Record
	for step := uint64(stepRecordsMin); to > after; to, step = to-step, 4*step {
		step, some = min(step, stepRecordsMax, to-after), some[:0]
		err := s.Read(id, to-step+1, to, func(r *record.Record) bool {
			some = append(some, *r)
			return true
		})
		if err != nil {
			return err
		}
		for i := range slices.Backward(some) {
			if !more(&some[i]) {
				return nil
			}
		}
	}
	return nil
}
