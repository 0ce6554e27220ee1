package feed

// This file answers OrderStates. The present has the open orders. The state of any other comes from its events, by the present's rule.

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feed/present"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// stateRecords is what a state counts toward pageRecordsMax, beside a record for each recordBytes of its engine's own.
const stateRecords, recordBytes = 4, 128

func entryOf(o *feedpb.OrderState, role feedpb.Found_Role) entry {
	bytes := len(o.Data)
	for name, value := range o.Fields {
		bytes += len(name) + len(value)
	}
	return entry{order: o, rank: rankAt(o.GlobalSeq, role), time: o.Time, records: stateRecords + bytes/recordBytes}
}

func (l *looking) addOpenOrders(ctx context.Context) error {
	q := l.q
	open, err := l.openOrders(ctx, l.Viewer, &present.OpenOrders{
		Account: q.spelled(), Instrument: q.Instrument, Before: l.next.before(), Since: q.Since, Until: q.Until, Limit: q.limit() + 1,
	})
	l.entries, l.next = make([]entry, len(open)), 0
	for i, o := range open {
		l.entries[i] = entryOf(o, 0)
	}
	return err
}

// addOrders adds the orders that were entered below next, and lowers that.
func (l *looking) addOrders(ctx context.Context) error {
	find := l.findNamedOrders
	if l.q.subject() == accountOrders {
		find = l.findEnteredOrders
	}
	lives, floor, err := find(ctx)
	if err != nil {
		return err
	}
	lives = slices.DeleteFunc(lives, func(o life) bool { return o.rank() >= l.next || !l.q.covers(o.Time) })
	if lives, err = l.keepVisible(ctx, lives); err != nil {
		return err
	}
	if err := l.confirmOpen(ctx, lives); err != nil {
		return err
	}
	slices.SortFunc(lives, func(a, b life) int { return cmp.Compare(b.rank(), a.rank()) })
	for _, o := range lives {
		if !l.All {
			o.Fields, o.Data = nil, nil
		}
		if o.doubt != noDoubt {
			l.omission = "an order that was entered with only a text may lack the events that give it a number: " + causes[o.doubt]
		}
		l.entries = append(l.entries, entryOf(o.OrderState, o.Role))
	}
	l.next = rankOver(floor)
	return nil
}

func (o *life) rank() rank { return rankAt(o.GlobalSeq, o.Role) }

// findNamedOrders returns all orders that have had the question's id, or its client's id.
func (l *looking) findNamedOrders(ctx context.Context) (_ []life, floor uint64, _ error) {
	query := &storagepb.FindQuery{Sought: l.q.subject().sought, Id: l.q.number(), Instrument: l.stream}
	if l.q.ClientOrder != "" {
		return l.findClientsOrders(ctx, query)
	}
	events, err := l.seekAll(ctx, query)
	if err != nil {
		return nil, 0, err
	}
	after := map[orderKey]uint64{}
	for _, rs := range events {
		for _, id := range []uint64{query.Id, cmp.Or(l.twin.number, query.Id)} {
			after[orderKey{rs[0].Instrument, id}] = 0
		}
	}
	lives, err := l.foldAll(ctx, events, after)
	_, text := l.q.id()
	isOtherText := func(o life) bool {
		return text != "" && o.OrderId != text && o.OrderText != text && o.ID.Number != l.twin.number
	}
	return slices.DeleteFunc(lives, isOtherText), 0, err
}

func (l *looking) findClientsOrders(ctx context.Context, query *storagepb.FindQuery) (_ []life, floor uint64, _ error) {
	after, stated := map[orderKey]uint64{}, map[orderKey][]*record.OrderInsert{}
	events, err := l.seekClientID(ctx, query)
	if err != nil {
		return nil, 0, err
	}
	for _, rs := range events {
		r := rs[0].OrderInsert()
		key := orderKey{r.Instrument, r.OrderID}
		after[key], stated[key] = 0, append(stated[key], r)
	}
	lives, err := l.livesOf(ctx, after)
	lacksIt := func(o life) bool {
		ofText := orderKey{o.instrument, record.TextID(o.ID.Text)}
		return !slices.ContainsFunc(slices.Concat(stated[o.key()], stated[ofText]), func(r *record.OrderInsert) bool {
			isOfOrder := o.GlobalSeq <= r.GlobalSeq && r.GlobalSeq <= o.Last
			return isOfOrder && l.isOwn(cmp.Or(r.Account, o.Owner.Number))
		})
	}
	return slices.DeleteFunc(lives, lacksIt), 0, err
}

// seekAll is seek for all pages of a search.
func (l *looking) seekAll(ctx context.Context, query *storagepb.FindQuery) ([][]record.Record, error) {
	return allPages(query, func() (*hits, error) { return l.seek(ctx, query) })
}

// keepVisible leaves a trader the orders of its accounts, but for those that ended before their account was opened.
func (l *looking) keepVisible(ctx context.Context, lives []life) (visible []life, _ error) {
	if l.All {
		return lives, nil
	}
	for _, o := range lives {
		if o.Owner.Number == 0 {
			continue
		}
		since, err := l.since(ctx, o.Owner.Number, never)
		if err != nil {
			return nil, err
		}
		if since != never && (since <= o.Last || o.isOpen()) {
			visible = append(visible, o)
		}
	}
	return visible, nil
}

func (o *life) isOpen() bool { return o.Status == present.Open || o.Status == present.Waiting }

// confirmOpen checks the orders that their events leave open against the present. That lacks one which a delisting has ended, for
// that is no event of the order. It also lacks one that has ended since its events were read, so those are read again.
func (l *looking) confirmOpen(ctx context.Context, lives []life) error {
	if !slices.ContainsFunc(lives, func(o life) bool { return o.isOpen() }) {
		return nil
	}
	var absent []*life
	after := map[orderKey]uint64{}
	err := l.readPresent(ctx, func(state *present.State) error {
		if err := state.CheckOrders(); err != nil {
			return err
		}
		for i := range lives {
			o := &lives[i]
			switch now := state.OpenOrder(o.instrument, o.ID.Number); {
			case !o.isOpen():
			case now == nil:
				absent, after[o.key()] = append(absent, o), 0
			case now.GlobalSeq == o.GlobalSeq:
				o.OrderState, o.doubt = now, noDoubt
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, o := range absent {
		if o.IsInserted {
			after[o.key()] = o.GlobalSeq - 1
		}
	}
	again, err := l.livesOf(ctx, after)
	for _, o := range absent {
		o.end(again)
	}
	return err
}

// end corrects an order that the present lacks, from a later fold of its events.
func (o *life) end(later []life) {
	if i := slices.IndexFunc(later, func(same life) bool { return same.GlobalSeq == o.GlobalSeq }); i >= 0 {
		o.OrderState = later[i].OrderState
	}
	if !o.isOpen() {
		return
	}
	o.Status, o.RemainingQuantity, o.RemainingVolume, o.QueueSeq = present.Cancelled, "0", 0, 0
	if o.doubt != noDoubt { // a trade under its number may have filled it
		o.Status = ""
	}
}

// seekClientID returns the events that state the question's client order id, under any number that it may have.
func (l *looking) seekClientID(ctx context.Context, query *storagepb.FindQuery) ([][]record.Record, error) {
	id := l.q.ClientOrder
	query.ClientOrderId, _ = clientid.Of(id)
	events, err := l.seekAll(ctx, query)
	if err != nil {
		return nil, err
	}
	number, text := numberOrText(id)
	other := twin{number: number}
	if text != "" {
		other, err = l.twinOf(ctx, catalog.ID{Kind: catalog.ClientOrderID, Number: record.TextID(text), Text: record.TextID(text)})
	}
	switch {
	case err != nil:
		return nil, err
	case other.doubt != noDoubt && len(events) == 0:
		return nil, status.Errorf(codes.FailedPrecondition, "clientOrderId: %s: ask with its number", causes[other.doubt])
	case other.doubt != noDoubt:
		l.omission = "orders that have a number beside this clientOrderId may be found only by that: " + causes[other.doubt]
	}
	if other.number == 0 || other.number == query.ClientOrderId {
		return events, nil
	}
	query.ClientOrderId = other.number
	more, err := l.seekAll(ctx, query)
	return append(events, more...), err
}
