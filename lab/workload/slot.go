package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/oracle"
)

const (
	// fenceWait bounds how long former writers may take to notice that they are fenced,
	// once all faults are healed.
	fenceWait = 30 * time.Second
	// resumeWait bounds the time until every writer gets an acknowledgement, once all
	// faults are healed.
	resumeWait = 30 * time.Second
)

// slot is a sequence of writers for the same instruments. Each has a higher incarnation
// than the one before. Half of the writers are stopped when the next one takes over. The
// others continue until they are fenced.
type slot struct {
	work    *Workload
	shard   *shard
	ledgers []*oracle.Ledger
	number  int
	random  *rand.Rand
	hosts   [2]string // used in turn by consecutive writers

	incarnation uint64
	running     []*runningWriter // writers that have not ended
	settled     chan struct{}    // closed when no further writer will start
}

type runningWriter struct {
	w    *writer
	end  context.CancelFunc
	done chan struct{}
}

func (w *Workload) newSlot(s *shard, number int, ledgers []*oracle.Ledger) *slot {
	out := &slot{work: w, shard: s, ledgers: ledgers, number: number, random: w.random(streamSlot + uint64(number)), settled: make(chan struct{})}
	for i := range out.hosts {
		out.hosts[i] = fmt.Sprintf("writer-%d%c", number, 'a'+i)
		w.hosts = append(w.hosts, out.hosts[i])
	}
	return out
}

// run runs writers until ctx ends. After calm is closed, no new writer takes over.
func (s *slot) run(ctx context.Context, calm <-chan struct{}) {
	s.startWriter(ctx)
	for s.wait(ctx, calm) {
		if s.random.IntN(2) == 0 {
			s.running[len(s.running)-1].end()
		}
		s.startWriter(ctx)
		s.work.counts.takeovers.Add(1)
		s.dropEnded()
	}
	close(s.settled)
	for _, r := range s.running {
		<-r.done
	}
}

func (s *slot) wait(ctx context.Context, calm <-chan struct{}) bool {
	timer := time.NewTimer(between(s.random, s.work.Takeover, 4*s.work.Takeover))
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-calm:
	case <-ctx.Done():
	}
	return false
}

func (s *slot) startWriter(ctx context.Context) {
	s.incarnation++
	w := &writer{
		work: s.work, shard: s.shard, ledgers: s.ledgers, incarnation: s.incarnation,
		conn:    connection{work: s.work, host: s.hosts[s.incarnation%2]},
		random:  s.work.random(streamWriter + uint64(s.number)<<16 + s.incarnation),
		waiting: waiting{outages: s.shard.outages},
	}
	s.work.Event("%s begins with %s", w.name(), s.ledgers[0].Symbol())
	ctx, end := context.WithCancel(ctx)
	r := &runningWriter{w: w, end: end, done: make(chan struct{})}
	s.running = append(s.running, r)
	go func() {
		defer close(r.done)
		defer end()
		w.run(ctx)
	}()
}

func (s *slot) dropEnded() {
	kept := s.running[:0]
	for _, r := range s.running {
		select {
		case <-r.done:
		default:
			kept = append(kept, r)
		}
	}
	s.running = kept
}

// AwaitResumption checks that every writer makes progress, and that former writers notice that they are fenced. Call it
// while Run runs, after calm is closed and all faults are healed.
func (w *Workload) AwaitResumption(ctx context.Context) {
	began := time.Now()
	for _, s := range w.shards {
		for _, l := range s.ledgers {
			before := l.Acked()
			for l.Acked() == before {
				if time.Since(began) > resumeWait {
					w.Findings.Add(oracle.Broken, 1, "%s: nothing was acknowledged within %s after all faults were healed", l.Symbol(), resumeWait)
					break
				}
				if !sleep.For(ctx, 10*time.Millisecond) {
					return
				}
			}
		}
	}
	for _, s := range w.slots {
		s.awaitFenced(ctx, began.Add(resumeWait+fenceWait))
	}
	w.Event("all writers go on %s after the last fault", time.Since(began).Round(time.Millisecond))
}

// awaitFenced waits until all writers of the slot except the last have ended.
func (s *slot) awaitFenced(ctx context.Context, deadline time.Time) {
	<-s.settled
	for _, r := range s.running[:len(s.running)-1] {
		timer := time.NewTimer(time.Until(deadline))
		select {
		case <-r.done:
		case <-timer.C:
			s.work.Findings.Add(oracle.Broken, 1, "%s was not fenced within %s, although %s has taken over", r.w.name(), fenceWait, s.running[len(s.running)-1].w.name())
		case <-ctx.Done():
		}
		timer.Stop()
	}
}
