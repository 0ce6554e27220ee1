package pairing

import (
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/lease"
	"github.com/countinghouse/countinghouse/recorder/pairrules"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// trader and follower are at record 10 of a history.
type trader struct {
	Active
	name lineage.Name
}

func (x trader) History() lineage.Name { return x.name }
func (trader) Published() uint64       { return 10 }
func (trader) Answered() uint64        { return 10 }
func (trader) Durable() uint64         { return 0 }

type follower struct {
	Standby
	name lineage.Name
}

func (s follower) History() lineage.Name { return s.name }
func (follower) Published() uint64       { return 10 }
func (follower) Obstacle() error         { return nil }

func TestAPartnerOfAnotherHistoryDoesNotCount(t *testing.T) {
	own := lineage.New(1, 0)
	branch, _ := own.Branch(2, 5)
	for _, c := range []struct {
		writes, follows lineage.Name
		counts          bool
	}{{own, own, true}, {own, "", true}, {branch, own, true}, {own, branch, false}, {"", own, false}, {"", lineage.New(1, 10), true}, {lineage.New(3, 0), own, false}} {
		active := New(Config{TakeoverAfter: time.Hour, Lease: new(lease.Lease)})
		standby := New(Config{TakeoverAfter: time.Hour, Lease: new(lease.Lease)})
		standby.known.meet(active.process, time.Now())
		standby.Become(pb.PairRole_PAIR_ROLE_STANDBY, follower{name: c.follows})
		active.Become(pb.PairRole_PAIR_ROLE_ACTIVE, nil)
		active.step(pairrules.Opened{Inherited: 10})
		active.Use(trader{name: c.writes})

		answer, err := standby.Heartbeat(t.Context(), active.Request(pb.PairRole_PAIR_ROLE_ACTIVE))
		if err != nil {
			t.Fatal(err)
		}
		active.answered(pb.PairRole_PAIR_ROLE_ACTIVE, time.Now(), answer, nil)
		leased, owed := active.Lease.Left() > 0, standby.Status().Owed
		if leased != c.counts || (owed == Owed{10, c.writes}) != c.counts || (answer.Obstacle == "") != c.counts {
			t.Errorf("%+v: leased %t, owed %v, obstacle %q", c, leased, owed, answer.Obstacle)
		}
	}
}
