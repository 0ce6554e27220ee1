package sites

import (
	"errors"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/recorder/journal"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

type warmed struct {
	Program
	warm Warm
}

func (w warmed) Warm() Warm { return w.warm }

func TestWhatKeepsASiteFromTrading(t *testing.T) {
	theirs := &pb.SiteRules{Terms: 1, Calendar: 1, Authorities: []string{"ca"}, Revoked: []string{"ab12 trader"}}
	like := func(terms, calendar uint64, authority string, revoked ...string) *pb.SiteRules {
		return &pb.SiteRules{Terms: terms, Calendar: calendar, Authorities: []string{authority}, Revoked: revoked}
	}
	same, changes := like(1, 1, "ca", "ab12"), func() error { return errors.New("would change A") }
	for _, c := range []struct {
		rules                  *pb.SiteRules
		warm                   Warm
		shard                  shardState
		warning                string
		switches, isPromotable bool
	}{
		{same, Warm{}, shardState{}, "", true, true},
		{same, Warm{Changes: changes}, shardState{}, "", true, true}, // the other site has yet to apply the same file
		{like(1, 1, "another"), Warm{}, shardState{}, "", true, true},
		{like(2, 1, "ca", "ab12"), Warm{Changes: changes}, shardState{}, "would change A", false, false},
		{like(2, 1, "ca", "ab12"), Warm{Changes: func() error { return nil }}, shardState{}, "would never take effect", false, true},
		{like(1, 2, "ca", "ab12"), Warm{}, shardState{}, "other trading hours", false, true},
		{like(1, 1, "ca"), Warm{}, shardState{}, "ab12 trader", false, false},
		{same, Warm{Fault: errors.New("line 3")}, shardState{}, "line 3", true, true},
		{same, Warm{Obstacle: errors.New("no shard for C"), Ends: func() journal.Known { return journal.Known{} }}, shardState{}, "no shard for C", false, false},
		{same, Warm{}, shardState{shard: "t2", err: errors.New("no leader")}, "t2 cannot be read", true, false},
		{same, Warm{}, shardState{shard: "t2", lacks: "A"}, "t2 lacks records of A", true, false},
	} {
		d := replicaWith(Config{Other: stated{status: &pb.SiteStatus{Id: 8, History: branch, End: 12, Rules: theirs}}, Rules: func() *pb.SiteRules { return c.rules }})
		d.Program, d.shards = warmed{warm: c.warm}, []shardState{c.shard}
		if _, err := d.askOther(t.Context()); err != nil {
			t.Fatal(err)
		}
		at, _ := d.LastStatus()
		p := promotion{own: d.own}
		p.noteFitness(d.fitness(d.shards), d.shards)
		warnings := strings.Join(at.Warnings, "; ")
		if !strings.Contains(warnings, c.warning) || c.warning == "" && warnings != "" || c.switches != (at.Obstacle+at.Difference == "") || c.isPromotable != (p.obstacle == "") {
			t.Errorf("want %q: %v; against a promotion: %q", c.warning, at, p.obstacle)
		}
	}
}
