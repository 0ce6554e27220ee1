// Package sim runs the real recovery code against modelled shards, network, disks and clocks: start, standby, reader,
// journal, the pair's driver and the mover. One task runs at a time, and all choices come from a seed, so a seed
// reproduces a run exactly.
//
// docs/reference/simulator.md lists the faults, the invariants, and the code that each model must follow.
package sim

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// stepsMax ends a run in which tasks keep each other busy while no time passes.
const stepsMax = 3_000_000

// Result is the outcome of a run.
type Result struct {
	Err    error          // the first broken invariant
	Hash   uint32         // of all events and their times
	Counts map[string]int // of each kind of event
}

// universe is one run.
type universe struct {
	scheduler
	byTime   map[int64]*transaction
	lastTime int64
	over     bool
	epochs   uint32 // that exchanges have begun

	result  Result
	trace   io.Writer
	scratch []byte
}

// world is one site of a run.
type world struct {
	*universe
	settings
	truth
	siteTruth
	shards [shardCount]*shard
	owners [streamCount]*shard
	routes *client.Map // of owners
	pair   [2]*exchange
	lake   *exporter
	pieces []piece

	publisher *publisher // nil if the pair are exchanges
	trader    *trader    // may be nil

	apart                              path // from x0 to x1
	lossyUntil, spoiledUntil, healedAt time.Duration
	closed                             bool // no more orders come
	unattended                         bool // no person helps
}

// settings differ from run to run.
type settings struct {
	era                         int64 // the records' time at the start
	window                      int
	segmentRecords, outboxKeeps uint64
	checkpointEvery             time.Duration
	retention                   journal.Retention
	giantDue                    bool // a transaction is to come that no frame can hold
	notesEarly                  bool // the state file is written before its records are durable, as by v0.5
	allWait                     bool // the exchanges' own requests get no plain answers
}

// Run runs one seed. It prints each event to trace, unless that is nil.
func Run(seed uint64, trace io.Writer) Result {
	w := newWorld(seed, trace)
	faults := (*person).storm
	switch w.rand.IntN(18) {
	case 0:
		faults = (*person).rewind
	case 1, 2:
		faults, w.retention = (*person).blast, journal.Retention{Keep: time.Second, BytesMax: math.MaxInt64}
	case 3, 4:
		faults = (*person).inherit
	case 5:
		faults, w.retention.Keep = (*person).forfeit, time.Millisecond
	case 6, 7, 8:
		faults = (*person).shuffle
	case 9, 10:
		faults = (*person).migrate
		w.addSite()
	case 11:
		faults = (*person).seedLate
	case 12:
		faults, w.retention.Keep = (*person).strand, time.Millisecond
	case 13:
		faults, w.checkpointEvery, w.retention.BytesMax = (*person).hollow, faultsFor, max(8<<10, 16*w.segmentRecords)
	case 14:
		faults = (*person).blackout
	case 15:
		faults = (*person).harass
		w.addPublisher()
	case 16:
		faults, w.unattended, w.allWait = (*person).maroon, true, w.oneIn(2)
		w.giantDue, w.retention.BytesMax = false, math.MaxInt64
		if w.oneIn(2) {
			w.addPublisher()
		}
	case 17:
		faults = (*person).depose
	}
	if w.publisher == nil && !w.allWait && w.oneIn(2) {
		w.addTrader()
	}
	w.play(faults)
	return w.result
}

func newWorld(seed uint64, trace io.Writer) *world {
	w := &world{
		universe: &universe{
			scheduler: scheduler{rand: rand.New(rand.NewPCG(seed, 0))}, byTime: map[int64]*transaction{}, trace: trace, result: Result{Counts: map[string]int{}},
		},
		truth: truth{final: []*transaction{{wasFinal: true}}},
	}
	w.settings = settings{
		era: 1e18, window: 1 + w.rand.IntN(4), segmentRecords: 4 << w.rand.IntN(5), outboxKeeps: 16 << w.rand.IntN(8),
		checkpointEvery: 300*time.Millisecond + w.upTo(2*time.Second),
		retention:       journal.Retention{Keep: w.upTo(2 * time.Second), BytesMax: 8 << 10 << w.rand.IntN(6)},
	}
	if w.giantDue = w.oneIn(32); w.giantDue {
		w.segmentRecords, w.retention.BytesMax = 1<<16, 1<<20
	}
	return w
}

// build starts a cluster and its programs.
func (w *world) build() {
	for i := range w.shards {
		w.shards[i] = &shard{machine: w.newMachine(shardNames[i]), index: i}
	}
	for i := range w.owners {
		w.shards[i%shardCount].streams[i].listed = true
	}
	w.reroute()
	for i, name := range []string{"x0", "x1"} {
		w.newMachine(name).launch(i, new(disk), w.upTo(retryPause))
	}
	w.lake = &exporter{process: w.newMachine("exporter").newProcess()}
	w.lake.Go(w.lake.export)
	if w.trader != nil {
		w.trader.Go(w.trader.trade)
	}
	if w.publisher != nil {
		w.publisher.Go(w.publisher.publish)
	}
}

// play starts the sites, injects faults, and waits for them to settle.
func (w *world) play(faults func(*person, context.Context)) {
	if w.build(); w.other != nil {
		w.other.build()
	}
	p := &person{w.newMachine("person").newProcess()}
	p.Go(func() {
		if faults(p, context.Background()); w.other != nil {
			p.settleSites(context.Background())
		} else {
			p.settle(context.Background())
		}
		if w.publisher != nil {
			w.checkTrades()
		}
		if w.trader != nil && w.other == nil {
			w.trader.checkOrders()
		}
		w.over = true
	})
	for steps := 0; !w.over; steps++ {
		w.step()
		w.require(steps < stepsMax, "progress", "the tasks never rest")
	}
	w.unwind()
}

// note records an event.
func (w *world) note(who, what string, n uint64) {
	if w.result.Counts[what]++; w.hash(who, what, n) {
		w.print("%s: %s %d", who, what, n)
	}
}

func (w *world) noteError(who string, err error) {
	if w.hash(who, err.Error(), 0) {
		w.print("%s: %v", who, err)
	}
}

// hash adds an event to the result's hash, and reports whether it is to be printed.
func (w *world) hash(who, what string, n uint64) bool {
	w.scratch = binary.AppendUvarint(binary.AppendVarint(append(append(w.scratch[:0], who...), what...), int64(w.now)), n)
	w.result.Hash = crc32.Update(w.result.Hash, record.Castagnoli, w.scratch)
	return w.trace != nil && !w.over
}

func (w *world) print(format string, args ...any) {
	fmt.Fprintf(w.trace, "%9.6f %s%s\n", w.now.Seconds(), w.siteName, strings.ReplaceAll(fmt.Sprintf(format, args...), "\n", "; "))
}

// logbook makes events of the real code's log.
type logbook struct{ *machine }

func (logbook) Enabled(context.Context, slog.Level) bool { return true }
func (l logbook) WithAttrs([]slog.Attr) slog.Handler     { return l }
func (l logbook) WithGroup(string) slog.Handler          { return l }

func (l logbook) Handle(_ context.Context, r slog.Record) error {
	if l.result.Counts[r.Message]++; l.hash(l.name, r.Message, 0) {
		l.print("%s logs: %s %v", l.name, r.Message, slices.Collect(r.Attrs))
	}
	return nil
}
