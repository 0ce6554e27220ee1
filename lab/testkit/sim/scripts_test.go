package sim

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record/frame"
	"github.com/countinghouse/countinghouse/recorder/journal"
)

// Each script is a rare meeting of faults that seeds have found. Unlike a seed, it outlives changes to the code.
var scripts = []struct {
	name string
	play func(context.Context, *person)
}{
	{"a stale outbox keeps the standby from taking over", func(ctx context.Context, p *person) {
		x := p.active()
		p.aim(x, 0, 0).replaceDisk(x.copies[0])
		p.require(p.await(ctx, 3*takeoverAfter, func() bool { return x.partner().leased() }), "progress", "no takeover")
	}},
	{"a standby begins on a foreign journal", func(_ context.Context, p *person) {
		p.aim(p.active(), 0, time.Second).swapVolume()
		p.active().partner().restart(new(disk), 0)
	}},
	{"a start meets a foreign journal", func(_ context.Context, p *person) {
		x := p.active()
		p.aim(x, 0, time.Second).swapVolume()
		x.restart(x.disk, 0).disk.checkpoints = nil
	}},
	{"only a sealed journal has the last records", func(ctx context.Context, p *person) {
		x := p.active()
		p.shards[1].fullUntil = p.now + time.Second
		p.sleep(ctx, time.Second)
		x.restart(new(disk), time.Second)
		p.shards[0].goBack(nil, 1)
	}},
	{"the outbox has a shard's gap, and only a sealed journal the last records", func(ctx context.Context, p *person) {
		x, early := p.active(), []volume{p.shards[1].volume, p.shards[2].volume}
		p.sleep(ctx, 200*time.Millisecond)
		p.shards[0].goBack(nil, 1) // the journal begins again after the gap
		p.sleep(ctx, 300*time.Millisecond)
		crashed, undelivered := x.disk.clone(), p.shards[0].volume
		crashed.outbox.crash(0)
		p.sleep(ctx, 100*time.Millisecond)
		x.partner().restart(new(disk), 2*time.Second)
		p.aim(x, 0, 0).replaceDisk(crashed)
		undelivered.frames, undelivered.timeline = p.shards[0].frames, undelivered.timeline+1
		for i, v := range append([]volume{undelivered}, early...) {
			p.shards[i].damage(v)
		}
	}},
	{"the right volume returns while a foreign one is checked", func(ctx context.Context, p *person) {
		for range 20 {
			p.aim(p.active(), 1, 100*time.Millisecond+p.upTo(retryPause)).swapVolume()
			p.sleep(ctx, 2*callTimeout)
		}
	}},
	{"a reader begins while a shard lags and the journal is sealed", func(ctx context.Context, p *person) {
		p.shards[1].fullUntil = p.now + time.Second
		p.sleep(ctx, time.Second/2)
		p.shards[0].goBack(nil, 1)
		p.lake.restart()
	}},
	{"a start cannot fill a shard", func(ctx context.Context, p *person) {
		x := p.active()
		p.shards[1].fullUntil = p.now + 3*storageWait
		p.sleep(ctx, time.Second)
		p.shards[0].goBack(nil, 1)
		x = x.restart(x.disk, 0)
		p.require(p.await(ctx, 2*storageWait, x.leased), "progress", "the start does not go on without the shard")
	}},
	{"a repair meets a shard from before the branch", func(ctx context.Context, p *person) {
		var before volume
		p.active().restart(new(disk), time.Second)
		p.shards[0].goBack(nil, 1)
		p.Park(ctx, settleMax, func() bool {
			before = p.shards[1].earlier[len(p.shards[1].earlier)-1]
			return p.shards[1].identity.Name() != p.root
		})
		p.sleep(ctx, time.Second)
		p.shards[1].damage(before)
		p.shards[0].goBack(nil, 1)
	}},
	{"a start meets a foreign shard beside a restored journal", func(ctx context.Context, p *person) {
		p.closed = true
		p.sleep(ctx, time.Second)
		p.shards[0].restore(p.lake.backup(), p.root)
		p.aim(p.active(), 1, 8*time.Second).swapVolume()
		for _, x := range p.pair {
			x.restart(&disk{checkpoints: x.disk.checkpoints}, 0)
		}
		p.sleep(ctx, 8*time.Second)
	}},
	{"the journal's shard loses a successor's fence", func(ctx context.Context, p *person) {
		old, before := p.active(), p.shards[0].volume
		t := p.aim(old, 0, 2*time.Second)
		t.cut(&p.apart)
		for i := range old.links {
			t.cut(&old.links[i])
		}
		p.sleep(ctx, t.lasts-callTimeout)
		old.partner().restart(old.partner().disk, time.Second)
		p.shards[0].goBack([]volume{before, before, before}, 1)
	}},
	{"the journal's shard loses its first name", func(ctx context.Context, p *person) {
		p.leaveOldData(ctx, withJournal)
		s := p.shards[0]
		p.Park(ctx, settleMax, func() bool { return s.identity != nil })
		s.goBack(s.earlier[len(s.earlier)-1:], 1)
	}},
	{"another venue's unnamed checkpoint ends within old data, and has more accounts' records", func(ctx context.Context, p *person) {
		p.giantDue = true
		p.Park(ctx, settleMax, func() bool { return p.tip().end > frame.RecordsMax })
		p.leaveOldData(ctx, withoutJournal)
		p.Park(ctx, settleMax, p.isMigrated)
		for _, x := range p.pair {
			p.aim(x, 0, 0).replaceCheckpoints(otherVenues()[3].disk)
		}
	}},
}

func (w *world) aim(x *exchange, shard int, lasts time.Duration) target {
	return target{w, x, w.shards[shard], lasts}
}

func TestScriptsNeedNoPerson(t *testing.T) {
	long.Scenario(t)
	for _, script := range scripts {
		t.Run(script.name, func(t *testing.T) {
			for seed := range uint64(8) {
				w := newWorld(seed, nil)
				w.giantDue, w.outboxKeeps, w.checkpointEvery = false, 256, checkEvery
				w.retention = journal.Retention{Keep: time.Second, BytesMax: math.MaxInt64}
				w.play(func(p *person, ctx context.Context) {
					p.sleep(ctx, 4*time.Second)
					script.play(ctx, p)
					p.sleep(ctx, time.Second)
				})
				if r := w.result; r.Err != nil || r.Counts["helped"] > 0 {
					t.Fatalf("variant %d: %v; a person has helped %d times", seed, r.Err, r.Counts["helped"])
				}
			}
		})
	}
}
