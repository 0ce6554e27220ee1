package feed

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/shards/clusters"
)

// open checks the request, and starts the lanes. It sends nothing, so that a refusal can still be an HTTP status.
func (m *merge) open(ctx context.Context) error {
	if len(m.req.Clusters) > clusters.Max {
		return status.Errorf(codes.InvalidArgument, "clusters: give at most %d", clusters.Max)
	}
	selected := m.selected()
	if err := m.parseStart(selected); err != nil {
		return err
	}
	if err := m.checkListed(); err != nil {
		return err
	}
	if err := m.checkPermits(ctx); err != nil {
		return err
	}
	if err := m.checkFilters(ctx, selected); err != nil {
		return err
	}
	faults := m.locate(ctx, selected)
	if err := m.addLanes(ctx, selected); err != nil {
		return err
	}
	for i, cl := range selected {
		m.lanes[cl.Name].fault = faults[i]
	}
	return m.awaitLanes(ctx)
}

func (m *merge) selected() []*cluster {
	if len(m.req.Clusters) == 0 {
		return m.common.all()
	}
	return slices.DeleteFunc(slices.Clone(m.common.all()), func(cl *cluster) bool { return !slices.Contains(m.req.Clusters, cl.Name) })
}

func (m *merge) parseStart(selected []*cluster) (err error) {
	if isNamed(m.req.After) || isTime(m.req.After) {
		m.at = &commonPosition{of: map[string]string{}}
		for _, cl := range selected {
			m.at.set(cl.Name, m.req.After)
		}
		return nil
	}
	m.at, err = parseCommon(m.req.After)
	return err
}

// checkListed fails if the request or the position has a cluster that the file lacks.
func (m *merge) checkListed() error {
	var listed []string
	for _, cl := range m.common.all() {
		listed = append(listed, cl.Name)
	}
	if len(listed) == 0 {
		return status.Error(codes.FailedPrecondition, "the feed has no cluster: all that are listed are sqlOnly")
	}
	for _, name := range m.req.Clusters {
		if !slices.Contains(listed, name) {
			return status.Errorf(codes.NotFound, "clusters: %.70q is unknown to the feed: there are %s; imports and other sqlOnly clusters are not in it", name, strings.Join(listed, ", "))
		}
	}
	for _, name := range m.at.names() {
		if !slices.Contains(listed, name) {
			return status.Errorf(codes.FailedPrecondition, "the position has the cluster %s, but only %s are listed: list it again, or give it up by taking its part out of the position %s",
				name, strings.Join(listed, ", "), m.at)
		}
	}
	return nil
}

// checkPermits leaves a cluster whose files are missing to its lane, which asks before it reads.
func (m *merge) checkPermits(ctx context.Context) error {
	for _, cl := range m.selected() {
		state := cl.state.Load()
		if state.origin == nil {
			continue
		}
		if err := m.permit(ctx, cl.Cluster, state.tls); err != nil {
			return ofCluster(cl.Name, err)
		}
	}
	return nil
}

// checkFilters refuses an instrument only if each cluster is known to lack it.
func (m *merge) checkFilters(ctx context.Context, selected []*cluster) error {
	if _, err := (Source{isOneOfMany: true}).selection(ctx, Viewer{All: true}, m.req); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, lookEvery)
	defer cancel()
	for _, name := range m.req.Instruments {
		mayHave := func(cl *cluster) bool {
			state := cl.state.Load()
			return state.fault != nil || !state.origin.lacks(ctx, name) || ctx.Err() != nil
		}
		if !slices.ContainsFunc(selected, mayHave) {
			return status.Errorf(codes.NotFound, "instruments: no shard of any cluster has %s", name)
		}
	}
	return nil
}

// locate replaces Now and Oldest in the position, because a consumer that stored them would skip records. It returns the
// faults of the clusters that did not answer.
func (m *merge) locate(ctx context.Context, selected []*cluster) []error {
	found, faults := make([]string, len(selected)), make([]error, len(selected))
	var asking sync.WaitGroup
	for i, cl := range selected {
		if own := m.at.of[cl.Name]; isNamed(own) {
			asking.Go(func() { found[i], faults[i] = cl.locate(ctx, own) })
		}
	}
	asking.Wait()
	for i, cl := range selected {
		if found[i] != "" {
			m.at.set(cl.Name, found[i])
		}
	}
	return faults
}

// awaitLanes waits a moment for the lanes to confirm or refuse their positions.
func (m *merge) awaitLanes(ctx context.Context) error {
	patience := time.NewTimer(lookEvery)
	defer patience.Stop()
	m.judgeLanes()
	defer m.judgeLanes()
	for m.awaitsLane() {
		select {
		case t := <-m.turns:
			if err := m.pass(ctx, t); err != nil {
				return err
			}
		case <-patience.C:
			return nil
		case <-ctx.Done():
			return asStatus(ctx, ctx.Err())
		}
	}
	return nil
}

func (m *merge) awaitsLane() bool {
	for _, p := range m.lanes {
		if !p.hasAnswered && p.absence == nil {
			return true
		}
	}
	return false
}
