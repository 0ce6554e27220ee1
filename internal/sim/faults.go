package sim

import (
	"context"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/pairrules"
	"github.com/countinghouse/countinghouse/record"
)

const (
	faultsFor = 6 * time.Second
	outageMax = 3 * time.Second
	// settleMax is the time to converge. An exchange that was fenced three times waits five seconds before it takes over.
	settleMax = 8 * time.Second
	// stallMax is how long the journal may stand still while only instruments' shards fail.
	stallMax = 4 * orderEvery
)

// target is what a fault may hit, and for how long.
type target struct {
	*world
	x     *exchange
	s     *shard
	lasts time.Duration
}

func (t target) extend(until *time.Duration) { *until = max(*until, t.now+t.lasts) }

type fault struct {
	name   string
	inject func(target)
}

var (
	shardFaults = []fault{
		{"shard down", func(t target) { t.extend(&t.s.downUntil); t.s.restart() }},
		{"shard full", func(t target) { t.extend(&t.s.fullUntil) }},
		{"new leader", func(t target) { t.s.leader.member = t.rand.IntN(memberCount) }},
		{"cut from shard", func(t target) { t.extend(&t.x.cutUntil[t.s.index]) }},
	}
	damages = []fault{
		{"restore", func(t target) { t.s.restore(t.backup().through(t.shards[0].exported.position)) }},
		{"lost quorum", func(t target) { t.s.loseEntries(t.s.timeline + 1) }},
	}
	otherFaults = []fault{
		{"kill", func(t target) { t.x.restart(t.x.disk, t.lasts) }},
		{"kill with disk", func(t target) {
			if state := t.journal(); t.x.owed > max(state.Published, state.End) { // only this disk knew of a backlog
				t.unnoted = t.transactions
			}
			t.x.restart(disk{}, t.lasts)
		}},
		{"kill subscriber", func(t target) { t.x.killSubscriber() }},
		{"hand over", func(t target) { t.x.spawn(t.x.life, t.x.handOver) }},
		{"freeze", func(t target) { t.extend(&t.x.frozenUntil) }},
		{"freeze exporter", func(t target) { t.extend(&t.lake.frozenUntil) }},
		{"cut pair", func(t target) { t.extend(&t.apartUntil) }},
		{"isolate", func(t target) { t.extend(&t.apartUntil); t.extend(&t.x.cutUntil[0]) }},
		{"lossy network", func(t target) { t.extend(&t.lossyUntil) }},
	}
)

// backup returns the lake's transactions before the first voided one.
func (w *world) backup() history {
	rs := w.lake.records
	if i := slices.IndexFunc(rs, func(r record.Record) bool { return !w.final.has(&r) }); i >= 0 {
		return rs[:i].whole()
	}
	return rs
}

// restore replaces the shard with a new one that has its part of some records.
func (s *shard) restore(from history) {
	var fresh store
	for i := s.index; i < streamCount; i += shardCount {
		fresh.streams[i].epoch = authorOf(from.last())<<incarnationShift | 1
		for _, r := range from {
			if r.Instrument == symbols[i] {
				fresh.streams[i].records = append(fresh.streams[i].records, r)
				delete(s.lost, r.GlobalSeq)
			}
		}
	}
	s.replace(fresh, s.timeline+1)
}

// loseEntries restarts the shard without some of its last entries.
func (s *shard) loseEntries(timeline uint64) {
	s.entry()
	s.replace(s.earlier[s.rand.IntN(len(s.earlier))], timeline)
}

// active returns an open exchange, if there is one.
func (w *world) active() *exchange {
	if w.pair[0].endTenure != nil {
		return w.pair[0]
	}
	return w.pair[1]
}

// inject hits one of the shards with one of the faults.
func (w *world) inject(faults []fault, shards []*shard) {
	f, t := faults[w.rand.IntN(len(faults))], target{w, w.active(), shards[w.rand.IntN(len(shards))], w.upTo(outageMax)}
	if w.oneIn(4) {
		t.x = t.x.partner()
	}
	if w.oneIn(3) {
		t.lasts /= 20
	}
	w.note("fault "+t.x.name+" "+shardNames[t.s.index], f.name, uint64(t.lasts.Milliseconds()))
	f.inject(t)
	w.healedAt = max(w.healedAt, w.now+t.lasts)
}

// storm injects faults that overlap. Each run leaves out some kinds, so that the others meet more often.
func (h *host) storm(ctx context.Context) {
	faults := slices.Concat(shardFaults, otherFaults)
	h.rand.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	if faults = faults[:2+h.rand.IntN(len(faults)-1)]; h.oneIn(2) {
		faults = append(faults, damages...)
	}
	for pause := 300*time.Millisecond + h.upTo(2*time.Second); h.sleep(ctx, h.upTo(pause)) && h.now < faultsFor; {
		for more := true; more; more = h.oneIn(3) && h.sleep(ctx, h.upTo(orderEvery)) {
			h.inject(faults, append(h.shards[:], h.shards[0]))
		}
	}
}

// blast hits only the instruments' shards, and kills the active exchange once. Records must still become durable.
func (h *host) blast(ctx context.Context) {
	h.await(ctx, settleMax, func() bool { return h.grownAt > 0 })
	h.after(takeoverAfter+h.upTo(faultsFor/2), func() {
		x := h.active()
		x.restart(x.disk, outageMax)
		h.note(x.name, "kill in a blast", 0)
		h.grownAt = h.now + 2*takeoverAfter
	})
	for h.sleep(ctx, orderEvery) && h.now < faultsFor {
		if h.oneIn(20) {
			h.inject(slices.Concat(shardFaults, damages), h.shards[1:])
		}
		h.require(h.now-h.grownAt <= stallMax, "isolation", "no record becomes durable after record %d", h.final.end())
	}
}

// rewind gives the journal's shard older volumes, so the journal loses its end and stays open. The active exchange must
// notice that, and seal it.
func (h *host) rewind(ctx context.Context) {
	for h.sleep(ctx, 2*time.Second+h.upTo(time.Second)) && h.now < faultsFor {
		h.inject(shardFaults, h.shards[1:])
		h.rewoundFrom = h.final.end()
		h.note("fault s0", "older volumes", h.rewoundFrom)
		h.shards[0].loseEntries(h.shards[0].timeline)
	}
}

// settle waits until all faults are over, and the cluster has traded again and converged.
func (h *host) settle(ctx context.Context) {
	h.sleep(ctx, h.healedAt-h.now+lateMax)
	for range 4 {
		traded := h.transactions
		for began := h.now; h.now-began < settleMax && h.sleep(ctx, retryPause); {
			if h.closed = transactionOf(h.final.last()) > traded; h.closed && h.converged() {
				return
			}
		}
		if !h.intervene() {
			break
		}
	}
	h.fail("convergence", "the cluster is stuck at record %d", h.final.end())
}

// intervene does what the documentation asks of a person. It returns false if the cluster should need no help.
func (w *world) intervene() bool {
	lacking := slices.IndexFunc(w.final, func(r record.Record) bool { return w.lost[r.GlobalSeq] })
	if backup := w.backup(); lacking >= 0 && lacking < len(backup) {
		w.note("person", "restores from the lake", backup.end())
		for _, s := range w.shards {
			if slices.ContainsFunc(backup, func(r record.Record) bool { return w.lost[r.GlobalSeq] && streamOf(&r)%shardCount == s.index }) {
				s.restore(backup)
			}
		}
		return true
	}
	if lacking >= 0 || w.final.whole().end() < w.final.end() || slices.ContainsFunc(w.pair[:], (*exchange).buildsOnVoid) {
		w.goBack()
		return true
	}
	for _, x := range w.pair {
		if x.rules != nil && x.rules.Missing() > 0 && x.partner().outbox == nil {
			w.note("person", "accepts the loss", x.rules.Missing())
			x.apply(pairrules.AcceptLoss{})
			w.trader = nil
			return true
		}
	}
	return false
}

// buildsOnVoid reports whether the outbox continues records that storage has lost, and that were given up meanwhile.
func (x *exchange) buildsOnVoid() bool {
	return x.outbox != nil && x.voided[x.outbox.records.through(x.outbox.recycled).last()]
}

// goBack gives up all records from the first gap on. It restores all shards there, and gives the exchanges new disks.
func (w *world) goBack() {
	end := w.final.end()
	for g := range w.lost {
		end = min(end, g-1)
	}
	end = w.final.through(end).whole().end()
	w.note("person", "goes back", end)
	for g := end + 1; g <= w.final.end(); g++ {
		w.lost[g] = true
	}
	w.voidAfter("a person", end)
	for _, s := range w.shards {
		s.restore(w.final)
	}
	for _, x := range w.pair {
		x.restart(disk{}, retryPause)
	}
	w.trader = nil
}
