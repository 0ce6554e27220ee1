// Package sim runs the real journal and the real rules of the pair against a modelled network, clock, outbox and shards.
// One task runs at a time, and all choices come from a seed, so a seed reproduces a run exactly.
//
// docs/simulator.md lists the faults, the invariants, and the code that each model must follow.
package sim

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"math/rand/v2"
	"time"

	"github.com/countinghouse/countinghouse/internal/journal"
	"github.com/countinghouse/countinghouse/record"
)

// stepsMax ends a run in which tasks keep each other busy while no time passes.
const stepsMax = 2_000_000

// Result is the outcome of a run.
type Result struct {
	Err    error          // the first broken invariant
	Hash   uint32         // of all events and their times
	Counts map[string]int // of each kind of event
}

// world is one run.
type world struct {
	scheduler
	settings
	truth
	ctx    context.Context
	shards [shardCount]*shard
	pair   [2]*exchange
	lake   *reader

	lossyUntil, apartUntil, healedAt time.Duration
	transactions                     uint64
	closed                           bool // no more orders come

	result  Result
	trace   io.Writer
	scratch []byte
}

// settings differ from run to run.
type settings struct {
	window                      int
	segmentRecords, outboxKeeps uint64
	retention                   journal.Retention
	giantDue                    bool // a transaction is to come that no frame can hold
}

// Run runs one seed. It prints each event to trace, unless that is nil.
func Run(seed uint64, trace io.Writer) Result {
	ctx, stop := context.WithCancel(context.Background())
	w := &world{
		scheduler: scheduler{rand: rand.New(rand.NewPCG(seed, 0))}, ctx: ctx, trace: trace, result: Result{Counts: map[string]int{}},
		truth: truth{lost: map[uint64]bool{}, voided: map[record.Record]bool{}},
	}
	w.populate()
	done, person := false, w.newHost("person")
	person.spawn(ctx, func(ctx context.Context) {
		switch w.rand.IntN(16) {
		case 0:
			person.rewind(ctx)
		case 1, 2:
			w.retention = journal.Retention{Keep: time.Second, BytesMax: math.MaxInt64}
			person.blast(ctx)
		default:
			person.storm(ctx)
		}
		person.settle(ctx)
		done = true
	})
	for steps := 0; !done && w.result.Err == nil; steps++ {
		w.step()
		w.require(steps < stepsMax, "convergence", "the tasks never rest")
	}
	for stop(); len(w.tasks) > 0; {
		w.run(w.tasks[0])
	}
	return w.result
}

func (w *world) populate() {
	w.settings = settings{
		window: 1 + w.rand.IntN(4), segmentRecords: 4 << w.rand.IntN(5), outboxKeeps: 16 << w.rand.IntN(8),
		retention: journal.Retention{Keep: w.upTo(2 * time.Second), BytesMax: 8 << 10 << w.rand.IntN(6)},
	}
	if w.giantDue = w.oneIn(32); w.giantDue {
		w.segmentRecords, w.retention.BytesMax = 1<<16, 1<<20
	}
	for i := range w.shards {
		w.shards[i] = &shard{world: w, index: i}
	}
	for i, name := range []string{"x0", "x1"} {
		w.newHost(name).launch(i, disk{}, w.upTo(retryPause))
	}
	w.lake = &reader{host: w.newHost("exporter")}
	w.lake.spawn(w.ctx, w.lake.export)
}

// note records an event.
func (w *world) note(who, what string, n uint64) {
	w.result.Counts[what]++
	if w.hash(who, what, n); w.tracing() {
		fmt.Fprintf(w.trace, "%9.6f %s: %s %d\n", w.now.Seconds(), who, what, n)
	}
}

func (w *world) noteError(who string, err error) {
	if w.hash(who, err.Error(), 0); w.tracing() {
		fmt.Fprintf(w.trace, "%9.6f %s: %v\n", w.now.Seconds(), who, err)
	}
}

func (h *host) noteCall(what string, s *shard, err error) {
	if h.hash(h.name, what, uint64(s.chain)); h.tracing() {
		outcome := "ok"
		if err != nil {
			outcome = err.Error()
		}
		fmt.Fprintf(h.trace, "%9.6f %s > s%d %s: %s\n", h.now.Seconds(), h.name, s.index, what, outcome)
	}
}

func (w *world) tracing() bool { return w.trace != nil && w.ctx.Err() == nil }

func (w *world) hash(who, what string, n uint64) {
	w.scratch = binary.AppendUvarint(binary.AppendVarint(append(append(w.scratch[:0], who...), what...), int64(w.now)), n)
	w.result.Hash = crc32.Update(w.result.Hash, record.Castagnoli, w.scratch)
}
