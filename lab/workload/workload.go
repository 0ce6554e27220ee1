// Package workload provides the clients of a test under faults: writers that compete for their instruments and now and then
// send a wrong batch, and readers of every kind. They use the real client, and check every answer against a ledger; see
// lab/oracle. lab/torture runs them against processes, lab/fire against a simulated disk and network.
//
// Call Run while the faults last, then Seal, then ReadBack for each replica.
package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/countinghouse/countinghouse/lab/oracle"
	"github.com/countinghouse/countinghouse/lab/outage"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Config describes a workload. Numbers must be positive, except Seed. The functions are called concurrently.
type Config struct {
	// Seed determines the clients' choices, but not their timing.
	Seed uint64
	// Map returns the present members. Its instruments must not change.
	Map func() *client.Map
	// Shards are the shards of Map to use. Their streams must be empty.
	Shards []string
	// Dialer returns how a host, such as one of Hosts, connects to a node.
	Dialer   func(host string) (func(ctx context.Context, address string) (net.Conn, error), error)
	Findings *oracle.Findings
	// Event receives what is worth a line in a log.
	Event func(format string, args ...any)

	InstrumentsPerWriter int
	Readers              int           // of each shard, besides one for each instrument that tails
	Rate                 int           // target of all writers together, in records per second
	SmallBatch           int           // 80 % of the batches have up to this many records, the largest 110 times as many
	Timeout              time.Duration // of one attempt at a call; the clients' other timeouts are multiples of it
	Takeover             time.Duration // a writer is replaced after 1 to 4 times this
	ReadPause            time.Duration // maximum between two reads of a reader
	Trim                 bool          // whether old records are trimmed, about twice per Timeout
}

// The random streams that derive from the seed.
const (
	streamWriter = 1 << 32
	streamReader = 2 << 32
	streamSlot   = 4 << 32
)

// Workload is the writers and readers of some shards, with their ledgers.
type Workload struct {
	Config
	shards  []*shard
	slots   []*slot
	readers []*reader
	hosts   []string
	counts  counters
}

type shard struct {
	name    string
	ledgers []*oracle.Ledger
	outages *outage.Log
}

type counters struct {
	batches, sessions, takeovers, fenced, provoked, trims atomic.Uint64
	scans, gets, tails, stale, readRecords, readsFailed   atomic.Uint64
}

// New returns a workload that has not started. It fails if Map lacks a shard or has an invalid instrument.
func New(c Config) (*Workload, error) {
	w := &Workload{Config: c}
	for _, name := range c.Shards {
		def := c.Map().Shard(name)
		if def == nil {
			return nil, fmt.Errorf("no shard %s in the shard map", name)
		}
		s := &shard{name: name, outages: outage.New(time.Now)}
		for _, instrument := range def.Instruments {
			sym, err := record.MakeSymbol(instrument)
			if err != nil {
				return nil, err
			}
			s.ledgers = append(s.ledgers, oracle.NewLedger(sym, c.Findings))
		}
		w.shards = append(w.shards, s)
		for ledgers := range slices.Chunk(s.ledgers, c.InstrumentsPerWriter) {
			w.slots = append(w.slots, w.newSlot(s, len(w.slots), ledgers))
		}
		for range c.Readers {
			w.addReader("reader", &reader{shard: s, ledgers: s.ledgers, step: (*reader).read, limit: 3 * c.Timeout})
		}
		for i := range s.ledgers {
			w.addReader("tail", &reader{shard: s, ledgers: s.ledgers[i : i+1], step: (*reader).tail, limit: w.patience()})
		}
		if c.Trim {
			w.addReader("trimmer", &reader{shard: s, ledgers: s.ledgers, step: (*reader).trim, limit: 3 * c.Timeout})
		}
	}
	return w, nil
}

func (w *Workload) addReader(what string, r *reader) {
	n := len(w.readers)
	r.work, r.random, r.conn = w, w.random(streamReader+uint64(n)), connection{work: w, host: fmt.Sprintf("%s-%d", what, n)}
	w.readers, w.hosts = append(w.readers, r), append(w.hosts, r.conn.host)
}

func (w *Workload) random(stream uint64) *rand.Rand { return rand.New(rand.NewPCG(w.Seed, stream)) }

// patience bounds calls that may have to outlast an election, or to notice a silent node.
func (w *Workload) patience() time.Duration { return 5 * w.Timeout }

func between(random *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(random.Int64N(int64(most-least)))
}

// Hosts returns the names of the hosts on which the clients run, for faults of the network.
func (w *Workload) Hosts() []string { return slices.Clone(w.hosts) }

// Run runs all clients until ctx ends, and waits for them. After calm is closed, no new writer takes over. Call it once.
func (w *Workload) Run(ctx context.Context, calm <-chan struct{}) {
	var clients sync.WaitGroup
	for _, s := range w.slots {
		clients.Go(func() { s.run(ctx, calm) })
	}
	for _, r := range w.readers {
		clients.Go(func() { r.run(ctx) })
	}
	clients.Wait()
}

// Counts says how much the clients have done. Its JSON form is for machines.
type Counts struct {
	Acked     uint64 `json:"acked"` // acknowledged records
	Batches   uint64 `json:"batches"`
	Sessions  uint64 `json:"sessions"`  // opened append streams
	Takeovers uint64 `json:"takeovers"` // writers that were replaced by another
	Fenced    uint64 `json:"fenced"`    // replaced writers that were fenced
	Provoked  uint64 `json:"provoked"`  // deliberately wrong batches that were rejected correctly
	Trims     uint64 `json:"trims,omitempty"`
	Reads     Reads  `json:"reads"`
}

// Reads counts the checked reads.
type Reads struct {
	Scans   uint64 `json:"scans"`   // of records or states, from the leader
	Gets    uint64 `json:"gets"`    // from the leader
	Stale   uint64 `json:"stale"`   // scans of any replica
	Tailed  uint64 `json:"tailed"`  // records received by tailing readers
	Records uint64 `json:"records"` // records returned by scans and gets
	Failed  uint64 `json:"failed"`  // because of a fault
}

// Counts may be called while Run runs.
func (w *Workload) Counts() Counts {
	c := &w.counts
	out := Counts{
		Batches: c.batches.Load(), Sessions: c.sessions.Load(), Takeovers: c.takeovers.Load(),
		Fenced: c.fenced.Load(), Provoked: c.provoked.Load(), Trims: c.trims.Load(),
		Reads: Reads{
			Scans: c.scans.Load(), Gets: c.gets.Load(), Stale: c.stale.Load(),
			Tailed: c.tails.Load(), Records: c.readRecords.Load(), Failed: c.readsFailed.Load(),
		},
	}
	for _, s := range w.shards {
		for _, l := range s.ledgers {
			out.Acked += l.Acked()
		}
	}
	return out
}

// Outages adds the outages of all shards to h, in milliseconds, and returns their sum; see outage.Log.
func (w *Workload) Outages(h *hdrhistogram.Histogram) (total time.Duration) {
	for _, s := range w.shards {
		total += s.outages.Into(h)
	}
	return total
}
