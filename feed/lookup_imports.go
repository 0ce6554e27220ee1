package feed

// This file applies the rules of package imports to lookups: an import is seen whole, and a trade that an engine has too counts once.

import (
	"cmp"
	"context"
	"errors"
	"math"
	"math/big"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/feed/present"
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

// shownInShards returns the shards' last record, or the one before an import that has not ended; 0 without shards.
func (l *looking) shownInShards(ctx context.Context) (_ uint64, err error) {
	if l.hasEnded() {
		return 0, nil
	}
	if _, err := l.findInShards(ctx, &storagepb.FindQuery{Sought: finding.Trades, Id: 1, Before: 1, Limit: 1}); err != nil || l.answer.End == 0 {
		return 0, err
	}
	l.hiddenFrom, err = l.findOpenImport(ctx)
	return cmp.Or(l.hiddenFrom, l.answer.End+1) - 1, err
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
		return cl.IsForImports() || !q.selects(cl)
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

// withAlias sets Question.alias to the other form that an engine gives the account. A file has only the number or only the text.
func (s *share) withAlias(ctx context.Context, permit Permit, q *Question) (*Question, error) {
	if q.Lookup != Fills {
		return q, nil
	}
	aliased := *q
	err := s.eachEngine(ctx, permit, func(engine searchable) error {
		alias, err := aliasIn(ctx, engine, q)
		aliased.alias = cmp.Or(aliased.alias, alias)
		return err
	})
	return &aliased, err
}

// aliasFills is how many of an account's last fills may show its text, before the present is asked. The catalog only leads from a
// text to its number.
const aliasFills = 100

// recordsOf returns false for a cluster without a catalog.
func recordsOf(cluster searchable) (Source, bool) {
	if ended, hasEnded := cluster.(endedCluster); hasEnded {
		return ended.records, true
	}
	records, isSource := cluster.(Source)
	return records, isSource
}

func aliasIn(ctx context.Context, engine searchable, q *Question) (uint64, error) {
	records, hasCatalog := recordsOf(engine)
	if !hasCatalog {
		return 0, nil
	}
	if q.isByText() {
		found, err := records.findNumber(ctx, catalog.AccountID, q.number())
		return found.number, err
	}
	_, hasTexts, err := records.findLabel(ctx, catalog.Label{Kind: catalog.AccountID, Claim: catalog.AreGiven})
	if err != nil || !hasTexts {
		return 0, err
	}
	last, err := engine.sheet(ctx, Viewer{All: true}, &Question{Lookup: Fills, ID: q.ID, Text: q.Text, Limit: aliasFills}, newest)
	if err != nil {
		return 0, err
	}
	for _, e := range last.entries {
		account := partyOf(cmp.Or(e.found.Event.GetTrade(), e.found.Event.GetBust()), e.found.Role, Fills)
		if account.text != "" {
			return record.TextID(account.text), nil
		}
	}
	var ofText uint64
	err = records.readPresent(ctx, func(state *present.State) (err error) {
		ofText, err = state.TextOf(q.number())
		return err
	})
	return ofText, err
}

// markRepeated leaves out the imported trades for which an engine's copy answers the question. The others get that copy's bust.
func (s *share) markRepeated(ctx context.Context, permit Permit, q *Question) error {
	if s.leftOut() == len(s.entries) {
		return nil
	}
	history, err := s.source(ctx, permit)
	if err != nil {
		return err
	}
	return s.eachEngine(ctx, permit, func(engine searchable) error { return markTradesOf(ctx, history.(searchable), engine, q, s.entries) })
}

// markTradesOf asks the engine for single trades only in the markets that it has traded in the entries' time. Mostly there are none.
func markTradesOf(ctx context.Context, history, engine searchable, q *Question, entries []entry) error {
	byTime := func(a, b entry) int { return cmp.Compare(a.time, b.time) }
	first, last := slices.MinFunc(entries, byTime).time, slices.MaxFunc(entries, byTime).time
	hasTraded := make(map[string]func() (bool, error))
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(callsAtOnce)
	for i := range entries {
		e := entries[i].found.GetEvent()
		if e.GetTrade() == nil || entries[i].isLeftOut {
			continue
		}
		if hasTraded[e.Instrument] == nil {
			hasTraded[e.Instrument] = sync.OnceValues(func() (bool, error) {
				some, err := findTrades(ctx, engine, around(e.Instrument, first, last), 1, func(*feedpb.Trade) bool { return true })
				return len(some) > 0, err
			})
		}
		overlaps := hasTraded[e.Instrument]
		all.Go(func() error {
			does, err := overlaps()
			if err != nil || !does {
				return err
			}
			own, err := copyByID(ctx, history, engine, e)
			if err == nil && own == nil {
				own, err = copyBySlot(ctx, history, engine, e)
			}
			if own != nil {
				entries[i].isLeftOut, entries[i].found.Bust = q.isAnsweredBy(own, entries[i].found), own.Bust
			}
			return err
		})
	}
	return all.Wait()
}

// copyByID returns an engine's trade with the id and the amounts of an imported one, or nil; see imports.ClockSlack.
func copyByID(ctx context.Context, history, engine searchable, imported *feedpb.Event) (*feedpb.Found, error) {
	trade := imported.GetTrade()
	if trade.TradeId == 0 {
		return nil, nil
	}
	isCopy := func(own *feedpb.Trade) bool { return hasID(own, trade) && hasAmounts(own, trade) }
	near := around(imported.Instrument, imported.Time, imported.Time)
	byID := *near
	byID.Text = trade.TradeText
	if byID.Text == "" {
		byID.ID = trade.TradeId
	}
	found, err := findTrades(ctx, engine, &byID, 1, isCopy)
	if isUnlinked := status.Code(err) == codes.FailedPrecondition && byID.Text != ""; isUnlinked { // see explainDoubt
		near.Limit = pageEventsMax
		found, err = findTrades(ctx, engine, near, 1, isCopy)
	}
	if len(found) == 0 {
		return nil, err
	}
	side := found[0].Event.GetTrade().TakerSide
	if hasOppositeSide := side != 0 && trade.TakerSide != 0 && side != trade.TakerSide; !hasOppositeSide {
		return found[0], nil
	}
	isOwn, err := isOfOwnVenue(ctx, history, imported.Instrument)
	if err != nil || !isOwn {
		return nil, err
	}
	return found[0], nil
}

// copyBySlot returns the engine's trade that an imported one is paired with if either lacks an id, or nil; see imports.SlotOf.
func copyBySlot(ctx context.Context, history, engine searchable, imported *feedpb.Event) (*feedpb.Found, error) {
	trade, slot := imported.GetTrade(), imports.SlotOf(imported.Time)
	equalIn := func(cluster searchable) ([]*feedpb.Found, error) {
		q := &Question{Lookup: Trades, Instrument: imported.Instrument, Since: slot.Start, Until: slot.Start + slot.Length.Nanoseconds(), Limit: pageEventsMax}
		return findTrades(ctx, cluster, q, math.MaxInt, func(other *feedpb.Trade) bool { return hasAmounts(other, trade) })
	}
	own, err := equalIn(engine)
	lacksID := func(f *feedpb.Found) bool { return trade.TradeId == 0 || f.Event.GetTrade().TradeId == 0 }
	if err != nil || !slices.ContainsFunc(own, lacksID) {
		return nil, err
	}
	isOwn, err := isOfOwnVenue(ctx, history, imported.Instrument)
	if err != nil || !isOwn {
		return nil, err
	}
	equal, err := equalIn(history)
	equal = slices.DeleteFunc(equal, func(f *feedpb.Found) bool { return imports.SlotOf(f.Event.Time) != slot })
	nth := slices.IndexFunc(equal, func(f *feedpb.Found) bool { return f.Event.GlobalSeq == imported.GlobalSeq })
	nth -= max(len(equal)-len(own), 0)
	if nth < 0 || !lacksID(own[nth]) {
		return nil, err
	}
	return own[nth], nil
}

func isOfOwnVenue(ctx context.Context, history searchable, instrument string) (bool, error) {
	records, hasCatalog := recordsOf(history)
	symbol, err := record.PublishedSymbol(instrument)
	if err != nil || !hasCatalog {
		return false, err
	}
	terms, err := catalog.Find(ctx, records.shelf(), symbol, 0)
	return terms.Fields == catalog.DigestOf(record.MakeOwnFields(imports.OwnVenue())), err
}

// around asks for a market's trades near a span of time.
func around(instrument string, first, last int64) *Question {
	slack := imports.ClockSlack.Nanoseconds()
	return &Question{Lookup: Trades, Instrument: instrument, Since: first - slack + 1, Until: last + slack, Limit: 1}
}

// findTrades returns the fitting trades in their stored order. It stops once it has enough.
func findTrades(ctx context.Context, cluster searchable, q *Question, enough int, fits func(*feedpb.Trade) bool) (all []*feedpb.Found, _ error) {
	for before := newest; before != 0 && len(all) < enough; {
		found, err := cluster.sheet(ctx, Viewer{All: true}, q, before)
		if err != nil {
			return nil, err
		}
		for _, e := range found.entries {
			if trade := e.found.GetEvent().GetTrade(); trade != nil && !e.isLeftOut && fits(trade) {
				all = append(all, e.found)
			}
		}
		before = found.next
	}
	slices.SortFunc(all, func(a, b *feedpb.Found) int { return cmp.Compare(a.Event.GlobalSeq, b.Event.GlobalSeq) })
	return all, nil
}

func hasAmounts(a, b *feedpb.Trade) bool {
	return mayEqual(a.Price, b.Price) && mayEqual(a.Quantity, b.Quantity)
}

// mayEqual ignores the zeros that a tick or a lot adds. A trade in lots of an unknown size has no quantity.
func mayEqual(a, b string) bool {
	x, isA := new(big.Rat).SetString(a)
	y, isB := new(big.Rat).SetString(b)
	return !isA || !isB || x.Cmp(y) == 0
}
