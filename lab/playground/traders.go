package playground

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/orderflow/player"
	"github.com/countinghouse/countinghouse/lab/orderflow/recorded"
	"github.com/countinghouse/countinghouse/lab/orderflow/synthetic"
)

// traders make the market.
type traders interface {
	// Due returns when the next request is due, relative to the beginning of the flow.
	Due() time.Duration
	// step sends the next request.
	step(context.Context) error
}

const (
	// The playground opens when each side of each book has fullLevels prices. It checks that after every fillStep
	// requests.
	fullLevels = 5
	fillStep   = 20
	// To fill the books, the first openingMax recorded events are sent without pauses, but at most 1/openingDivisor of
	// the recording.
	openingMax     = 1000
	openingDivisor = 10
	// endPause is the pause before a finished recording starts over.
	endPause = time.Second
)

// fillBooks creates the traders and fills the books at full speed, so that the user finds a market at once.
func (p *playground) fillBooks(ctx context.Context) (err error) {
	to := newMarket(ctx, p.conn)
	if p.config.Recording != nil {
		t := &recordedTraders{recording: p.config.Recording, speed: p.config.Speed, out: p.out, to: to}
		p.traders = t
		return t.begin(ctx)
	}
	to.follow()
	t := &syntheticTraders{to: to}
	p.traders = t
	return t.begin(ctx, p.config.Instruments.Instruments, p.config.Rate)
}

// trade sends the flow. After a stall, such as a takeover, it resumes at the usual pace instead of catching up.
func (p *playground) trade(ctx context.Context) error {
	for began := time.Now().Add(-p.traders.Due()); ctx.Err() == nil; {
		wait := p.traders.Due() - time.Since(began)
		if wait > 0 {
			sleep.For(ctx, wait)
		} else if wait < -time.Second {
			began = began.Add(-wait)
		}
		if err := p.traders.step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// syntheticTraders send random orders.
type syntheticTraders struct {
	*player.Player
	to *market
}

func (t *syntheticTraders) step(context.Context) error {
	_, _, err := t.Step(t.to)
	return err
}

// begin sends orders until there are some on both sides of every book.
func (t *syntheticTraders) begin(ctx context.Context, terms []order.Instrument, rate float64) (err error) {
	t.Player, err = player.New(synthetic.Config{Seed: rand.Uint64(), Events: 1 << 62, Rate: rate, Accounts: accounts, KeepsSides: true}, terms,
		func(i int) float64 { return 1 / float64(i+1) })
	if err != nil {
		return err
	}
	t.Follow(t.to)
	late := time.Now().Add(startWait)
	for i := 0; i < len(terms) && ctx.Err() == nil; {
		switch name := terms[i].Name(); {
		case t.to.filled(name):
			i++
			continue
		case time.Now().After(late):
			return fmt.Errorf("%s has fewer than %d prices on a side after %v of trading", name, fullLevels, startWait)
		}
		for range fillStep {
			if err := t.step(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// recordedTraders send a recording in a loop.
type recordedTraders struct {
	*recorded.Flow
	recording *recorded.Recording
	speed     float64
	out       *output.Printer
	to        *market
}

// begin sends the beginning of the recording.
func (t *recordedTraders) begin(ctx context.Context) (err error) {
	if t.Flow, err = t.recording.Play(accounts / 2); err != nil {
		return err
	}
	t.Speed, t.Follow = t.speed, true
	for range min(t.recording.Events/openingDivisor, openingMax) {
		if _, err := t.Step(t.to); err != nil || ctx.Err() != nil {
			return err
		}
	}
	return nil
}

func (t *recordedTraders) step(ctx context.Context) error {
	more, err := t.Step(t.to)
	if more || err != nil {
		return err
	}
	t.out.Note("the recording has ended, and begins again")
	t.Close()
	sleep.For(ctx, endPause)
	for id := range uint64(accounts) {
		t.to.clear(id + 1)
	}
	return t.begin(ctx)
}
