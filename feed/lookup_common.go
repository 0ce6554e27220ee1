package feed

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// share is one cluster's part of a lookup in the common feed.
type share struct {
	*cluster
	before rank
	*sheet
	taken int // events of the sheet that are on the page
}

// lookUp is Source.lookUp for a list of clusters. Its Page.next has a rank for each cluster with older events, as "name:rank,name:rank".
func (c *Common) lookUp(ctx context.Context, permit Permit, q *Question) (*feedpb.Page, error) {
	if err := q.check(); err != nil {
		return nil, err
	}
	if listed := c.list.Now(); len(listed) == 1 && listed[0].Cluster == c.implied && len(q.Clusters) == 0 {
		return listed[0].Member.lookUpAlone(ctx, permit, q)
	}
	shares, err := c.shares(q)
	if err != nil {
		return nil, err
	}
	if len(shares) == 1 {
		err = shares[0].search(ctx, permit, q)
	} else {
		all, ctx := errgroup.WithContext(ctx)
		for _, s := range shares {
			all.Go(func() error { return s.search(ctx, permit, q) })
		}
		err = all.Wait()
	}
	if err != nil {
		return nil, err
	}
	page := joinShares(shares, q.limit())
	if len(page.Found) == 0 && q.Before == "" && q.Instrument != "" && lackAll(ctx, shares, q.Instrument) {
		return nil, status.Errorf(codes.NotFound, "instrument: no shard has %s", q.Instrument)
	}
	return page, nil
}

func lackAll(ctx context.Context, shares []*share, instrument string) bool {
	return !slices.ContainsFunc(shares, func(s *share) bool {
		from := s.state.Load().origin
		return from == nil || !from.lacks(ctx, instrument)
	})
}

// shares returns the clusters that a question selects, and that may have older events than its previous page.
func (c *Common) shares(q *Question) (shares []*share, err error) {
	all := c.all()
	if len(all) == 0 {
		return nil, errNoCluster
	}
	for _, name := range q.Clusters {
		if named(all, name) == nil {
			return nil, status.Errorf(codes.NotFound, "clusters: the feed has no %.40q: it has %s", name, namesIn(all))
		}
	}
	isSelected := func(cl *cluster) bool { return len(q.Clusters) == 0 || slices.Contains(q.Clusters, cl.Name) }
	if q.Before == "" {
		for _, cl := range all {
			if isSelected(cl) {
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
		if err != nil || text == "" || s.cluster == nil || !isSelected(s.cluster) || isRepeated {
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
	shards, has := from.(Source)
	if !has {
		return nil, status.Error(codes.FailedPrecondition, "only the lake is left of the cluster: ask SQL")
	}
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
		s.sheet, err = from.(searchable).sheet(ctx, Viewer{All: true}, q, s.before)
	}
	if err != nil {
		return status.Errorf(status.Code(err), "cluster %s: %s", s.Name, status.Convert(err).Message())
	}
	return nil
}

// sheet says that all of an ended cluster's events are in its lake.
func (e endedCluster) sheet(context.Context, Viewer, *Question, rank) (*sheet, error) {
	head, isKnown := e.head()
	if !isKnown {
		return nil, status.Error(codes.FailedPrecondition, "only its lake is left, and its entry has no end: give it one, or select the other clusters")
	}
	written := cmp.Or(head.Written, time.Now())
	return &sheet{trimmed: &feedpb.Trimmed{GlobalSeq: head.End, Time: written.UnixNano(), Lake: e.Lake}}, nil
}

// joinShares takes the newest events by time. It stops where a sheet ends that has older events, which might be the next.
func joinShares(shares []*share, limit int) *feedpb.Page {
	page := new(feedpb.Page)
	for records := 0; len(page.Found) < limit; {
		s := latestShare(shares)
		if s == nil {
			break
		}
		records += s.sizes[s.taken]
		if records > pageRecordsMax {
			break
		}
		s.found[s.taken].Cluster = s.Name
		page.Found = append(page.Found, s.found[s.taken])
		s.taken++
	}
	var next, onlyTrimmed, omissions []string
	for _, s := range shares {
		if s.taken > 0 {
			s.cut(s.taken)
		} else if len(s.found) > 0 { // events that have come since are not for the next page
			s.next = rankOf(s.found[0]) + 1
		}
		if s.next != 0 {
			next = append(next, s.Name+":"+s.next.String())
		}
		if s.lacksTrimmed() {
			s.trimmed.Cluster = s.Name
			page.Trimmed = append(page.Trimmed, s.trimmed)
		}
		if s.omission != "" {
			omissions = append(omissions, "cluster "+s.Name+": "+s.omission)
		}
		if s.next == 0 && s.lacksTrimmed() {
			onlyTrimmed = append(onlyTrimmed, s.Name+":"+rank(1).String())
		}
	}
	if len(next) > 0 { // the later pages lack their events too
		next = append(next, onlyTrimmed...)
	}
	page.Next, page.Omission = strings.Join(next, ","), strings.Join(omissions, "; ")
	return page
}

// latestShare returns the share whose next event is the newest, or nil if there is none or that is unknown.
func latestShare(shares []*share) (latest *share) {
	for _, s := range shares {
		switch {
		case s.taken == len(s.found) && s.next != 0:
			return nil
		case s.taken == len(s.found):
		case latest == nil || s.found[s.taken].Event.Time > latest.found[latest.taken].Event.Time:
			latest = s
		}
	}
	return latest
}
