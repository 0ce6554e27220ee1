// Package pairing drives the rules of package pairrules for one exchange of a pair: it gives them events, and carries out
// their actions. It blocks only through task.Host and the interfaces here, so the simulator runs it.
package pairing

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/loss"
	"github.com/countinghouse/countinghouse/recorder/pairrules"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/recorder/succession"
)

// Config is what a Driver runs on. See package exchange/pair for the settings.
type Config struct {
	Cluster       string
	Address       string // of the partner, for messages
	TakeoverAfter time.Duration
	Displace      bool
	Knows         feature.Level

	Host    task.Host
	Log     *slog.Logger
	Site    Site
	Partner Partner
	Lease   Lease
	Detour  Detour
}

// Partner reaches the other exchange. Errors have gRPC's codes.
type Partner interface {
	Ask(context.Context, *pb.HeartbeatRequest) (*pb.HeartbeatResponse, error)
	// Beat is Ask over a connection that stays open until Rest. Only one task calls the two.
	Beat(ctx context.Context, r *pb.HeartbeatRequest, timeout time.Duration) (*pb.HeartbeatResponse, error)
	Rest()
	// Takes reports whether the partner accepts requests.
	Takes(context.Context) bool
}

// Lease is the right to accept requests; *lease.Lease is one.
type Lease interface {
	Extend(until time.Time)
	End()
	Left() time.Duration
}

// Detour chooses this process's way to the journal's shard; *detour.Switch is one.
type Detour interface {
	// Set takes the partner's address, or "" for the direct way.
	Set(via string)
}

// Site has this exchange's files and its way to storage. Package exchange documents the functions of the same names.
type Site interface {
	Options() Options
	Unused() bool
	LastIncarnation() (uint64, error)
	ReadOwed() (Owed, error)
	WriteOwed(Owed) error
	ReachShards(context.Context) error
	ReadJournalEnd(context.Context) (succession.JournalEnd, error)
	Succeeded(context.Context) (bool, error)
	AwaitVacancy(ctx context.Context, incarnation uint64, silence time.Duration) error
	Retire(context.Context) (loss.Loss, error)
	Open(context.Context, Yield) (Active, error)
	Follow(context.Context) (Standby, error)
}

// Options are the settings of recorder.Config that the driver needs.
type Options struct {
	Init, AcceptLoss bool
	CloseWait        time.Duration
}

// Yield is recorder.Config.Yield.
type Yield = func(ctx context.Context, fenced time.Time) error

// Running is an exchange in either role. The driver holds a lock while it asks for positions and names.
type Running interface {
	// Serve begins to answer clients.
	Serve() error
	History() lineage.Name
	Published() uint64
	Writable(context.Context) error
	Failed() <-chan struct{}
	Err() error
}

// Active is an exchange that trades; see exchange.Exchange.
type Active interface {
	Running
	// Inherited is where the outbox of an earlier run ended.
	Inherited() uint64
	Durable() uint64
	// Answered is the last record that a client was told of without a durable answer.
	Answered() uint64
	Grown(after uint64) <-chan struct{}
	WaitDurable(ctx context.Context, globalSeq uint64) error
	NoteOverdue(ctx context.Context, globalSeq uint64) error
	Writes(context.Context) error
	Stoppable(ctx context.Context, published uint64) error
	// Stop closes the exchange. It calls Driver.Leave once it publishes no more.
	Stop() (globalSeq uint64, drained bool, err error)
	Undelivered() error
}

// Standby is an exchange that follows; see exchange.Standby.
type Standby interface {
	Running
	Obstacle() error
	Need(globalSeq uint64)
	Reaches(ctx context.Context, within time.Duration) bool
	Probe(context.Context) (succession.JournalEnd, error)
	TakeOver(context.Context, Yield) (Active, error)
	Close() error
}

// Driver takes one exchange through its roles. It is safe for concurrent use.
type Driver struct {
	Config
	writers writers
	process uint64 // see pb.HeartbeatRequest
	known   acquaintance
	quit    context.CancelCauseFunc // ends Run, which sets it

	mu             sync.Mutex
	rules          *pairrules.Machine
	standby        Standby
	active         Active       // until it leaves
	owed           Owed         // for keepOwed
	spokenFor      lineage.Name // the history of the positions in this exchange's heartbeats
	partnerFollows lineage.Name // by its last answer
	partnerReached Owed         // by its last heartbeat with a position
	partnerServed  time.Time    // when its last such heartbeat as the active one came
	renewAt        time.Time
	handsOver      bool

	refused  atomic.Bool // the partner rejects this exchange, because their settings differ
	covered  atomic.Bool
	failed   atomic.Bool // the active exchange stopped with an error
	takeover atomic.Int64
	lost     atomic.Uint64

	owedChanged chan struct{}
	hurry       chan struct{} // signalled when the active exchange is away
	acts        chan struct{} // signalled when this exchange becomes active
	attention   chan struct{} // signalled when renewAt or handsOver changes
	stalled     chan struct{} // signalled while the standby answers, and this exchange is stalled

	undelivered error // set by Run as it ends
}

// New returns a driver, which answers Heartbeat at once.
func New(c Config) *Driver {
	return &Driver{
		Config: c, rules: pairrules.New(c.TakeoverAfter), process: max(c.Host.Random(), 1),
		owedChanged: make(chan struct{}, 1), hurry: make(chan struct{}, 1), acts: make(chan struct{}, 1), attention: make(chan struct{}, 1),
		stalled: make(chan struct{}, 1),
	}
}

// Status is a driver's state at one moment.
type Status struct {
	Active   bool    // it accepts requests, or is about to
	Covered  bool    // the partner last said that it is the standby, and is not far behind
	Standby  Standby // nil before it follows, and once it trades
	Heard    bool    // this standby has had a heartbeat of an active partner
	Owed     Owed
	Missing  uint64        // owed records that hold up a takeover
	Lost     uint64        // records that only this exchange had when the partner took over
	Takeover time.Duration // of the last one
}

// Status returns the present state.
func (d *Driver) Status() Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	return Status{
		Active: d.rules.Role() == pairrules.Active, Covered: d.covered.Load(), Standby: d.standby, Heard: d.rules.Heard(),
		Owed: d.owed, Missing: d.rules.Missing(), Lost: d.lost.Load(), Takeover: time.Duration(d.takeover.Load()),
	}
}

// Undelivered is Active.Undelivered for the exchange that was active when Run ended. Call it after Run.
func (d *Driver) Undelivered() error { return d.undelivered }

// await is Host.Wait for either of two channels.
func (d *Driver) await(ctx context.Context, most time.Duration, a, b <-chan struct{}) {
	if s := d.Host.Simulated; s != nil {
		s.Park(ctx, most, func() bool { return isClosed(a) || isClosed(b) })
		return
	}
	timer := time.NewTimer(most)
	defer timer.Stop()
	select {
	case <-a:
	case <-b:
	case <-timer.C:
	case <-ctx.Done():
	}
}

// isClosed also takes a signal from the channel.
func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// untilTick returns the time until the next tick. A real process aligns its ticks, so that it wakes rarely while idle.
func (d *Driver) untilTick(every time.Duration) time.Duration {
	if d.Host.Simulated != nil {
		return every
	}
	return sleep.Left(every)
}
