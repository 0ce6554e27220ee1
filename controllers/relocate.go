package controllers

import (
	"context"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	storage "github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/move"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// relocate moves the streams that the specs give to other shards. The shards do the work; see package move. The
// source's reconciliations lead, and each reconciliation writes only its own shard's status:
//
//  1. The source records the move.
//  2. The target sets holdsRecords, which puts it into the shard map and guards it against deletion.
//  3. The source repeats move.Step, or move.CallOff if the specs have changed, and records what has moved.
//  4. The target adds these names to its instruments, and the shard map follows.
//  5. The source drops the names and the record in one write.
//
// It runs late, so that a target that does not answer takes no time from the shard's own members.
func (p *pass) relocate(ctx context.Context) error {
	for _, a := range p.status().Arriving {
		p.later("instruments move here from shard %s, whose status shows the progress", a.From)
	}
	m := p.status().Move
	switch {
	case m != nil && m.Phase == v1.MovePublishing:
		return p.endMove(ctx, m)
	case p.raft == nil || decide.Restoring(p.shard):
	case m == nil && p.raft.Moving:
		return p.recallMove(ctx)
	case m == nil:
		return p.beginMove(ctx)
	case m.Phase == v1.MoveCallingOff:
		p.callOff(ctx, m)
	case !p.layout.Wants(m):
		// Stored first: if the specs change back, a part of the move may be undone by then.
		m.Phase = v1.MoveCallingOff
		p.later("%s is being called off", p.describeMove(m))
		return p.remember(ctx)
	default:
		p.stepMove(ctx, m)
	}
	return nil
}

// beginMove records the next move, if one is due. Streams that are still arriving wait for the end of that move.
func (p *pass) beginMove(ctx context.Context) error {
	arriving := sets.New[string]()
	for _, m := range p.layout.Incoming() {
		arriving.Insert(m.Instruments...)
	}
	for _, kind := range []struct {
		streams []string
		stubs   bool
	}{{p.raft.Instruments, false}, {p.inventory.stubs, true}} {
		leaving := p.layout.Leaving(kind.streams, kind.stubs)
		for _, to := range slices.Sorted(maps.Keys(leaving)) {
			names := slices.DeleteFunc(leaving[to], arriving.Has)
			if len(names) > 0 && decide.CanMove(p.layout.Shard(to)) {
				return p.recordMove(ctx, to, names[:min(len(names), storagepb.MoveStreamsMax)], kind.stubs)
			}
			say := p.later
			if !decide.CanMove(p.layout.Shard(to)) {
				say = p.stallIfLasting
			}
			say("instruments move to shard %s once that is available, and not paused", to)
		}
	}
	return nil
}

// recallMove records an outgoing move of which only the shard knows, as after the status was lost.
func (p *pass) recallMove(ctx context.Context) error {
	var rounds []move.Request
	if !p.askShards(ctx, "the shard's moves", nil, func(ctx context.Context, c *storage.Client) (err error) {
		rounds, err = move.Pending(ctx, c, p.shard.Name)
		return err
	}) {
		return nil
	}
	for _, r := range rounds {
		if r.From == p.shard.Name {
			return p.recordMove(ctx, r.To, r.Streams, false)
		}
	}
	return p.beginMove(ctx)
}

func (p *pass) recordMove(ctx context.Context, to string, names []string, stubs bool) error {
	p.status().Move = &v1.MoveStatus{To: to, Phase: v1.MoveWaiting, Instruments: names, Stubs: stubs, StartedAt: metav1.NewTime(p.now().Truncate(time.Second))}
	if err := p.remember(ctx); err != nil {
		return err
	}
	if p.status().Move == nil {
		p.stall("nothing can move, because the API server drops status.move: upgrade the CRD")
		return nil
	}
	p.later("%s begins", p.describeMove(p.status().Move))
	p.event(corev1.EventTypeNormal, "Moving", "%s begins", p.describeMove(p.status().Move))
	return nil
}

func (p *pass) describeMove(m *v1.MoveStatus) string {
	return "the move of " + move.Names(p.layout.Names().All(m.Instruments)) + " to shard " + m.To
}

// stepMove takes a step of the move, and notes its progress.
func (p *pass) stepMove(ctx context.Context, m *v1.MoveStatus) {
	target, what := p.layout.Shard(m.To), p.describeMove(m)
	if !target.Status.HoldsRecords || p.r.MapObstacle != nil && p.r.MapObstacle(p.shard.Namespace, p.shard.Spec.Cluster) != "" {
		p.later("%s waits until that shard is prepared, and in the shard map", what)
		return
	}
	var now move.Progress
	if !p.askShards(ctx, what, target, func(ctx context.Context, c *storage.Client) (err error) {
		now, err = move.Step(ctx, c, move.Request{From: p.shard.Name, To: m.To, Streams: m.Instruments, BytesPerSecond: decide.MoveRate(p.shard, target)})
		return err
	}) {
		return
	}
	m.Phase, m.Moved, m.Records, m.Copied = movePhases[now.Phase], now.Moved, int64(now.Records), int64(now.Copied)
	if now.Reason != "" {
		p.later("%s waits: %s", what, now.Reason)
		return
	}
	p.later("%s is under way", what)
}

var movePhases = map[move.Phase]v1.MovePhase{
	move.Waiting: v1.MoveWaiting, move.Copying: v1.MoveCopying, move.Switching: v1.MoveSwitching, move.Done: v1.MovePublishing,
}

// callOff ends the move early. What the target has taken over is published like any move, and may then move back.
func (p *pass) callOff(ctx context.Context, m *v1.MoveStatus) {
	p.later("%s is being called off", p.describeMove(m))
	p.askShards(ctx, "calling off", p.layout.Shard(m.To), func(ctx context.Context, c *storage.Client) error {
		if done, err := move.CallOff(ctx, c, p.shard.Name, m.To); err != nil || !done {
			return err
		}
		holdings, err := c.Holdings(ctx, p.shard.Name)
		if err != nil {
			return err
		}
		gone := sets.New(m.Moved...)
		for _, f := range holdings.Elsewhere {
			gone.Insert(f.Streams...)
		}
		m.Phase, m.Moved = v1.MovePublishing, sets.List(gone.Intersection(sets.New(m.Instruments...)))
		return nil
	})
}

// endMove forgets the move once the target's status has all that has moved.
func (p *pass) endMove(ctx context.Context, m *v1.MoveStatus) error {
	p.later("%s is being published", p.describeMove(m))
	if target := p.layout.Shard(m.To); target != nil && !m.Stubs && !sets.New(target.Status.Instruments...).HasAll(m.Moved...) {
		return nil
	}
	st := p.status()
	st.Move, st.Instruments = nil, slices.DeleteFunc(st.Instruments, sets.New(m.Moved...).Has)
	if err := p.remember(ctx); err != nil {
		return err
	}
	if len(m.Moved) < len(m.Instruments) {
		p.event(corev1.EventTypeNormal, "MoveCalledOff", "%s was called off; %d instruments had moved already", p.describeMove(m), len(m.Moved))
		return nil
	}
	p.event(corev1.EventTypeNormal, "Moved", "%s is done", p.describeMove(m))
	return nil
}

// askShards runs do within the rest of askTimeout. It reports whether that succeeded, and notes the error if not.
func (p *pass) askShards(ctx context.Context, what string, other *v1.InstrumentShard, do func(context.Context, *storage.Client) error) bool {
	ctx, cancel := p.asking(ctx)
	defer cancel()
	err := p.withNeighbours(ctx, other, func(c *storage.Client) error { return do(ctx, c) })
	if err != nil {
		p.later("%s: %v", what, err)
	}
	return err == nil
}
