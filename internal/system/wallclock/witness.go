package wallclock

import (
	"context"
	"slices"
	"time"
)

const (
	// pauseMax is the largest jump that a witness can confirm. Witnesses may have started with the wrong time.
	pauseMax = 30 * 24 * time.Hour
	// firstAnswerWait is how long the reading that notices a jump waits for the witnesses, so that no record gets the old time.
	// It is well below an exchange's lease.
	firstAnswerWait = 250 * time.Millisecond
	// askEvery is how often they are asked after that, in the background.
	askEvery = time.Second
)

// Verdict is what other clocks say about a time. Among several witnesses, the highest counts.
type Verdict int

// The verdicts.
const (
	Silent    Verdict = iota // too few answer
	Shared                   // they have this time, but may have jumped too
	Denied                   // they have another time
	Confirmed                // they have reached this time without a jump
)

// Witness compares a time with other clocks. It returns when ctx ends, and must not read this package's clock.
type Witness func(ctx context.Context, now time.Time) Verdict

// unaided has no witnesses, so it answers while process waits for a storage node in the same process.
var unaided = newGuard(readSystem)

// IsSteady reports whether the system's clock has not jumped ahead lately. Only then may it confirm another clock.
func IsSteady() bool {
	_, refused := unaided.now()
	return refused == 0
}

// Consult asks a witness about each jump, until ctx ends.
func Consult(ctx context.Context, w Witness) { process.consult(ctx, &w) }

func (g *guard) consult(ctx context.Context, w *Witness) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.witnesses = append(g.witnesses, w)
	context.AfterFunc(ctx, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.witnesses = slices.DeleteFunc(g.witnesses, func(other *Witness) bool { return other == w })
	})
}

func ask(witnesses []*Witness, now time.Time, wait time.Duration) (verdict Verdict) {
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	for _, w := range witnesses {
		verdict = max(verdict, (*w)(ctx, now))
	}
	return verdict
}

// askAgain asks the witnesses until they confirm a jump, or it is over.
func (g *guard) askAgain(jumped time.Time) {
	for {
		g.now() // notices that the jump was undone, or has lasted long enough
		g.mu.Lock()
		_, uptime := g.read()
		witnesses, isOver := slices.Clone(g.witnesses), !g.jumped.Equal(jumped)
		g.mu.Unlock()
		if isOver {
			return
		}
		g.hear(jumped, ask(witnesses, jumped.Add(uptime), askEvery))
		time.Sleep(askEvery)
	}
}

// hear takes a later verdict on a jump.
func (g *guard) hear(jumped time.Time, verdict Verdict) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.isDenied {
		verdict = g.withService(verdict, jumped)
	}
	if verdict == Silent || !g.jumped.Equal(jumped) {
		return
	}
	g.isDenied = verdict == Denied
	if verdict == Confirmed && g.mayBePauses() {
		g.follow(jumped)
	}
}
