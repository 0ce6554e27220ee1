package sites

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/journal"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// The sources of problems, besides the shards. Status shows the first in the order of the alphabet.
const (
	beginProblem  = "0 begin"
	tlsProblem    = "1 certificate"
	linkProblem   = "1 link"
	roleProblem   = "2 role"
	followProblem = "3 follower"
	copyProblem   = "4 copy"
	shardProblem  = "5 shard "
	lakeProblem   = "6 lake"
)

// progress measures how long ago a replica had all of the other site's records.
type progress struct {
	upToDate time.Time
	goal     uint64 // the other site's end at goalAt
	goalAt   time.Time
}

func (p *progress) note(own, other uint64, asked time.Time) {
	switch {
	case own >= other:
		p.upToDate, p.goal, p.goalAt = asked, other, asked
	case own >= p.goal:
		p.upToDate, p.goal, p.goalAt = p.goalAt, other, asked
	}
}

// repinner is a storage client; see client.Client.Expect.
type repinner interface{ Expect(lineage.Name) }

// look asks this site's journal. After an error it returns the last answer, or nil.
func (d *Driver) look(ctx context.Context) (*journal.State, error) {
	ctx, cancel := d.Host.WithTimeout(ctx, answerWait)
	defer cancel()
	shards := d.Storage().Shards
	state, err := shards.Journal(ctx)
	if foreign, is := errors.AsType[*lineage.ForeignError](err); is && foreign.Found.Root() == foreign.Own.Root() && d.Follows() {
		shards.(repinner).Expect(foreign.Found) // this site has given up a branch of its own
	}
	if err != nil {
		return d.lastOwn(), err
	}
	d.locked(func() {
		if state.Site() == nil || state.Site().Revision >= d.own.Site().GetRevision() || state.Site().Id != d.own.Site().GetId() {
			d.noteOwn(state) // an answer may overtake another
		}
	})
	return state, nil
}

// noteOwn takes an answer of storage. The caller holds mu.
func (d *Driver) noteOwn(state *journal.State) {
	name := state.GetIdentity().Name()
	if state.End > d.highest.of(name) {
		d.highest = shared{name, state.End}
	}
	if wasCopying := d.own.Site().GetReplica() && d.own.IsOpen(); wasCopying && state.End > d.own.End {
		d.received = d.Host.Now()
	}
	d.own = state
}

// lastRecords returns when records of the other site last arrived. They prove that it is alive.
func (d *Driver) lastRecords() (at time.Time) {
	d.locked(func() { at = d.received })
	if r, is := d.Other.(receiver); is && r.Received().After(at) {
		return r.Received()
	}
	return at
}

func (d *Driver) lastOwn() (own *journal.State) {
	d.locked(func() { own = d.own })
	return own
}

func (d *Driver) lastAnswer() (other answer) {
	d.locked(func() { other = d.other })
	return other
}

func (d *Driver) lastOther() *pb.SiteStatus { return d.lastAnswer().SiteStatus }

func (d *Driver) askOther(ctx context.Context) (*pb.SiteStatus, error) {
	if d.Other == nil {
		return nil, status.Error(codes.Unavailable, "there is no --other-site")
	}
	if d.CheckCertificate != nil {
		d.report(tlsProblem, d.CheckCertificate())
	}
	asking, cancel := d.Host.WithTimeout(ctx, answerWait+time.Second) // it may wait for its storage
	defer cancel()
	asked := d.Host.Now()
	other, err := d.Other.Status(asking)
	if err == nil {
		_, err = lineage.FromText(other.History)
	}
	if id := other.GetId(); id != 0 && id == d.lastOwn().Site().GetId() {
		err = status.Error(codes.FailedPrecondition, "that address leads to this site itself: correct --other-site")
	}
	if err != nil {
		if ctx.Err() == nil {
			d.unanswered.Add(1)
		}
		if ctx.Err() == nil && d.lastRecords().Before(asked.Add(tradeEvery)) { // on a slow link, records may hold the answer up
			d.report(linkProblem, fmt.Errorf("the other site, %s, does not answer, or refuses this one: %s", d.Address, status.Convert(err).Message()))
		}
		return nil, err
	}
	other.OtherAddress, other.Other, other.SilenceSeconds = "", nil, 0
	d.locked(func() {
		if asked.Before(d.heard) && d.other.SiteStatus != nil {
			return
		}
		name := d.own.GetIdentity().Name()
		if d.other, d.heard = (answer{other, asked, d.Host.Now()}), asked; name != "" && nameOf(other) == name {
			d.progress.note(d.own.End, other.End, asked)
		}
		if now := (shared{nameOf(other), other.End}); now.of(name) > d.shared.of(name) {
			d.shared = now
		}
	})
	if d.report(linkProblem, nil); d.bothTrade(d.lastOwn(), other) {
		d.report(linkProblem, fmt.Errorf("both sites trade, and only you know which should: promote that one, or correct --other-site %s", d.Address))
	}
	return other, nil
}

// bothTrade reports whether the other site trades on this history too, and does not outrank this one.
func (d *Driver) bothTrade(own *journal.State, other *pb.SiteStatus) bool {
	return own.IsOpen() && !own.Site().GetReplica() && other.GetTrades() && d.rank(own) == goOn &&
		own.GetIdentity().Name() != "" && nameOf(other).Root() == own.GetIdentity().Name().Root()
}

func (d *Driver) watchOther(ctx context.Context) {
	for asked := d.Host.Now(); d.Host.Sleep(ctx, followEvery); {
		if d.Follows() || d.Host.Since(asked) >= tradeEvery {
			asked = d.Host.Now()
			_, _ = d.askOther(ctx) // it reports the error
		}
	}
}

// watchLake reports a lake that has records of a branch that this site has given up. The exporter has its own alerts for
// all else.
func (d *Driver) watchLake(ctx context.Context) {
	for d.Host.Sleep(ctx, lakeEvery) {
		asking, cancel := d.Host.WithTimeout(ctx, answerWait)
		lake, err := d.Lake.Status(asking)
		if cancel(); err != nil {
			continue
		}
		if err = d.lastOwn().GetIdentity().Name().Check("this site's lake", nameOf(lake), lake.End); err != nil {
			err = fmt.Errorf("%w: keep it for the record, and give the exporter an empty one", err)
		}
		d.report(lakeProblem, err)
	}
}

// report notes a problem, or with nil its end. It logs the beginning.
func (d *Driver) report(source string, err error) {
	if errors.Is(err, context.Canceled) {
		return
	}
	var before error
	d.locked(func() {
		if before, d.problems[source] = d.problems[source], err; err == nil {
			delete(d.problems, source)
		}
	})
	if err != nil && (before == nil || source == beginProblem && before.Error() != err.Error()) {
		d.Log.Warn("this site waits", "because", err)
	}
}

// Status is Sites.Status.
func (d *Driver) Status(ctx context.Context) (*pb.SiteStatus, error) {
	own, err := d.look(ctx)
	if err != nil {
		return nil, refuse("this site's storage does not answer: %v", err)
	}
	s := d.describe(own)
	s.Rules = d.rules()
	return s, nil
}

// Unanswered returns how many questions to the other site have failed.
func (d *Driver) Unanswered() uint64 { return d.unanswered.Load() }

// LastStatus is Status by the last answer of storage. It also reports whether both sites trade.
func (d *Driver) LastStatus() (_ *pb.SiteStatus, both bool) {
	return d.describe(d.lastOwn()), d.bothTrade(d.lastOwn(), d.lastOther())
}

func (d *Driver) describe(own *journal.State) *pb.SiteStatus {
	site := own.Site()
	s := &pb.SiteStatus{
		History: own.GetIdentity().GetHistory(), End: own.GetEnd(), Open: own.IsOpen(), Incarnation: own.Incarnation(), Time: own.GetTime(),
		Replica: site.GetReplica() || d.Follows() && site == nil, Id: site.GetId(), Term: site.GetTerm(), Heir: site.GetHeir(), OtherAddress: d.Address,
		PromotedAt: promotedAt(own), PromotionNamed: site.GetPromotion().GetNamed(), KnowsPromotion: site.GetKnowsPromotion(),
		Clock: d.Host.Now().UnixNano(), Exported: own.GetExported(), BackupProblem: own.GetBackupProblem(),
	}
	s.Trades = !s.Replica && s.Open && s.Incarnation > site.GetIncarnation() && site.GetPromotion().GetHistory() != s.History
	if site != nil {
		s.FinalEnd = site.End
	}
	if a := site.GetAbandonment(); a != nil {
		s.Abandoned = &pb.AbandonedRecords{First: a.Fork + 1, Last: a.Last, Orders: a.Orders, Trades: a.Trades, Transfers: a.Transfers, Kept: a.Kept}
	}
	received := d.lastRecords()
	d.locked(func() {
		if d.Other != nil {
			s.Other, s.SilenceSeconds = proto.CloneOf(d.other.SiteStatus), min(d.Host.Since(d.heard), d.Host.Since(received)).Seconds()
		}
		if s.Replica {
			s.LagRecords, s.LagSeconds = max(d.other.GetEnd(), s.End)-s.End, d.Host.Since(d.progress.upToDate).Seconds()
		}
		if len(d.problems) > 0 {
			s.Problem = d.problems[slices.Min(slices.Collect(maps.Keys(d.problems)))].Error()
		}
	})
	if s.Replica {
		if held := d.held(own); held > s.End && own.IsOpen() {
			s.Held = held
		}
		d.describeWarmth(s)
	}
	return s
}

func (d *Driver) describeWarmth(s *pb.SiteStatus) {
	for _, f := range d.fitness(d.lastShards()) {
		switch s.Warnings = append(s.Warnings, f.text); f.atSwitch {
		case stopsTrading:
			s.Obstacle = cmp.Or(s.Obstacle, f.text)
		case changesRules:
			s.Difference = cmp.Or(s.Difference, f.text)
		case harmless:
		}
	}
	warm := d.Program.Warm()
	switch s.Applied = warm.Applied; {
	case s.Obstacle != "":
	case s.Other == nil || s.SilenceSeconds > answerWait.Seconds():
		s.Obstacle = "it does not reach the site that it follows"
	case s.Other.Replica:
		s.Obstacle = "the site that it follows is a replica too"
	}
	if warm.Ends == nil && warm.Obstacle == nil {
		s.Applied = s.End
	}
}
