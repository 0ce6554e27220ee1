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

// traded is a cluster of trades, the oldest first. It finds one at a time.
type traded struct {
	origin
	trades []*feedpb.Event
}

// tradesOf takes trades such as "A,7,20.5×2,3": the instrument, the id, the price with perhaps a quantity, and the seconds.
func tradesOf(t *testing.T, list string) *traded {
	c := new(traded)
	for i, text := range strings.Fields(list) {
		e, trade := &feedpb.Event{GlobalSeq: uint64(i + 1)}, new(feedpb.Trade)
		if _, err := fmt.Sscan(strings.ReplaceAll(text, ",", " "), &e.Instrument, &trade.TradeId, &trade.Price, &e.Time); err != nil {
			t.Fatal(err)
		}
		trade.MakerAccount = 1
		trade.Price, trade.Quantity, _ = strings.Cut(trade.Price, "×")
		e.Time, e.Body = 17e17+e.Time*1e9, &feedpb.Event_Trade{Trade: trade}
		c.trades = append(c.trades, e)
	}
	return c
}

func (c *traded) sheet(_ context.Context, _ Viewer, q *Question, before rank) (*sheet, error) {
	for _, e := range slices.Backward(c.trades) {
		f := &feedpb.Found{Event: e, Role: feedpb.Found_ROLE_MAKER}
		hasID := q.ID == 0 || q.ID == e.GetTrade().TradeId
		isSought := q.Lookup == Fills || hasID && q.Instrument == e.Instrument
		if isSought && rankOf(f) < before && q.covers(e.Time) {
			return &sheet{entries: []entry{{found: f, rank: rankOf(f), time: e.Time}}, next: rankOf(f)}, nil
		}
	}
	return new(sheet), nil
}

func TestAnImportedTradeThatAnEngineHasIsFoundOnce(t *testing.T) {
	common := commonOf(map[string]origin{
		"history":   tradesOf(t, "A,1,5×1,1 A,2,5×1,2 A,3,5,3 B,4,5,4 A,5,5,5 A,6,5,7"),
		"history-x": tradesOf(t, "A,2,5,6"),
		"spot":      tradesOf(t, "A,1,5×2,48 A,6,5,49 A,2,5.00,50 A,3,6,51 A,4,5,52 A,5,5,65"),
	})
	for selected, want := range map[string]string{
		"":          "spot 5,spot 4,spot 3,spot 2,spot 6,spot 1,history 5,history 4,history 3,history 1",
		"history":   "history 6,history 5,history 4,history 3,history 2,history 1",
		"history-x": "history-x 2", // its account 1 is another venue's customer
	} {
		var got []string
		for q, isFirst := (&Question{ID: 1, Clusters: strings.Fields(selected)}), true; isFirst || q.Before != ""; isFirst = false {
			page, err := common.lookUp(t.Context(), Everybody, q)
			if err != nil {
				t.Fatal(err)
			}
			if isFirst && len(page.Found) == 0 {
				t.Errorf("%q: the first page is empty", selected)
			}
			for _, f := range page.Found {
				got = append(got, fmt.Sprint(f.Cluster, " ", f.Event.GetTrade().TradeId))
			}
			q.Before = page.Next
		}
		if text := strings.Join(got, ","); text != want {
			t.Errorf("%q: %s", selected, text)
		}
	}
}
