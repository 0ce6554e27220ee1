package sites

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/journal"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// stallMax is how long a shard may stay behind the journal at the same position.
const stallMax = 10 * time.Second

// finding is a reason why a site might not trade as the other one does. Every finding is a warning.
type finding struct {
	text           string
	atSwitch       effect
	stopsPromotion bool
}

// effect is what a finding would do to a switch. All but the first refuse it.
type effect int

const (
	harmless effect = iota
	changesRules
	stopsTrading
)

// shardState is what a shard of this site has last answered.
type shardState struct {
	shard   string
	err     error
	name    lineage.Name
	through uint64
	since   time.Time // it has been behind the journal at that position; zero if it is not behind
	lacks   string    // a stream whose missing records the journal may have dropped
}

// fitness says why this site could not trade in the other's place. The status, a switch and a promotion all go by it. It
// uses only storage, files and the other site's answer, so both exchanges of a pair find the same.
func (d *Driver) fitness(shards []shardState) (all []finding) {
	add := func(atSwitch effect, stopsPromotion bool, format string, args ...any) {
		all = append(all, finding{fmt.Sprintf(format, args...), atSwitch, stopsPromotion})
	}
	warm, ours, theirs := d.Program.Warm(), d.rules(), d.lastOther().GetRules()
	if warm.Obstacle != nil { // a promotion can start without a warm state, but not without an owner for each stream
		add(stopsTrading, warm.Ends != nil, "%v", warm.Obstacle)
	}
	if warm.Changes != nil && !isSame(ours.GetTerms(), theirs.GetTerms()) {
		if err := warm.Changes(); err != nil {
			add(changesRules, true, "its instrument file %v: give both sites the same file. If the other one is lost, /v1/instruments?current=false at a gateway shows the recorded terms", err)
		} else if differs(ours.GetTerms(), theirs.GetTerms()) {
			add(changesRules, false, "the instrument files differ, so a change that waits at the other site would never take effect: give both sites the same file")
		}
	}
	if warm.Fault != nil {
		add(harmless, false, "its instrument file has a fault, so it would keep the recorded terms: %v", warm.Fault)
	}
	if differs(ours.GetCalendar(), theirs.GetCalendar()) { // only the other site knows its calendar, and it may be lost
		add(changesRules, false, "its instrument file has other trading hours or holidays: give both sites the same file")
	}
	if lines := unrevoked(ours, theirs); len(lines) > 0 {
		add(changesRules, true, "it accepts %d certificates that the other site has revoked: revoke them here too, or add these lines to revoked.txt: %s",
			len(lines), strings.Join(lines[:min(len(lines), linesShown)], "; "))
	}
	for _, s := range shards { // a switch needs only the journal, and a promotion every shard
		switch {
		case s.err != nil:
			add(harmless, true, "its shard %s cannot be read: %v", s.shard, s.err)
		case s.lacks != "":
			add(harmless, true, "its shard %s lacks records of %s from before the journal's start: unless that passes, restore it", s.shard, s.lacks)
		case !s.since.IsZero() && d.Host.Since(s.since) > stallMax:
			add(harmless, false, "its shard %s has got no record after %d", s.shard, s.through)
		}
	}
	return all
}

// linesShown is how many revoked keys a finding lists.
const linesShown = 8

// isSame and differs compare two checksums, of which 0 is unknown.
func isSame(a, b uint64) bool  { return a != 0 && a == b }
func differs(a, b uint64) bool { return a != 0 && b != 0 && a != b }

// unrevoked returns the other site's revoked keys that this one lacks, if the sites trust a common authority.
func unrevoked(ours, theirs *pb.SiteRules) (lines []string) {
	if !slices.ContainsFunc(theirs.GetAuthorities(), func(a string) bool { return slices.Contains(ours.GetAuthorities(), a) }) {
		return nil
	}
	keyOf := func(line string) string { key, _, _ := strings.Cut(line, " "); return key }
	known := make(map[string]bool, len(ours.Revoked))
	for _, line := range ours.Revoked {
		known[keyOf(line)] = true
	}
	return slices.DeleteFunc(slices.Clone(theirs.Revoked), func(line string) bool { return known[keyOf(line)] })
}

func (d *Driver) rules() *pb.SiteRules {
	if d.Rules == nil {
		return nil
	}
	return d.Rules()
}

// probe asks all shards of this site, and notes their answers.
func (d *Driver) probe(ctx context.Context, own *journal.State) []shardState {
	ctx, cancel := d.Host.WithTimeout(ctx, answerWait)
	defer cancel()
	storage, before := d.Storage(), d.lastShards()
	names := journal.ShardNames(storage.Shards.Map())
	all := make([]shardState, len(names))
	g, asking := d.Host.Group(ctx)
	for i, shard := range names {
		g.Go(func() error {
			at, err := storage.Shards.Position(asking, shard)
			all[i] = shardState{shard: shard, err: err, name: at.GetIdentity().Name(), through: at.GetCompleteThrough()}
			return nil
		})
	}
	_ = g.Wait() // each state has its error
	for i := range all {
		if s := &all[i]; s.err == nil && s.through < own.GetEnd() {
			if s.since = d.Host.Now(); i < len(before) && before[i].through == s.through && !before[i].since.IsZero() {
				s.since = before[i].since
			}
		}
	}
	d.findLacking(ctx, own, all)
	d.locked(func() { d.shards = all })
	return all
}

// findLacking compares the streams of the shards that are behind the journal's start with the warm state.
func (d *Driver) findLacking(ctx context.Context, own *journal.State, all []shardState) {
	isBehind := func(s shardState) bool { return s.err == nil && s.through < own.GetStart() }
	warm, storage := d.Program.Warm(), d.Storage()
	if trades := own.IsOpen() && !own.Site().GetReplica(); trades { // its senders have had their chance
		for i := range all {
			if isBehind(all[i]) {
				all[i].lacks = "its streams"
			}
		}
		return
	}
	if warm.Ends == nil || !slices.ContainsFunc(all, isBehind) {
		return
	}
	known := warm.Ends()
	ends, err := storage.ReadEnds(ctx)
	if err != nil { // a shard that does not answer is a finding of its own
		return
	}
	for name, seq := range known.LastSeqs {
		owner := storage.Shards.ShardOf(name)
		i := slices.IndexFunc(all, func(s shardState) bool { return owner != nil && s.shard == owner.Name })
		if i >= 0 && isBehind(all[i]) && ends[record.MustSymbol(name)].Seq < seq && !warm.hasDelisted(name) {
			all[i].lacks = max(all[i].lacks, name) // the same one each time
		}
	}
}

func (d *Driver) lastShards() (shards []shardState) {
	d.locked(func() { shards = d.shards })
	return shards
}

// watchShards probes the shards of a replica.
func (d *Driver) watchShards(ctx context.Context) {
	defer d.locked(func() { d.shards = nil })
	for d.Host.Sleep(ctx, tradeEvery) {
		d.probe(ctx, d.lastOwn())
	}
}
