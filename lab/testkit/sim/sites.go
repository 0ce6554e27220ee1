package sim

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/fact"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/frame"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/journal"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/recorder/sites"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// distance is the time that a message takes between the sites.
const distance = 25 * time.Millisecond

// siteTruth is what a site has to do with another one. It is zero in a run with one site.
type siteTruth struct {
	other    *world
	siteName string
	second   bool          // it is declared a replica
	cutUntil time.Duration // its calls to the other site get no answer
	// congestedUntil is like cutUntil, but only for questions: they wait behind the records.
	congestedUntil time.Duration
	refusedUntil   time.Duration // its calls fail in the handshake, with the same errors as on a cut link
	forced         bool          // a person has asked for a promotion
	usedIDs        []uint64      // incarnations
}

func (w *world) addSite() {
	w.siteName = "A "
	w.other = &world{universe: w.universe, settings: w.settings, truth: truth{final: w.final[:1:1], damaged: w.damaged}, siteTruth: siteTruth{other: w, siteName: "B ", second: true}}
}

// runSite follows package sites/host and cmd/exchange/command.
func (x *exchange) runSite(ctx context.Context) error {
	x.site = sites.New(sites.Config{
		Host: x.host, Log: x.log, Program: x, Other: siteLink{x}, Address: "the other site", Replica: x.second,
		Knock: func(context.Context) fact.Truth { return fact.Of(x.refusedUntil > x.now) },
		Storage: sync.OnceValue(func() *succession.Config {
			c := x.unpinned()
			config := x.config(c)
			config.Journal = func(wait time.Duration) *journal.Config {
				j := x.journalConfig(c, wait)
				j.Storage = storage{c, wait, new(disk)}
				return j
			}
			return config
		}),
	})
	return x.site.Run(ctx)
}

func (x *exchange) mayBegin(ctx context.Context) error {
	if x.site == nil {
		return nil
	}
	return x.site.MayBegin(ctx)
}

func (x *exchange) takeWarm() (warm *standby) {
	warm, x.warm = x.warm, nil
	return warm
}

func (x *exchange) dropWarm() {
	if warm := x.takeWarm(); warm != nil {
		x.must(warm.Close())
	}
}

func (x *exchange) Trade(ctx context.Context, drained func()) error {
	if x.drained = drained; x.warm != nil && x.warm.Err() != nil {
		x.dropWarm()
	}
	defer x.driver.Rest()
	err := x.driver.Run(ctx)
	x.dropWarm()
	return err
}

func (x *exchange) StandBy(ctx context.Context) error {
	for ; ctx.Err() == nil; x.sleep(ctx, retryPause) {
		x.dropWarm()
		_, err := x.Retire(ctx)
		if err == nil {
			err = x.warmUp(ctx)
		}
		if err != nil {
			x.noteError(x.name+" stands by again", err)
		}
	}
	return nil
}

func (x *exchange) warmUp(ctx context.Context) error {
	s, err := x.Follow(ctx)
	if err != nil {
		return err
	}
	x.warm = s.(*standby)
	x.must(s.Serve())
	x.host.Wait(ctx, forever, s.Failed())
	return s.Err()
}

func (x *exchange) Warm() sites.Warm {
	s := x.warm
	if s == nil {
		return sites.Warm{Obstacle: errors.New("no state")}
	}
	return sites.Warm{History: s.History(), Applied: s.Published(), Checkpoint: s.Saved.GlobalSeq(), Ends: s.Ends, Obstacle: s.Obstacle()}
}

func (x *exchange) Keep(ctx context.Context, a *storagepb.Abandonment) error {
	f := history.Source{Shards: x.unpinned(), Host: x.host}.Follow(a.Fork)
	_, err := f.Read(ctx, func(t history.Transactions) error {
		x.byTime[t.Records[0].Time].kept = true
		return nil
	})
	if err == nil && f.Through() < a.Last {
		err = errBroken
	}
	return err
}

// siteLink is sites.Source. Like a Service, it leads to either exchange.
type siteLink struct{ x *exchange }

// connect returns the process that answers after a one-way trip.
func (l siteLink) connect(ctx context.Context) (*exchange, error) {
	x := l.x
	if !x.await(ctx, forever, func() bool { return max(x.cutUntil, x.refusedUntil) <= x.now }) || !x.sleep(ctx, distance) {
		return nil, status.Error(codes.DeadlineExceeded, "no answer")
	}
	to := pick(x.world, x.other.pair[:])
	if to.site == nil {
		to = to.partner()
	}
	if to.site == nil {
		return nil, status.Error(codes.Unavailable, "connection refused")
	}
	return to, nil
}

func (l siteLink) Status(ctx context.Context) (answer *pb.SiteStatus, err error) {
	to, err := l.connect(ctx)
	if err != nil {
		return nil, err
	}
	answered := false
	to.Go(func() {
		answer, err = to.site.Status(context.Background())
		to.after(distance+max(l.x.cutUntil-to.now, l.x.congestedUntil-to.now, 0), func() { answered = true })
	})
	if !l.x.await(ctx, forever, func() bool { return answered }) {
		return nil, status.Error(codes.DeadlineExceeded, "no answer")
	}
	if spoiled := l.x.spoil(ctx); spoiled != nil {
		return nil, spoiled
	}
	return answer, err
}

func (l siteLink) Read(ctx context.Context, after uint64, name lineage.Name, yield func([]record.Record) error) error {
	to, err := l.connect(ctx)
	if err != nil {
		return err
	}
	x, sent, ended := l.x, run(nil), error(nil)
	serving, hangUp := context.WithCancel(context.Background())
	defer hangUp()
	to.Go(func() {
		ended = to.site.Read(serving, after, name, func(rs []record.Record) error {
			if sent = append(sent, rs...); x.dead {
				return errBroken
			}
			return nil
		})
	})
	for x.Park(ctx, forever, func() bool { return len(sent) > 0 || ended != nil || to.dead }); ctx.Err() == nil; {
		n := len(sent)
		if n > 0 && x.oneIn(8) { // a message may end within a transaction
			n = 1 + x.rand.IntN(n)
		}
		switch x.sleep(ctx, distance); {
		case max(x.cutUntil, x.refusedUntil) > x.now || to.dead || n == 0 || x.spoil(ctx) != nil:
			return errors.Join(errBroken, ended)
		case ctx.Err() == nil:
			if err := yield(slices.Clone(sent[:n])); err != nil {
				return err
			}
		}
		sent = sent[n:]
		x.Park(ctx, forever, func() bool { return len(sent) > 0 || ended != nil || to.dead })
	}
	return ctx.Err()
}

// copied returns the records that a follower has added to the journal. Each must have been final at the other site.
func (s *shard) copied(after uint64) (rs run) {
	first, err := s.carriers().Seek(after)
	if s.must(err); err != nil {
		return nil
	}
	s.must((&frame.Decoder{After: after}).Add(s.frames.records[first-1:], func(more []record.Record) error {
		rs = append(rs, more...)
		return nil
	}))
	for _, r := range rs {
		t := s.byTime[r.Time]
		s.require(t != nil && t.wasFinal && slices.Contains(t.records, r), "sites", "the replica takes record %d, which was not final", r.GlobalSeq)
		if t != nil {
			t.atBothSites = true
		}
	}
	return rs
}

// empty follows store.Shard.empty. What the site gives up must be kept, or be at the other site.
func (s *shard) empty() {
	s.note(s.name, "emptied", s.newest())
	s.require(s.forced, "sites", "shard %s is emptied, and nobody has promoted a site", s.name)
	for _, t := range s.final {
		s.require(t.kept || s.other.isFinal(t), "sites", "shard %s is emptied, and record %d is kept nowhere", s.name, t.end)
		s.require(!t.atBothSites || t.named || s.other.isFinal(t), "copy", "shard %s gives up record %d, which both sites had", s.name, t.end)
	}
	for i := range s.streams {
		s.streams[i] = stream{listed: s.streams[i].listed}
	}
	if s.frames, s.delivered = (frames{}), (mark{}); s == s.owners[accounts] {
		s.final, s.begunAt = s.final[:1], 0
	}
	s.restart()
}

// checkSuccession runs when an exchange has started.
func (x *exchange) checkSuccession(a *active) {
	if x.other == nil || !a.Fenced() {
		return
	}
	x.require(!slices.Contains(x.other.usedIDs, a.known.IDs), "sites", "both sites hand out the ids of incarnation %d", a.known.IDs)
	x.usedIDs = append(x.usedIDs, a.known.IDs)
	if x.other.traded != nil && (x.traded == nil || x.traded.records[0].Time < x.other.traded.records[0].Time) {
		x.note(x.name, "takes over from the other site", a.Published())
		x.traded = nil
	}
	x.require(x.forced || x.isFinal(x.other.tip()), "sites", "%s trades without the other site's record %d", x.name, x.other.tip().end)
}

// siteFaults destroy no record.
var siteFaults = slices.Concat(
	slices.DeleteFunc(slices.Concat(shardFaults, otherFaults), func(f fault) bool {
		return !slices.Contains([]string{"shard down", "slow shard", "new leader", "cut from shard", "kill", "stop", "hand over", "freeze", "cut pair", "lossy network", "spoiled answers"}, f.name)
	}),
	[]fault{{name: "cut sites", inject: func(t target) { t.extend(&t.cutUntil) }}},
)

// trading returns the site that trades by its stored role, and the other.
func (w *world) trading() (first, second *world) {
	if own, other := w.journal().Site(), w.other.journal().Site(); own.GetReplica() || other != nil && !other.Replica && other.Term > own.GetTerm() {
		return w.other, w
	}
	return w, w.other
}

// migrate switches sites during faults at both. Most runs then end with a disaster.
func (p *person) migrate(ctx context.Context) {
	p.retention.BytesMax, p.other.retention.BytesMax = math.MaxInt64, math.MaxInt64 // a full journal would need a restore
	p.awaitTrading(ctx)
	for until := p.now + faultsFor; p.sleep(ctx, p.upTo(time.Second)) && p.now < until; {
		if first, _ := p.trading(); p.oneIn(2) && first.active().leased() {
			x := first.active()
			x.Go(func() {
				_, err := x.site.Switch(ctx)
				x.noteError(x.name+" switches", errors.Join(errors.New("answered"), err))
			})
			p.sleep(ctx, p.upTo(10*distance))
		}
		if w := pick(p.world, []*world{p.world, p.other}); p.oneIn(2) {
			w.injectSome(siteFaults, w.shards[:]...)
		}
	}
	if !p.oneIn(4) {
		pick(p.world, disasters)(p, ctx)
	}
}

// seedLate adds a replica after a storm, so that it copies a history with branches and cuts.
func (p *person) seedLate(ctx context.Context) {
	p.storm(ctx)
	p.settle(ctx)
	for _, t := range p.final {
		if t.isCut() {
			p.note(p.name, "seeds a replica with a history cut", t.end)
		}
	}
	p.addSite()
	p.other.build()
	p.closed = false
	for _, x := range p.pair {
		x.restart(x.disk, 0)
	}
}

// settleSites waits until all faults are over, one site has traded again, and both have converged. Nobody helps.
func (p *person) settleSites(ctx context.Context) {
	p.sleep(ctx, max(max(p.healedAt, p.other.healedAt)-p.now, 0)+lateMax)
	for since := p.recordTime(); p.sleep(ctx, retryPause); {
		first, second := p.trading()
		first.closed, second.closed = first.traded != nil && first.traded.records[0].Time > since && first.tip().records.last().Time > since, false
		lags := first.lagging()
		if lags == "" {
			lags = second.laggingBehind(first.tip())
		}
		if first.closed && lags == "" {
			return
		}
		if time.Duration(p.recordTime()-since) > settleMax {
			p.fail("progress", "with two sites: %s, at record %d", lags, first.tip().end)
			return
		}
	}
}

// laggingBehind is lagging for a replica.
func (w *world) laggingBehind(tip *transaction) string {
	switch state := w.journal(); {
	case !state.Site().GetReplica() || w.active().trading != nil:
		return "the other site is no replica"
	case !state.IsOpen() || state.End != tip.end || w.tip() != tip || state.GetIdentity().Name() != w.other.journal().GetIdentity().Name():
		return "the replica's journal is behind"
	case slices.ContainsFunc(w.shards[:], func(s *shard) bool { return s.completeThrough() != tip.end }):
		return "a shard of the replica is behind"
	case !w.hasReached(w.pair[0].warm, tip) || !w.hasReached(w.pair[1].warm, tip):
		return "an exchange of the replica is behind"
	case w.lake.last() != tip:
		return "the replica's exporter is behind"
	}
	for _, t := range w.final {
		w.require(w.inShards(t), "mix", "the replica's shards have another record %d than the other site", t.end)
	}
	return ""
}
