package feed

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// open checks the request, and starts the lanes. It sends nothing, so that a refusal can still be an HTTP status.
func (m *merge) open(ctx context.Context) error {
	if len(m.req.Clusters) > clusters.Max {
		return status.Errorf(codes.InvalidArgument, "clusters: give at most %d", clusters.Max)
	}
	all := m.common.all()
	selected := m.selected(all)
	if err := m.checkSelection(all); err != nil {
		return err
	}
	if err := m.checkPermits(ctx, all); err != nil {
		return err
	}
	if err := m.checkFilters(ctx, selected); err != nil {
		return err
	}
	if err := m.parseStart(ctx, selected); err != nil {
		return err
	}
	faults := m.locate(ctx, selected)
	awaitAsked(ctx, m.unproven(all), lookEvery)
	if err := m.arrange(ctx, all); err != nil {
		return err
	}
	for i, cl := range selected {
		m.lanes[cl.Name].fault = cmp.Or(faults[i], m.lanes[cl.Name].fault)
	}
	return m.awaitLanes(ctx)
}

func (m *merge) selected(all []*cluster) []*cluster {
	if len(m.req.Clusters) == 0 {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(cl *cluster) bool { return !slices.Contains(m.req.Clusters, cl.Name) })
}

func (m *merge) parseStart(ctx context.Context, selected []*cluster) (err error) {
	after := cmp.Or(m.req.After, beginning)
	m.at = &commonPosition{of: map[string]string{}}
	switch {
	case isStart(after):
		for _, cl := range selected {
			m.at.set(cl.Name, after)
		}
	case isCommon(after):
		m.at, err = parseCommon(after)
	default: // a consumer that selects clusters knows the common form
		cl, err := m.common.clusterOf(ctx, after)
		if err != nil {
			return err
		}
		m.at.set(cl.Name, after)
	}
	return err
}

func namesIn(all []*cluster) string {
	var names []string
	for _, cl := range all {
		names = append(names, cl.Name)
	}
	return strings.Join(names, ", ")
}

var errNoCluster = status.Error(codes.FailedPrecondition, "the feed has no cluster: all that are listed are sqlOnly")

// checkSelection fails if the request names a cluster that the feed lacks.
func (m *merge) checkSelection(all []*cluster) error {
	if len(all) == 0 {
		return errNoCluster
	}
	for _, name := range m.req.Clusters {
		if named(all, name) == nil {
			return status.Errorf(codes.NotFound, "clusters: %.70q is unknown to the feed: there are %s; imports and other sqlOnly clusters are not in it", name, namesIn(all))
		}
	}
	return nil
}

func (m *merge) checkPermits(ctx context.Context, all []*cluster) error {
	for _, cl := range m.selected(all) {
		if err := cl.checkPermit(ctx, m.permit, cl.state.Load()); err != nil {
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
		if p.hasLane && !p.hasAnswered && p.absence == nil {
			return true
		}
	}
	return false
}
