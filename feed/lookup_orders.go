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
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// pageOrderEventsMax bounds the events that the orders of one page are made from.
	pageOrderEventsMax = 1 << 17
	// stateRecords is what a state counts toward pageRecordsMax, beside a record for each recordBytes of its engine's own.
	stateRecords, recordBytes = 4, 128
)

var errTooManyEvents = status.Errorf(codes.FailedPrecondition, "the orders of this page have over %d events: ask for fewer", pageOrderEventsMax)

func entryOf(o *feedpb.OrderState) entry {
	bytes := len(o.Data)
	for name, value := range o.Fields {
		bytes += len(name) + len(value)
	}
	return entry{order: o, rank: rank(2 * o.GlobalSeq), time: o.Time, records: stateRecords + bytes/recordBytes}
}

func (l *looking) addOpenOrders(ctx context.Context) error {
	q := l.q
	open, err := l.openOrders(ctx, l.Viewer, &present.OpenOrders{
		Account: q.spelled(), Instrument: q.Instrument, Before: l.next.before(), Since: q.Since, Until: q.Until, Limit: q.limit() + 1,
	})
	l.entries, l.next = make([]entry, len(open)), 0
	for i, o := range open {
		l.entries[i] = entryOf(o)
	}
	return err
}

// orderKey names an order, and all others that have had its id.
type orderKey = tradeKey

// life is an order, with the records of the event that has entered it.
type life struct {
	*feedpb.OrderState
	key     orderKey
	entered []record.Record
	ends    uint64 // where the next order with its id begins, or 0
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
	lives = slices.DeleteFunc(lives, func(o life) bool { return entryOf(o.OrderState).rank >= l.next || !l.q.covers(o.Time) })
	if lives, err = l.keepVisible(ctx, lives); err != nil {
		return err
	}
	if err := l.endDelisted(ctx, lives); err != nil {
		return err
	}
	slices.SortFunc(lives, func(a, b life) int { return cmp.Compare(b.GlobalSeq, a.GlobalSeq) })
	for _, o := range lives {
		l.entries = append(l.entries, entryOf(o.OrderState))
	}
	l.next = rankOver(floor)
	return nil
}

// findEnteredOrders returns a page of an account's orders.
func (l *looking) findEnteredOrders(ctx context.Context) (_ []life, floor uint64, _ error) {
	h, err := l.seek(ctx, l.query())
	if err != nil {
		return nil, 0, err
	}
	if len(h.events) > l.q.limit() { // the shards may have found a page each
		h.floor = h.events[l.q.limit()][0].GlobalSeq
		h.keepAfter(h.floor)
	}
	after, isEntry := map[orderKey]uint64{}, map[uint64]bool{}
	for _, rs := range h.events { // the oldest entry of an id comes last
		r := rs[0].OrderInsert()
		after[orderKey{r.Instrument, r.OrderID}], isEntry[r.GlobalSeq] = r.GlobalSeq-1, true
	}
	lives, err := l.livesOf(ctx, after)
	return slices.DeleteFunc(lives, func(o life) bool { return !isEntry[o.GlobalSeq] }), h.floor, err
}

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
	byKey := map[orderKey][][]record.Record{}
	for _, id := range slices.Compact([]uint64{query.Id, cmp.Or(l.twin.number, query.Id)}) {
		addByOrder(byKey, events, func(key orderKey, _ uint64) bool { return key.id == id })
	}
	lives, err := l.foldAll(ctx, byKey)
	_, text := l.q.id()
	isOtherText := func(o life) bool {
		return text != "" && o.OrderId != text && o.OrderText != text && o.key.id != l.twin.number
	}
	return slices.DeleteFunc(lives, isOtherText), 0, err
}

func (l *looking) findClientsOrders(ctx context.Context, query *storagepb.FindQuery) (_ []life, floor uint64, _ error) {
	after, stated := map[orderKey]uint64{}, map[orderKey][]uint64{}
	events, err := l.seekClientID(ctx, query)
	if err != nil {
		return nil, 0, err
	}
	for _, rs := range events {
		r := rs[0].OrderInsert()
		key := orderKey{r.Instrument, r.OrderID}
		after[key], stated[key] = 0, append(stated[key], r.GlobalSeq)
	}
	lives, err := l.livesOf(ctx, after)
	lacksIt := func(o life) bool {
		return !slices.ContainsFunc(stated[o.key], func(at uint64) bool { return o.GlobalSeq <= at && (o.ends == 0 || at < o.ends) })
	}
	return slices.DeleteFunc(lives, lacksIt), 0, err
}

// seekAll is seek for all pages of a search.
func (l *looking) seekAll(ctx context.Context, query *storagepb.FindQuery) ([][]record.Record, error) {
	return allPages(query, func() (*hits, error) { return l.seek(ctx, query) })
}

// allPages repeats a search until that has reached its end. It changes the query's limit and its upper bound.
func allPages(query *storagepb.FindQuery, search func() (*hits, error)) (events [][]record.Record, _ error) {
	for query.Before, query.Limit = 0, finding.LimitMax; ; {
		h, err := search()
		if err != nil {
			return nil, err
		}
		events = append(events, h.events...)
		switch {
		case len(events) > pageOrderEventsMax:
			return nil, errTooManyEvents
		case h.floor <= query.After:
			return events, nil
		}
		query.Before = h.floor + 1
	}
}

// livesOf folds the events of some orders, each after a position of its own.
func (l *looking) livesOf(ctx context.Context, after map[orderKey]uint64) ([]life, error) {
	events, err := l.eventsOfOrders(ctx, after)
	if err != nil {
		return nil, err
	}
	byKey := make(map[orderKey][][]record.Record, len(after))
	addByOrder(byKey, events, func(key orderKey, globalSeq uint64) bool {
		from, isWanted := after[key]
		return isWanted && globalSeq > from
	})
	return l.foldAll(ctx, byKey)
}

// eventsOfOrders asks the shards for each order, and then the lake for all at once. It may return other events too.
func (l *looking) eventsOfOrders(ctx context.Context, after map[orderKey]uint64) (events [][]record.Record, _ error) {
	inLake := &lakeSearch{query: &storagepb.FindQuery{Sought: finding.Order, After: never, IsExchange: l.known.isExchange()}}
	var older []uint64
	for key, from := range after {
		needsLake := l.hasEnded()
		if !needsLake {
			own, trimmed, err := l.eventsInShards(ctx, key, from)
			if err != nil {
				return nil, err
			}
			events, needsLake, inLake.through = append(events, own...), trimmed > from, max(inLake.through, trimmed)
		}
		if needsLake {
			older, inLake.query.After = append(older, key.id), min(inLake.query.After, from)
		}
		if len(events) > pageOrderEventsMax {
			return nil, errTooManyEvents
		}
	}
	var trimmed [][]record.Record
	for ids := range slices.Chunk(older, finding.LimitMax) {
		inLake.query.Id, inLake.moreIDs = ids[0], ids[1:]
		more, err := allPages(inLake.query, func() (*hits, error) { return l.findInLake(ctx, inLake) })
		if err != nil {
			return nil, err
		}
		trimmed = append(trimmed, more...)
	}
	return newestFirst(append(trimmed, events...)), nil
}

func (l *looking) eventsInShards(ctx context.Context, key orderKey, after uint64) (events [][]record.Record, trimmed uint64, err error) {
	query := &storagepb.FindQuery{Sought: finding.Order, Id: key.id, Instrument: key.instrument.String(), After: after}
	events, err = allPages(query, func() (*hits, error) {
		h, err := l.findInShards(ctx, query)
		if err == nil {
			trimmed = max(trimmed, h.trimmed)
		}
		return h, err
	})
	return events, trimmed, err
}

// addByOrder adds each event to the wanted orders that it names.
func addByOrder(byKey map[orderKey][][]record.Record, events [][]record.Record, wants func(key orderKey, globalSeq uint64) bool) {
	for _, rs := range events {
		r := &rs[0]
		ids := []uint64{r.OrderInsert().OrderID}
		if r.Type.IsTradeOrBust() {
			ids = slices.Compact([]uint64{r.TradeExecuted().MakerOrderID, r.TradeExecuted().TakerOrderID})
		}
		for _, id := range ids {
			if key := (orderKey{r.Instrument, id}); r.Instrument != accountStream && wants(key, r.GlobalSeq) {
				byKey[key] = append(byKey[key], rs)
			}
		}
	}
}

// foldAll takes the events of each order, the newest first.
func (l *looking) foldAll(ctx context.Context, byKey map[orderKey][][]record.Record) (lives []life, _ error) {
	for key, records := range byKey {
		events, err := l.convert(ctx, records, Viewer{All: true})
		if err != nil {
			return nil, err
		}
		instrument, err := l.listing(ctx, key.instrument)
		if err != nil {
			return nil, err
		}
		slices.Reverse(events)
		states := present.Lives(key.id, instrument.lot(), events)
		for i, state := range states {
			at := slices.IndexFunc(records, func(rs []record.Record) bool { return rs[0].GlobalSeq == state.GlobalSeq })
			lives = append(lives, life{OrderState: state, key: key, entered: records[at]})
			if i+1 < len(states) {
				lives[len(lives)-1].ends = states[i+1].GlobalSeq
			}
		}
	}
	return lives, nil
}

// lot returns "" for an instrument whose quantities are lots.
func (i *listed) lot() string {
	if i.scale.Paired() {
		return decimal(i.scale.BaseLot, i.scale.Base.Decimals)
	}
	return i.assets.Lot
}

// keepVisible leaves a trader the orders whose entries its feed has, without the engine's own fields.
func (l *looking) keepVisible(ctx context.Context, lives []life) (visible []life, _ error) {
	if l.All {
		return lives, nil
	}
	for _, o := range lives {
		shown, err := l.shown(ctx, [][]record.Record{o.entered}, l.Viewer)
		if err != nil {
			return nil, err
		}
		if shown[0].isShown {
			o.Fields, o.Data = nil, nil
			visible = append(visible, o)
		}
	}
	return visible, nil
}

func (o *life) isOpen() bool { return o.Status == present.Open || o.Status == present.Waiting }

// endDelisted corrects the orders that a delisting has ended, which is no event of theirs. The present lacks them. It also lacks
// an order that has ended since its events were read, so those are read again.
func (l *looking) endDelisted(ctx context.Context, lives []life) error {
	asking := withArrival(ctx)
	for i := range lives {
		o := &lives[i]
		if !o.isOpen() {
			continue
		}
		isPresent, err := l.isPresent(asking, o)
		if err != nil {
			return err
		}
		if isPresent {
			continue
		}
		again, err := l.livesOf(ctx, map[orderKey]uint64{o.key: o.GlobalSeq - 1})
		if err != nil {
			return err
		}
		if len(again) > 0 {
			again[0].Fields, again[0].Data = o.Fields, o.Data
			o.OrderState = again[0].OrderState
		}
		if o.isOpen() {
			o.Status, o.RemainingQuantity, o.RemainingVolume, o.QueueSeq = present.Cancelled, "0", 0, 0
		}
	}
	return nil
}

func (l *looking) isPresent(ctx context.Context, o *life) (bool, error) {
	open, err := l.openOrders(ctx, Viewer{All: true}, &present.OpenOrders{Account: o.Account, Instrument: o.Instrument, Before: o.GlobalSeq + 1, Limit: 1})
	return len(open) == 1 && open[0].GlobalSeq == o.GlobalSeq, err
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
