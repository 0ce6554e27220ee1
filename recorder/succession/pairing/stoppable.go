package pairing

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/status"
)

// Stoppable returns an error if stopping this process now would lose records or interrupt trading. It waits for storage
// and the standby until ctx ends. If alone is set, the partner is known not to exist, and is not waited for.
func (d *Driver) Stoppable(ctx context.Context, alone bool) error {
	d.mu.Lock()
	x, s, published, missing := d.active, d.standby, d.position().Published, d.rules.Missing()
	d.mu.Unlock()
	switch {
	case x != nil:
		// A partner with other settings gets no handover. It waits for this process to stop.
		if err := x.Stoppable(ctx, published); err != nil || alone || d.refused.Load() {
			return err
		}
		if err := d.Prepared(ctx); err != nil {
			return errors.New(status.Convert(err).Message())
		}
	case d.isActive():
		return errors.New("it is becoming the active exchange")
	case missing > 0:
		return fmt.Errorf("it waits for %d records that only the other exchange's outbox has", missing)
	case s != nil:
		if err := s.Writable(ctx); err != nil {
			return fmt.Errorf("the active exchange needs its standby while storage accepts no records: %w", err)
		}
	}
	return nil
}
