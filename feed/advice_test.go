package feed

import (
	"fmt"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

func TestARefusedPositionGetsAdviceThatFitsItsCause(t *testing.T) {
	old := position{globalSeq: 5, sum: 1, checked: true, history: lineage.New(1, 0).ID()}
	ended := clusters.Cluster{Name: "spot", Lake: "s3://lake/spot", End: clusters.End{GlobalSeq: 9}}
	hidden := clusters.Cluster{Name: "fut", Shards: "fut", SQLOnly: true}
	spot := newFakeCluster(ended)
	spot.state.Store(&clusterState{life: spot.life, origin: endedCluster{Cluster: ended}})
	common := newFakeCommon()
	common.list.(*fakeList).Store(&[]clusters.Listed[*cluster]{{Cluster: ended, Member: spot}, {Cluster: hidden, Member: newFakeCluster(hidden)}})
	follow := func(after string) error {
		return common.read(t.Context(), Everybody, &feedpb.FollowRequest{After: after, UntilNow: true}, Yield(func(*feedpb.Transaction) error { return nil }))
	}
	for want, err := range map[string]error{
		"list them in its entry again":      follow("spot:5"),
		"remove sqlOnly from the entry fut": follow("spot:9,fut:" + old.String()),
		"list it again":                     follow("spot:9,gone:" + old.String()),
		"made anew, keep what you took":     old.checkIn(lineage.New(2, 0)),
	} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
