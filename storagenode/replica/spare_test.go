package replica

import (
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func TestAnUnsoundVoterMakesOtherRestartsUnsafe(t *testing.T) {
	leader := &storagepb.StatusResponse{Members: []*storagepb.Member{{Id: "a", Voter: true, Leader: true}, {Id: "b", Voter: true}, {Id: "c", Voter: true}}}
	for want, st := range map[string]*storagepb.StatusResponse{"is damaged": {Damage: "x"}, "is in doubt": {Doubt: "x"}, "is being repaired": {Repair: "x"}} {
		for _, id := range []string{"a", "b"} {
			own := map[string]*storagepb.StatusResponse{id: st}
			if safe, why := new(Config).canSpare("c", leader, own); safe || !strings.Contains(why, id+" "+want) {
				t.Errorf("%s %s: safe %t, %q", id, want, safe, why)
			}
			if safe, why := new(Config).canSpare(id, leader, own); !safe {
				t.Errorf("%s %s, and may not restart itself: %s", id, want, why)
			}
		}
	}
}
