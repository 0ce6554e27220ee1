// Package sites keeps a venue's records at a second site, and decides which site trades.
//
// A replica is an ordinary cluster. Its journal is written by a follower, which reads the other site as the journal's
// writer reads an outbox. The role is in storage, which opens a replica's journal to nobody else. A site only reads the
// other one, and changes only its own role.
//
// Invariant: without a forced promotion, at most one site is no replica. A site becomes the heir only after the last
// writer of the other site is fenced, and takes over only when it has that writer's last record.
//
// All I/O and all waiting goes through Config, so the simulator runs this code.
package sites

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/internal/fact"
	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/journal"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// answerWait bounds a call to storage or to the other site. It outlasts an election.
	answerWait = 3 * time.Second
	// A replica looks at both sites often, because a switch waits for that.
	followEvery, tradeEvery = 200 * time.Millisecond, time.Second
	lakeEvery               = 5 * time.Second
	// retryMax bounds the pause after an error.
	retryMax = 2 * time.Second
)

// Source is another site, or a lake. Errors have gRPC's codes; see the service Sites.
type Source interface {
	Status(context.Context) (*pb.SiteStatus, error)
	// Read yields records that the caller may keep.
	Read(ctx context.Context, after uint64, name lineage.Name, yield func([]record.Record) error) error
}

// receiver is a Source that knows when the last bytes of a Read have arrived, even those of an unfinished message.
type receiver interface{ Received() time.Time }

// Lake is the exporter of this site's lake.
type Lake struct {
	Source
	Address string
}

// Program is an exchange or a sidecar.
type Program interface {
	// Trade runs the program until ctx ends. If all its records are durable then, it calls drained before a partner may
	// take over. The error may wrap succession.ErrReplica or ErrUnbegun.
	Trade(ctx context.Context, drained func()) error
	// StandBy sets an old outbox aside, and answers queries until ctx ends. Trade may continue from that state.
	StandBy(ctx context.Context) error
	// Warm describes that state.
	Warm() Warm
	// Keep copies this site's records after a fork to a safe place, and fills in the rest of the description.
	Keep(context.Context, *storagepb.Abandonment) error
}

// Warm is the state of an exchange that stands by. It is zero for the writer of another engine, which needs none.
type Warm struct {
	History             lineage.Name
	Applied, Checkpoint uint64
	Ends                func() journal.Known // nil if there is no state
	Obstacle            error                // why it could not take over

	// The rest is optional.

	Changes  func() error // says what a takeover would do to the listed instruments
	Fault    error        // of the instrument file
	Delisted func(record.Symbol) bool
}

func (w *Warm) hasDelisted(stream string) bool {
	return w.Delisted != nil && w.Delisted(record.MustSymbol(stream))
}

// Config is what a Driver runs on.
type Config struct {
	Host    task.Host
	Log     *slog.Logger
	Program Program
	// Storage connects at its first call. Its Engine is set if the records are another engine's.
	Storage func() *succession.Config

	Other   Source // nil if there is no other site
	Address string // of Other
	Lake    *Lake  // nil if there is none
	// Replica says that a site without a role and without a journal begins as a replica.
	Replica bool
	// Init lets a venue begin although Other or Lake is silent.
	Init bool
	// Knock, if set, reports whether anything at Address sends a byte before its context ends, even one of a refusal.
	Knock func(context.Context) fact.Truth
	// CheckCertificate, if set, returns what is wrong with the certificate for Other.
	CheckCertificate func() error
	// Rules and Adopt are optional; see journal.Config.Adopt.
	Rules func() *pb.SiteRules
	Adopt func(record.Symbol) string
}

// Driver takes one process through the roles of its site. It is safe for concurrent use.
type Driver struct {
	Config

	unanswered atomic.Uint64

	mu       sync.Mutex
	own      *journal.State // nil until storage has answered
	other    answer         // without a status until the other site has answered
	heard    time.Time
	received time.Time // when records of the other site last arrived here or at a partner
	highest  shared    // the most that this site was seen to have
	shared   shared    // and the other one
	shards   []shardState
	progress progress
	follows  bool
	problems map[string]error
	stop     context.CancelFunc // ends Program.Trade; nil while that does not run
	order    *order             // a switch that is under way
}

// New returns a driver, which answers Status and Read at once.
func New(c Config) *Driver {
	now := c.Host.Now()
	return &Driver{Config: c, heard: now, progress: progress{upToDate: now, goalAt: now}, problems: make(map[string]error)}
}

func (d *Driver) locked(do func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	do()
}

// Run runs the program until ctx ends or a fatal error. Call it once.
func (d *Driver) Run(ctx context.Context) (err error) {
	follows := false
	if d.Other != nil {
		asked := d.Host.Go(func() { _, _ = d.askOther(ctx) }) // a site never waits long for the other one
		own, _ := d.look(ctx)
		d.Host.Join(asked)
		follows = d.mustFollow(own, d.Replica && d.label().History == "")
		watching, stop := context.WithCancel(ctx)
		defer d.Host.Join(d.Host.Go(func() { d.watchOther(watching) }))
		if d.Lake != nil {
			defer d.Host.Join(d.Host.Go(func() { d.watchLake(watching) }))
		}
		defer stop()
	}
	for first := true; first || err == nil && ctx.Err() == nil; first = false { // the program reports an interrupted start
		if d.locked(func() { d.follows = follows }); follows {
			follows, err = false, d.replicate(ctx)
		} else {
			follows, err = d.trade(ctx)
		}
	}
	return err
}

// trade runs the program as a writer, and reports whether it has ended because this site must follow the other.
func (d *Driver) trade(ctx context.Context) (follows bool, err error) {
	if (d.Other != nil || d.Lake != nil) && d.Storage().Engine != nil && d.label().History == "" && d.awaitBeginning(ctx) { // its writer has no MayBegin
		return true, nil
	}
	trading, stop := context.WithCancel(ctx)
	defer stop()
	d.locked(func() { d.stop = stop })
	guarded := d.Host.Go(func() {
		if d.guard(trading) {
			d.locked(func() { d.follows = true })
			stop()
			d.report(roleProblem, d.settle(ctx))
		}
		stop()
	})
	err = d.Program.Trade(trading, func() { d.handOver(ctx) })
	stopped := trading.Err() != nil
	stop()
	d.Host.Join(guarded)
	d.endOrder(err)
	switch {
	case ctx.Err() != nil:
		return false, err
	case errors.Is(err, succession.ErrUnbegun):
		return d.awaitBeginning(ctx), nil
	case errors.Is(err, succession.ErrReplica):
		return true, nil
	case errors.Is(err, journal.ErrFenced) && d.Other != nil && d.isReplica(ctx):
		return true, nil
	case !stopped:
		return false, err
	case err != nil && !errors.Is(err, context.Canceled):
		d.Log.Warn("trading has ended with an error", "error", err)
	}
	return d.Follows(), nil
}

func (d *Driver) isReplica(ctx context.Context) bool {
	own, _ := d.look(ctx) // without an answer, the caller keeps its own error
	return own.Site().GetReplica()
}

// guard returns true once this site must follow the other. It returns false if ctx ends, or if a person has declared that
// this site counts: the program must then start again, to begin a branch.
func (d *Driver) guard(ctx context.Context) (follows bool) {
	if d.Other == nil {
		d.Host.Wait(ctx, task.Forever, nil)
		return false
	}
	for began := promotedAt(d.lastOwn()); d.Host.Sleep(ctx, tradeEvery); {
		own, err := d.look(ctx)
		switch {
		case ctx.Err() != nil:
		case d.mustFollow(own, false):
			return true
		case promotedAt(own) != began && succession.IsPromoted(own):
			return false
		case err == nil:
			if err = d.outbid(ctx, own); !isRace(err) {
				d.report(roleProblem, err)
			}
		}
	}
	return false
}

// replicate runs the program as a part of a replica, until the site may trade.
func (d *Driver) replicate(ctx context.Context) error {
	d.Log.Info("this site is a replica", "of", d.Address)
	following, stop := context.WithCancel(ctx)
	defer stop()
	var failure error
	standing := d.Host.Go(func() {
		defer stop()
		failure = d.Program.StandBy(following)
	})
	copying := d.Host.Go(func() { (&follower{Driver: d}).run(following) })
	probing := d.Host.Go(func() { d.watchShards(following) })
	for ; following.Err() == nil; d.Host.Sleep(following, followEvery) {
		err := d.settle(following)
		if isRace(err) {
			continue
		}
		if d.report(roleProblem, err); err == nil && !d.mustFollow(d.lastOwn(), true) {
			d.Log.Warn("this site trades from now on", "term", d.lastOwn().Site().GetTerm())
			break
		}
	}
	stop()
	d.Host.Join(probing)
	d.Host.Join(copying)
	d.Host.Join(standing)
	d.locked(func() { clear(d.problems) })
	return failure
}

// Follows reports whether this process takes no requests, because the other site trades.
func (d *Driver) Follows() (yes bool) {
	d.locked(func() { yes = d.follows })
	return yes
}

// label returns what the program's outbox says of its records. A start reports a damaged label.
func (d *Driver) label() succession.Label {
	label, _ := d.Storage().Disk.Label()
	return label
}
