package sim

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/journal"
)

const (
	faultsFor = 6 * time.Second
	// helpAfter is how long a person waits before helping. A start may wait five seconds for its partner, and five more
	// for a sign of life from the last writer.
	helpAfter = 12 * time.Second
	// settleMax is the time to converge without help.
	settleMax = 2 * helpAfter
	helpsMax  = 6
	// stallMax is how long the journal may stand still while only instruments' shards fail.
	stallMax = 4 * orderEvery
)

// person injects the faults, and afterwards does what the documentation asks of an operator.
type person struct{ *process }

// storm injects faults that overlap. Each run leaves out some kinds, so that the others meet more often.
func (p *person) storm(ctx context.Context) {
	faults := slices.Concat(shardFaults, otherFaults)
	p.rand.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	if faults = faults[:2+p.rand.IntN(len(faults)-1)]; p.oneIn(2) {
		faults = append(faults, damages...)
	}
	for pause := 300*time.Millisecond + p.upTo(2*time.Second); p.sleep(ctx, p.upTo(pause)) && p.now < faultsFor; {
		for more := true; more; more = p.oneIn(4) && p.sleep(ctx, p.upTo(orderEvery)) {
			p.injectSome(faults, append(p.shards[:], p.owners[accounts])...)
		}
	}
}

func (p *person) awaitTrading(ctx context.Context) {
	p.Park(ctx, settleMax, func() bool { return p.tip().end > 0 })
}

// shuffle moves streams during a storm. It calls some moves off, and some targets lose their quorum after the takeover.
func (p *person) shuffle(ctx context.Context) {
	defer p.host.Join(p.host.Go(func() { p.storm(ctx) }))
	for harms := p.oneIn(2); p.sleep(ctx, p.upTo(time.Second)) && p.now < faultsFor; {
		stream, to := p.rand.IntN(streamCount/2+1), pick(p.world, p.shards[:])
		if !p.beginMove(stream, to) {
			continue
		}
		if p.Park(ctx, p.upTo(2*time.Second), func() bool { return p.owners[stream] == to }); harms && p.oneIn(2) {
			p.sleep(ctx, p.upTo(orderEvery))
			p.inject([]fault{lostQuorum}, to)
		}
		if p.oneIn(4) && !to.moves.GetArriving().Switched() {
			p.note(p.name, "calls the move off", 0)
			to.callOff()
		}
	}
}

// blast hits only the instruments' shards, and kills the active exchange once. Records must still become durable.
func (p *person) blast(ctx context.Context) {
	p.awaitTrading(ctx)
	p.after(takeoverAfter+p.upTo(faultsFor/2), func() {
		x := p.active()
		x.restart(x.disk, outageMax)
		p.note(x.name, "kill in a blast", 0)
		p.grownAt = p.now + 2*takeoverAfter
	})
	for p.sleep(ctx, orderEvery) && p.now < faultsFor {
		if p.oneIn(20) {
			p.inject(slices.Concat(shardFaults, damages), p.shards[1:]...)
		}
		p.require(p.now-p.grownAt <= stallMax, "isolation", "no record becomes durable after record %d", p.tip().end)
	}
}

// rewind gives the journal's shard older volumes, so the journal loses its end and stays open. The active exchange must
// notice that, and seal it.
func (p *person) rewind(ctx context.Context) {
	for s := p.shards[0]; p.sleep(ctx, 2*time.Second+p.upTo(time.Second)) && p.now < faultsFor; {
		p.inject(shardFaults, p.shards[1:]...)
		p.rewoundFrom = p.tip().end
		p.note("fault s0", "stale journal", p.rewoundFrom)
		s.goBack(s.earlier, 0)
	}
}

// strand cuts the active exchange off until the journal has dropped its last records. It returns to spoiled answers,
// and must ask the shards whether its outbox may go.
func (p *person) strand(ctx context.Context) {
	p.awaitTrading(ctx)
	p.sleep(ctx, takeoverAfter+p.upTo(time.Second))
	t := target{p.world, p.active(), p.shards[0], 2*takeoverAfter + outageMax}
	p.note("fault "+t.x.name, "stranded", 0)
	t.cut(&p.apart)
	for i := range t.x.links {
		t.cut(&t.x.links[i])
	}
	p.sleep(ctx, t.lasts)
	t.lasts = outageMax
	t.extend(&p.spoiledUntil)
	p.healedAt = p.now + t.lasts
}

// forfeit destroys the last copy of some final records, so that a person must accept their loss.
func (p *person) forfeit(ctx context.Context) {
	p.awaitTrading(ctx)
	p.lake.frozenUntil = p.now + faultsFor
	p.sleep(ctx, 2*time.Second)
	for _, s := range p.shards[:2] {
		s.goBack(s.copies, 1)
	}
	for _, x := range p.pair {
		target{p.world, x, p.shards[0], time.Second}.replaceDisk(new(disk))
	}
}

// depose kills the active exchange while its last answers are not durable, again and again.
func (p *person) depose(ctx context.Context) {
	for p.awaitTrading(ctx); p.sleep(ctx, time.Second+p.upTo(time.Second)) && p.now < faultsFor; {
		t := target{p.world, p.active(), p.owners[accounts], p.upTo(takeoverAfter)}
		p.note("fault "+t.x.name, "deposed", 0)
		t.cut(&t.x.links[t.s.index])
		p.sleep(ctx, t.lasts/2)
		t.x.restart(t.x.disk, 2*takeoverAfter)
		p.healedAt = p.now + 2*takeoverAfter
	}
}

// maroonMax is how long a pair may make nothing durable while its standby reaches storage.
const maroonMax = 15 * time.Second

// maroon cuts the active exchange off from storage, but not from its standby. No answered record may be lost, and
// nobody helps. If all its clients wait for durable answers, it may also die with its disk.
func (p *person) maroon(ctx context.Context) {
	p.Park(ctx, settleMax, func() bool { return p.tip().end > 0 && p.active().partner().following != nil })
	p.sleep(ctx, takeoverAfter+p.upTo(time.Second))
	t := target{p.world, p.active(), p.owners[accounts], forever / 2}
	p.note("fault "+t.x.name, "marooned", 0)
	for i := range t.x.links {
		t.cut(&t.x.links[i])
	}
	p.sleep(ctx, 2*time.Second)
	cutAt, answered := p.tip(), p.traded
	for answered.end > t.x.trading.answered {
		answered = answered.parent
	}
	t.lasts = 0
	switch {
	case p.allWait && p.oneIn(2):
		t.replaceDisk(new(disk))
	case p.oneIn(3):
		t.x.restart(t.x.disk, 0)
	}
	goesOn := p.await(ctx, maroonMax-2*time.Second, func() bool { return t.x.partner().leased() && p.tip() != cutAt })
	p.require(goesOn, "progress", "the standby does not take over from an exchange that is cut off from storage")
	p.require(p.isFinal(answered), "loss", "an exchange that was cut off has lost answered record %d", answered.end)
	t.x.links = [shardCount]path{}
}

// hollow takes records from a shard after a tight journal has dropped them, and a restart has forgotten them. No
// checkpoint has them yet.
func (p *person) hollow(ctx context.Context) {
	for p.sleep(ctx, time.Second+p.upTo(time.Second)) && p.now < faultsFor {
		s := pick(p.world, p.shards[1:])
		before := s.volume
		p.sleep(ctx, time.Second+p.upTo(time.Second))
		if x := p.active(); x.trading != nil {
			p.note("fault "+s.name, "hollowed", 0)
			x.trading.restartSubscriber()
			s.goBack([]volume{before, before, before}, 0)
		}
	}
}

// settle waits until all faults are over, and the cluster has traded again and converged.
func (p *person) settle(ctx context.Context) {
	p.sleep(ctx, max(p.healedAt-p.now, 0)+lateMax)
	for helps, since := 0, p.recordTime(); p.sleep(ctx, retryPause); {
		p.repeatCallOff()
		if p.closed = p.traded != nil && p.traded.records[0].Time > since && p.tip().records.last().Time > since; p.closed && p.lagging() == "" {
			return
		}
		switch waited := time.Duration(p.recordTime() - since); {
		case waited > helpAfter && !p.unattended && helps < helpsMax && p.help():
			helps, since = helps+1, p.recordTime()
			p.note(p.name, "helped", uint64(helps))
		case waited > settleMax:
			p.fail("progress", "%s, at record %d", cmp.Or(p.lagging(), "orders are refused"), p.tip().end)
			return
		}
	}
}

// help returns false unless records are really gone, from storage or with an outbox.
func (p *person) help() bool {
	hasLostName := p.root != "" && p.journal().GetIdentity() == nil
	if p.renamed || hasLostName && p.result.Counts["restarts all programs"] == 0 {
		p.note(p.name, "restarts all programs", 0)
		p.renamed = false
		p.lake.restart()
		for _, x := range p.pair {
			x.restart(x.disk, 0)
		}
		return true
	}
	backup, missing := p.lake.backup(), p.missing()
	if unfit := p.unfitShards(backup, missing); len(unfit) > 0 {
		p.endMoves()
		for _, s := range unfit {
			p.note("person "+s.name, "restores from the lake", uint64(len(backup)))
			s.restore(backup, cmp.Or(p.lake.history, p.root))
		}
		return true
	}
	if len(missing) > 0 || p.hasGap() {
		p.startAnew(missing)
		return true
	}
	if p.diskLost && p.pair[0].hasWrongOutbox() && p.pair[1].hasWrongOutbox() {
		p.note(p.name, "moves one of two wrong outboxes away", 0)
		p.pair[0].restart(new(disk), 0)
		return true
	}
	for _, x := range p.pair {
		if x.driver != nil && x.driver.Status().Missing > 0 && p.diskLost {
			owed := x.driver.Status().Owed
			p.require(owed.Through == 0 || p.root.Check("", owed.History, 0) == nil, "foreign", "%s waits for another venue's backlog", x.name)
			p.note(p.name, "accepts the loss of a backlog", x.driver.Status().Missing)
			x.Go(func() { _, _ = x.driver.AcceptLoss(context.Background()) }) // settle sees the outcome
			p.unnoted = p.lastTime
			return true
		}
	}
	if p.emptyStandbyAhead() {
		return true
	}
	return (p.unbranched || p.mayLackBranch()) && p.resetReaders()
}

// mayLackBranch reports whether an old outbox may have ended where old shards did, so that its start saw no loss.
func (w *world) mayLackBranch() bool { return w.damaged && w.staleOutbox && w.active().leased() }

// emptyStandbyAhead helps a standby whose records no branch tells from the right ones.
func (p *person) emptyStandbyAhead() bool {
	for _, x := range p.pair {
		if p.mayLackBranch() && x.following != nil && x.following.Lag().Lost {
			p.note(p.name, "gives a standby that is ahead an empty disk", 0)
			x.restart(new(disk), 0)
			return true
		}
	}
	return false
}

// hasWrongOutbox also counts one whose fence storage has lost, so that its predecessor has gone on.
func (x *exchange) hasWrongOutbox() bool {
	o := x.disk.outbox
	return o != nil && (o.suspect || o.granted > journal.IncarnationOf(x.journal().Epoch))
}

// resetReaders starts exporter and standby anew if they have read records that were abandoned.
func (p *person) resetReaders() (helped bool) {
	if helped = !p.isFinal(p.lake.last()); helped {
		p.lake.restart()
	}
	for _, x := range p.pair {
		if s, _, _ := x.disk.Newest(); s != nil && s.History == "" && p.byTime[s.Time] != nil && !p.isFinal(p.byTime[s.Time]) && x.trading == nil {
			x.restart(new(disk), 0)
			helped = true
		} else if x.following != nil && x.following.Lag().Lost { // it has applied them since its last checkpoint
			x.restart(x.disk, 0)
			helped = true
		}
	}
	if helped {
		p.note(p.name, "resets a reader", 0)
	}
	return helped
}

// unfitShards returns the shards that lack records which only the lake has, or whose volumes are of an abandoned branch.
// One from before the history's name counts too if no exchange runs that could prove it.
func (p *person) unfitShards(backup []exported, missing []*transaction) (unfit []*shard) {
	for _, s := range p.shards {
		lacks := func(t *transaction) bool {
			return t.depth <= len(backup) && slices.ContainsFunc(t.records, func(r record.Record) bool {
				return p.owners[streamOf(r.Instrument)] == s && !s.streams[streamOf(r.Instrument)].has(&r)
			})
		}
		venue := p.journal().GetIdentity()
		isCalledForeign := p.journal().IsOpen() || venue.GetAllNamed() && s.identity == nil
		if slices.ContainsFunc(missing, lacks) || p.damaged && isCalledForeign && s.guard(pin{venue.Name(), !p.active().leased()}) != nil {
			unfit = append(unfit, s)
		}
	}
	return unfit
}

// hasGap reports whether the shards have records that follow some which were lost before they were final.
func (p *person) hasGap() bool {
	return (p.damaged || p.diskLost) && !p.journal().IsOpen() && slices.ContainsFunc(p.shards[:], func(s *shard) bool { return max(s.newest(), s.completeThrough()) > p.tip().end })
}

// repeatCallOff does what the command does until a source has heard of it.
func (p *person) repeatCallOff() {
	for _, s := range p.shards {
		if round := proto.CloneOf(s.moves.GetLeaving()); round != nil && p.shardNamed(round.Peer.Shard).moves.GetArriving() == nil {
			to := p.shardNamed(round.Peer.Shard)
			round.Peer.Shard, round.CalledOff = s.name, true
			to.accept(round)
		}
	}
}

// endMoves calls off a move that waits for lost records.
func (p *person) endMoves() {
	for _, s := range p.shards {
		if s.moves.GetArriving().Switched() {
			p.departed = nil
			s.callOff()
		}
	}
}

// startAnew gives up all records from the first gap on: both exchanges get empty disks, and one starts with --accept-loss.
func (p *person) startAnew(missing []*transaction) {
	p.note(p.name, "accepts the loss of stored records", uint64(len(missing)))
	if len(missing) > 0 {
		for _, t := range p.final[missing[0].depth:] {
			t.lost, t.named = true, true
		}
	}
	p.endMoves()
	p.pair[0].restart(new(disk), 0).acceptLoss = true
	p.pair[1].restart(new(disk), helpAfter-time.Second)
	p.unnoted, p.diskLost = p.lastTime, true
}
