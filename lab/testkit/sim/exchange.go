package sim

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/countinghouse/countinghouse/exchange/books"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/loss"
	"github.com/countinghouse/countinghouse/recorder/presence"
	"github.com/countinghouse/countinghouse/recorder/sites"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/recorder/succession/pairing"
)

// The pair's time is the default. The others are shorter, so that they run out within a fault.
const (
	takeoverAfter = 600 * time.Millisecond
	storageWait   = 2500 * time.Millisecond
	offlineAfter  = time.Second
	closeWait     = time.Second
	checkEvery    = 500 * time.Millisecond
)

// exchange is one process of the pair. It wires the real parts together as package exchange does, and implements
// pairing.Site, pairing.Lease and pairing.Detour.
type exchange struct {
	*process
	disk       *disk
	copies     []*disk // from earlier times
	index      int
	acceptLoss bool
	blind      bool // it starts, and does not know its venue

	driver    *pairing.Driver // nil until the process runs
	terminate context.CancelFunc
	lease     time.Time
	trading   *active // nil unless it serves
	writing   *writer // the last one that has served an engine
	following *standby

	site    *sites.Driver // nil with one site, and until the process runs
	warm    *standby      // of a replica
	drained func()
}

// launch starts a process after a delay, and again whenever it exits.
func (m *machine) launch(index int, d *disk, delay time.Duration) *exchange {
	ctx, terminate := context.WithCancel(context.Background())
	x := &exchange{process: m.newProcess(), disk: d, index: index, terminate: terminate, drained: func() {}}
	m.pair[index] = x
	x.Go(func() {
		x.sleep(ctx, delay)
		x.note(x.name, "starts", 0)
		x.driver = pairing.New(pairing.Config{
			Cluster: cluster, Address: x.partner().name, TakeoverAfter: takeoverAfter, Knows: feature.Known, Host: x.host, Log: x.log, Site: x, Partner: partnerLink{x}, Lease: x,
			Detour: x,
		})
		run := x.driver.Run
		if x.other != nil {
			run = x.runSite
		}
		x.noteError(x.name+" exits", cmp.Or(run(ctx), ctx.Err()))
		x.restart(x.disk, x.upTo(time.Second))
	})
	return x
}

func (x *exchange) restart(d *disk, delay time.Duration) *exchange {
	x.kill()
	next := x.launch(x.index, d.clone(), delay)
	next.copies = x.copies
	return next
}

func (x *exchange) partner() *exchange { return x.pair[1-x.index] }

func (x *exchange) leased() bool { return x.trading != nil && x.trading.cause == nil && x.Left() > 0 }

func (x *exchange) Left() time.Duration { return x.lease.Sub(x.Now()) }

func (x *exchange) End() { x.lease = time.Time{} }

func (x *exchange) Extend(until time.Time) {
	x.lease = until
	x.checkLeases()
}

func (x *exchange) Set(via string) {
	x.detouring = nil
	if via != "" {
		x.detouring = x
	}
}

func (x *exchange) journalConfig(c *caller, wait time.Duration) *journal.Config {
	return &journal.Config{
		Storage: storage{c, wait, x.disk}, Host: x.host, Log: x.log,
		BatchRecords: 100, Linger: 10 * time.Millisecond, Window: x.window, Spacing: latencyMax / 32, CheckEvery: checkEvery, RetryMin: 10 * time.Millisecond, RetryMax: callTimeout,
	}
}

func (x *exchange) config(c *caller) *succession.Config {
	config := &succession.Config{
		Host: x.host, Shards: c, Journal: func(wait time.Duration) *journal.Config { return x.journalConfig(c, wait) },
		Disk: files{x.disk, x.process}, Checkpoints: books.Checkpoints{Snapshots: x.disk}, Saved: new(succession.Saved),
		Partner: []succession.Fetcher{books.Fetcher(x.fetchCheckpoint)},
		Name:    x.name, OutboxDir: "outbox", Log: x.log, Clock: x.recordTime, AcceptLoss: x.acceptLoss,
		StorageWait: storageWait, OfflineAfter: offlineAfter, CheckpointEvery: x.checkpointEvery, Retention: x.retention,
		MayBegin: x.mayBegin, MayDisplace: x.driver.MayDisplace, OnFence: x.driver.OnFence,
	}
	if x.publisher != nil {
		forEngine(config)
	}
	return config
}

// asking returns a configuration with a new client.
func (x *exchange) asking() *succession.Config { return x.config(x.unpinned()) }

func (x *exchange) fetchCheckpoint(ctx context.Context, after uint64) (*core.Snapshot, error) {
	return askPartner(ctx, x, func(to *exchange) (*core.Snapshot, error) {
		s, _, err := to.disk.Newest()
		if s == nil || s.GlobalSeq <= after {
			return nil, err
		}
		return s, nil
	})
}

func (x *exchange) Options() pairing.Options {
	return pairing.Options{AcceptLoss: x.acceptLoss, CloseWait: closeWait}
}

func (x *exchange) Unused() bool                          { return x.disk.outbox == nil && x.disk.state == nil }
func (x *exchange) ReadOwed() (pairing.Owed, error)       { return x.disk.owed, nil }
func (x *exchange) WriteOwed(o pairing.Owed) error        { x.disk.owed = o; return nil }
func (x *exchange) ReachShards(ctx context.Context) error { return x.asking().Reach(ctx) }

func (x *exchange) LastIncarnation() (uint64, error) {
	if x.disk.outbox == nil {
		return 0, nil
	}
	return max(x.disk.loadState().Incarnation, x.disk.outbox.granted, 1), nil
}

func (x *exchange) ReadJournalEnd(ctx context.Context) (succession.JournalEnd, error) {
	return x.asking().JournalEnd(ctx)
}

func (x *exchange) Succeeded(ctx context.Context) (bool, error) {
	own, err := x.LastIncarnation()
	if own == 0 {
		return true, err
	}
	return x.asking().Succeeded(ctx, own)
}

func (x *exchange) AwaitVacancy(ctx context.Context, incarnation uint64, silence time.Duration) (err error) {
	for err = presence.ErrOccupied; errors.Is(err, presence.ErrOccupied); {
		err = presence.Watch(ctx, x.host, x.unpinned(), incarnation, silence)
	}
	return err
}

func (x *exchange) Retire(ctx context.Context) (lost loss.Loss, err error) {
	if o := x.disk.outbox; o != nil {
		switch v, err := x.asking().Judge(ctx, x.disk.loadState()); {
		case err != nil:
			return lost, err
		case v.Foreign != nil:
			x.note(x.name, "sets a foreign outbox aside", o.Published())
		case v.Lost > 0:
			lost.Records = o.Published() + 1 - v.Lost
			x.checkStored(o, v.Lost-1)
		default:
			x.checkDeleted(o)
		}
	}
	x.disk.outbox, x.disk.state = nil, nil
	return lost, nil
}

// role has what an active exchange and a standby share.
type role struct {
	x      *exchange
	client *caller
	alive  context.Context
	cancel context.CancelFunc
	tasks  []<-chan struct{}
	failed chan struct{}
	cause  error
}

func (x *exchange) newRole(c *caller) role {
	alive, cancel := context.WithCancel(context.Background())
	return role{x: x, client: c, alive: alive, cancel: cancel, failed: make(chan struct{})}
}

func (r *role) Failed() <-chan struct{} { return r.failed }
func (r *role) Err() error              { return r.cause }

func (r *role) Writable(ctx context.Context) error {
	_, err := r.x.config(r.client).Writable(ctx)
	return err
}

func (r *role) stopped(err error) {
	if err != nil && r.cause == nil {
		r.x.noteError(r.x.name+" stops", err)
		r.cause = succession.Diverged(err)
		close(r.failed)
	}
}

func (r *role) spawn(body func(context.Context) error) {
	r.tasks = append(r.tasks, r.x.host.Go(func() { r.stopped(body(r.alive)) }))
}

func (r *role) end() {
	r.cancel()
	for _, ended := range r.tasks {
		r.x.host.Join(ended)
	}
}

// standby is pairing.Standby.
type standby struct {
	role
	*succession.Mirror
	shown *rebuild.Rebuilder
}

func (x *exchange) Follow(ctx context.Context) (pairing.Standby, error) {
	if warm := x.takeWarm(); warm != nil {
		return warm, nil
	}
	s := &standby{role: x.newRole(x.unpinned())}
	s.Mirror = succession.NewMirror(x.config(s.client), s)
	if err := s.Begin(ctx); err != nil {
		return nil, err
	}
	s.spawn(s.Run)
	return s, nil
}

func (s *standby) Show(b succession.Books) {
	if b != nil {
		s.shown = books.RebuilderOf(b)
	}
}

func (s *standby) Exclusive(change func()) { change() }
func (s *standby) History() lineage.Name   { return s.Lag().History }
func (s *standby) Published() uint64       { return s.Lag().Applied }

func (s *standby) Need(globalSeq uint64) {
	s.x.note(s.x.name, "holds", globalSeq)
	s.Mirror.Need(globalSeq)
}

func (s *standby) Serve() error {
	s.x.following = s
	s.x.note(s.x.name, "stands by", s.Published())
	return nil
}

func (s *standby) Close() error {
	s.x.following = nil
	s.end()
	return nil
}

func (s *standby) TakeOver(ctx context.Context, yield pairing.Yield) (pairing.Active, error) {
	if err := cmp.Or(s.Close(), s.Err()); err != nil {
		return nil, err
	}
	return s.x.start(ctx, s.client, yield, s.Mirror)
}

func (x *exchange) Open(ctx context.Context, yield pairing.Yield) (pairing.Active, error) {
	if warm := x.takeWarm(); warm != nil {
		return warm.TakeOver(ctx, yield)
	}
	return x.start(ctx, x.unpinned(), yield, nil)
}
