package pairing

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// strangerSilence is how long a stranger must be gone before a pair that it has kept out starts. It outlasts the
// stranger's ordinary restarts.
const strangerSilence = time.Minute

// writers tells the pair's own writers from strangers. The pair's rules decide when to fence the partner. A stranger is
// fenced only when it is dead.
type writers struct {
	mu       sync.Mutex
	highest  uint64 // incarnation with which either exchange has fenced
	untold   bool   // the partner's release does not tell its incarnations
	stranger uint64 // the incarnation that includes has last denied
}

// OnFence is recorder.Config.OnFence.
func (d *Driver) OnFence(incarnation uint64) {
	l := &d.writers
	l.mu.Lock()
	defer l.mu.Unlock()
	l.highest = max(l.highest, incarnation)
}

// tell returns the value for a heartbeat or its answer.
func (l *writers) tell() *uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	highest := l.highest
	return &highest
}

// hear takes what the partner tells.
func (l *writers) hear(highest *uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.untold = highest == nil; !l.untold {
		l.highest = max(l.highest, *highest)
	}
}

// includes is recorder.Config.MayDisplace.
func (l *writers) includes(incarnation uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	own := l.untold || incarnation <= l.highest
	if !own {
		l.stranger = incarnation
	}
	return own
}

func (l *writers) lastStranger() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.stranger
}

// MayDisplace is recorder.Config.MayDisplace. Config.Displace ends with the pair's first fence, or two pairs that were
// both told to displace would take turns for ever.
func (d *Driver) MayDisplace(incarnation uint64) bool {
	return d.Displace && *d.writers.tell() == 0 || d.writers.includes(incarnation)
}

// awaitStranger waits until the writer that has kept this exchange out is gone, or turns out to be the partner.
func (d *Driver) awaitStranger(ctx context.Context, cause error) {
	const message = "this exchange does not start"
	d.Log.Error(message, "because", cause)
	stranger := d.writers.lastStranger()
	ctx, cancel := context.WithCancel(ctx)
	defer d.Host.Join(d.Host.Go(func() {
		defer cancel()
		_ = d.Site.AwaitVacancy(ctx, stranger, strangerSilence) // the next start checks again, and reports
	}))
	defer cancel()
	said := complaints{host: d.Host, log: d.Log, message: message, due: d.Host.Now().Add(complainEvery)}
	for !d.writers.includes(stranger) && d.Host.Sleep(ctx, d.TakeoverAfter) {
		said.say(message, "because", cause)
		_, err := d.Ask(ctx, pb.PairRole_PAIR_ROLE_UNSPECIFIED) // an answer updates the writers
		if status.Code(err) == codes.Unimplemented {            // the partner runs alone, and was only out of reach
			return
		}
	}
}
