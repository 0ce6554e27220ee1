package up

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

const (
	// enginesRoomBytes is what imports leave free for the engines, whose nodes refuse records below 256 MiB. The difference
	// is more than an import writes between two looks and while it stops.
	enginesRoomBytes = 384 << 20
	roomPoll         = 50 * time.Millisecond
)

// ErrNoRoom means that an import has given way to the engines on its disk.
var ErrNoRoom = errors.New("the disk is too small for this import")

// CheckRoom fails unless an import can write so many bytes to the disk of dir.
func CheckRoom(dir string, bytes int64) error {
	if files.HasRoom(dir, bytes+enginesRoomBytes) {
		return nil
	}
	if bytes == 0 {
		return fmt.Errorf("%w: the engines in %s need %d MiB to stay free: make room, or import fewer files", ErrNoRoom, dir, enginesRoomBytes>>20)
	}
	return fmt.Errorf("%w: it may take %d MiB, and the engines in %s need %d MiB to stay free: make room, or import fewer files",
		ErrNoRoom, bytes>>20, dir, enginesRoomBytes>>20)
}

// WhileRoom returns a context that ends as soon as check fails, with that error as its cause. The caller must call stop.
func WhileRoom(ctx context.Context, check func() error) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for sleep.For(ctx, roomPoll) {
			if err := check(); err != nil {
				cancel(err)
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// HasGivenWay reports whether the disk has ended a context of WhileRoom.
func HasGivenWay(ctx context.Context) bool { return errors.Is(context.Cause(ctx), ErrNoRoom) }
