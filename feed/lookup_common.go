package feed

import (
	"context"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// share is one cluster's part of a lookup in the common feed.
type share struct {
	*cluster
	before rank
	*sheet
	engines []*cluster // the selected ones that may have its trades too
	taken   int        // entries of the sheet that are on the page
	isOlder bool       // it was not searched, because all of it is older than the page
}

// lookUp is Source.lookUp for a list of clusters. Its Page.next has a rank for each cluster with older events, as "name:rank,name:rank".
func (c *Common) lookUp(ctx context.Context, permit Permit, q *Question) (*feedpb.Page, error) {
	if err := q.check(); err != nil {
		return nil, err
	}
	if listed := c.listedFor(ctx); len(listed) == 1 && listed[0].Cluster == c.implied && len(q.Clusters) == 0 {
		return listed[0].Member.lookUpAlone(ctx, permit, q)
	}
	shares, err := c.shares(q)
	if err != nil {
		return nil, err
	}
	c.pairWithEngines(q, shares)
	if err := searchAll(ctx, permit, q, shares); err != nil {
		return nil, err
	}
	page := joinShares(shares, q.limit())
	for _, s := range shares {
		if err := s.refuseDoubted(ctx, permit); err != nil {
			return nil, err
		}
	}
	isEmpty := len(page.Found)+len(page.Orders) == 0 && q.Before == ""
	if isEmpty && q.Instrument != "" && lackAll(ctx, shares, q.Instrument) {
		return nil, status.Errorf(codes.NotFound, "instrument: no shard has %s", q.Instrument)
	}
	return page, nil
}

// searchAll searches the clusters with shards first. It leaves a lake for a later page if they fill this one with newer events.
func searchAll(ctx context.Context, permit Permit, q *Question, shares []*share) error {
	var live, ended []*share
	for _, s := range shares {
		if s.HasEnded() {
			ended = append(ended, s)
		} else {
			live = append(live, s)
		}
	}
	if err := searchEach(ctx, permit, q, live); err != nil || len(ended) == 0 {
		return err
	}
	since, isFull := timeOfLast(live, q.limit())
	ended = slices.DeleteFunc(ended, func(s *share) bool {
		s.sheet, s.isOlder = &sheet{next: s.before}, isFull && s.endsBefore(since)
		return s.isOlder
	})
	return searchEach(ctx, permit, q, ended)
}

func searchEach(ctx context.Context, permit Permit, q *Question, shares []*share) error {
	if len(shares) == 1 {
		return shares[0].search(ctx, permit, q)
	}
	all, ctx := errgroup.WithContext(ctx)
	for _, s := range shares {
		all.Go(func() error { return s.search(ctx, permit, q) })
	}
	return all.Wait()
}

// timeOfLast returns the time of the last entry of a page, if some shares fill it.
func timeOfLast(shares []*share, limit int) (time int64, isFull bool) {
	var times []int64
	for _, s := range shares {
		for i := range s.entries {
			if !s.entries[i].isLeftOut {
				times = append(times, s.entries[i].time)
			}
		}
	}
	if len(times) < limit {
		return 0, false
	}
	slices.Sort(times)
	return times[len(times)-limit], true
}

// endsBefore reports whether an ended cluster is known to have nothing from a time on. An import may have grown since its last search.
func (cl *cluster) endsBefore(time int64) bool {
	e, hasEnded := cl.state.Load().origin.(endedCluster)
	if !hasEnded {
		return false
	}
	searched := e.records.known.lake.Load()
	if searched == nil || searched.lastTime >= time {
		return false
	}
	head, isKnown := e.head()
	isSameLake := head.History == "" || head.History == searched.history
	return isKnown && isSameLake && head.End == searched.through
}

func lackAll(ctx context.Context, shares []*share, instrument string) bool {
	return !slices.ContainsFunc(shares, func(s *share) bool {
		from := s.state.Load().origin
		return from == nil || !from.lacks(ctx, instrument)
	})
}

// searched returns the clusters of the feed. It adds the imports to the lookups that find trades.
func (c *Common) searched(q *Question) (all []*cluster) {
	hasImports := q.Lookup == Trades || q.Lookup == Fills || q.Lookup == OrderEvents
	for _, l := range c.list.Last() {
		if !l.SQLOnly || hasImports && l.IsForImports() {
			all = append(all, l.Member)
		}
	}
	return all
}

// selects reports whether a question is for a cluster. Another venue's accounts and orders are found only in a cluster that it names.
func (q *Question) selects(cl *cluster) bool {
	if len(q.Clusters) > 0 {
		return slices.Contains(q.Clusters, cl.Name)
	}
	isOfOtherVenue := cl.IsForImports() && cl.Name != clusters.ImportsName
	return q.Lookup == Trades || !isOfOtherVenue
}

// shares returns the clusters that a question selects, and that may have older events than its previous page.
func (c *Common) shares(q *Question) (shares []*share, err error) {
	all := c.searched(q)
	if len(all) == 0 {
		return nil, errNoCluster
	}
	for _, name := range q.Clusters {
		if named(all, name) == nil {
			return nil, status.Errorf(codes.NotFound, "clusters: the feed has no %.40q: it has %s", name, namesIn(all))
		}
	}
	if q.Before == "" {
		for _, cl := range all {
			if q.selects(cl) {
				shares = append(shares, &share{cluster: cl, before: newest})
			}
		}
		return shares, nil
	}
	for part := range strings.SplitSeq(q.Before, ",") {
		name, text, _ := strings.Cut(part, ":")
		s := &share{cluster: named(all, name)}
		s.before, err = parseRank(text)
		isRepeated := slices.ContainsFunc(shares, func(other *share) bool { return other.cluster == s.cluster })
		if err != nil || text == "" || s.cluster == nil || !q.selects(s.cluster) || isRepeated {
			return nil, errBefore(q.Before)
		}
		shares = append(shares, s)
	}
	return shares, nil
}

// source returns where a caller may search a cluster.
func (cl *cluster) source(ctx context.Context, permit Permit) (origin, error) {
	if cl.state.Load().origin == nil { // a new cluster's files may have come since they were looked for
		sleep.For(ctx, lookEvery+lookEvery/2)
	}
	state := cl.state.Load()
	if err := cl.checkPermit(ctx, permit, state); err != nil {
		return nil, err
	}
	if state.fault != nil { // waiting for it would keep other lookups from their turns
		return nil, status.Error(codes.Unavailable, "the cluster is absent: "+state.fault.Error())
	}
	return state.origin, nil
}

func (cl *cluster) lookUpAlone(ctx context.Context, permit Permit, q *Question) (*feedpb.Page, error) {
	from, err := cl.source(ctx, permit)
	if err != nil {
		return nil, err
	}
	if ended, is := from.(endedCluster); is {
		return ended.records.lookUp(ctx, Viewer{All: true}, q)
	}
	shards := from.(Source)
	shards.isOneOfMany = false
	return shards.lookUp(ctx, Viewer{All: true}, q)
}

// searchable is an origin that answers lookups, as both kinds do.
type searchable interface {
	sheet(context.Context, Viewer, *Question, rank) (*sheet, error)
}

func (s *share) search(ctx context.Context, permit Permit, q *Question) error {
	from, err := s.source(ctx, permit)
	if err == nil {
		q, err = s.withAlias(ctx, permit, q)
	}
	if err == nil {
		s.sheet, err = from.(searchable).sheet(ctx, Viewer{All: true}, q, s.before)
	}
	if err == nil {
		err = s.markRepeated(ctx, permit, q)
	}
	if err != nil {
		return status.Errorf(status.Code(err), "cluster %s: %s", s.Name, status.Convert(err).Message())
	}
	return nil
}

func (e endedCluster) sheet(ctx context.Context, v Viewer, q *Question, before rank) (*sheet, error) {
	return e.records.sheet(ctx, v, q, before)
}

// joinShares takes the newest entries by time. It stops where a sheet ends that has older ones, which might be the next.
func joinShares(shares []*share, limit int) *feedpb.Page {
	page := new(feedpb.Page)
	for records := 0; len(page.Found)+len(page.Orders) < limit; {
		s := latestShare(shares)
		if s == nil {
			break
		}
		e := &s.entries[s.taken]
		if !e.isLeftOut {
			records += e.records
		}
		if records > pageRecordsMax {
			break
		}
		e.addTo(page, s.Name)
		s.taken++
	}
	var next, omissions []string
	for _, s := range shares {
		switch {
		case s.taken > 0:
			s.cut(s.taken)
		case len(s.entries) == 0:
		case s.isByTime:
			s.next = s.before
		default: // events that have come since are not for the next page
			s.next = s.entries[0].rank + 1
		}
		if s.next != 0 {
			next = append(next, s.Name+":"+s.next.String())
		}
		if s.omission != "" {
			omissions = append(omissions, "cluster "+s.Name+": "+s.omission)
		}
	}
	page.Next, page.Omission = strings.Join(next, ","), strings.Join(omissions, "; ")
	return page
}

// latestShare returns the share whose next event is the newest, or nil if there is none or that is unknown.
func latestShare(shares []*share) (latest *share) {
	for _, s := range shares {
		switch {
		case s.isOlder:
		case s.taken == len(s.entries) && s.next != 0:
			return nil
		case s.taken == len(s.entries):
		case latest == nil || s.entries[s.taken].time > latest.entries[latest.taken].time:
			latest = s
		}
	}
	return latest
}
