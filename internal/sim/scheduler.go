package sim

import (
	"context"
	"iter"
	"math/rand/v2"
	"slices"
	"sort"
	"time"
)

// forever is longer than any run.
const forever = time.Hour

// scheduler runs tasks and events one at a time. Time moves only when nothing can run.
type scheduler struct {
	rand    *rand.Rand
	now     time.Duration
	events  []event // by time
	tasks   []*task
	running *task
}

type event struct {
	at time.Duration
	do func()
}

// task is a coroutine. It is parked until ready returns true, its deadline passes, or ctx ends.
type task struct {
	host     *host
	resume   func() (struct{}, bool)
	park     func(struct{}) bool
	ctx      context.Context
	deadline time.Duration
	ready    func() bool
}

func (s *scheduler) oneIn(n int) bool { return s.rand.IntN(n) == 0 }

func (s *scheduler) upTo(d time.Duration) time.Duration {
	return 1 + time.Duration(s.rand.Int64N(int64(d)))
}

// after schedules a function that does not block.
func (s *scheduler) after(d time.Duration, do func()) {
	i := sort.Search(len(s.events), func(i int) bool { return s.events[i].at > s.now+d })
	s.events = slices.Insert(s.events, i, event{s.now + d, do})
}

// step runs one task until it parks, or else moves the time to the next deadline or event.
func (s *scheduler) step() {
	next, first := s.now+forever, s.rand.IntN(len(s.tasks))
	for i := range s.tasks {
		switch t := s.tasks[(first+i)%len(s.tasks)]; {
		case t.host.frozenUntil > s.now:
			next = min(next, t.host.frozenUntil)
		case t.deadline <= s.now || t.ctx.Err() != nil || t.ready():
			s.run(t)
			return
		default:
			next = min(next, t.deadline)
		}
	}
	if s.now = next; len(s.events) > 0 && s.events[0].at <= next {
		e := s.events[0]
		s.now, s.events = e.at, slices.Delete(s.events, 0, 1)
		e.do()
	}
}

func (s *scheduler) run(t *task) {
	s.running = t
	if _, parked := t.resume(); !parked {
		s.tasks = slices.DeleteFunc(s.tasks, func(other *task) bool { return other == t })
	}
}

// host is a machine. It implements journal.Clock, and most of journal.Storage.
type host struct {
	*world
	name        string
	permille    time.Duration // the rate of its clock
	frozenUntil time.Duration
	cutUntil    [shardCount]time.Duration
}

func (w *world) newHost(name string) *host {
	return &host{world: w, name: name, permille: 1000 + 25*time.Duration(w.rand.IntN(3))}
}

// spawn starts a task. A task is killed through its context: from then on it neither blocks nor sends.
func (h *host) spawn(ctx context.Context, body func(context.Context)) {
	t := &task{host: h}
	t.resume, _ = iter.Pull(func(park func(struct{}) bool) { // each task runs to its end
		if t.park = park; ctx.Err() == nil {
			body(ctx)
		}
	})
	h.tasks = append(h.tasks, t)
}

// await parks the running task for up to d of the host's time. It reports whether ready is true and ctx has not ended.
func (h *host) await(ctx context.Context, d time.Duration, ready func() bool) bool {
	if ctx.Err() == nil {
		t := h.running
		t.ctx, t.deadline, t.ready = ctx, h.now+d*1000/h.permille+1, ready
		t.park(struct{}{})
	}
	return ctx.Err() == nil && ready()
}

// sleep returns false if ctx has ended.
func (h *host) sleep(ctx context.Context, d time.Duration) bool {
	h.await(ctx, d, func() bool { return false })
	return ctx.Err() == nil
}

func (h *host) Now() time.Time { return time.Unix(1e9, int64(h.now)*int64(h.permille)/1000) }

func (h *host) Wait(ctx context.Context, d time.Duration, wake <-chan struct{}) {
	h.await(ctx, d, func() bool {
		select {
		case <-wake:
			return true
		default:
			return false
		}
	})
}
