package torture

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/countinghouse/countinghouse/internal/sleep"
)

const (
	takeoverMin = 3 * time.Second // minimum time until the next writer takes over
	takeoverMax = 12 * time.Second
	// fenceWait bounds how long former writers may take to notice that they are fenced,
	// once all faults are healed.
	fenceWait = 30 * time.Second
	// resumeWait bounds the time until every writer gets an acknowledgement, once all
	// faults are healed.
	resumeWait = 30 * time.Second
)

// writerBase keeps writer numbers apart from sequence numbers. Both are stored as order ids, which readers look up.
const writerBase = 1 << 48

// slot is a sequence of writers for the same instruments. Each has a higher incarnation
// than the one before. Half of the writers are stopped when the next one takes over. The
// others continue until they are fenced.
type slot struct {
	t       *torture
	shard   *shard
	ledgers []*ledger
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

func (t *torture) newSlot(s *shard, number int, ledgers []*ledger) *slot {
	out := &slot{t: t, shard: s, ledgers: ledgers, number: number, random: t.random(streamSlot + uint64(number)), settled: make(chan struct{})}
	for i := range out.hosts {
		out.hosts[i] = fmt.Sprintf("writer-%d%c", number, 'a'+i)
		t.hosts = append(t.hosts, out.hosts[i])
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
		s.t.counts.takeovers.Add(1)
		s.dropEnded()
	}
	close(s.settled)
	for _, r := range s.running {
		<-r.done
	}
}

func (s *slot) wait(ctx context.Context, calm <-chan struct{}) bool {
	timer := time.NewTimer(takeoverMin + time.Duration(s.random.Int64N(int64(takeoverMax-takeoverMin))))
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
	number := s.t.writers.Add(1)
	w := &writer{
		t: s.t, shard: s.shard, ledgers: s.ledgers, number: writerBase + number, incarnation: s.incarnation,
		conn:    connection{t: s.t, host: s.hosts[s.incarnation%2]},
		random:  s.t.random(streamWriter + uint64(s.number)<<16 + s.incarnation),
		waiting: waiting{outages: s.shard.outages},
	}
	s.t.event("%s begins with %s", w.name(), s.ledgers[0].sym)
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

// awaitResumption checks that every writer makes progress after all faults are healed,
// and that former writers notice that they are fenced.
func (t *torture) awaitResumption(ctx context.Context, slots []*slot) {
	began := time.Now()
	for _, s := range t.shards {
		for _, l := range s.ledgers {
			before := l.acknowledgedRecords()
			for l.acknowledgedRecords() == before {
				if time.Since(began) > resumeWait {
					t.found.add(broken, 1, "%s: nothing was acknowledged within %s after all faults were healed", l.sym, resumeWait)
					break
				}
				if !sleep.For(ctx, 10*time.Millisecond) {
					return
				}
			}
		}
	}
	for _, s := range slots {
		s.awaitFenced(ctx, began.Add(resumeWait+fenceWait))
	}
	t.event("all writers go on %s after the last fault", time.Since(began).Round(time.Millisecond))
}

// awaitFenced waits until all writers of the slot except the last have ended.
func (s *slot) awaitFenced(ctx context.Context, deadline time.Time) {
	<-s.settled
	for _, r := range s.running[:len(s.running)-1] {
		timer := time.NewTimer(time.Until(deadline))
		select {
		case <-r.done:
		case <-timer.C:
			s.t.found.add(broken, 1, "%s was not fenced within %s, although %s has taken over", r.w.name(), fenceWait, s.running[len(s.running)-1].w.name())
		case <-ctx.Done():
		}
		timer.Stop()
	}
}
