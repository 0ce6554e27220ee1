package sim

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

func (w *world) entries() (n uint64) {
	for _, s := range w.shards {
		n += s.applied
	}
	return n
}

// A migration is interrupted after each of its writes to a shard in turn. No record may be lost, and nobody helps.
func TestAMigrationSurvivesAKillAtEachStep(t *testing.T) {
	long.Scenario(t)
	kills := map[string]func(*person){
		"the exchanges": func(p *person) {
			for _, x := range p.pair {
				x.restart(x.disk, 0)
			}
		},
		"the migrating exchange": func(p *person) {
			for _, x := range p.pair {
				if x.disk.outbox != nil {
					x.restart(x.disk, 2*takeoverAfter)
				}
			}
		},
		"the leaders": func(p *person) {
			for _, s := range p.shards {
				s.restart()
			}
		},
	}
	for kind := range oldDataKinds {
		for victims, kill := range kills {
			step := uint64(0)
			for isDone := false; !isDone; step++ {
				w := newWorld(step, nil)
				w.unattended, w.giantDue, w.retention.BytesMax = true, false, math.MaxInt64
				w.play(func(p *person, ctx context.Context) {
					p.awaitTrading(ctx)
					p.sleep(ctx, time.Second)
					p.leaveOldData(ctx, kind)
					published, before := p.traded, p.entries()
					p.Park(ctx, settleMax, func() bool { return p.entries() >= before+step })
					isDone = p.isMigrated()
					kill(p)
					isKept := p.await(ctx, settleMax, func() bool { return p.isMigrated() && p.isFinal(published) })
					p.require(isKept, "loss", "record %d is not final after the migration", published.end)
				})
				if err := w.result.Err; err != nil {
					t.Fatalf("old data %d, a kill of %s after %d writes: %v", kind, victims, step, err)
				}
			}
			t.Logf("old data %d, kills of %s: %d steps", kind, victims, step)
			if step < 2*streamCount {
				t.Errorf("old data %d: the migration has only %d steps", kind, step)
			}
		}
	}
}
