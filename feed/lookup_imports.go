package feed

// This file applies the rules of package imports to lookups: an import is seen whole, and its accounts are the engine's.

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/feed/present"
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
		return cl.IsForImports() || !q.selects(cl)
	})
}

// eachEngine stops at the first error.
func (s *share) eachEngine(ctx context.Context, permit Permit, ask func(name string, engine searchable) error) error {
	for _, engine := range s.engines {
		from, err := engine.source(ctx, permit)
		if err == nil {
			err = ask(engine.Name, from.(searchable))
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
	err := s.eachEngine(ctx, permit, func(_ string, engine searchable) error {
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
