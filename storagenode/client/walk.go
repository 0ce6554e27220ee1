package client

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// ErrEnough ends a Walk without an error, if its yield returns it.
var ErrEnough = errors.New("enough events")

// Event is one event of a Walk.
type Event struct {
	// Records are as in storagepb.EventRecords, so the first is the event's own.
	Records []record.Record
	// HasBust says of a trade that a later bust has its id.
	HasBust bool
}

// Walk calls Find page by page, and yields each event, which the caller may keep. The query's limit is the size of the first
// page. Walk reports whether trimmed events may be missing from the part that it has searched.
func (c *Client) Walk(ctx context.Context, query *storagepb.FindQuery, yield func(Event) error) (mayLack bool, err error) {
	q := proto.CloneOf(query)
	for hasMore := true; hasMore; q.Limit = min(2*q.Limit, finding.LimitMax) {
		found, err := c.Find(ctx, q)
		if err != nil {
			return mayLack, err
		}
		floor, ceiling, trimmed := found.bounds()
		events, err := found.events(floor, ceiling)
		if q.OldestFirst {
			slices.Reverse(events)
			q.After, hasMore, mayLack = ceiling-1, ceiling != 0, mayLack || trimmed != 0
		} else {
			q.Before, hasMore, mayLack = floor+1, floor != 0, mayLack || trimmed > floor
		}
		for i := 0; i < len(events) && err == nil; i++ {
			err = yield(events[i])
		}
		if errors.Is(err, ErrEnough) {
			return mayLack, nil
		}
		if err != nil {
			return mayLack, err
		}
	}
	return mayLack, nil
}

// bounds returns the floor and the ceiling of all parts together, and the newest of their trimmed records.
func (f *Found) bounds() (floor, ceiling, trimmed uint64) {
	for _, p := range f.Parts {
		floor, trimmed = max(floor, p.Floor), max(trimmed, p.TrimmedGlobalSeq)
		if p.Ceiling != 0 {
			ceiling = min(cmp.Or(ceiling, p.Ceiling), p.Ceiling)
		}
	}
	return floor, ceiling, trimmed
}

// events returns those of all parts between a floor and a ceiling, the newest first.
func (f *Found) events(floor, ceiling uint64) (all []Event, err error) {
	type trade struct {
		instrument record.Symbol
		id         uint64
	}
	lastBust := map[trade]uint64{}
	for _, p := range f.Parts {
		events, err := p.Events.Split()
		busts, failed := p.Busts.Split()
		if err = cmp.Or(err, failed); err != nil {
			return nil, err
		}
		for _, rs := range busts {
			key := trade{rs[0].Instrument, rs[0].TradeExecuted().TradeID}
			lastBust[key] = max(lastBust[key], rs[0].GlobalSeq)
		}
		for _, rs := range events {
			isBeyond := ceiling != 0 && rs[0].GlobalSeq >= ceiling
			if rs[0].GlobalSeq > floor && !isBeyond {
				all = append(all, Event{Records: rs})
			}
		}
	}
	for i := range all {
		r := &all[i].Records[0]
		id := r.TradeExecuted().TradeID
		all[i].HasBust = finding.IsTrade(r) && id != 0 && lastBust[trade{r.Instrument, id}] > r.GlobalSeq
	}
	slices.SortStableFunc(all, func(a, b Event) int { return cmp.Compare(b.Records[0].GlobalSeq, a.Records[0].GlobalSeq) })
	return slices.CompactFunc(all, func(a, b Event) bool { return a.Records[0].GlobalSeq == b.Records[0].GlobalSeq }), nil
}

// KeptFrom returns 0 if the shards have all events that a query wants, whatever its limit and positions. If some may have been
// trimmed, it returns the first whole millisecond after the trimmed records, in Unix nanoseconds.
func (c *Client) KeptFrom(ctx context.Context, query *storagepb.FindQuery) (kept int64, err error) {
	const milli = int64(time.Millisecond)
	q := proto.CloneOf(query)
	q.After, q.Before, q.Limit, q.OldestFirst = 0, 1, 1, false // no event is wanted
	found, err := c.Find(ctx, q)
	if err != nil {
		return 0, err
	}
	for _, p := range found.Parts {
		if p.TrimmedGlobalSeq != 0 && p.TrimmedTime >= q.Since {
			kept = max(kept, (p.TrimmedTime/milli+1)*milli)
		}
	}
	return kept, nil
}

// OrderNamed returns the order of an account's latest order, amend or cancel in an instrument that has a client order id. If there
// is none, it returns 0 and whether a trimmed record may have that id.
func (c *Client) OrderNamed(ctx context.Context, instrument record.Symbol, account, clientOrderID uint64) (order uint64, mayLack bool, err error) {
	q := &storagepb.FindQuery{Sought: finding.ClientOrder, Id: account, ClientOrderId: clientOrderID, Instrument: instrument.String(), Limit: 1, IsExchange: true}
	mayLack, err = c.Walk(ctx, q, func(e Event) error {
		order = e.Records[0].OrderInsert().OrderID
		return ErrEnough
	})
	return order, mayLack && order == 0, err
}
