package feed

// A consumer that brings the position of one cluster to the common feed follows that cluster alone, as if it had asked that
// cluster's own feed. So it notices nothing when a venue gains clusters.

import (
	"context"
	"errors"
	"slices"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// read is Source.read for a list of clusters. The form of the consumer's position decides which feed it gets.
func (c *Common) read(ctx context.Context, permit Permit, req *feedpb.FollowRequest, to consumer) error {
	listed := c.list.Now()
	hasNoList := len(listed) == 1 && listed[0].Cluster == c.implied
	switch {
	case len(req.Clusters) > 0, isCommon(req.After):
		return c.readAll(ctx, permit, req, to)
	case !isStart(req.After):
		cl, err := c.clusterOf(ctx, req.After)
		if err != nil {
			return err
		}
		return c.readAlone(ctx, permit, cl, req, to)
	case hasNoList:
		return c.readAlone(ctx, permit, listed[0].Member, req, to)
	}
	return c.readAll(ctx, permit, req, to)
}

// clusterOf returns the cluster of a position that names none.
func (c *Common) clusterOf(ctx context.Context, text string) (*cluster, error) {
	p, err := parsePosition(text)
	if err != nil {
		return nil, err
	}
	all := c.all()
	switch len(all) {
	case 0:
		return nil, errNoCluster
	case 1:
		return all[0], nil // it checks the position itself
	}
	isGiver := func(cl *cluster) bool { return cl.isKnownToHaveGiven(p) }
	home := slices.IndexFunc(all, c.isHome)
	switch {
	case home >= 0 && p.isNumber():
		return all[home], nil
	case !slices.ContainsFunc(all, isGiver):
		awaitAsked(ctx, all, lookEvery)
	}
	found := findGiver(ctx, all, p)
	switch {
	case found.giver != nil:
		return found.giver, nil
	case found.silent != nil:
		return nil, status.Errorf(codes.Unavailable, "%sit may be one of %s, which does not answer", interrupted, namesIn(found.silent))
	case home >= 0:
		return all[home], nil
	case !p.isNumber() && endedAt(all, p) != nil:
		return endedAt(all, p), nil
	}
	return nil, status.Errorf(codes.FailedPrecondition, "none of the clusters %s is known to have given the position %s: list its cluster again, without sqlOnly, "+
		"or name it, as in NAME:POSITION, and select it with clusters", namesIn(all), p)
}

func (c *Common) isHome(cl *cluster) bool { return c.HomeLake != "" && cl.Lake == c.HomeLake }

// readAlone goes on when the cluster is renamed or ends.
func (c *Common) readAlone(ctx context.Context, permit Permit, cl *cluster, req *feedpb.FollowRequest, to consumer) (err error) {
	a := &alone{to: to, req: proto.CloneOf(req), after: req.After}
	for {
		a.cluster = cl
		err = a.attempt(ctx, permit)
		if a.refusal != nil {
			return a.refusal
		}
		if !errors.Is(err, errReconnected) {
			return c.withHistory(cl, err)
		}
		if !sleep.For(ctx, resumePauseMin) {
			return asStatus(ctx, ctx.Err())
		}
		cl, err = c.successorOf(ctx, cl, a.after)
		if err != nil {
			return err
		}
	}
}

// successorOf returns the entry under which a consumer's cluster is listed now.
func (c *Common) successorOf(ctx context.Context, old *cluster, after string) (*cluster, error) {
	all := c.all()
	for _, cl := range all {
		hasSameShards := cl.Shards != "" && cl.Shards == old.Shards
		hasSameLake := cl.Lake != "" && cl.Lake == old.Lake
		if hasSameShards || hasSameLake {
			return cl, nil
		}
	}
	if p, err := parsePosition(after); err != nil || p.isNumber() {
		return nil, status.Errorf(codes.FailedPrecondition, "cluster %s has left the feed: %s", old.Name, c.wayBack(old.Name))
	}
	return c.clusterOf(ctx, after)
}

// withHistory completes the resume of a PositionError where a bare number would not lead back to its cluster.
func (c *Common) withHistory(cl *cluster, err error) error {
	own, is := errors.AsType[*PositionError](err)
	if !is || own.Resume == "" || c.isHome(cl) {
		return err
	}
	p, faulty := parsePosition(own.Resume)
	if faulty != nil || !p.isNumber() {
		return err
	}
	e := *own
	if p.globalSeq > 0 {
		p.history = author(cl.state.Load().name, p.globalSeq)
	}
	e.Resume = p.String()
	if p.isNumber() {
		e.Resume = cl.Name + ":" + e.Resume
	}
	e.message += ". At this server, that is " + e.Resume
	return &e
}

// alone is the consumer of one cluster's origins, one after another.
type alone struct {
	*cluster
	to      consumer
	req     *feedpb.FollowRequest
	after   string // the last position that to has taken
	refusal error  // of to, which must then get no more
}

func (a *alone) attempt(ctx context.Context, permit Permit) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var watching sync.WaitGroup
	watching.Go(func() { // a certificate may be revoked
		for sleep.For(ctx, reportEvery) {
			if err := a.checkPermit(ctx, permit, a.state.Load()); err != nil {
				cancel(err)
			}
		}
	})
	a.req.After = a.after
	err := a.read(ctx, permit, func(ctx context.Context, from origin) error {
		if shards, is := from.(Source); is {
			shards.isOneOfMany = false
			from = shards
		}
		return from.read(ctx, Viewer{All: true}, a.req, a)
	})
	cancel(nil)
	watching.Wait()
	if denied := context.Cause(ctx); status.Code(denied) == codes.PermissionDenied {
		return denied
	}
	return err
}

func (a *alone) take(t *feedpb.Transaction) error {
	a.after = t.Position
	if len(t.Events) > 0 {
		a.transactions.Add(1)
	}
	if a.refusal == nil {
		a.refusal = a.to.take(t)
	}
	return a.refusal
}

func (a *alone) flush() error {
	if a.refusal == nil {
		a.refusal = a.to.flush()
	}
	return a.refusal
}

func (*alone) goesOn() {}
