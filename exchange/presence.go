package exchange

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/internal/presence"
)

// ErrOccupied means that a start would have fenced a live exchange or engine; see Config.MayDisplace.
var ErrOccupied = presence.ErrOccupied

// seat is an exchange's place as the cluster's writer. Only the goroutine that fences changes it.
type seat struct {
	self    presence.Writer
	checked uint64             // the last incarnation that checkVacant has found dead
	quit    context.CancelFunc // ends the announcements; nil until this process has fenced
}

// checkVacant returns an error if the last writer is alive, unless this exchange may displace it.
func (x *Exchange) checkVacant(ctx context.Context, stored *survey, wait time.Duration) error {
	last := stored.incarnation(func(epoch uint64) uint64 {
		if subscriber.Restored(epoch) {
			return 0
		}
		return subscriber.IncarnationOf(epoch)
	})
	if last == x.seat.checked || x.config.MayDisplace == nil || x.config.MayDisplace(last) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*presence.Silence+wait)
	defer cancel()
	if x.delivery == nil { // after a start without storage, Open has returned by now
		defer x.report(ctx, func() Progress { return Progress{Phase: PhaseWatch} })()
	}
	switch err := presence.Check(ctx, x.client, x.seat.self, last); {
	case errors.Is(err, ErrOccupied) && x.config.isForeign():
		return fmt.Errorf("%w: stop it first; the option Displace (--displace) takes its place, and loses what it has not delivered", err)
	case errors.Is(err, ErrOccupied):
		return fmt.Errorf("%w: stop it first, or pair the two with --partner; --displace takes its place, and loses what it has not delivered", err)
	case err != nil:
		return fmt.Errorf("%w: %w", ErrShards, err)
	}
	x.seat.checked = last
	return nil
}

// announce tells storage that this exchange is the writer, until it ends.
func (x *Exchange) announce(incarnation uint64) {
	x.seat.self.Incarnation = incarnation
	if x.config.OnFence != nil {
		x.config.OnFence(incarnation)
	}
	if x.seat.quit != nil {
		x.seat.quit()
	}
	ctx, quit := context.WithCancel(x.alive)
	self := x.seat.self
	x.seat.quit = quit
	x.background.Go(func() { presence.Keep(ctx, x.client, self, x.stopIfFenced) })
}

// stopIfFenced stops an exchange of a pair that a stranger has displaced. Its standby would go on renewing its lease, so
// an idle one would answer one more order, and lose it. The same holds for the writer of a foreign engine.
func (x *Exchange) stopIfFenced(ctx context.Context) {
	if x.config.Lease == nil && !x.config.isForeign() || x.config.MayDisplace == nil {
		return
	}
	if err := x.Writes(ctx); errors.Is(err, subscriber.ErrFenced) {
		x.deliveryStopped(err)
	}
}

// vacate lets any exchange start at once. An exchange of a pair that has traded keeps the place for its partner.
func (x *Exchange) vacate() {
	if x.seat.quit != nil && (x.config.Lease == nil || x.router == nil) {
		presence.Leave(x.client, x.seat.self)
	}
}

// AwaitVacancy returns once no writer from an incarnation on has been alive for silence.
func AwaitVacancy(ctx context.Context, config Config, incarnation uint64, silence time.Duration) error {
	c, disconnect, err := config.connect(ctx)
	if err != nil {
		return err
	}
	for err = ErrOccupied; errors.Is(err, ErrOccupied); {
		err = presence.Watch(ctx, c, incarnation, silence)
	}
	return errors.Join(err, disconnect())
}
