package sim

import (
	"context"
	"errors"
	"time"

	"github.com/countinghouse/countinghouse/internal/journal"
	"github.com/countinghouse/countinghouse/internal/journal/frame"
	"github.com/countinghouse/countinghouse/internal/pairrules"
)

const (
	takeoverAfter = 600 * time.Millisecond
	orderEvery    = 25 * time.Millisecond
)

// disk is what survives the kill of an exchange.
type disk struct {
	outbox      *outbox // nil in a standby
	checkpoint  history
	incarnation uint64
	owed        uint64
}

// exchange is one process of the pair. It drives the rules as their package says.
type exchange struct {
	*host
	disk
	index int
	life  context.Context
	rules *pairrules.Machine

	kill, killSubscriber context.CancelFunc
	endTenure            context.CancelCauseFunc // nil unless the exchange is open
	lease                time.Time
	standby              *reader
	woken, holdsOrders   bool
	known                history // the checkpoint in the subscriber's grant
}

// launch starts a process after a delay, and again whenever it exits.
func (h *host) launch(index int, d disk, delay time.Duration) {
	x := &exchange{host: h, disk: d, index: index, standby: &reader{host: h}, killSubscriber: func() {}}
	x.life, x.kill = context.WithCancel(h.ctx)
	h.pair[index] = x
	h.spawn(x.life, func(ctx context.Context) {
		if !x.sleep(ctx, delay) {
			return
		}
		if err := x.run(ctx); ctx.Err() == nil {
			x.noteError(x.name+" exits", err)
			x.restart(x.disk, x.upTo(time.Second))
		}
	})
}

func (x *exchange) restart(d disk, delay time.Duration) {
	x.kill()
	x.launch(x.index, d, delay)
}

func (x *exchange) partner() *exchange { return x.pair[1-x.index] }

func (x *exchange) leased() bool { return x.endTenure != nil && x.Now().Before(x.lease) }

func (x *exchange) position() pairrules.Position {
	if x.endTenure == nil {
		return pairrules.Position{}
	}
	return pairrules.Position{Published: x.outbox.Published(), Durable: x.outbox.durable}
}

// apply steps the rules. It returns the action that is left to the caller, if there is one.
func (x *exchange) apply(e pairrules.Event) (left pairrules.Action) {
	if x.life.Err() != nil {
		return nil
	}
	for _, action := range x.rules.Step(e, x.Now()) {
		switch a := action.(type) {
		case pairrules.Send:
			x.spawn(x.life, func(ctx context.Context) { x.ask(ctx, a.Heartbeat) })
		case pairrules.ExtendLease:
			x.lease = a.Until
			x.checkLeases()
		case pairrules.EndLease:
			x.lease = time.Time{}
		case pairrules.Remember:
			x.owed = a.Owed
		case pairrules.Wake:
			x.woken = true
		default:
			left = a
		}
	}
	return left
}

var roleNames = [...]string{pairrules.Starting: "starting", pairrules.Active: "active", pairrules.Standby: "standby", pairrules.Leaving: "leaving"}

// ask sends a heartbeat. It returns zeros if no answer comes.
func (x *exchange) ask(ctx context.Context, h pairrules.Heartbeat) pairrules.Answer {
	var answer pairrules.Answer
	sent := x.Now()
	if to := x.partner(); to.rules != nil && ctx.Err() == nil {
		x.transmit(x.apartUntil, func() {
			to.spawn(to.life, func(context.Context) {
				reply, _ := to.apply(pairrules.Received{Heartbeat: h, Applied: to.standby.records.end()}).(pairrules.Reply)
				x.note(to.name, roleNames[reply.Answer.Role]+", hears "+roleNames[h.Role]+" owing", h.Owed)
				x.transmit(x.apartUntil, func() { answer = reply.Answer })
			})
		})
	}
	if !x.await(ctx, takeoverAfter/2, func() bool { return answer.Role != 0 }) {
		return pairrules.Answer{}
	}
	x.apply(pairrules.Answered{Answer: answer, As: h.Role, Sent: sent})
	return answer
}

var errHandover = errors.New("handed over")

func (x *exchange) run(ctx context.Context) error {
	x.rules = pairrules.New(takeoverAfter)
	x.standby.records = x.checkpoint
	for active := x.startsActive(ctx); ctx.Err() == nil; active = false {
		var wait pairrules.Wait
		if !active {
			wait = x.standBy(ctx)
		}
		switch err := x.lead(ctx, wait); {
		case errors.Is(err, journal.ErrFenced):
			x.apply(pairrules.Fenced{})
		case x.outbox != nil && !errors.Is(err, journal.ErrDiverged) && !errors.Is(err, errHandover):
			return err
		default:
			x.noteError(x.name, err)
		}
	}
	return ctx.Err()
}

func (x *exchange) startsActive(ctx context.Context) bool {
	start := pairrules.Start{Random: x.rand.Uint32() | 1, Owed: x.owed}
	if x.outbox != nil {
		start.Incarnation = x.incarnation
	}
	x.apply(start)
	for began := x.Now(); x.Now().Sub(began) < x.rules.Patience() && x.sleep(ctx, retryPause); {
		active, decided := x.rules.StartsActive(x.ask(ctx, x.rules.Heartbeat(pairrules.Starting)))
		if decided && !active {
			return false
		}
		if decided {
			break
		}
	}
	if x.apply(pairrules.Become{Role: pairrules.Active}); x.outbox != nil {
		return true
	}
	state, err := x.State(ctx)
	return err == nil && x.rules.MayStartEmpty(openEnd(state), state.Published)
}

func openEnd(s *journal.State) uint64 {
	if !s.IsOpen() {
		return 0
	}
	return s.End
}

// standBy follows the journal until the rules take over, or ctx ends.
func (x *exchange) standBy(ctx context.Context) pairrules.Wait {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	x.apply(pairrules.Become{Role: pairrules.Starting})
	if other := x.partner().checkpoint; other.end() > x.checkpoint.end() {
		x.checkpoint = other
	}
	x.outbox, x.standby = nil, &reader{x.host, x.checkpoint}
	x.spawn(ctx, x.standby.tail)
	x.apply(pairrules.Become{Role: pairrules.Standby})
	for ctx.Err() == nil {
		x.await(ctx, x.rules.TickIn(x.Now()), func() bool { return x.woken })
		if x.woken = false; !x.rules.Heard() && x.ask(ctx, x.rules.Heartbeat(pairrules.Standby)).Role == pairrules.Active {
			x.apply(pairrules.PartnerActive{})
		}
		if x.apply(pairrules.Tick{}) == nil {
			continue
		}
		state, err := x.State(ctx)
		if err != nil {
			continue
		}
		switch a := x.apply(pairrules.Probed{Applied: x.standby.records.end(), End: openEnd(state), Noted: state.Published}).(type) {
		case pairrules.Hold:
			x.note(x.name, "holds", a.Through)
		case pairrules.TakeOver:
			x.note(x.name, "takes over", a.Published)
			return a.Wait
		}
	}
	return pairrules.Wait{}
}

// lead starts as the active exchange, and trades until an error.
func (x *exchange) lead(ctx context.Context, wait pairrules.Wait) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	x.spawn(ctx, func(ctx context.Context) {
		for ; ctx.Err() == nil; x.sleep(ctx, x.rules.Interval()) {
			x.apply(pairrules.Beat{Position: x.position()})
		}
	})
	if err := x.open(ctx, wait); err != nil {
		return err
	}
	x.endTenure = end
	defer func() { x.endTenure = nil }()
	x.note(x.name, "opened", x.outbox.Published())
	x.checkLeases()
	x.spawn(ctx, func(ctx context.Context) { end(x.subscribe(ctx)) })
	x.spawn(ctx, x.keepJournal)
	x.spawn(ctx, x.trade)
	for ; ctx.Err() == nil; x.sleep(ctx, x.rules.RenewIn(x.rules.Interval(), x.Now())) {
		if ask, due := x.apply(pairrules.Renew{Position: x.position()}).(pairrules.AskStorage); due {
			asked := x.Now()
			if err := x.writes(ctx, ask.Note); err == nil {
				x.apply(pairrules.Confirmed{Asked: asked})
			} else if errors.Is(err, journal.ErrFenced) {
				return err
			}
		}
	}
	return context.Cause(ctx)
}

func (x *exchange) open(ctx context.Context, wait pairrules.Wait) error {
	stored, err := x.fence(ctx)
	if err != nil {
		return err
	}
	until, opened := wait.Until(x.rules.Timing, x.Now(), x.incarnation), pairrules.Opened{Incarnation: x.incarnation}
	if x.outbox != nil {
		opened.Inherited, x.known = x.outbox.Published(), x.checkpoint
	} else if err := x.replay(ctx, stored, x.standby); err != nil {
		return err
	}
	x.outbox.incarnation, x.holdsOrders = x.incarnation, false
	x.sleep(ctx, until.Sub(x.Now()))
	x.apply(opened)
	return ctx.Err()
}

// handOver leaves, and stands by once the outbox is delivered. If that takes too long, the process exits.
func (x *exchange) handOver(ctx context.Context) {
	end, o := x.endTenure, x.outbox
	if end == nil {
		return
	}
	x.apply(pairrules.Leave{Position: x.position()})
	if x.await(ctx, takeoverAfter, func() bool { return o.durable == o.Published() }) {
		end(errHandover)
	}
	end(errTimeout)
}

func (x *exchange) trade(ctx context.Context) {
	for x.sleep(ctx, orderEvery) {
		if !x.leased() || x.holdsOrders || x.closed {
			continue
		}
		records := 1 + x.rand.IntN(4)
		switch {
		case x.giantDue && x.oneIn(50):
			records, x.giantDue = frame.RecordsMax+x.rand.IntN(frame.RecordsMax*2), false
			x.note(x.name, "giant transaction", uint64(records))
		case x.oneIn(20):
			records += x.rand.IntN(40)
		}
		x.checkGivenUp(x.outbox)
		x.outbox.publish(records)
	}
}
