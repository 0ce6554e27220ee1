package feed

// This file keeps a merge's position and lanes in step with the list of clusters.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/record/lineage"
)

// arrange gives each part of the position to the cluster that has its history, and starts the lanes of the clusters whose
// parts are settled.
func (m *merge) arrange(ctx context.Context, all []*cluster) error {
	if err := m.checkSelection(all); err != nil {
		return err
	}
	if !m.dropUnlisted(all) {
		return nil
	}
	selected := m.selected(all)
	for _, cl := range selected {
		if m.lanes[cl.Name] == nil {
			m.lanes[cl.Name] = &progress{cluster: cl}
		}
	}
	if m.isArranged(all) {
		return nil
	}
	waiting, err := m.settleParts(ctx, all)
	if err != nil {
		return err
	}
	for _, cl := range selected {
		p := m.lanes[cl.Name]
		if p.hasLane {
			continue
		}
		p.leftOut, p.fault = nil, waiting[cl]
		if m.leavesOut(cl, all) {
			p.leftOut = endedCluster{Cluster: cl.Cluster}.errLeftOut()
			m.at.remove(cl.Name)
			continue
		}
		m.at.set(cl.Name, cmp.Or(m.at.of[cl.Name], beginning))
		if p.fault != nil {
			continue
		}
		if err := m.startLane(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// leavesOut reports whether a cluster has ended before the consumer has taken any of it, and was not asked for. A part at 0
// asks for nothing: it has no history, so another cluster may have had the name.
func (m *merge) leavesOut(cl *cluster, all []*cluster) bool {
	isUntouched := func(cl *cluster) bool { return cl.HasEnded() && cmp.Or(m.at.of[cl.Name], beginning) == beginning }
	asksForAll := isStart(m.req.After) && !m.hasBegun()
	isAskedFor := asksForAll || len(m.req.Clusters) > 0
	hasOthers := slices.ContainsFunc(all, func(other *cluster) bool { return !isUntouched(other) }) // a position cannot be empty
	return isUntouched(cl) && !isAskedFor && hasOthers
}

// dropUnlisted forgets the entries that have changed. It reports false while the lane of one still has turns to hand in.
func (m *merge) dropUnlisted(all []*cluster) bool {
	for _, p := range m.lanes {
		isReading := p.hasLane && !p.isDone
		if isReading && !slices.Contains(all, p.cluster) {
			return false
		}
	}
	maps.DeleteFunc(m.lanes, func(name string, p *progress) bool {
		if slices.Contains(all, p.cluster) {
			return false
		}
		delete(m.histories, name)
		return true
	})
	return true
}

func (m *merge) isArranged(all []*cluster) bool {
	for _, p := range m.lanes {
		if !p.hasLane && p.leftOut == nil {
			return false
		}
	}
	isStray := func(name string) bool { return named(all, name) == nil }
	return len(m.req.Clusters) > 0 || !slices.ContainsFunc(m.at.names(), isStray)
}

func (m *merge) hasLane(name string) bool { return m.lanes[name] != nil && m.lanes[name].hasLane }

// unproven returns the clusters that have no lane, and are not known to have given the part under their name.
func (m *merge) unproven(all []*cluster) []*cluster {
	return slices.DeleteFunc(slices.Clone(all), func(cl *cluster) bool {
		p, err := parsePosition(m.at.of[cl.Name])
		return m.hasLane(cl.Name) || err == nil && cl.isKnownToHaveGiven(p)
	})
}

// settleParts renames and drops parts. It returns the clusters that must wait, because a silent one may have given a part.
func (m *merge) settleParts(ctx context.Context, all []*cluster) (waiting map[*cluster]error, err error) {
	free := m.unproven(all)
	open := slices.DeleteFunc(m.at.names(), func(name string) bool {
		cl := named(all, name)
		return cl != nil && !slices.Contains(free, cl)
	})
	silent := make(map[string][]*cluster) // by the text of a part that has found no giver
	var left []string
	for len(open) > 0 {
		name := open[0]
		open = open[1:]
		found := m.findGiverOf(ctx, name, all, free)
		if found.giver == nil {
			silent[m.at.of[name]] = found.silent
			left = append(left, name)
			continue
		}
		free = slices.DeleteFunc(free, func(cl *cluster) bool { return cl == found.giver })
		if to := found.giver.Name; to != name {
			m.at.swap(name, to)
			open, left = moved(open, to, name), moved(left, to, name)
		}
	}
	waiting = make(map[*cluster]error)
	for _, name := range left {
		suspects := slices.DeleteFunc(silent[m.at.of[name]], func(cl *cluster) bool { return !slices.Contains(free, cl) })
		if err := m.settleLeft(name, all, suspects, waiting); err != nil {
			return nil, err
		}
	}
	return waiting, nil
}

// moved replaces one of some names.
func moved(names []string, from, to string) []string {
	if i := slices.Index(names, from); i >= 0 {
		names[i] = to
	}
	return names
}

// findGiverOf asks the free clusters about a part, the one of its name first.
func (m *merge) findGiverOf(ctx context.Context, name string, all, free []*cluster) search {
	p, err := parsePosition(m.at.of[name])
	if err != nil || p.globalSeq == 0 { // it is a word or a time, and fits any history
		return search{}
	}
	candidates := slices.Clone(free)
	if i := slices.Index(free, named(all, name)); i > 0 {
		candidates[0], candidates[i] = candidates[i], candidates[0]
	}
	found := findGiver(ctx, candidates, p)
	isStray := named(all, name) == nil
	if isStray && found.giver == nil && found.silent == nil {
		found.giver = endedAt(slices.DeleteFunc(candidates, func(cl *cluster) bool { return m.at.of[cl.Name] != "" }), p)
	}
	return found
}

// settleLeft decides on a part that no cluster is known to have given. If none may have, the cluster of its name judges it.
func (m *merge) settleLeft(name string, all, suspects []*cluster, waiting map[*cluster]error) error {
	own, namesake := m.at.of[name], named(all, name)
	switch {
	case own == "":
	case own == beginning && namesake == nil:
		m.at.remove(name)
	case len(suspects) > 0:
		why := fmt.Errorf("it is unknown yet whether the part %s:%s is of %s", name, own, namesIn(suspects))
		for _, cl := range suspects {
			waiting[cl] = why
		}
		if namesake != nil && !namesake.isWithoutWitness() {
			waiting[namesake] = why
		}
	case namesake == nil && len(m.req.Clusters) == 0:
		return m.errGone(name, all)
	}
	return nil
}

// isWithoutWitness reports whether a cluster has ended, and nobody can tell the feed its history. Its name then decides.
func (cl *cluster) isWithoutWitness() bool {
	ended, is := cl.state.Load().origin.(endedCluster)
	if !is {
		return false
	}
	head, _ := ended.head()
	return head.History == ""
}

func (m *merge) errGone(name string, all []*cluster) error {
	rest := &commonPosition{of: maps.Clone(m.at.of)}
	rest.remove(name)
	if len(rest.of) == 0 { // an empty position would also ask for the clusters that have ended
		rest.set(name, beginning)
	}
	doubt := ""
	if p, _ := parsePosition(m.at.of[name]); p.history == "" {
		doubt = " If it was renamed, change only the name in that part, or you get its transactions twice."
	}
	return status.Errorf(codes.FailedPrecondition, "the position has the cluster %s, and none of the feed's, %s, is known to have its history.%s "+
		"To go on, %s. If it is gone for good, follow after %q", name, namesIn(all), doubt, m.common.wayBack(name), rest)
}

// checkNoOtherPart fails if a lane reads from the beginning of a history for which the consumer has another part.
func (m *merge) checkNoOtherPart(name string, history lineage.Name) error {
	if m.at.of[name] != beginning {
		return nil
	}
	for other, own := range m.at.of {
		p, err := parsePosition(own)
		switch {
		case err != nil, !p.isOf(history):
		case named(m.common.all(), other) != nil:
			return status.Errorf(codes.FailedPrecondition, "it has the same history as cluster %s: remove one of them from the list", other)
		default:
			return status.Errorf(codes.Unavailable, "%sit has the history of the part %s", interrupted, other)
		}
	}
	return nil
}

func (m *merge) startLane(ctx context.Context, p *progress) error {
	if !processLanes.TryAcquire(1) {
		return status.Errorf(codes.ResourceExhausted, "the consumers of this process read %d clusters in all already: select fewer, or use another server", lanesMax)
	}
	l := &lane{cluster: p.cluster, req: proto.CloneOf(m.req), turns: m.turns, opened: m.opened, done: ctx.Done(), after: m.at.of[p.Name]}
	p.hasLane = true
	m.running.Go(func() {
		defer processLanes.Release(1)
		l.run(ctx, m.permit)
	})
	return nil
}
