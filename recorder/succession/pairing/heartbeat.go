package pairing

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/pairrules"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/recorder/succession"
)

// Heartbeat answers the partner with this exchange's role. A standby that answers an active partner promises
// not to take over for TakeoverAfter.
func (d *Driver) Heartbeat(ctx context.Context, r *pb.HeartbeatRequest) (*pb.HeartbeatResponse, error) {
	if r.Cluster != d.Cluster {
		return nil, status.Errorf(codes.FailedPrecondition, "this is an exchange of cluster %q, not %q", d.Cluster, r.Cluster)
	}
	name, err := lineage.FromText(r.History)
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "history: %v", err)
	}
	isPartner, err := d.recognize(ctx, r)
	if err != nil {
		return nil, err
	}
	fenced := new(uint64) // whoever learns it may fence this pair
	if isPartner {
		d.writers.hear(r.PairIncarnation)
		fenced = d.writers.tell()
	}
	if r.TakeoverAfter != int64(d.TakeoverAfter) {
		return nil, status.Errorf(codes.FailedPrecondition, "this exchange takes over after %v, not %v: set the same on both", d.TakeoverAfter, time.Duration(r.TakeoverAfter))
	}
	reachesStorage := r.TriesStorage && d.standbyReachesStorage(ctx)
	d.mu.Lock()
	defer d.mu.Unlock()
	received, obstacle := pairrules.Received{Heartbeat: pairrules.Heartbeat{
		Role: pairrules.Role(r.Role), Priority: r.Priority, Published: r.PublishedThrough, Durable: r.DurableThrough, Owed: r.BacklogThrough,
	}}, ""
	if d.standby != nil {
		received.Applied = d.standby.Published()
		if err := d.standby.Obstacle(); err != nil {
			obstacle = err.Error()
		}
	}
	if err := checkHistory("the active exchange", d.history(), name, r.PublishedThrough); err != nil {
		// Its positions mean nothing here. It keeps its role while it lives, because this side may be the wrong one.
		received.Heartbeat, obstacle = pairrules.Heartbeat{Role: pairrules.Role(r.Role)}, err.Error()
	} else if r.PublishedThrough > 0 {
		d.partnerReached = Owed{r.PublishedThrough, name}
		if r.Role == pb.PairRole_PAIR_ROLE_ACTIVE {
			d.partnerServed = d.Host.Now()
		}
	}
	reply, _ := d.stepOwing(received, name).(pairrules.Reply)
	a := reply.Answer
	return &pb.HeartbeatResponse{
		Role: pb.PairRole(a.Role), Priority: a.Priority, GlobalSeq: a.Applied, BacklogThrough: a.Owed, KnowsJournal: true, Obstacle: obstacle,
		PairIncarnation: fenced, Process: d.process, KnowsLevel: uint32(d.Knows), History: string(d.history()),
		BacklogHistory: string(d.owed.History), ReachesStorage: reachesStorage && obstacle == "",
	}, nil
}

// Ask sends the partner a heartbeat with this exchange's role, and returns the partner's.
func (d *Driver) Ask(ctx context.Context, role pb.PairRole) (*pb.HeartbeatResponse, error) {
	ctx, cancel := d.Host.WithTimeout(ctx, d.TakeoverAfter/3)
	defer cancel()
	sent := d.Host.Now()
	answer, err := d.Partner.Ask(ctx, d.Request(role))
	d.answered(role, sent, answer, err)
	return answer, err
}

// Request returns a heartbeat with the present positions.
func (d *Driver) Request(role pb.PairRole) *pb.HeartbeatRequest {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stepLocked(pairrules.Beat{Position: d.position()})
	if d.active != nil {
		d.spokenFor = d.active.History()
	}
	h := d.rules.Heartbeat(pairrules.Role(role))
	return &pb.HeartbeatRequest{
		Cluster: d.Cluster, Role: role, Priority: h.Priority, TakeoverAfter: int64(d.TakeoverAfter), Process: d.process,
		PublishedThrough: h.Published, DurableThrough: h.Durable, BacklogThrough: h.Owed, PairIncarnation: d.writers.tell(),
		History: string(d.spokenFor),
	}
}

func answerOf(a *pb.HeartbeatResponse) pairrules.Answer {
	return pairrules.Answer{Role: pairrules.Role(a.GetRole()), Priority: a.GetPriority(), Applied: a.GetGlobalSeq(), Owed: a.GetBacklogThrough()}
}

// PartnerLevel returns the highest level that the partner can follow. A heartbeat without a role has no effect.
func (d *Driver) PartnerLevel(ctx context.Context) (feature.Level, error) {
	ctx, cancel := d.Host.WithTimeout(ctx, prepareMax)
	defer cancel()
	answer, err := d.Partner.Ask(ctx, d.Request(pb.PairRole_PAIR_ROLE_UNSPECIFIED))
	if err != nil {
		return 0, fmt.Errorf("the other exchange, %s, does not answer: %w", d.Address, err)
	}
	return feature.Level(answer.KnowsLevel), nil
}

// answered passes the result of a heartbeat to the rules. It logs once that the partner refuses this exchange.
func (d *Driver) answered(as pb.PairRole, sent time.Time, answer *pb.HeartbeatResponse, err error) {
	if err == nil {
		d.known.meet(answer.Process, d.Host.Now())
		d.writers.hear(answer.PairIncarnation)
		d.takeAnswer(as, sent, answer)
	}
	if status.Code(err) == codes.AlreadyExists && !d.isActive() {
		d.quit(fmt.Errorf("%w: Partner %s: %s, and %w", succession.ErrConfig, d.Address, status.Convert(err).Message(), errThird))
	}
	if refused := status.Code(err) == codes.FailedPrecondition; refused != d.refused.Swap(refused) && refused {
		d.Log.Error("the other exchange rejects this one as its partner", "because", status.Convert(err).Message())
	}
}

// sendHeartbeats sends heartbeats to the standby while this exchange is active or starting as active. The answers
// extend the lease.
func (d *Driver) sendHeartbeats(ctx context.Context) {
	defer d.Partner.Rest()
	// Timeouts are multiples of every, so that idle wake-ups coincide: the runtime wakes even for a stopped timer.
	for every := d.rules.Interval(); ctx.Err() == nil; {
		if !d.isActive() {
			d.Partner.Rest()
			d.Host.Wait(ctx, task.Forever, d.acts)
			continue
		}
		asked := d.Host.Now()
		answer, err := d.Partner.Beat(ctx, d.Request(pb.PairRole_PAIR_ROLE_ACTIVE), 2*every)
		d.answered(pb.PairRole_PAIR_ROLE_ACTIVE, asked, answer, err)
		standsBy := err == nil && answer.Role == pb.PairRole_PAIR_ROLE_STANDBY
		var traded <-chan struct{}
		if every = d.rules.Interval(); standsBy {
			if traded = d.IdleUntil(answer.GlobalSeq); traded != nil {
				every = d.rules.IdleInterval()
			}
			d.scheduleRenewal(every)
			if d.isStalled() {
				signal(d.stalled)
			}
		}
		d.covered.Store(answer.GetObstacle() == "" && locked(d, func() bool { return d.rules.Covered(answerOf(answer)) }))
		if d.Host.Wait(ctx, d.untilTick(every), traded) {
			every = d.rules.Interval()
			d.Host.Sleep(ctx, every-d.Host.Since(asked))
		}
	}
}

// IdleUntil returns a channel that is closed by the next record. It returns nil unless the pair is idle: the standby has
// applied all records, and has been told that they are durable.
func (d *Driver) IdleUntil(applied uint64) <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.active == nil || !d.rules.Idle(pairrules.Answer{Role: pairrules.Standby, Applied: applied}) || d.active.Published() != applied {
		return nil
	}
	return d.active.Grown(applied)
}
