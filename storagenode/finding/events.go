package finding

import (
	"bytes"
	"iter"
	"slices"
	"sync"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Records is a stream, or the journal. An event and its details have consecutive places in both.
type Records interface {
	// At returns the record at a place, or nil if there is none. It is valid until the next call.
	At(place uint64) (*record.Record, error)
}

// TransactionRecordsMax is more than a transaction of another engine can have.
const TransactionRecordsMax = 1 << 17

// Events collects the records of events, and keeps them sorted, the newest first.
type Events struct {
	records []record.Record
	spans   []span
}

// span is one event's part of Events.records.
type span struct {
	globalSeq uint64
	from, to  int
}

var allEvents = sync.Pool{New: func() any { return new(Events) }}

// NewEvents returns an empty collection. Release it after use.
func NewEvents() *Events { return allEvents.Get().(*Events) }

// Release recycles the collection.
func (e *Events) Release() {
	e.records, e.spans = e.records[:0], e.spans[:0]
	allEvents.Put(e)
}

// Len returns the number of events.
func (e *Events) Len() int { return len(e.spans) }

// GlobalSeq returns that of the i-th newest event.
func (e *Events) GlobalSeq(i int) uint64 { return e.spans[i].globalSeq }

// DropFrom drops the event with a global sequence number, and those that a search reaches after it.
func (e *Events) DropFrom(q *Query, globalSeq uint64) {
	e.spans = slices.DeleteFunc(e.spans, func(s span) bool { return s.globalSeq == globalSeq || (s.globalSeq > globalSeq) == q.OldestFirst })
}

// EndEarly notes in out that the search has stopped before the record with a global sequence number.
func (e *Events) EndEarly(q *Query, out *storagepb.Findings, next uint64) {
	switch {
	case q.OldestFirst:
		out.Ceiling = next
	case e.Len() > 0: // a rejection begins before the note that has led to it
		out.Floor = min(next, e.GlobalSeq(e.Len()-1)-1)
	default:
		out.Floor = next
	}
}

// EndPage notes in out that the search has stopped after these events. There must be one.
func (e *Events) EndPage(q *Query, out *storagepb.Findings) {
	if q.OldestFirst {
		out.Ceiling = e.GlobalSeq(0) + 1
	} else {
		out.Floor = e.GlobalSeq(e.Len()-1) - 1
	}
}

// InOrderOf yields each event's own record, in the order of a query's search.
func (e *Events) InOrderOf(q *Query) iter.Seq[*record.Record] {
	return func(yield func(*record.Record) bool) {
		for i := range e.spans {
			if q.OldestFirst {
				i = len(e.spans) - 1 - i
			}
			if !yield(&e.records[e.spans[i].from]) {
				return
			}
		}
	}
}

// Message returns a copy of the events, or nil if there are none.
func (e *Events) Message() *storagepb.EventRecords {
	if len(e.spans) == 0 {
		return nil
	}
	sizes, parts := make([]uint32, len(e.spans)), make([][]byte, len(e.spans))
	for i, s := range e.spans {
		sizes[i], parts[i] = uint32(s.to-s.from), record.SliceBytes(e.records[s.from:s.to])
	}
	return &storagepb.EventRecords{Records: bytes.Join(parts, nil), Sizes: sizes}
}

// Add adds the event whose record is at a place, unless the collection has it.
func (e *Events) Add(q *Query, from Records, place uint64) error {
	r, err := from.At(place)
	if err != nil {
		return err
	}
	first := len(e.records)
	if r.IsNote() {
		err = e.addRejection(q, from, place-uint64(r.Note().Before), int(r.Note().Before+r.Note().After)+1)
	} else {
		err = e.addEvent(q, from, place, r)
	}
	if err != nil || len(e.records) == first {
		return err
	}
	s, i := span{e.records[first].GlobalSeq, first, len(e.records)}, len(e.spans)
	for i > 0 && e.spans[i-1].globalSeq <= s.globalSeq {
		i--
	}
	if isNew := i == len(e.spans) || e.spans[i].globalSeq != s.globalSeq; isNew {
		e.spans = slices.Insert(e.spans, i, s)
	}
	return nil
}

func (e *Events) addEvent(q *Query, from Records, place uint64, r *record.Record) error {
	e.records = append(e.records, *r)
	event, order := r.Header, r.OrderInsert().OrderID
	for next := place + 1; r.Flags&record.FlagLast == 0; next++ {
		var err error
		if r, err = from.At(next); err != nil {
			return err
		}
		if r == nil || !r.IsDetailOf(event.GlobalSeq) {
			break
		}
		e.records = append(e.records, *r)
	}
	switch event.Type {
	case record.TypeOrderInsert, record.TypeOrderTriggered, record.TypeOrderAmend, record.TypeOrderCancel:
		return e.addEarlier(from, place, &event, !q.IsExchange, order)
	case record.TypeTradeExecuted, record.TypeTradeBusted:
		return e.addEarlier(from, place, &event, !q.IsExchange, 0)
	}
	return nil
}

// addEarlier adds the PriceUnit and the name of an order that precede an event in its transaction.
//
// The last record of the transaction before may be in another stream, so a change of the time ends the search too. It does
// no harm to pass into an earlier transaction: once a stream has a PriceUnit, each transaction with prices has its own.
func (e *Events) addEarlier(from Records, place uint64, event *record.Header, needsUnit bool, order uint64) error {
	for place--; needsUnit || order != 0; place-- {
		r, err := from.At(place)
		switch {
		case r == nil || err != nil:
			return err
		case r.Flags&record.FlagLast != 0, r.Time != event.Time, event.GlobalSeq-r.GlobalSeq > TransactionRecordsMax:
			return nil
		case r.Instrument != event.Instrument:
		case r.Type == record.TypePriceUnit && needsUnit:
			e.records, needsUnit = append(e.records, *r), false
		case r.Type == record.TypeOrderNamed && order != 0 && r.OrderNamed().OrderID == order:
			e.records, order = append(e.records, *r), 0
		}
	}
	return nil
}

// addRejection adds a transaction of notes, if it is whole and rejects a request about the query's order.
func (e *Events) addRejection(q *Query, from Records, place uint64, count int) error {
	first := len(e.records)
	notes := make([]*record.Record, 0, count)
	for i := range uint64(count) {
		r, err := from.At(place + i)
		if r == nil || err != nil {
			e.records = e.records[:first]
			return err
		}
		e.records = append(e.records, *r)
		notes = append(notes, &e.records[len(e.records)-1])
	}
	if j := record.ReadNotes(notes).Rejection; j == nil || j.OrderID != q.OrderID {
		e.records = e.records[:first]
	}
	return nil
}
