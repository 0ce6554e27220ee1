package subscriber

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/recorder/outbox/dirwatch"
	"github.com/countinghouse/countinghouse/recorder/outbox/wakeup"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/detour"
)

const (
	// recheckEvery is how often a Process or Tracker checks the outbox's directory and the shard map without a
	// notification.
	recheckEvery = time.Second
	// retryPause is how long a Process waits after its senders could not start.
	retryPause = 50 * time.Millisecond
	// waitLogEvery is how often a waiting Process repeats its log message.
	waitLogEvery = 30 * time.Second
)

// ProcessConfig configures a Process.
type ProcessConfig struct {
	// OutboxDir is the outbox's directory. The outbox need not be there yet.
	OutboxDir string
	// Client reaches the shards, and has their map.
	Client  *client.Client
	Options Options
	// Hold is the outbox's subscriber lock, if the caller has taken it already. The Process then serves only this
	// outbox: if it cannot be opened, Run fails instead of waiting for another.
	Hold *Hold
	// Lost, if set, returns how many records the exchange has dropped.
	Lost func() uint64
	// Tracker, if set, is that of an exchange in this process. The two then wake each other without the sockets.
	Tracker *Tracker
	// Detour, if set, is that of Client's options. The Process sets it as the exchange in another process says.
	Detour *detour.Switch
	// Waiting, if set, gives the metrics of the senders while there are none.
	Waiting prometheus.Collector
	// Log receives messages for operators. Default: nothing is logged.
	Log *slog.Logger
}

// Process delivers the records of an exchange in this process or another, across the
// exchange's restarts. It waits while it has no Grant. Its methods are safe for concurrent
// use; call Run only once.
type Process struct {
	config  ProcessConfig
	changes *dirwatch.Watch // of the outbox; set by Run
	recheck time.Duration
	hold    *Hold
	failed  outbox.Identity // of the outbox when the senders stopped for good
	cause   error           // valid with failed

	current atomic.Pointer[Subscriber] // nil while it waits, except after all senders have stopped for good

	mu       sync.Mutex
	reason   string // why it waits; empty while it delivers
	reasonAt time.Time
}

// NewProcess returns a Process that is not running yet.
func NewProcess(c ProcessConfig) (*Process, error) {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	probe := Config{Client: c.Client, Options: c.Options, Incarnation: 1}
	if err := probe.complete(); err != nil {
		return nil, err
	}
	return &Process{config: c, recheck: recheckEvery, hold: c.Hold, reason: "not started"}, nil
}

// Run delivers records until ctx is done, and then returns nil. It fails if another process
// delivers this outbox (ErrSubscribed, ErrSuperseded), or if the outbox and the shard
// map belong to different exchanges (outbox.ErrWrongCluster, ErrOtherShards).
func (p *Process) Run(ctx context.Context) error {
	defer p.release()
	p.changes = dirwatch.New(p.config.OutboxDir, p.recheck)
	defer p.changes.Close()
	for {
		grant, err := p.await(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err == nil {
			err = p.deliver(ctx, grant)
		}
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			p.noteWaiting(err.Error())
			return err
		}
	}
}

func (p *Process) release() {
	if p.hold != nil && p.hold != p.config.Hold {
		_ = p.hold.Close()
	}
	p.hold = nil
}

// await returns the exchange's grant once there is one that can be used.
func (p *Process) await(ctx context.Context) (*Grant, error) {
	for {
		changed := p.changes.Next()
		grant, waits, err := p.look()
		if err != nil || grant != nil {
			return grant, err
		}
		p.noteWaiting(waits)
		if !sleep.Until(ctx, changed) {
			return nil, ctx.Err()
		}
	}
}

// look returns a usable grant, or the reason to keep waiting.
func (p *Process) look() (grant *Grant, waits string, err error) {
	dir := p.config.OutboxDir
	if lent := p.config.Hold; lent != nil && !lent.Valid() {
		return nil, "", fmt.Errorf("%w: the directory %s is not the one that the exchange has opened", ErrOutbox, dir)
	}
	id, err := outbox.Identify(dir)
	switch {
	case errors.Is(err, outbox.ErrNotFound):
		return nil, "the exchange has not created the outbox yet", nil
	case err != nil:
		return nil, err.Error(), nil
	case id.Cluster != p.config.Client.Map().Cluster:
		return nil, "", fmt.Errorf("outbox %s: %w: %q, the shard map is of %q", dir, outbox.ErrWrongCluster, id.Cluster, p.config.Client.Map().Cluster)
	}
	if p.hold != nil && !p.hold.Valid() { // the outbox was replaced
		p.release()
	}
	if p.hold == nil {
		if p.hold, err = TakeHold(dir); errors.Is(err, fs.ErrNotExist) {
			return nil, "the outbox was just removed", nil
		} else if err != nil {
			return nil, "", fmt.Errorf("%w: only one may run; stop that one first", err)
		}
		p.failed, p.cause = outbox.Identity{}, nil
	}
	g, err := ReadGrant(dir)
	switch {
	case !id.ThisBoot:
		return nil, "the machine or the volume went down since the exchange ran; its start recovers the outbox", nil
	case p.cause != nil && id == p.failed:
		return nil, "delivery has failed; waiting for the exchange to restart: " + p.cause.Error(), nil
	case errors.Is(err, fs.ErrNotExist), err == nil && g.OpenCount != id.OpenCount:
		return nil, "the exchange has not fenced earlier writers yet", nil
	case err != nil:
		return nil, err.Error(), nil
	case g.Format != grantFormat:
		return nil, "the cluster has no journal yet; the exchange's next start migrates it", nil
	}
	if err := checkLeadsToJournal(p.config.Client.Map()); err != nil {
		return nil, "", err
	}
	return g, "", nil
}

// noteWaiting records the reason for waiting, and logs it periodically and when it changes.
func (p *Process) noteWaiting(reason string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if reason == p.reason && time.Since(p.reasonAt) < waitLogEvery {
		return
	}
	p.reason, p.reasonAt = reason, time.Now()
	if reason != "" {
		p.config.Log.Info("waiting", "outbox", p.config.OutboxDir, "because", reason)
	}
}

// Waits returns the reason for waiting, or "" while records are being delivered.
func (p *Process) Waits() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.reason
}

// deliver runs the senders while the grant is valid. Any error is fatal for this process.
func (p *Process) deliver(ctx context.Context, grant *Grant) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	c := Config{
		OutboxDir: p.config.OutboxDir, Incarnation: grant.Incarnation, History: grant.History, Client: p.config.Client,
		Options: p.config.Options, Known: grant.Known, Lost: p.config.Lost, Log: p.config.Log,
	}
	if p.config.Tracker == nil { // an exchange pins its own client
		c.Client.Expect(grant.History)
	}
	s, socket, err := p.open(c)
	switch {
	case err != nil && p.config.Hold != nil && !errors.Is(err, outbox.ErrCursorInUse):
		return err
	case err != nil: // for example, a starting or just killed exchange still holds a cursor
		p.noteWaiting(err.Error())
		sleep.For(ctx, retryPause)
		return nil
	}
	socket.Wake() // an earlier process may have died between moving a cursor and saying so
	s.connect(func() { socket.Wake() }, socket.Next)
	if t := p.config.Tracker; t != nil {
		t.local.Store(socket)
		s.connect(t.poll, socket.Next)
	}
	s.onStop = func(err error) { p.senderStopped(grant, s, socket, err, cancel) }
	p.current.Store(s)
	p.noteWaiting("")
	p.config.Log.Info("delivering", "outbox", p.config.OutboxDir, "incarnation", grant.Incarnation, "from", s.Stats().Cursor, "published", s.outbox.Published())
	var watching sync.WaitGroup
	watching.Go(func() { p.watch(ctx, grant, socket, s.shards, cancel) })
	watching.Go(func() {
		for ctx.Err() == nil {
			socket.Broadcast(p.recheck)
		}
	})
	err = s.Run(ctx)
	id, unknown := outbox.Identify(p.config.OutboxDir)
	cause := context.Cause(ctx)
	switch {
	case errors.Is(cause, context.Canceled): // the caller has cancelled; keep the statistics readable
	case unknown == nil && id.OpenCount == grant.OpenCount && cause == nil:
		p.failed, p.cause = id, err // every sender stopped for good; keep showing that in the metrics
	default:
		p.current.Store(nil)
	}
	cancel(nil)
	socket.Close()
	watching.Wait()
	if errors.Is(cause, ErrSuperseded) {
		return cause
	}
	return nil
}

// open opens the cursor and the socket.
func (p *Process) open(c Config) (*Subscriber, *wakeup.Socket, error) {
	s, err := New(c)
	if err != nil {
		return nil, nil, err
	}
	socket, err := wakeup.Open(c.OutboxDir, subscriberSocket, exchangeSocket, c.Log)
	if err == nil && !p.hold.Valid() { // the grant is not for this cursor
		socket.Close()
		err = fmt.Errorf("%w: the directory %s was replaced", ErrOutbox, c.OutboxDir)
	}
	if err != nil {
		return nil, nil, errors.Join(err, s.outbox.close())
	}
	return s, socket, nil
}

var (
	errGrantVoid  = errors.New("the exchange has started again")
	errNextTenure = errors.New("the session numbers are used up")
	errNewShard   = errors.New("the shards have changed")
	errRegranted  = errors.New("the history's name has changed")
)

// watch stops delivery when the grant expires or changes its name, or a shard is added or removed. Delivery
// then restarts with a sender for each shard.
func (p *Process) watch(ctx context.Context, grant *Grant, socket *wakeup.Socket, shards *client.Map, cancel context.CancelCauseFunc) {
	var changed <-chan struct{}
	var read os.FileInfo
	for ; ctx.Err() == nil; sleep.Until(ctx, changed) {
		changed = p.changes.Next()
		if now := p.config.Client.Map(); !slices.Equal(journal.ShardNames(now), journal.ShardNames(shards)) {
			p.config.Log.Info("a shard was added or removed", "shards", len(now.Shards))
			cancel(errNewShard)
			return
		}
		if p.expired(grant, socket) {
			p.config.Log.Info("the grant has expired: the exchange is restarting", "incarnation", grant.Incarnation)
			cancel(errGrantVoid)
			return
		}
		info, err := os.Stat(filepath.Join(p.config.OutboxDir, grantName))
		if err != nil || os.SameFile(info, read) && info.ModTime().Equal(read.ModTime()) && info.Size() == read.Size() { // a grant may be large
			continue
		}
		now, err := ReadGrant(p.config.OutboxDir)
		if err != nil {
			continue
		}
		p.config.Detour.Set(now.Detour)
		if read = info; now.History != grant.History {
			cancel(errRegranted)
			return
		}
	}
}

// expired reports whether the outbox was opened again, or is gone together with its exchange. If it was moved or deleted
// under a running exchange, the senders deliver what they still can.
func (p *Process) expired(grant *Grant, socket *wakeup.Socket) bool {
	id, err := outbox.Identify(p.config.OutboxDir)
	if errors.Is(err, outbox.ErrNotFound) || err == nil && !p.hold.Valid() {
		return !socket.Wake()
	}
	return err == nil && id.OpenCount != grant.OpenCount
}

// senderStopped reports why a sender has stopped for good. If the exchange's own restart has fenced it, nobody reads
// the report, because it carries the old open count.
func (p *Process) senderStopped(grant *Grant, s *Subscriber, socket *wakeup.Socket, err error, cancel context.CancelCauseFunc) {
	log := p.config.Log.With("error", err)
	switch {
	case errors.Is(err, ErrSuperseded):
		cancel(err)
		return
	case errors.Is(err, ErrSessions):
		log.Warn("the session numbers are used up: the shard senders reopen their streams")
		cancel(errNextTenure)
		return
	}
	s.outbox.report(grant.OpenCount, err)
	socket.Wake()
	if p.expired(grant, socket) {
		log.Info("fenced by the exchange's start")
		return
	}
	log.Error("the shard sender has stopped; the exchange is notified and stops too")
}

// Stats returns the statistics of all senders together, false while there are no senders.
func (p *Process) Stats() (Stats, bool) {
	s := p.current.Load()
	if s == nil {
		return Stats{}, false
	}
	return s.Stats(), true
}

// Senders returns the statistics of each sender, nil while there are no senders.
func (p *Process) Senders() []Stats {
	if s := p.current.Load(); s != nil {
		return s.Senders()
	}
	return nil
}

var readyDesc = desc("ready", "1 while the process delivers records under the exchange's grant, 0 while it waits for one.", nil)

// Collector returns the senders' Prometheus metrics, to be registered once. Counters restart with each start of the
// exchange.
func (p *Process) Collector() prometheus.Collector { return processCollector{p} }

type processCollector struct{ p *Process }

// Describe implements prometheus.Collector.
func (c processCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- readyDesc
	collector{}.Describe(ch)
}

// Collect implements prometheus.Collector.
func (c processCollector) Collect(ch chan<- prometheus.Metric) {
	ready := 0.0
	if c.p.Waits() == "" {
		ready = 1
	}
	if s := c.p.current.Load(); s != nil {
		collector{s}.Collect(ch)
	} else if waiting := c.p.config.Waiting; waiting != nil {
		waiting.Collect(ch)
	}
	ch <- prometheus.MustNewConstMetric(readyDesc, prometheus.GaugeValue, ready)
}
