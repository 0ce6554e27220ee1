package feed

// This file finds all events of some orders, under both forms of their ids, and folds them.

import (
	"context"
	"maps"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feed/present"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// pageOrderEventsMax bounds the events that the orders of one page are made from.
const pageOrderEventsMax = 1 << 17

var errTooManyEvents = status.Errorf(codes.FailedPrecondition, "the orders of this page have over %d events: ask for fewer", pageOrderEventsMax)

// orderKey names an order, and all others that have had its id.
type orderKey = tradeKey

// life is an order that a lookup has found.
type life struct {
	present.Life
	instrument record.Symbol
	doubt      doubt // why its events under a number may be missing
}

func (o *life) key() orderKey { return orderKey{o.instrument, o.ID.Number} }

// livesOf folds the events of some orders, each after a position of its own.
func (l *looking) livesOf(ctx context.Context, after map[orderKey]uint64) ([]life, error) {
	events, err := l.eventsOfOrders(ctx, after)
	if err != nil {
		return nil, err
	}
	return l.foldAll(ctx, events, after)
}

// foldAll is livesOf for events that were found already, the newest first. It adds the twins of the ids to after.
func (l *looking) foldAll(ctx context.Context, events [][]record.Record, after map[orderKey]uint64) ([]life, error) {
	for {
		f := &folding{looking: l, after: after, twins: map[orderKey]uint64{}}
		byInstrument := map[record.Symbol][][]record.Record{}
		for _, rs := range events {
			byInstrument[rs[0].Instrument] = append(byInstrument[rs[0].Instrument], rs)
		}
		delete(byInstrument, accountStream) // rejections
		for instrument, own := range byInstrument {
			if err := f.fold(ctx, instrument, own); err != nil {
				return nil, err
			}
		}
		if len(f.twins) == 0 {
			return f.lives, nil
		}
		more, err := l.eventsOfOrders(ctx, f.twins)
		if err != nil {
			return nil, err
		}
		maps.Copy(after, f.twins)
		events = union(events, more)
	}
}

// folding is one pass of foldAll.
type folding struct {
	*looking
	after map[orderKey]uint64
	twins map[orderKey]uint64 // what after lacks
	lives []life
}

func (f *folding) fold(ctx context.Context, instrument record.Symbol, events [][]record.Record) error {
	terms, err := f.termsOf(ctx, instrument)
	if err != nil {
		return err
	}
	if mayRepeatIDs := terms.IsForeign && len(events) > 1; mayRepeatIDs {
		if terms.Delistings, err = f.delistings(ctx, &events[0][0]); err != nil {
			return err
		}
	}
	lives, texts, err := present.Lives(terms, events, func(id, globalSeq uint64) bool {
		from, isWanted := f.after[orderKey{instrument, id}]
		return isWanted && globalSeq > from
	})
	if err != nil {
		return err
	}
	doubts := map[present.ID]doubt{}
	for _, id := range texts {
		other, err := f.twinOf(ctx, catalog.ID{Kind: catalog.OrderID, Number: id.Number, Text: record.TextID(id.Text)})
		if err != nil {
			return err
		}
		doubts[id] = other.doubt
		f.addTwin(orderKey{instrument, other.number}, f.after[orderKey{instrument, id.Number}])
	}
	for _, o := range lives {
		f.lives = append(f.lives, life{o, instrument, doubts[o.ID]})
	}
	return nil
}

func (f *folding) addTwin(key orderKey, after uint64) {
	if from, isWanted := f.after[key]; key.id == 0 || isWanted && from <= after {
		return
	}
	if from, isAdded := f.twins[key]; !isAdded || after < from {
		f.twins[key] = after
	}
}

func (l *looking) termsOf(ctx context.Context, instrument record.Symbol) (present.Terms, error) {
	writer, err := l.memory.learnEngine(ctx, l.Source)
	if err != nil {
		return present.Terms{}, err
	}
	i, err := l.listing(ctx, instrument)
	if err != nil {
		return present.Terms{}, err
	}
	terms := present.Terms{Instrument: instrument, Name: i.name, Tick: i.scale.tick, TickDecimals: i.scale.decimals, Lot: i.assets.Lot, IsForeign: writer.isForeign}
	if i.scale.Paired() {
		terms.Lot = decimal(i.scale.BaseLot, i.scale.Base.Decimals)
	}
	return terms, nil
}

// delistings returns at least those of an event's instrument that precede the event.
func (l *looking) delistings(ctx context.Context, event *record.Record) (all present.Delistings, _ error) {
	read := func(state *present.State) (err error) {
		all, err = state.Delistings(event.Instrument)
		return err
	}
	hasEvent := false
	err := l.known.present.read(func(state *present.State) error {
		hasEvent = state.History == l.memory.history && state.Through() >= event.GlobalSeq
		return read(state)
	})
	if err != nil || !hasEvent {
		err = l.readPresent(withArrival(ctx), read)
	}
	return all, err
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

// past is the present.Past of a cluster with shards. It asks the lake only about the orders whose inserts they lack.
func (s Source) past(ctx context.Context, search present.Search) (events [][]record.Record, _ error) {
	l, older := &looking{Source: s, Viewer: Viewer{All: true}}, map[orderKey]uint64{}
	for _, id := range search.IDs {
		key := orderKey{search.Instrument, id}
		own, trimmed, err := l.eventsInShards(ctx, key, search.After)
		if err != nil {
			return nil, err
		}
		isEntry := func(rs []record.Record) bool {
			return likeExchange(rs[0].Type) == record.TypeOrderInsert && trimmed < rs[0].GlobalSeq && rs[0].GlobalSeq <= search.Through
		}
		if trimmed > search.After && !slices.ContainsFunc(own, isEntry) {
			older[key] = search.After
		}
		events = append(events, own...)
	}
	more, err := l.eventsOfOrders(ctx, older)
	ofOthers := func(rs []record.Record) bool { return rs[0].Instrument != search.Instrument }
	return slices.DeleteFunc(newestFirst(append(events, more...)), ofOthers), err
}
