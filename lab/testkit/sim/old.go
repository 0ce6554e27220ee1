package sim

import (
	"context"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/recorder/succession/pairing"
)

// oldData is what a release without names has left.
type oldData int

const (
	withJournal    oldData = iota // v0.3
	withoutJournal                // v0.1 and v0.2
	withBacklog                   // the same, killed while one shard lacked records that the outbox has
	oldDataKinds
)

// inherit has today's programs migrate old data, and then raises a storm.
func (p *person) inherit(ctx context.Context) {
	p.awaitTrading(ctx)
	p.sleep(ctx, p.upTo(time.Second))
	p.leaveOldData(ctx, oldData(p.rand.IntN(int(oldDataKinds))))
	for p.sleep(ctx, p.upTo(callTimeout)) && !p.isMigrated() && !p.oneIn(8) {
		if x := pick(p.world, p.pair[:]); p.oneIn(2) {
			x.restart(x.disk, p.upTo(time.Second))
		} else {
			p.inject(shardFaults, p.shards[:]...)
		}
	}
	p.Park(ctx, settleMax, p.isMigrated)
	p.storm(ctx)
}

func (w *world) isMigrated() bool {
	return w.active().leased() && w.journal().GetIdentity().GetAllNamed()
}

// leaveOldData stops all programs, turns what they have stored into old data, and starts them again.
func (p *person) leaveOldData(ctx context.Context, kind oldData) {
	p.closed = true
	isQuiet := p.await(ctx, settleMax, func() bool { return p.lagging() == "" })
	p.require(isQuiet, "progress", "the cluster does not come to rest")
	p.closed = false
	everywhere := p.tip().end
	p.lake.kill()
	if kind == withBacklog {
		p.active().disk.outbox.held, p.shards[1].fullUntil = true, p.now+takeoverAfter/2
		p.sleep(ctx, takeoverAfter/2)
	}
	for _, x := range p.pair {
		x.restart(x.disk, forever)
	}
	for _, s := range p.shards {
		s.restart() // no call that is on its way arrives
	}
	p.sleep(ctx, lateMax)
	p.forgetNames()
	if kind == withJournal {
		p.note(p.name, "has a journal without a name", everywhere)
	} else {
		p.note(p.name, "has data without a journal", everywhere)
		p.forgetJournal(everywhere)
	}
	p.lake.restart()
	for _, x := range p.pair {
		x.restart(x.disk, p.upTo(retryPause))
	}
}

// forgetNames takes the history's name off all shards and disks.
func (w *world) forgetNames() {
	w.root, w.newestName = "", ""
	for _, s := range w.shards {
		s.identity, s.cached, s.earlier, s.copies = nil, nil, nil, nil
	}
	for _, x := range w.pair {
		d := x.disk
		x.copies, d.owed = nil, pairing.Owed{}
		if d.outbox != nil {
			d.outbox.label = succession.Label{}
		}
		d.keepCheckpoint(func(s *core.Snapshot) bool {
			s.History = ""
			return true
		})
	}
}

// forgetJournal removes the journal. What counts as final ends where all shards had their records.
func (w *world) forgetJournal(everywhere uint64) {
	for _, s := range w.shards {
		s.frames, s.delivered, s.cached = frames{}, mark{}, nil
		s.restart()
	}
	w.begunAt = 0
	for _, x := range w.pair {
		x.disk.keepCheckpoint(func(s *core.Snapshot) bool { return s.GlobalSeq <= everywhere })
		if o := x.disk.outbox; o != nil {
			o.held, o.durable = false, min(o.durable, everywhere)
		}
	}
}

// keepCheckpoint keeps only the newest checkpoint, and that only if keep says so. keep may change it.
func (d *disk) keepCheckpoint(keep func(*core.Snapshot) bool) {
	s, _, _ := d.Newest() // these files are never damaged
	d.checkpoints = nil
	if s != nil && keep(s) {
		_ = d.Save(s) // it writes to memory
	}
}
