package sim

import (
	"container/heap"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/task"
)

// forever is longer than any run.
const forever = time.Hour

// scheduler runs tasks and events one at a time. Time moves only when nothing can run.
type scheduler struct {
	rand    *rand.Rand
	now     time.Duration
	events  events
	tasks   []*coroutine
	killed  []*coroutine
	running *coroutine
}

type event struct {
	at time.Duration
	do func() // nil once it is called off
}

// events is a heap, with the earliest first.
type events []*event

func (e events) Len() int           { return len(e) }
func (e events) Less(i, j int) bool { return e[i].at < e[j].at }
func (e events) Swap(i, j int)      { e[i], e[j] = e[j], e[i] }
func (e *events) Push(x any)        { *e = append(*e, x.(*event)) }

func (e *events) Pop() (last any) {
	*e, last = (*e)[:len(*e)-1], (*e)[len(*e)-1]
	return last
}

// coroutine is a task. It is parked until ready returns true, its deadline passes, or ctx ends.
type coroutine struct {
	of       *process
	resume   func() (struct{}, bool)
	stop     func()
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
func (s *scheduler) after(d time.Duration, do func()) *event {
	e := &event{s.now + d, do}
	heap.Push(&s.events, e)
	return e
}

// step runs one task until it parks, or else moves the time to the next deadline or event.
func (s *scheduler) step() {
	next, first := s.now+forever, s.rand.IntN(len(s.tasks))
	for i := range s.tasks {
		switch t := s.tasks[(first+i)%len(s.tasks)]; {
		case t.of.frozenUntil > s.now:
			next = min(next, t.of.frozenUntil)
		case t.ready() || t.deadline <= s.now || t.ctx.Err() != nil:
			s.run(t)
			return
		default:
			next = min(next, t.deadline)
		}
	}
	for len(s.events) > 0 && s.events[0].at <= next {
		if e := heap.Pop(&s.events).(*event); e.do != nil {
			s.now = e.at
			e.do()
			return
		}
	}
	s.now = next
}

// stutterMax is how long a slow machine may pause between two steps.
const stutterMax = 20 * time.Millisecond

func (s *scheduler) run(t *coroutine) {
	s.running = t
	if _, parked := t.resume(); !parked {
		s.tasks = slices.DeleteFunc(s.tasks, func(other *coroutine) bool { return other == t })
	}
	if t.of.slowUntil > s.now {
		t.of.frozenUntil = s.now + s.upTo(stutterMax)
	}
}

// unwind ends all tasks after the run. Their deferred calls can do no harm by then.
func (s *scheduler) unwind() {
	for _, t := range slices.Concat(s.tasks, s.killed) {
		s.running, t.of.dead = t, true
		<-task.Host{}.Go(t.stop) // stop passes the task's Goexit on to its caller
	}
}

// machine has a clock, and links to the shards.
type machine struct {
	*world
	name     string
	permille time.Duration // the rate of its clock
	links    [shardCount]path
	clients  path // from the clients to an exchange's machine

	frozenUntil, slowUntil time.Duration
}

func (w *world) newMachine(name string) *machine {
	return &machine{world: w, name: name, permille: 1000 + 25*time.Duration(w.rand.IntN(3))}
}

// trueTime returns how long it takes until d has passed on the machine's clock.
func (m *machine) trueTime(d time.Duration) time.Duration {
	return min(max(d, 0), forever)*1000/m.permille + 1
}

// process is a program on a machine. It implements task.Scheduler.
type process struct {
	*machine
	host task.Host
	log  *slog.Logger
	dead bool

	detouring *exchange // this process, while it reaches the journal's shard through its partner
}

func (m *machine) newProcess() *process {
	p := &process{machine: m, log: slog.New(logbook{m})}
	p.host.Simulated = p
	return p
}

// kill stops the tasks where they are. Messages that they have sent still arrive.
func (p *process) kill() {
	p.dead = true
	p.tasks = slices.DeleteFunc(p.tasks, func(t *coroutine) bool {
		if t.of == p {
			p.killed = append(p.killed, t)
		}
		return t.of == p
	})
}

func (p *process) Now() time.Time { return time.Unix(1e9, int64(p.now)*int64(p.permille)/1000) }

func (p *process) Random() uint64 { return p.rand.Uint64() }

func never() bool { return false }

func (p *process) Go(body func()) {
	if p.dead {
		return
	}
	t := &coroutine{of: p, ready: never}
	t.resume, t.stop = iter.Pull(func(park func(struct{}) bool) {
		t.park = park
		defer showPanic()
		body()
	})
	p.tasks = append(p.tasks, t)
}

// showPanic adds a task's stack to its panic, because iter.Pull passes on only the value.
func showPanic() {
	if value := recover(); value != nil {
		panic(fmt.Sprintf("%v\n%s", value, debug.Stack())) //nolint:forbidigo // it passes one on
	}
}

func (p *process) Park(ctx context.Context, d time.Duration, ready func() bool) {
	t := p.running
	if t.ctx, t.deadline, t.ready = ctx, p.now+p.trueTime(d), ready; !t.park(struct{}{}) {
		runtime.Goexit()
	}
}

// await is Park, and then reports whether ready is true.
func (p *process) await(ctx context.Context, d time.Duration, ready func() bool) bool {
	p.Park(ctx, d, ready)
	return ready()
}

// sleep returns false if ctx has ended.
func (p *process) sleep(ctx context.Context, d time.Duration) bool {
	p.Park(ctx, d, never)
	return ctx.Err() == nil
}

func (p *process) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := p.after(p.trueTime(d), func() { cancel(context.DeadlineExceeded) })
	return timed{ctx}, func() { timer.do = nil; cancel(nil) }
}

// timed is a context that a virtual timer may have ended.
type timed struct{ context.Context }

func (t timed) Err() error {
	err := t.Context.Err()
	if err != nil && errors.Is(context.Cause(t.Context), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return err
}
