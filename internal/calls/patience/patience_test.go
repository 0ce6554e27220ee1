package patience

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyTheWaitForAMessageCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lastMessage time.Time
		err := Read(With(t.Context(), time.Minute), func(ctx context.Context) error {
			for range 5 {
				Of(ctx).Waits(true)
				time.Sleep(59 * time.Second)
				Of(ctx).Waits(false)
				time.Sleep(time.Hour) // the caller is busy
			}
			for lastMessage = time.Now(); ctx.Err() == nil; time.Sleep(7 * time.Second) {
				Of(ctx).Waits(true) // each attempt says so
			}
			return ctx.Err()
		})
		if waited := time.Since(lastMessage); !errors.Is(err, ErrOver) || errors.Is(err, context.Canceled) || waited != 63*time.Second {
			t.Errorf("%v after %v", err, waited)
		}
	})
}
