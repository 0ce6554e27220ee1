package sleep

import (
	"context"
	"sync"
	"time"
)

const (
	// Paced work runs for paceTurn at a time. All of it in a process together takes 1/paceDivisor of a processor.
	paceTurn    = time.Millisecond
	paceDivisor = 4
	// paceRestMax bounds a rest. A long turn has mostly waited, for a disk or for a processor.
	paceRestMax = 12 * time.Millisecond
	// paceDebtMax bounds the rests that several jobs owe together.
	paceDebtMax = 4 * paceRestMax
)

// budget is what all upkeep of the process shares: flushes, compactions, snapshots, checkpoints, proofs and exports.
var budget struct {
	sync.Mutex
	paid time.Time // when the work so far has had its rests
}

// charge adds a turn that ends now to the budget, and returns how long the job must rest: for its own turn, and for what
// the other jobs still owed when that began.
func charge(worked, owed time.Duration, now time.Time) time.Duration {
	budget.Lock()
	defer budget.Unlock()
	others := budget.paid.Sub(now.Add(-worked))
	if others < 0 || others > paceDebtMax+worked { // or another clock has written it
		others = 0
	}
	rest := min(others+owed, paceDebtMax)
	budget.paid = now.Add(rest)
	return rest
}

// Pacer spreads background work over time, so that requests find a free processor. It is for one goroutine at a time.
type Pacer struct {
	// Urgency, if set, says how far the work is behind: from 0, with all its rests, to 1, with none.
	Urgency func() float64

	ctx         context.Context
	began, turn time.Time
	rested      time.Duration
}

// NewPacer returns a pacer for work that begins now. Once ctx has ended, the work goes on at full speed.
func NewPacer(ctx context.Context) *Pacer {
	now := time.Now()
	return &Pacer{ctx: ctx, began: now, turn: now}
}

// Pause rests if the turn is over. The work calls it often.
func (p *Pacer) Pause() {
	worked := time.Since(p.turn)
	if worked < paceTurn {
		return
	}
	ended, calm := p.turn.Add(worked), 1.0
	if p.Urgency != nil {
		calm = 1 - min(max(p.Urgency(), 0), 1)
	}
	if calm > 0 && p.ctx.Err() == nil {
		owed := time.Duration(calm * float64(min((paceDivisor-1)*worked, paceRestMax)))
		For(p.ctx, charge(worked, owed, ended))
	}
	p.turn = time.Now()
	p.rested += p.turn.Sub(ended)
}

// Worked returns the time since NewPacer, less the rests.
func (p *Pacer) Worked() time.Duration { return time.Since(p.began) - p.rested }
