package feed

// This file applies the rules of package imports to lookups: an import is seen whole, and a trade that an engine has too counts once.

import (
	"cmp"
	"context"
	"errors"
	"math/big"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/imports"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// withoutOpenImport repeats a search of the shards below an import that has not ended. It lowers the query's Before.
func (l *looking) withoutOpenImport(ctx context.Context, h *hits, query *storagepb.FindQuery) (*hits, error) {
	mayHaveEvents := len(h.events) > 0 || h.trimmed > 0 // before its first event, a cluster may lack its name
	if !mayHaveEvents || l.known.isExchange() {
		return h, nil
	}
	name, err := l.engineName(ctx)
	if err != nil || !(clusters.Cluster{Name: name}).IsForImports() {
		return h, err
	}
	if l.hiddenFrom == 0 {
		l.hiddenFrom, err = l.findOpenImport(ctx)
	}
	if err != nil || l.hiddenFrom == 0 {
		return h, err
	}
	query.Before = min(cmp.Or(query.Before, l.hiddenFrom), l.hiddenFrom)
	return l.findInShards(ctx, query)
}

// isHidden reports whether an event belongs to an import that has not ended.
func (l *looking) isHidden(rs []record.Record) bool {
	return l.hiddenFrom != 0 && rs[0].GlobalSeq >= l.hiddenFrom
}

func (l *looking) engineName(ctx context.Context) (string, error) {
	if name := l.memory.engineName.Load(); name != nil {
		return *name, nil
	}
	terms, err := catalog.Find(ctx, l.Storage, accountStream, 0)
	if err == nil {
		l.memory.engineName.Store(&terms.Engine)
	}
	return terms.Engine, err
}

// findOpenImport returns looking.hiddenFrom as of the last search.
func (l *looking) findOpenImport(ctx context.Context) (uint64, error) {
	var runs imports.Runs
	err := l.Storage.GetValid(ctx, accountStream, client.ByID{Account: imports.LedgerAccount}, client.Replica{}, func(rs []record.Record) error {
		for i := range rs {
			if rs[i].GlobalSeq <= l.answer.End {
				runs.Learn(&rs[i])
			}
		}
		return nil
	})
	isTrimmed := errors.Is(err, rpcerr.ErrTrimmed)
	switch {
	case err != nil && !isTrimmed:
		return 0, err
	case isTrimmed && !runs.HaveEnded: // an import may have begun in what only the lake has
		shown, err := l.shownInLake(ctx)
		return shown + 1, err
	case runs.OpenAfter == 0:
		return 0, nil
	}
	return runs.OpenAfter + 1, nil
}

// shownInLake returns the lake's last record, or the one before an import that has not ended there.
func (l *looking) shownInLake(ctx context.Context) (through uint64, _ error) {
	nothing, err := proto.Marshal(&storagepb.FindQuery{Sought: finding.Trades, Id: 1, Before: 1, Limit: 1})
	if err != nil {
		return 0, err
	}
	err = l.callLake(ctx, func(ctx context.Context, lake lakepb.LakeClient, name *lakepb.LakeName) error {
		answer, err := lake.Find(ctx, &lakepb.FindRequest{Lake: name, Query: nothing})
		through = answer.GetThrough()
		return err
	})
	return through, err
}

// pairWithEngines sets share.engines. On a later page, an engine may have no share any more.
func (c *Common) pairWithEngines(q *Question, shares []*share) {
	i := slices.IndexFunc(shares, func(s *share) bool { return s.Name == clusters.ImportsName })
	if i < 0 {
		return
	}
	shares[i].engines = slices.DeleteFunc(c.searched(q), func(cl *cluster) bool {
		isSelected := len(q.Clusters) == 0 || slices.Contains(q.Clusters, cl.Name)
		return cl.IsForImports() || !isSelected
	})
}

// eachEngine stops at the first error.
func (s *share) eachEngine(ctx context.Context, permit Permit, ask func(searchable) error) error {
	for _, engine := range s.engines {
		from, err := engine.source(ctx, permit)
		if err == nil {
			err = ask(from.(searchable))
		}
		if err != nil {
			return status.Errorf(status.Code(err), "compare with the cluster %s: %s", engine.Name, status.Convert(err).Message())
		}
	}
	return nil
}

// withAlias sets Question.alias from the account's last fill in an engine. A file has only the number or only the text.
func (s *share) withAlias(ctx context.Context, permit Permit, q *Question) (*Question, error) {
	if q.Lookup != Fills {
		return q, nil
	}
	aliased := *q
	err := s.eachEngine(ctx, permit, func(engine searchable) error {
		last, err := engine.sheet(ctx, Viewer{All: true}, &Question{Lookup: Fills, ID: q.ID, Text: q.Text, Limit: 1}, newest)
		if err != nil || len(last.entries) == 0 {
			return err
		}
		f := last.entries[0].found
		switch number, text := partyOf(cmp.Or(f.Event.GetTrade(), f.Event.GetBust()), f.Role, Fills); {
		case number != q.number():
			aliased.alias = cmp.Or(aliased.alias, number)
		case text != "" && record.TextID(text) != number:
			aliased.alias = cmp.Or(aliased.alias, record.TextID(text))
		}
		return nil
	})
	return &aliased, err
}

// partyOf returns the id by which Fills or OrderEvents finds a side of a trade.
func partyOf(t *feedpb.Trade, role feedpb.Found_Role, by Lookup) (number uint64, text string) {
	switch isMaker := role == feedpb.Found_ROLE_MAKER; {
	case by == Fills && isMaker:
		return t.GetMakerAccount(), t.GetMakerAccountText()
	case by == Fills:
		return t.GetTakerAccount(), t.GetTakerAccountText()
	case isMaker:
		return t.GetMakerOrderId(), t.GetMakerOrderText()
	}
	return t.GetTakerOrderId(), t.GetTakerOrderText()
}

// wouldFind reports whether a question finds an engine's copy of a trade that it has found among the imports.
func (q *Question) wouldFind(t *feedpb.Trade) bool {
	return q.Lookup == Trades || slices.ContainsFunc([]feedpb.Found_Role{feedpb.Found_ROLE_MAKER, feedpb.Found_ROLE_TAKER}, func(role feedpb.Found_Role) bool {
		number, text := partyOf(t, role, q.Lookup)
		return q.names(number, text) || number != 0 && number == q.alias
	})
}

// markRepeated leaves out the trades that the question finds in an engine too.
func (s *share) markRepeated(ctx context.Context, permit Permit, q *Question) error {
	if s.leftOut() == len(s.entries) {
		return nil
	}
	return s.eachEngine(ctx, permit, func(engine searchable) error { return markTradesOf(ctx, engine, q, s.entries) })
}

// markTradesOf asks the engine for single trades only in the markets that it has traded in the entries' time. Mostly there are none.
func markTradesOf(ctx context.Context, engine searchable, q *Question, entries []entry) error {
	byTime := func(a, b entry) int { return cmp.Compare(a.time, b.time) }
	first, last := slices.MinFunc(entries, byTime).time, slices.MaxFunc(entries, byTime).time
	hasTraded := make(map[string]func() (bool, error))
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(callsAtOnce)
	for i := range entries {
		e := entries[i].found.GetEvent()
		if e.GetTrade().GetTradeId() == 0 || entries[i].isLeftOut {
			continue
		}
		if hasTraded[e.Instrument] == nil {
			hasTraded[e.Instrument] = sync.OnceValues(func() (bool, error) {
				return hasTrade(ctx, engine, around(e.Instrument, first, last), func(*feedpb.Trade) bool { return true })
			})
		}
		overlaps := hasTraded[e.Instrument]
		all.Go(func() error {
			does, err := overlaps()
			if err == nil && does {
				entries[i].isLeftOut, err = hasCopy(ctx, engine, q, e)
			}
			return err
		})
	}
	return all.Wait()
}

// hasCopy reports whether an engine has an imported trade in a form that a question finds.
func hasCopy(ctx context.Context, engine searchable, q *Question, imported *feedpb.Event) (bool, error) {
	trade := imported.GetTrade()
	isCopy := func(own *feedpb.Trade) bool {
		return hasID(own, trade) && mayEqual(own.Price, trade.Price) && mayEqual(own.Quantity, trade.Quantity) && q.wouldFind(own)
	}
	near := around(imported.Instrument, imported.Time, imported.Time)
	byID := *near
	byID.Text = trade.TradeText
	if byID.Text == "" {
		byID.ID = trade.TradeId
	}
	has, err := hasTrade(ctx, engine, &byID, isCopy)
	if isUnlinked := status.Code(err) == codes.FailedPrecondition && byID.Text != ""; isUnlinked { // see explainDoubt
		near.Limit = pageEventsMax
		return hasTrade(ctx, engine, near, isCopy)
	}
	return has, err
}

// around asks for a market's trades near a span of time.
func around(instrument string, first, last int64) *Question {
	slack := imports.ClockSlack.Nanoseconds()
	return &Question{Lookup: Trades, Instrument: instrument, Since: first - slack + 1, Until: last + slack, Limit: 1}
}

func hasTrade(ctx context.Context, engine searchable, q *Question, fits func(*feedpb.Trade) bool) (bool, error) {
	for before := newest; before != 0; {
		found, err := engine.sheet(ctx, Viewer{All: true}, q, before)
		if err != nil {
			return false, err
		}
		for _, e := range found.entries {
			if trade := e.found.Event.GetTrade(); trade != nil && fits(trade) {
				return true, nil
			}
		}
		before = found.next
	}
	return false, nil
}

// mayEqual ignores the zeros that a tick or a lot adds. A trade in lots of an unknown size has no quantity.
func mayEqual(a, b string) bool {
	x, isA := new(big.Rat).SetString(a)
	y, isB := new(big.Rat).SetString(b)
	return !isA || !isB || x.Cmp(y) == 0
}
