// Package presence keeps an exchange or engine from fencing another one that is alive.
//
// The writer announces itself every second to the leader of the journal's shard. A newcomer watches those announcements
// before it fences. Nothing is stored, and no clocks are compared. A wrong verdict costs what any takeover costs: epochs
// still allow only one writer.
package presence

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Silence is how long a writer must be silent to count as dead.
const Silence = 5 * time.Second

const (
	announceEvery = time.Second
	watchEvery    = 200 * time.Millisecond
	leaveWait     = 250 * time.Millisecond
	nameBytesMax  = 512
)

// ErrOccupied means that another writer is alive.
var ErrOccupied = errors.New("another exchange or engine is writing to this cluster")

// Storage is the journal's shard; *client.Client is one.
type Storage interface {
	Announce(context.Context, *storagepb.Announcement) (*storagepb.Announcement, error)
}

// Writer identifies a writer.
type Writer struct {
	Incarnation uint64 // with which it has last fenced; 0 if it never has
	Name        string
}

// Name returns the name of the writer that has locked a directory on this machine.
func Name(dir string) string {
	host, _ := os.Hostname() // the directory alone still helps a person
	if whole, err := filepath.Abs(dir); err == nil {
		dir = whole
	}
	name := host + ":" + dir
	return strings.ToValidUTF8(name[:min(len(name), nameBytesMax)], "")
}

// Keep announces a writer until ctx ends. It calls displaced each time that it hears of a later writer.
func Keep(ctx context.Context, h task.Host, s Storage, w Writer, displaced func(context.Context)) {
	for alive := true; alive; alive = sleep.TogetherOn(ctx, h, announceEvery) {
		asking, cancel := h.WithTimeout(ctx, announceEvery)
		kept, _ := s.Announce(asking, &storagepb.Announcement{Incarnation: w.Incarnation, Name: w.Name}) // delivery reports an outage
		if kept.GetIncarnation() > w.Incarnation {
			displaced(asking)
		}
		cancel()
	}
}

// Leave says that a writer has stopped, so that the next one need not wait.
func Leave(h task.Host, s Storage, w Writer) {
	ctx, cancel := h.WithTimeout(context.Background(), leaveWait)
	defer cancel()
	_, _ = s.Announce(ctx, &storagepb.Announcement{Incarnation: w.Incarnation, Name: w.Name, Left: true}) // or it waits for Silence
}

// Check returns nil if self may fence the writer of incarnation last, the highest in storage. That takes no time if there
// was no writer, if it has left, or if it was self. Otherwise Check watches for Silence, and returns an error that wraps
// ErrOccupied at the first sign of life.
func Check(ctx context.Context, h task.Host, s Storage, self Writer, last uint64) error {
	if last == 0 {
		return nil
	}
	return watch(ctx, h, s, last, Silence, func(a *storagepb.Announcement) bool {
		if a.Incarnation < last { // this leader has not heard of the last writer
			return self.Incarnation == last
		}
		return a.Left || self == Writer{a.Incarnation, a.Name} // the copy of a directory has another name
	})
}

// Watch returns nil once no writer from incarnation last on has been heard for silence. It fails like Check. A writer that
// has left may be restarting, so Watch waits for that one too.
func Watch(ctx context.Context, h task.Host, s Storage, last uint64, silence time.Duration) error {
	return watch(ctx, h, s, last, silence, func(*storagepb.Announcement) bool { return false })
}

// watch counts the answers of one leader instead of time, because nobody can announce itself while storage is down.
func watch(ctx context.Context, h task.Host, s Storage, last uint64, silence time.Duration, free func(*storagepb.Announcement) bool) error {
	var before *storagepb.Announcement
	for left := silence; left > 0; left -= watchEvery {
		if before != nil && !h.Sleep(ctx, watchEvery) {
			return ctx.Err()
		}
		now, err := s.Announce(ctx, new(storagepb.Announcement))
		switch {
		case err != nil:
			return fmt.Errorf("ask who writes: %w", err)
		case now == nil || free(now):
			return nil
		case before == nil || now.Member != before.Member:
			left = silence
		case now.Incarnation >= last && (now.Incarnation != before.Incarnation || now.Count != before.Count):
			return fmt.Errorf("%w: %s, incarnation %d", ErrOccupied, now.Name, now.Incarnation)
		}
		before = now
	}
	return nil
}
