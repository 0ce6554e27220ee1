package sleep

import (
	"context"
	"time"
)

const (
	// Paced work runs for paceTurn at a time, and takes 1/paceDivisor of a processor.
	paceTurn    = time.Millisecond
	paceDivisor = 4
	// paceRestMax bounds a rest. A long turn has mostly waited, for a disk or for a processor.
	paceRestMax = 12 * time.Millisecond
)

// Pacer spreads background work over time, so that requests find a free processor. It is for one goroutine at a time.
type Pacer struct {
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
	ended := p.turn.Add(worked)
	For(p.ctx, min((paceDivisor-1)*worked, paceRestMax))
	p.turn = time.Now()
	p.rested += p.turn.Sub(ended)
}

// Worked returns the time since NewPacer, less the rests.
func (p *Pacer) Worked() time.Duration { return time.Since(p.began) - p.rested }
