package health

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func TestFaults(t *testing.T) {
	well := Member{ID: "a", Status: new(storagepb.StatusResponse), IsVoter: true, IsReady: true}
	silent := Member{ID: "b", Error: "refused"}
	inDoubt := &storagepb.StatusResponse{Doubt: "an old copy"}
	beside := func(m Member) Cluster {
		return Cluster{Shards: []Shard{{Name: "s", HasLeader: true, Members: []Member{well, m}}}}
	}
	for name, c := range map[string]struct {
		cluster Cluster
		want    []Fault // with the beginnings of their texts
	}{
		"all is well":        {beside(well), nil},
		"a learner in doubt": {beside(Member{ID: "b", Status: inDoubt}), nil},
		"a voter in doubt":   {beside(Member{ID: "b", Status: inDoubt, IsVoter: true, IsReady: true}), []Fault{{Weakened, "b is in doubt"}}},
		"a voter not ready":  {beside(Member{ID: "b", IsVoter: true}), []Fault{{Weakened, "b is not ready"}}},
		"a damaged learner":  {beside(Member{ID: "b", Status: &storagepb.StatusResponse{Damage: "a table"}}), []Fault{{Weakened, "b is damaged"}}},
		"all are silent": {
			Cluster{Shards: []Shard{{Name: "s", Members: []Member{silent}}}},
			[]Fault{{Unreachable, "no member answers: refused"}, {Failing, "these shards have no leader: s"}, {Weakened, "b does not answer"}},
		},
		"hibernated": {Cluster{Shards: []Shard{{Name: "s", IsHibernated: true, Members: []Member{silent}}}}, nil},
		"hibernated with a warning": {
			Cluster{Shards: []Shard{{Name: "s", IsHibernated: true, Warnings: []string{"it is stalled"}}}}, []Fault{{Failing, "shard s: it is stalled"}},
		},
		"one writer is left": {Cluster{Writers: []Writer{{Error: "refused"}, {Stalled: stallMax}}}, nil},
		"no writer is left":  {Cluster{Writers: []Writer{{Error: "refused"}}}, []Fault{{Failing, "no exchange or sidecar answers: refused"}}},
		"a stall holds up the backup": {
			Cluster{Name: "spot", Backup: "it lags", Writers: []Writer{{Name: "w", Stalled: 9 * time.Second}}},
			[]Fault{{Failing, "no record of w has become durable for 9 s"}, {Failing, "the backup of spot needs attention: it lags"}},
		},
	} {
		got := Faults(c.cluster)
		matches := func(got, want Fault) bool {
			return got.Severity == want.Severity && strings.HasPrefix(got.Text, want.Text)
		}
		if !slices.EqualFunc(got, c.want, matches) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
