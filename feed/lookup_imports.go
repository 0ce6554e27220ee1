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

// markRepeated sets entry.isRepeated. Those entries stay on the sheet, because their times let a page go on in the other clusters.
func (s *share) markRepeated(ctx context.Context, permit Permit) error {
	for _, engine := range s.engines {
		if len(s.entries) == 0 {
			break
		}
		from, err := engine.source(ctx, permit)
		if err == nil {
			err = markTradesOf(ctx, from.(searchable), s.entries)
		}
		if err != nil {
			return status.Errorf(status.Code(err), "compare with the cluster %s: %s", engine.Name, status.Convert(err).Message())
		}
	}
	return nil
}

// markTradesOf asks the engine for single trades only in the markets that it has traded in the entries' time. Mostly there are none.
func markTradesOf(ctx context.Context, engine searchable, entries []entry) error {
	byTime := func(a, b entry) int { return cmp.Compare(a.time, b.time) }
	first, last := slices.MinFunc(entries, byTime).time, slices.MaxFunc(entries, byTime).time
	hasTraded := make(map[string]func() (bool, error))
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(callsAtOnce)
	for i := range entries {
		e := entries[i].found.GetEvent()
		trade := e.GetTrade()
		if trade.GetTradeId() == 0 || entries[i].isRepeated {
			continue
		}
		if hasTraded[e.Instrument] == nil {
			hasTraded[e.Instrument] = sync.OnceValues(func() (bool, error) {
				return hasTrade(ctx, engine, around(e.Instrument, 0, first, last), func(*feedpb.Trade) bool { return true })
			})
		}
		overlaps := hasTraded[e.Instrument]
		all.Go(func() error {
			if does, err := overlaps(); err != nil || !does {
				return err
			}
			hasItsAmounts := func(own *feedpb.Trade) bool {
				return mayEqual(own.Price, trade.Price) && mayEqual(own.Quantity, trade.Quantity)
			}
			has, err := hasTrade(ctx, engine, around(e.Instrument, trade.TradeId, e.Time, e.Time), hasItsAmounts)
			entries[i].isRepeated = has
			return err
		})
	}
	return all.Wait()
}

// around asks for a market's trades near a span of time. The id 0 stands for any.
func around(instrument string, id uint64, first, last int64) *Question {
	slack := imports.ClockSlack.Nanoseconds()
	return &Question{Lookup: Trades, Instrument: instrument, ID: id, Since: first - slack + 1, Until: last + slack, Limit: 1}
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
