package storagenode_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// The leader and one follower have acknowledged records that the third member lacks. The follower loses its directory
// while the leader is down. Its vote would elect the third member, which would erase those records.
func TestAnEmptiedMemberElectsNobodyUntilItHasCaughtUp(t *testing.T) {
	long.Scenario(t)
	for _, join := range []bool{false, true} {
		t.Run(fmt.Sprintf("join=%t", join), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 3, nil)
			c.same("A", write(t, c.leader(), "A", 1, 1, 10))
			lagging := c.followers()[0]
			eventually(t, "the third member is ready", lagging.running.Load().replica.Ready)
			lagging.stop()
			last := write(t, c.leader(), "A", 2, 1, 10)
			var others []*member
			for _, m := range c.members {
				if m != lagging {
					m.stop()
					others = append(others, m)
				}
			}
			intact, emptied := others[0], others[1]
			if err := os.RemoveAll(emptied.dir); err != nil {
				t.Fatal(err)
			}
			if join {
				emptied.config.Peers, emptied.config.Join = nil, true
			}
			logged := len(c.logs.String())
			emptied.restart()
			lagging.restart()
			eventually(t, "an election is decided", func() bool {
				return lagging.leads() || strings.Contains(c.logs.String()[logged:], "desc = member "+emptied.id+" does not vote")
			})
			if lagging.leads() {
				t.Fatal("a member that lacks acknowledged records leads")
			}
			intact.restart()
			c.same("A", last)
			eventually(t, "the emptied member is ready", emptied.running.Load().replica.Ready)
		})
	}
}
