package pair

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/pairrules"
	"github.com/countinghouse/countinghouse/internal/sleep"
)

// Heartbeat answers the partner with this exchange's role. A standby that answers an active partner promises
// not to take over for TakeoverAfter.
func (n *Node) Heartbeat(ctx context.Context, r *pb.HeartbeatRequest) (*pb.HeartbeatResponse, error) {
	if r.Cluster != n.config.Cluster {
		return nil, status.Errorf(codes.FailedPrecondition, "this is an exchange of cluster %q, not %q", n.config.Cluster, r.Cluster)
	}
	isPartner, err := n.recognize(ctx, r)
	if err != nil {
		return nil, err
	}
	lineage := new(uint64) // whoever learns it may fence this pair
	if isPartner {
		n.lineage.hear(r.PairIncarnation)
		lineage = n.lineage.tell()
	}
	if r.TakeoverAfter != int64(n.config.TakeoverAfter) {
		return nil, status.Errorf(codes.FailedPrecondition, "this exchange takes over after %v, not %v: set the same on both", n.config.TakeoverAfter, time.Duration(r.TakeoverAfter))
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	received, obstacle := pairrules.Received{Heartbeat: pairrules.Heartbeat{
		Role: pairrules.Role(r.Role), Priority: r.Priority, Published: r.PublishedThrough, Durable: r.DurableThrough, Owed: r.BacklogThrough,
	}}, ""
	if n.standby != nil {
		received.Applied = n.standby.Published()
		if err := n.standby.Obstacle(); err != nil {
			obstacle = err.Error()
		}
	}
	reply, _ := n.stepLocked(received).(pairrules.Reply)
	a := reply.Answer
	return &pb.HeartbeatResponse{
		Role: pb.PairRole(a.Role), Priority: a.Priority, GlobalSeq: a.Applied, BacklogThrough: a.Owed, KnowsJournal: true, Obstacle: obstacle,
		PairIncarnation: lineage, Process: n.process,
	}, nil
}

// ask sends the partner a heartbeat with this exchange's role, and returns the partner's.
func (n *Node) ask(ctx context.Context, role pb.PairRole) (*pb.HeartbeatResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, n.config.TakeoverAfter/3)
	defer cancel()
	sent := time.Now()
	answer, err := n.partner.Heartbeat(ctx, n.request(role))
	n.answered(role, sent, answer, err)
	return answer, err
}

// request returns a heartbeat with the present positions.
func (n *Node) request(role pb.PairRole) *pb.HeartbeatRequest {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stepLocked(pairrules.Beat{Position: n.position()})
	h := n.rules.Heartbeat(pairrules.Role(role))
	return &pb.HeartbeatRequest{
		Cluster: n.config.Cluster, Role: role, Priority: h.Priority, TakeoverAfter: int64(n.config.TakeoverAfter), Process: n.process,
		PublishedThrough: h.Published, DurableThrough: h.Durable, BacklogThrough: h.Owed, PairIncarnation: n.lineage.tell(),
	}
}

func answerOf(a *pb.HeartbeatResponse) pairrules.Answer {
	return pairrules.Answer{Role: pairrules.Role(a.GetRole()), Priority: a.GetPriority(), Applied: a.GetGlobalSeq(), Owed: a.GetBacklogThrough()}
}

// obstacleOf returns why the partner that has given this answer could not take over, or "".
func (n *Node) obstacleOf(a *pb.HeartbeatResponse) string {
	if !a.GetKnowsJournal() && locked(n, func() bool { return n.active != nil && n.active.UsesJournal() }) {
		return "the other exchange runs a release without the journal: upgrade it"
	}
	return a.GetObstacle()
}

// partnerKnowsJournal is exchange.Config.PartnerKnowsJournal. A heartbeat without a role has no effect.
func (n *Node) partnerKnowsJournal(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, prepareMax)
	defer cancel()
	switch answer, err := n.partner.Heartbeat(ctx, n.request(pb.PairRole_PAIR_ROLE_UNSPECIFIED)); {
	case err != nil:
		return fmt.Errorf("the other exchange, %s, does not answer: %w", n.config.Partner, err)
	case !answer.KnowsJournal:
		return fmt.Errorf("the other exchange, %s, runs a release without the journal: upgrade it", n.config.Partner)
	}
	return nil
}

// answered passes the result of a heartbeat to the rules. It logs once that the partner refuses this exchange.
func (n *Node) answered(as pb.PairRole, sent time.Time, answer *pb.HeartbeatResponse, err error) {
	if err == nil {
		n.known.meet(answer.Process)
		n.lineage.hear(answer.PairIncarnation)
		n.step(pairrules.Answered{Answer: answerOf(answer), As: pairrules.Role(as), Sent: sent})
	}
	if status.Code(err) == codes.AlreadyExists && !n.isActive() {
		n.quit(fmt.Errorf("%w: Partner %s: %s, and %w", exchange.ErrConfig, n.config.Partner, status.Convert(err).Message(), errThird))
	}
	if refused := status.Code(err) == codes.FailedPrecondition; refused != n.refused.Swap(refused) && refused {
		n.log.Error("the other exchange rejects this one as its partner", "because", status.Convert(err).Message())
	}
}

// Heartbeats answers each request of the stream as Heartbeat does, until Run has returned.
func (n *Node) Heartbeats(stream pb.Pair_HeartbeatsServer) error {
	ctx := stream.Context()
	requests, broken := make(chan *pb.HeartbeatRequest), make(chan error, 1)
	go func() {
		for {
			r, err := stream.Recv()
			if err != nil {
				broken <- err
				return
			}
			select {
			case requests <- r:
			case <-ctx.Done():
				broken <- ctx.Err()
				return
			}
		}
	}()
	for {
		select {
		case r := <-requests:
			answer, err := n.Heartbeat(ctx, r)
			if err == nil {
				err = stream.Send(answer)
			}
			if err != nil {
				return err
			}
		case err := <-broken:
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		case <-n.ended: // the server waits for its streams before it stops
			return status.Error(codes.Unavailable, "this exchange has ended")
		}
	}
}

// sendHeartbeats sends heartbeats to the standby while this exchange is active or starting as active. The answers
// extend the lease.
func (n *Node) sendHeartbeats(ctx context.Context) {
	standby := heartbeats{partner: n.partner}
	defer standby.close()
	// Timeouts are multiples of every, so that idle wake-ups coincide: the runtime wakes even for a stopped timer.
	for every := n.rules.Interval(); ctx.Err() == nil; {
		if !n.isActive() {
			standby.close()
			select {
			case <-n.acts:
			case <-ctx.Done():
			}
			continue
		}
		asked := time.Now()
		answer, err := standby.send(ctx, n.request(pb.PairRole_PAIR_ROLE_ACTIVE), 2*every)
		n.answered(pb.PairRole_PAIR_ROLE_ACTIVE, asked, answer, err)
		standsBy := err == nil && answer.Role == pb.PairRole_PAIR_ROLE_STANDBY
		var traded <-chan struct{}
		if every = n.rules.Interval(); standsBy {
			if traded = n.idleUntil(answer.GlobalSeq); traded != nil {
				every = n.rules.IdleInterval()
			}
			n.scheduleRenewal(every)
		}
		n.covered.Store(n.obstacleOf(answer) == "" && locked(n, func() bool { return n.rules.Covered(answerOf(answer)) }))
		if !awaitTick(ctx, every, traded) {
			every = n.rules.Interval()
			sleep.For(ctx, every-time.Since(asked))
		}
	}
}

// idleUntil returns a channel that is closed by the next record. It returns nil unless the pair is idle: the standby has
// applied all records, and has been told that they are durable.
func (n *Node) idleUntil(applied uint64) <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.active == nil || !n.rules.Idle(pairrules.Answer{Role: pairrules.Standby, Applied: applied}) || n.active.Published() != applied {
		return nil
	}
	return n.active.Grown(applied)
}

// awaitTick is sleep.Together, but returns false as soon as ctx ends or event is closed.
func awaitTick(ctx context.Context, every time.Duration, event <-chan struct{}) bool {
	timer := time.NewTimer(sleep.Left(every))
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-event:
	case <-ctx.Done():
	}
	return false
}

// heartbeats is the active exchange's stream to the standby. Opening a call for each
// heartbeat would be most of the work of an idle pair. One goroutine uses it.
type heartbeats struct {
	partner pb.PairClient
	stream  pb.Pair_HeartbeatsClient // nil before the first request, and after an error
	cancel  context.CancelFunc
}

// send sends a request and returns its answer. An error or a timeout ends the stream, so a late answer is never matched
// to a later request, which would extend the lease too far.
func (c *heartbeats) send(ctx context.Context, r *pb.HeartbeatRequest, timeout time.Duration) (answer *pb.HeartbeatResponse, err error) {
	if c.stream == nil {
		ctx, c.cancel = context.WithCancel(ctx)
	}
	expiry := time.AfterFunc(timeout, c.cancel)
	defer func() {
		if !expiry.Stop() || err != nil {
			c.close()
		}
	}()
	if c.stream == nil {
		if c.stream, err = c.partner.Heartbeats(ctx); err != nil {
			return nil, err
		}
	}
	if err := c.stream.Send(r); err != nil && !errors.Is(err, io.EOF) { // after EOF, Recv has the reason
		return nil, err
	}
	return c.stream.Recv()
}

func (c *heartbeats) close() {
	if c.cancel != nil {
		c.cancel()
	}
	c.stream = nil
}
