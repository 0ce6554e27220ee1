package wallclock

import (
	"context"
	"slices"
	"time"
)

const (
	// pauseMax is the largest jump that a witness can confirm. Witnesses may share a wrong source of time, or the machine.
	pauseMax = 30 * 24 * time.Hour
	// firstAnswerWait is how long the reading that notices a jump waits for the witnesses, so that no record gets the old time.
	// It is well below an exchange's lease.
	firstAnswerWait = 250 * time.Millisecond
	// askEvery is how often they are asked after that, in the background.
	askEvery = time.Second
)

// Witness reports whether other clocks agree with a time. It returns when ctx ends, and must not read this package's clock.
type Witness func(ctx context.Context, now time.Time) bool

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

func confirmed(witnesses []*Witness, now time.Time, wait time.Duration) bool {
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	return slices.ContainsFunc(witnesses, func(w *Witness) bool { return (*w)(ctx, now) })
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
		if confirmed(witnesses, jumped.Add(uptime), askEvery) {
			break
		}
		time.Sleep(askEvery)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.jumped.Equal(jumped) {
		g.follow(jumped)
	}
}
