package sites

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/fact"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/journal"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// termsOfPromotion is two, because the other site may have begun a switch of which this one has not heard.
const termsOfPromotion = 2

// promotion is what a request for one has found.
type promotion struct {
	promotionFacts
	own      *journal.State
	other    *pb.SiteStatus // nil without an answer
	silence  error          // why there is none
	obstacle string         // if it cannot trade
	end      uint64         // the last record that both sites will have
	held     uint64
}

// Promote is Sites.Promote. atRecord is nil unless the person has named the last record.
func (d *Driver) Promote(ctx context.Context, by record.Act, atRecord *uint64) (*pb.PromoteResponse, error) {
	p, err := d.survey(ctx)
	if err == nil && p.other == nil && p.silent == fact.No && d.fallsSilent(ctx) {
		p, err = d.survey(ctx)
	}
	if err != nil {
		return nil, err
	}
	if p.namesEnd = atRecord != nil; p.namesEnd && *atRecord != p.end {
		return nil, refuse("--at-record: the history would go on after record %d, not %d", p.end, *atRecord)
	}
	if v := p.decide(); v != promote {
		return nil, p.explain(v, d.Address)
	}
	term := max(p.own.Site().GetTerm(), d.lastOther().GetTerm()) + termsOfPromotion
	if err := d.change(ctx, p.own, func(s *storagepb.Site) { d.storePromotion(s, p, term, by) }); err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	d.Log.Warn("an operator has promoted this site", "author", by.Author, "credential", by.Credential, "reason", by.Reason, "records", p.own.End, "term", term)
	return &pb.PromoteResponse{Term: term}, nil
}

// fallsSilent waits until the other site's last records are too old to show that it lives. It reports whether no more have come.
func (d *Driver) fallsSilent(ctx context.Context) bool {
	for began := d.Host.Now(); d.Host.Since(d.lastRecords()) < answerWait; {
		if d.lastRecords().After(began.Add(tradeEvery)) || !d.Host.Sleep(ctx, followEvery) { // until then, this site stores those that it has
			return false
		}
	}
	return true
}

func (d *Driver) storePromotion(s *storagepb.Site, p *promotion, term uint64, by record.Act) {
	name, other := p.own.GetIdentity().Name(), d.lastOther()
	s.Term, s.KnowsPromotion = term, cmp.Or(other.GetPromotedAt(), s.KnowsPromotion)
	s.Promotion = &storagepb.Promotion{
		History: string(name), Author: by.Author, Credential: by.Credential, Via: by.Via, Reason: by.Reason,
		Time: max(d.Host.Now().UnixNano(), promotedAt(p.own)+1), Named: p.namesEnd,
	}
	if s.GetAbandonment().GetHistory() == string(name) { // it was about to give up records, which count after all
		s.Abandonment = nil
	}
	if !p.trades {
		s.Replica, s.Heir, s.End, s.Held, s.Promotion.Shared = false, 0, nil, 0, p.end
		s.Incarnation = max(s.Incarnation, p.own.Incarnation(), other.GetIncarnation()) + skippedAfterLoss
	} else if p.other != nil && !nameOf(p.other).Continues(name) { // the other site can follow this name as it is
		s.Promotion.History = ""
	}
}

// survey asks the other site, and then this site's storage.
func (d *Driver) survey(ctx context.Context) (p *promotion, err error) {
	p = new(promotion)
	var reacts fact.Truth
	knocked := d.Host.Go(func() { reacts = d.knock(ctx) })
	p.other, p.silence = d.askOther(ctx)
	d.Host.Join(knocked)
	isReceiving := d.Host.Since(d.lastRecords()) < answerWait
	warm, lake := d.Program.Warm(), d.askLake(ctx) // before the journal, which they follow
	if p.own, err = d.look(ctx); err != nil {
		return nil, refuse("this site's storage does not answer: %v", err)
	}
	name, site := p.own.GetIdentity().Name(), p.own.Site()
	p.hasRecords, p.trades, p.end = name != "", !d.Follows() && !site.GetReplica() && p.own.IsOpen(), p.own.End
	if p.trades && d.Other == nil {
		return nil, refuse("this site is no replica, and knows no other site")
	}
	if code := status.Code(p.silence); code == codes.Unavailable || code == codes.DeadlineExceeded {
		p.silent = fact.Of(ctx.Err() == nil && !isReceiving)
	}
	if p.silent == fact.Yes && reacts != fact.No { // a refusal can have the same codes
		p.silent = fact.Unknown
	}
	p.noteOther()
	shards := d.probe(ctx, p.own)
	p.noteFitness(d.fitness(shards), shards)
	if !p.own.IsOpen() && p.canTrade == fact.Yes {
		ends, err := d.Storage().ReadEnds(ctx)
		if err != nil {
			return nil, refuse("this site's storage does not answer: %v", err)
		}
		p.end = max(p.end, ends.GlobalSeq())
	}
	p.held = max(d.held(p.own), shared{warm.History, max(warm.Applied, warm.Checkpoint)}.of(name), shared{nameOf(lake), lake.GetEnd()}.of(name))
	p.hasAllHeld = fact.Of(p.end >= p.held)
	return p, nil
}

func (d *Driver) knock(ctx context.Context) (reacts fact.Truth) {
	if d.Knock == nil {
		return fact.No
	}
	ctx, cancel := d.Host.WithTimeout(ctx, answerWait)
	defer cancel()
	return d.Knock(ctx)
}

func (p *promotion) noteOther() {
	if p.other == nil {
		return
	}
	name, theirs := p.own.GetIdentity().Name(), nameOf(p.other)
	p.silent, p.stranger = fact.No, fact.Of(theirs.Root() != name.Root())
	p.isReplica, p.follows = fact.Of(p.other.Replica), fact.Of(p.other.Replica && theirs == name)
	p.isBehind = fact.Of(p.other.End <= p.own.End || !theirs.Continues(name))
	if p.trades && p.stranger == fact.No {
		p.end = min(p.end, name.Shared(theirs))
	}
}

func (p *promotion) noteFitness(findings []finding, shards []shardState) {
	i := slices.IndexFunc(findings, func(f finding) bool { return f.stopsPromotion })
	if p.canTrade = fact.Of(i < 0); i >= 0 {
		p.obstacle = findings[i].text
	}
	name := p.own.GetIdentity().Name()
	hasBegun := p.own.Site().GetAbandonment().GetHistory() == string(name)
	p.isUnemptied = fact.Of(!hasBegun || !slices.ContainsFunc(shards, func(s shardState) bool { return s.name != name }))
}

// askLake returns nil unless the exporter answers. The lake can only add to what the site is known to have held.
func (d *Driver) askLake(ctx context.Context) *pb.SiteStatus {
	if d.Lake == nil {
		return nil
	}
	ctx, cancel := d.Host.WithTimeout(ctx, tradeEvery)
	defer cancel()
	lake, _ := d.Lake.Status(ctx)
	return lake
}

// held returns the highest position of its history that this site has had, or that the other one had when the copy began.
func (d *Driver) held(own *journal.State) (highest uint64) {
	name, a := own.GetIdentity().Name(), own.Site().GetAbandonment()
	d.locked(func() { highest = d.highest.of(name) })
	return max(highest, own.Site().GetHeld(), shared{lineage.Name(a.GetHistory()), a.GetFork()}.of(name))
}

func (p *promotion) explain(v verdict, address string) error {
	switch v {
	case hasNothing:
		return refuse("this site has no records to go on from")
	case isUndisputed:
		return refuse("this site is no replica: it trades already, and %s follows it", address)
	case otherHasMore:
		return refuse("the other site, %s, is a replica with %d more records: wait until this site has them, or promote that one", address, p.other.End-p.own.End)
	case isEmptying:
		return refuse("this site has begun to empty its shards for the other site's branch: bring that site back, or see \"If the other site is lost meanwhile\" in docs/repair/README.md")
	case isUnfit:
		return refuse("this site stays as it is, because it could not trade: %s", p.obstacle)
	case hasLostGround:
		return refuse("this site has only %d of the %d records that it had, or was to copy. Bring back the other site, or see \"If the other site is lost meanwhile\" "+
			"in docs/repair/README.md. To give up records %d to %d as well, add --at-record %[1]d", p.end, p.held, p.end+1, p.held)
	}
	switch {
	case p.other != nil:
		return refuse("the other site, %s, still answers: a switch there loses nothing. If it cannot switch, stop its exchanges first", address)
	case p.silent == fact.No:
		return refuse("the other site, %s, still sends records: wait until this site has them, and switch there. If it is lost, ask again", address)
	}
	return refuse("the other site, %s, still answers, so it may be trading: mend the link and switch there, or stop its exchanges first. "+
		"If only a proxy is left at that address, stop the proxy. The call has failed with: %s", address, status.Convert(p.silence).Message())
}
