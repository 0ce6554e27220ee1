package sim

import (
	"context"
	"math"
	"time"
)

// blackout takes the power from all machines, each at its own time, and gives it back in another order. It may fail again
// while they start. No volume is harmed, so nobody helps afterwards.
func (p *person) blackout(ctx context.Context) {
	p.unattended, p.notesEarly = true, p.oneIn(2)
	p.retention.BytesMax = math.MaxInt64 // a full journal would need a restore
	p.awaitTrading(ctx)
	for range 1 + p.rand.IntN(3) {
		p.sleep(ctx, p.upTo(outageMax))
		if p.oneIn(4) {
			p.restartWithoutStorage(ctx)
		}
		p.note("fault", "blackout", p.tip().end)
		dark := p.now + outageMax
		for _, s := range p.shards {
			p.after(p.upTo(outageMax), func() { s.losePower(dark + p.upTo(outageMax)) })
		}
		for i := range p.pair {
			at := p.upTo(outageMax)
			if p.oneIn(4) { // a battery begins to shut the machine down
				p.after(p.upTo(at), func() { p.pair[i].terminate() })
			}
			p.after(at, func() { p.pair[i].losePower(dark + p.upTo(2*outageMax)) })
		}
		p.healedAt = dark + 2*outageMax
		p.sleep(ctx, 2*outageMax)
	}
}

// restartWithoutStorage makes the active exchange fence only after its start.
func (p *person) restartWithoutStorage(ctx context.Context) {
	p.owners[accounts].losePower(p.now + outageMax)
	x := p.active()
	x.restart(x.disk, 0)
	p.sleep(ctx, outageMax+time.Second)
}

// losePower loses nothing: a shard syncs before it answers.
func (s *shard) losePower(until time.Duration) {
	s.note(s.name, "loses power", 0)
	s.downUntil = max(s.downUntil, until)
	s.restart()
}

// losePower keeps the files that are synced. The outbox's records, its cursor and the grant go back to times of their own.
func (x *exchange) losePower(until time.Duration) {
	x.note(x.name, "loses power", 0)
	o := x.restart(x.disk, until-x.now).disk.outbox
	if o == nil {
		return
	}
	x.unnoted = x.lastTime
	o.durable -= x.rand.Uint64N(o.durable - o.oldest + 1)
	o.crash(x.rand.Uint64N(o.Published() - o.Durable() + 1))
	if x.oneIn(2) {
		o.granted = 0
	}
}
