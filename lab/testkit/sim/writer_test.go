package sim

import (
	"context"
	"flag"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

func TestAnEnginePublishesThroughTheLossOfItsWriter(t *testing.T) {
	long.Scenario(t)
	const away = 3 * time.Second
	resent := 0
	for name, fault := range map[string]func(target){
		"dead":               func(t target) { t.x.restart(t.x.disk, t.lasts) },
		"dead with its disk": func(t target) { t.replaceDisk(new(disk)) },
		"frozen":             func(t target) { t.extend(&t.x.frozenUntil) },
		"cut off": func(t target) {
			t.cut(&t.apart)
			for i := range t.x.links {
				t.cut(&t.x.links[i])
			}
		},
	} {
		for seed := range uint64(4) {
			w := newWorld(seed, nil)
			w.addPublisher()
			w.unattended = true
			w.play(func(p *person, ctx context.Context) {
				for _, longer := range []time.Duration{0, takeoverAfter} { // the writer that has returned takes over again, with a doubled delay
					p.sleep(ctx, away)
					x, before := p.active(), p.publisher.durable
					p.require(x.partner().following != nil, "progress", "there is no standby")
					fault(p.aim(x, 0, away))
					p.sleep(ctx, away-time.Second+longer)
					p.require(x.partner().leased() && p.publisher.durable > before+10, "progress", "publishing does not go on")
				}
			})
			resent += w.result.Counts["sends again"]
			if w.result.Err != nil {
				t.Errorf("%s, variant %d: %v", name, seed, w.result.Err)
			}
		}
	}
	if resent == 0 {
		t.Error("no takeover has lost a transaction that was not durable")
	}
}

var writerSeeds = flag.Int("writer-seeds", 16, "storms on an engine's writers")

func TestAnEnginesTradesAreStoredOnceInAStorm(t *testing.T) {
	for seed := range uint64(*writerSeeds) {
		w := newWorld(seed, nil)
		w.addPublisher()
		w.play((*person).harass)
		if w.result.Err != nil {
			t.Errorf("variant %d: %v", seed, w.result.Err)
		}
	}
}
