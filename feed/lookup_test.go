package feed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// timed is a cluster whose n-th event has the n-th time. Its searches end early at random.
type timed struct {
	origin
	times []int64
	dice  *rand.Rand
	fault error
}

func (c *timed) sheet(_ context.Context, _ Viewer, q *Question, before rank) (*sheet, error) {
	s, reach := new(sheet), c.dice.IntN(2*q.limit())
	for n := min(uint64(len(c.times)), uint64(before-1)/2); n > 0; n-- {
		if len(s.entries) == min(reach, q.limit()) {
			s.next = rankAfter(n)
			break
		}
		f := &feedpb.Found{Event: &feedpb.Event{GlobalSeq: n, Time: c.times[n-1]}}
		s.entries = append(s.entries, entry{found: f, rank: rankOf(f), time: f.Event.Time, records: 1})
	}
	return s, c.fault
}

func commonOf(origins map[string]origin) *Common {
	var listed []clusters.Listed[*cluster]
	for name, from := range origins {
		cl := &cluster{Cluster: clusters.Cluster{Name: name}}
		cl.state.Store(&clusterState{origin: from})
		listed = append(listed, clusters.Listed[*cluster]{Cluster: cl.Cluster, Member: cl})
	}
	list := new(fakeList)
	list.Store(&listed)
	return &Common{list: list}
}

func TestCommonPagesAreInOrderWhileEventsCome(t *testing.T) {
	for seed := range uint64(50) {
		dice := rand.New(rand.NewPCG(seed, 0))
		all, origins := []*timed{}, map[string]origin{}
		for i := range uint64(3) {
			all = append(all, &timed{dice: rand.New(rand.NewPCG(seed, i+1))})
			origins[fmt.Sprint("c", i)] = all[i]
		}
		now := int64(0)
		add := func() {
			now++
			c := all[dice.IntN(len(all))]
			c.times = append(c.times, now)
		}
		for range 40 {
			add()
		}
		common, q := commonOf(origins), &Question{ID: 1, Limit: 1 + dice.Uint32N(7)}
		for want := now; want > 0 || q.Before != ""; add() {
			page, err := common.lookUp(t.Context(), Everybody, q)
			if err != nil || len(page.Found) > q.limit() {
				t.Fatalf("seed %d: %v, %v", seed, page, err)
			}
			for _, f := range page.Found {
				if f.Event.Time != want || !slices.Contains(origins[f.Cluster].(*timed).times, want) {
					t.Fatalf("seed %d: got %v, want the time %d", seed, f, want)
				}
				want--
			}
			if q.Before = page.Next; q.Before == "" && want > 0 {
				t.Fatalf("seed %d: the pages end before the time %d", seed, want)
			}
		}
	}
}

func TestCommonLookupsPassOverNoCluster(t *testing.T) {
	dice := rand.New(rand.NewPCG(1, 1))
	common := commonOf(map[string]origin{
		"down": &timed{dice: dice, fault: status.Error(codes.Unavailable, "no leader")},
		"old":  endedCluster{Cluster: clusters.Cluster{Lake: "s3://old"}, records: Source{known: new(knowledge)}},
	})
	if _, err := common.lookUp(t.Context(), Everybody, &Question{ID: 1, Clusters: []string{"down"}}); status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "cluster down") {
		t.Errorf("with a cluster that is down: %v", err)
	}
	common = commonOf(map[string]origin{"old": named(common.all(), "old").state.Load().origin, "spot": &timed{dice: dice, times: []int64{1, 2, 3}}})
	if page, err := common.lookUp(t.Context(), Everybody, &Question{ID: 1}); status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "--lake-server") {
		t.Errorf("with a cluster that has ended, and no server of its lake: %v, %v", page, err)
	}
	for _, before := range []string{"7", "old:", "new:7", "old:7,old:7"} {
		if _, err := common.lookUp(t.Context(), Everybody, &Question{ID: 1, Before: before}); status.Code(err) != codes.InvalidArgument {
			t.Errorf("before %s: %v", before, err)
		}
	}
}

func TestLookupsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		viewer, release := Viewer{Participant: "alice"}, make(chan struct{})
		s := NewServer(Source{}, func(context.Context) (Viewer, error) { return viewer, nil })
		var running atomic.Int64
		s.lookUp = func(context.Context, Viewer, *Question) (*feedpb.Page, error) {
			running.Add(1)
			<-release
			return nil, nil
		}
		fill := func(calls int) {
			for range calls {
				go s.answer(t.Context(), new(Question))
			}
			synctest.Wait()
			if _, err := s.answer(t.Context(), new(Question)); status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "under way") {
				t.Errorf("%+v after %d more calls: %v", viewer, calls, err)
			}
		}
		fill(participantLookupsMax)
		viewer = Viewer{All: true}
		fill(lookupsAdmittedMax - participantLookupsMax)
		if running.Load() != turnsMax/wideTurns {
			t.Errorf("%d lookups run", running.Load())
		}
		close(release)
		synctest.Wait()
		if done := s.counts.results[Fills][answered].Load(); done != lookupsAdmittedMax || s.counts.admitted.Load() != 0 || len(s.askers) != 0 {
			t.Errorf("%d lookups were answered, and %v are left", done, s.askers)
		}
	})
}
