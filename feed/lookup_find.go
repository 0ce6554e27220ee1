package feed

// This file makes one search whole. It asks the shards first, and then the lake for what they report as trimmed. Only what the
// lake has is ever trimmed, so a trim between the two calls hides nothing.

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// callsAtOnce bounds the calls to storage that one lookup makes at the same time.
const callsAtOnce = 16

// hits is the merged answer of a search; see storagepb.Findings. Each event's own record comes first.
type hits struct {
	events, busts [][]record.Record
	floor         uint64
	trimmed       uint64      // events up to here may be missing; 0 if none is
	fromLake      []lakeTrade // busts lacks those of their busts that are in the shards
}

// lakeTrade is a trade, and the position up to which the lake was searched for its bust.
type lakeTrade struct {
	records []record.Record
	through uint64
}

func hitsOf(parts ...*storagepb.Findings) (*hits, error) {
	h := new(hits)
	for _, part := range parts {
		events, err := part.GetEvents().Split()
		busts, failed := part.GetBusts().Split()
		if err = cmp.Or(err, failed); err != nil {
			return nil, err
		}
		h.merge(&hits{events: events, busts: busts, floor: part.GetFloor(), trimmed: part.GetTrimmedGlobalSeq()})
	}
	return h, nil
}

// merge adds the hits of another part. Of an event in both it keeps its own copy.
func (h *hits) merge(other *hits) {
	h.floor, h.trimmed = max(h.floor, other.floor), max(h.trimmed, other.trimmed)
	h.events, h.busts = union(h.events, other.events), union(h.busts, other.busts)
	h.fromLake = append(h.fromLake, other.fromLake...)
	h.keepAfter(h.floor)
}

func (h *hits) keepAfter(globalSeq uint64) {
	for len(h.events) > 0 && h.events[len(h.events)-1][0].GlobalSeq <= globalSeq {
		h.events = h.events[:len(h.events)-1]
	}
}

// union merges two lists of events, the newest first.
func union(a, b [][]record.Record) [][]record.Record {
	if len(b) == 0 {
		return a
	}
	if len(a) == 0 {
		return b
	}
	return newestFirst(slices.Concat(a, b))
}

// newestFirst sorts events, and keeps the first copy of each.
func newestFirst(all [][]record.Record) [][]record.Record {
	slices.SortStableFunc(all, func(x, y []record.Record) int { return cmp.Compare(y[0].GlobalSeq, x[0].GlobalSeq) })
	return slices.CompactFunc(all, func(x, y []record.Record) bool { return x[0].GlobalSeq == y[0].GlobalSeq })
}

// find makes one search. Unless the source spares the lake, no event after the floor is missing.
func (l *looking) find(ctx context.Context, query *storagepb.FindQuery) (*hits, error) {
	if l.hasEnded() {
		return l.findInLake(ctx, &lakeSearch{query: query})
	}
	h, err := l.findInShards(ctx, query)
	if err == nil && !l.sparesLake {
		h, err = l.withoutOpenImport(ctx, h, query)
	}
	if err != nil || l.sparesLake {
		return h, err
	}
	trimmed := h.trimmed
	h.trimmed = 0
	if trimmed <= max(h.floor, query.After) {
		return h, nil
	}
	h.keepAfter(trimmed)
	if isFull := len(h.events) >= max(1, int(query.Limit)-1); isFull { // a page asks for one more than it needs
		h.floor = trimmed
		return h, nil
	}
	rest := proto.CloneOf(query)
	rest.After, rest.Limit = max(h.floor, query.After), query.Limit-uint32(len(h.events))
	older, err := l.findInLake(ctx, &lakeSearch{query: rest, through: trimmed})
	if err != nil {
		return nil, err
	}
	h.merge(older)
	return h, nil
}

func (l *looking) findInShards(ctx context.Context, query *storagepb.FindQuery) (_ *hits, err error) {
	query.IsExchange = l.known.isExchange()
	if l.answer, err = l.askShards(ctx, query); err != nil {
		return nil, err
	}
	l.memory = l.known.of(l.Storage.History(), l.answer.Origin)
	if query.IsExchange && !l.known.isExchange() { // the history has changed
		return l.findInShards(ctx, query)
	}
	return hitsOf(l.answer.Parts...)
}

func (s Source) askShards(ctx context.Context, query *storagepb.FindQuery) (*client.Found, error) {
	ctx, cancel := context.WithTimeout(ctx, shardsWait)
	defer cancel()
	return s.Storage.Find(ctx, query)
}

// lakeSearch is a lakepb.FindRequest.
type lakeSearch struct {
	query   *storagepb.FindQuery
	moreIDs []uint64
	through uint64
	byTime  bool
}

func (l *looking) findInLake(ctx context.Context, search *lakeSearch) (*hits, error) {
	query, err := proto.Marshal(search.query)
	if err != nil {
		return nil, err
	}
	var answer *lakepb.FindResponse
	found := new(storagepb.Findings)
	err = l.callLake(ctx, func(ctx context.Context, lake lakepb.LakeClient, name *lakepb.LakeName) (err error) {
		answer, err = lake.Find(ctx, &lakepb.FindRequest{Lake: name, Query: query, MoreIds: search.moreIDs, Through: search.through, ByTime: search.byTime})
		if err != nil {
			return err
		}
		return proto.Unmarshal(answer.Findings, found)
	})
	if err != nil {
		return nil, err
	}
	h, err := hitsOf(found)
	if err != nil {
		return nil, err
	}
	if l.hasEnded() { // an import may have added terms
		l.answer = &client.Found{End: answer.Through, TermsThrough: answer.Through, OpeningsThrough: answer.Through}
		l.memory = l.known.of(lineage.Name(answer.History), 0)
		l.known.lake.Store(&lakeEnd{history: lineage.Name(answer.History), through: answer.Through, lastTime: answer.LastTime})
		return h, nil
	}
	for _, rs := range h.events {
		if finding.IsTrade(&rs[0]) {
			h.fromLake = append(h.fromLake, lakeTrade{rs, answer.Through})
		}
	}
	return h, nil
}

// laterBusts returns a record for each trade from the lake that may have been undone since: its bust, or else the trade itself.
func (l *looking) laterBusts(ctx context.Context, trades []lakeTrade) ([][]record.Record, error) {
	if len(trades) == 0 {
		return nil, nil
	}
	suspects := make([][]record.Record, len(trades))
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(callsAtOnce)
	for i, t := range trades {
		all.Go(func() (err error) {
			suspects[i], err = l.laterBust(ctx, t)
			return err
		})
	}
	err := all.Wait()
	return slices.DeleteFunc(suspects, func(rs []record.Record) bool { return rs == nil }), err
}

func (s Source) laterBust(ctx context.Context, t lakeTrade) ([]record.Record, error) {
	trade := t.records[0].TradeExecuted()
	query := &storagepb.FindQuery{Sought: finding.Trades, Id: trade.TradeID, Instrument: trade.Instrument.String(), After: t.through, Limit: 2}
	if trade.TradeID == 0 {
		query.Sought, query.Id = finding.Busts, trade.GlobalSeq
	}
	found, err := s.askShards(ctx, query)
	if err != nil {
		return nil, err
	}
	h, err := hitsOf(found.Parts...)
	if err != nil {
		return nil, err
	}
	for _, rs := range h.events {
		if isBust(&rs[0]) && rs[0].TradeExecuted().TradeID == trade.TradeID {
			return rs, nil
		}
	}
	switch isSure := max(h.floor, h.trimmed) <= t.through; {
	case isSure:
		return nil, nil
	case trade.TradeID == 0:
		return nil, fmt.Errorf("a bust of record %d may have been trimmed during the search", trade.GlobalSeq)
	}
	return t.records, nil
}
