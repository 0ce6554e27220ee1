package pair

import (
	"context"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/sleep"
)

// strangerSilence is how long a stranger must be gone before a pair that it has kept out starts. It outlasts the
// stranger's ordinary restarts.
const strangerSilence = time.Minute

// lineage tells the pair's own writers from strangers. The pair's rules decide when to fence the partner. A stranger is
// fenced only when it is dead.
type lineage struct {
	mu       sync.Mutex
	highest  uint64 // incarnation with which either exchange has fenced
	untold   bool   // the partner's release does not tell its incarnations
	stranger uint64 // the incarnation that includes has last denied
}

// fenced is exchange.Config.OnFence.
func (l *lineage) fenced(incarnation uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.highest = max(l.highest, incarnation)
}

// tell returns the value for a heartbeat or its answer.
func (l *lineage) tell() *uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	highest := l.highest
	return &highest
}

// hear takes what the partner tells.
func (l *lineage) hear(highest *uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.untold = highest == nil; !l.untold {
		l.highest = max(l.highest, *highest)
	}
}

// includes is exchange.Config.MayDisplace.
func (l *lineage) includes(incarnation uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	own := l.untold || incarnation <= l.highest
	if !own {
		l.stranger = incarnation
	}
	return own
}

func (l *lineage) lastStranger() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.stranger
}

// mayDisplace is exchange.Config.MayDisplace. Config.Displace ends with the pair's first fence, or two pairs that were
// both told to displace would take turns for ever.
func (n *Node) mayDisplace(incarnation uint64) bool {
	return n.config.Displace && *n.lineage.tell() == 0 || n.lineage.includes(incarnation)
}

// awaitStranger waits until the writer that has kept this exchange out is gone, or turns out to be the partner.
func (n *Node) awaitStranger(ctx context.Context, cause error) {
	const message = "this exchange does not start"
	n.log.Error(message, "because", cause)
	stranger := n.lineage.lastStranger()
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() {
		defer cancel()
		_ = exchange.AwaitVacancy(ctx, n.base, stranger, strangerSilence) // the next start checks again, and reports
	})
	said := complaints{log: n.log, message: message, due: time.Now().Add(complainEvery)}
	for !n.lineage.includes(stranger) && sleep.For(ctx, n.config.TakeoverAfter) {
		said.say(message, "because", cause)
		_, _ = n.ask(ctx, pb.PairRole_PAIR_ROLE_UNSPECIFIED) // an answer updates the lineage
	}
}
