// Package trial runs a complete Countinghouse on one machine, with the storage nodes as
// processes and the exchange in this process. It sends order flow through it while a
// storage leader is killed. Then it reads all replicas and checks whether anything was
// lost, duplicated or changed.
package trial

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/takeover"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// Flow drives an exchange.
type Flow interface {
	// Prepare opens accounts and deposits money before trading begins.
	Prepare(e *Entry) error
	// Step makes the next request. It returns false if there are no more.
	Step(e *Entry) (bool, error)
	// Due returns when the next step is due, relative to the beginning of trading. A time
	// in the past means at once.
	Due() time.Duration
	// Steps returns the total number of requests. It is used for the progress and for the
	// time of the kill.
	Steps() uint64
}

// Config describes a trial.
type Config struct {
	Seed        uint64
	Dir         string // data directory for the nodes and the outbox; must exist
	Cluster     string
	Shards      []localcluster.Shard
	NodeCommand []string // program and first arguments of a storage node
	NodeArgs    []string
	Instruments order.Set
	Flow        Flow
	// Exchange is the program and the first arguments of an exchange. If it is set, a pair of exchanges continues after
	// the flow, and the active one is killed while an instrument's whole shard is down.
	Exchange []string
	// Gateway is the program and the first arguments of a gateway, whose page shows the trial; nil for none.
	Gateway    []string
	KillLeader bool // kill the first shard's leader after half of the flow, restart it after three quarters
	FlipBit    bool // after trading, damage a table of one member and wait for its repair
	Delivery   subscriber.Options
	QuotaBytes int64        // size limit of the outbox; 0 for the default
	Clock      func() int64 // Unix nanoseconds; nil for the system's clock
	// Inspect, if set, is called at the end, while the nodes still run.
	Inspect func(context.Context, *client.Client) error

	// Progress receives a transient status line, Note a permanent message. Both are called concurrently.
	Progress, Note func(format string, args ...any)
}

// Report is the result of a trial. Its JSON form is for machines.
type Report struct {
	OK               bool          `json:"ok"`
	Seed             uint64        `json:"seed"`
	Shards           int           `json:"shards"`
	Replicas         int           `json:"replicas"`
	Seconds          float64       `json:"seconds"`
	Orders           uint64        `json:"orders"`
	Accepted         uint64        `json:"accepted"`
	Changes          uint64        `json:"cancels_and_amends"`
	Trades           uint64        `json:"trades"`
	Notifications    Notifications `json:"notifications"`
	Batches          uint64        `json:"batches"`
	Latency          Latency       `json:"order_latency_ns"`
	LatencyCalm      Latency       `json:"order_latency_before_and_after_ns"`
	LatencyFailed    Latency       `json:"order_latency_during_failover_ns"`
	FailoverMS       float64       `json:"failover_ms"`
	Killed           string        `json:"killed,omitempty"`
	*takeover.Report               // nil if no exchange was killed
	Flip             *Flip         `json:"flipped_bit,omitempty"`
	LagMax           uint64        `json:"lag_records_max"`
	BytesCompared    uint64        `json:"bytes_compared"`
	Identical        bool          `json:"replicas_identical"`
	Rebuilt          bool          `json:"rebuild_identical"`
	RebuildMS        float64       `json:"rebuild_ms"`
	Findings         []string      `json:"findings"`
}

// Notifications counts records.
type Notifications struct {
	Received   uint64 `json:"received"`
	Persisted  uint64 `json:"persisted"`
	Lost       uint64 `json:"lost"`
	Duplicated uint64 `json:"duplicated"`
}

const drainWait = 60 * time.Second

type trial struct {
	Config
	cluster *localcluster.Venue
	shards  *client.Map
	client  *client.Client
	ex      *exchange.Exchange
	entry   *Entry
	page    page
	report  Report

	stallMax time.Duration
}

// Run runs a trial. The report is valid if the error is nil. Report.OK says whether
// everything was correct.
func Run(ctx context.Context, c Config) (Report, error) {
	t := &trial{Config: c, stallMax: stallMax, report: Report{Seed: c.Seed, Shards: len(c.Shards), Findings: []string{}}}
	return t.run(ctx)
}

func (t *trial) run(ctx context.Context) (Report, error) {
	began := time.Now()
	defer t.stop(ctx)
	if err := t.start(ctx); err != nil {
		return t.report, err
	}
	if err := t.unlessStalled(ctx, t.trade); err != nil {
		return t.report, err
	}
	if err := t.unlessStalled(ctx, t.settle); err != nil {
		return t.report, err
	}
	last, err := t.lastExchange(ctx)
	if err != nil {
		return t.report, err
	}
	if err := t.prove(ctx, last); err != nil {
		return t.report, err
	}
	if t.Inspect != nil {
		if err := t.Inspect(ctx, t.client); err != nil {
			return t.report, err
		}
	}
	t.report.Seconds = time.Since(began).Seconds()
	return t.report, nil
}

func (t *trial) start(ctx context.Context) error {
	t.Progress("starting %d shards of storage nodes", len(t.Shards))
	var err error
	t.cluster, err = localcluster.StartVenue(ctx, localcluster.Options{
		Cluster: t.Cluster, Dir: t.Dir, Command: t.NodeCommand, Args: t.NodeArgs, Shards: t.Shards,
	})
	if err != nil {
		return err
	}
	t.report.Replicas = len(t.cluster.Members())
	t.shards = t.cluster.Map()
	if t.client, err = client.New(t.shards, client.Options{}); err != nil {
		return err
	}
	t.ex, err = exchange.Open(ctx, exchange.Config{
		Config: recorder.Config{
			Shards: t.shards, OutboxDir: t.cluster.Outboxes[0],
			Delivery: t.Delivery, QuotaBytes: t.QuotaBytes, Clock: t.Clock, CloseWait: stopWait, Init: true,
		},
		Instruments: t.Instruments, CheckpointEvery: -1,
	})
	if err != nil {
		return fmt.Errorf("start the exchange: %w", err)
	}
	t.entry = newEntry(t.ex.Router())
	if err := t.Flow.Prepare(t.entry); err != nil {
		return err
	}
	return t.showPage(ctx)
}

// stop stops everything that still runs. After an interruption it kills the nodes,
// because acknowledged records are on disk.
func (t *trial) stop(ctx context.Context) {
	if t.cluster != nil && ctx.Err() != nil {
		t.cluster.Kill()
	}
	t.page.stop()
	if t.ex != nil {
		_, err := t.ex.Close()
		if err != nil && !errors.Is(err, exchange.ErrClosed) {
			t.Note("stop the exchange: %v", err)
		}
	}
	if t.client != nil {
		_ = t.client.Close() // nothing is written through it
	}
	if t.cluster != nil {
		t.cluster.Stop()
	}
}

// trade runs the flow, together with the faults and the monitoring.
func (t *trial) trade(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g, ctx := errgroup.WithContext(ctx)
	progress := newMeter()
	watched := make(chan struct{})
	g.Go(func() error {
		defer close(watched)
		return t.watch(ctx, progress)
	})
	g.Go(func() error {
		if t.KillLeader {
			return t.killAndRestart(ctx, progress)
		}
		return nil
	})
	g.Go(func() error { return t.drive(ctx, progress) })
	err := g.Wait()
	<-watched
	if cause := t.ex.Err(); cause != nil {
		return fmt.Errorf("the exchange stopped: %w", cause)
	}
	return err
}

// drive makes the flow's requests when they are due. It sleeps between requests instead
// of spinning, so it may make several requests at once.
func (t *trial) drive(ctx context.Context, m *meter) error {
	defer m.finish()
	began := time.Now()
	for n := uint64(0); ; n++ {
		if n%64 == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		if wait := t.Flow.Due() - time.Since(began); wait > 0 {
			sleep.For(ctx, max(wait, time.Millisecond))
		}
		more, err := t.Flow.Step(t.entry)
		if err != nil {
			return fmt.Errorf("order flow, request %d: %w", n+1, err)
		}
		if !more {
			return nil
		}
		m.advance(n + 1)
	}
}

// settle waits until all records are in their shards.
func (t *trial) settle(ctx context.Context) error {
	t.Progress("draining the outbox")
	ctx, cancel := context.WithTimeout(ctx, drainWait)
	defer cancel()
	if err := t.ex.WaitDrained(ctx); err != nil {
		return fmt.Errorf("drain the outbox: %w", err)
	}
	stats := t.ex.Stats()
	t.report.Notifications.Received = stats.Outbox.Published
	t.report.Batches = stats.Subscriber.Batches
	t.report.Orders, t.report.Accepted, t.report.Changes = t.entry.submitted, t.entry.accepted, t.entry.changes
	t.report.Trades = stats.Core.Trades
	t.report.Latency, t.report.LatencyCalm, t.report.LatencyFailed = t.entry.all(), latencyOf(t.entry.calm), latencyOf(t.entry.failed)
	return nil
}
