package feed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// counting is a cluster whose transactions are the numbers up to end.
type counting struct {
	*cluster
	end, readThrough   atomic.Uint64
	isFrozen, isBroken atomic.Bool // a broken one confirms the position, and then fails
}

func (c *counting) locate(context.Context, string) (string, error) {
	return fmt.Sprint(c.end.Load()), nil
}

func (*counting) lacks(context.Context, string) bool { return false }

func (*counting) history(context.Context) (clusters.History, error) { return clusters.History{}, nil }

func (*counting) hasGiven(context.Context, position) (bool, error) { return false, nil }

func (c *counting) read(ctx context.Context, _ Viewer, req *feedpb.FollowRequest, to consumer) error {
	at, _ := strconv.ParseUint(req.After, 10, 64)
	err := cmp.Or(to.take(&feedpb.Transaction{Position: req.After}), to.flush())
	for err == nil && ctx.Err() == nil {
		switch {
		case c.isBroken.Load():
			return status.Error(codes.Unavailable, "shard s2 is down")
		case c.isFrozen.Load():
			sleep.For(ctx, 100*time.Millisecond)
		case at < c.end.Load():
			at++
			c.readThrough.Store(at)
			err = to.take(&feedpb.Transaction{Position: fmt.Sprint(at), Events: []*feedpb.Event{{GlobalSeq: at}}})
		case req.UntilNow:
			return to.flush()
		default:
			err = to.flush()
			sleep.For(ctx, 100*time.Millisecond)
		}
	}
	return cmp.Or(err, ctx.Err())
}

func (c *counting) freeze(isFrozen bool) {
	c.isFrozen.Store(isFrozen)
	state := &clusterState{origin: c, life: c.life}
	if isFrozen {
		state.fault = context.DeadlineExceeded
	}
	c.state.Store(state)
}

// fakeList stands in for a clusters.Follower.
type fakeList struct {
	atomic.Pointer[[]clusters.Listed[*cluster]]
}

func (l *fakeList) Now() []clusters.Listed[*cluster]  { return *l.Load() }
func (l *fakeList) Last() []clusters.Listed[*cluster] { return *l.Load() }
func (*fakeList) Close()                              {}

func newFakeCommon() *Common {
	list := new(fakeList)
	list.Store(new([]clusters.Listed[*cluster]))
	return &Common{list: list}
}

func newFakeCluster(entry clusters.Cluster) *cluster {
	cl := &cluster{Cluster: entry, asked: make(chan struct{})}
	cl.life, cl.retire = context.WithCancel(context.Background())
	close(cl.asked)
	return cl
}

func (c *Common) add(name string, end uint64) *counting {
	one := &counting{cluster: newFakeCluster(clusters.Cluster{Name: name, Shards: name})}
	one.end.Store(end)
	one.freeze(false)
	c.list.(*fakeList).Store(new(append(slices.Clone(c.list.Last()), clusters.Listed[*cluster]{Cluster: one.Cluster, Member: one.cluster})))
	return one
}

// ledger is a consumer that checks that each transaction comes once and in order.
type ledger struct {
	t        *testing.T
	last     map[string]uint64
	position string
	absent   []string
}

func newLedger(t *testing.T) *ledger { return &ledger{t: t, last: map[string]uint64{}} }

// follow returns io.EOF when enough is true after a message.
func (l *ledger) follow(c *Common, req *feedpb.FollowRequest, enough func() bool) error {
	ctx, cancel := context.WithTimeout(l.t.Context(), time.Minute)
	defer cancel()
	client := &Client{log: slog.New(slog.DiscardHandler), read: func(ctx context.Context, req *feedpb.FollowRequest, yield Yield) error {
		return c.read(ctx, Everybody, req, yield)
	}}
	req.After = cmp.Or(l.position, req.After)
	return client.Follow(ctx, req, func(t *feedpb.Transaction) error {
		l.position = t.Position
		if len(t.Events) == 0 {
			l.absent = namesOf(t.Absent)
		} else {
			l.last[*t.Cluster]++
			if got, want := t.Events[0].GlobalSeq, l.last[*t.Cluster]; got != want {
				l.t.Fatalf("%s gives %d in place of %d", *t.Cluster, got, want)
			}
		}
		if enough() {
			return io.EOF
		}
		return nil
	})
}

func (l *ledger) expect(position string, absent ...string) {
	l.t.Helper()
	if l.position != position || !slices.Equal(l.absent, absent) {
		l.t.Fatalf("it is at %s without %v, want %s without %v", l.position, l.absent, position, absent)
	}
}

func toTheEnd() bool { return false }

func TestEachCommonPositionResumesExactly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l, want := newFakeCommon(), newLedger(t), map[string]uint64{"b": 700, "a-b": 300, "a": 5}
		for name, end := range want {
			c.add(name, end)
		}
		for messages, err := 0, io.EOF; errors.Is(err, io.EOF); {
			err = l.follow(c, &feedpb.FollowRequest{UntilNow: true}, func() bool {
				messages++
				return messages%37 == 0
			})
		}
		l.expect("a:5,a-b:300,b:700")
		if !maps.Equal(l.last, want) {
			t.Error(l.last)
		}
	})
}

func TestAnAbsentClusterIsReportedAndHoldsUpNoOther(t *testing.T) {
	for _, fail := range []func(*counting, bool){(*counting).freeze, func(c *counting, is bool) { c.isBroken.Store(is) }} {
		synctest.Test(t, func(t *testing.T) {
			c, l := newFakeCommon(), newLedger(t)
			spot, futures := c.add("spot", 3), c.add("futures", 4)
			fail(futures, true)
			err := l.follow(c, &feedpb.FollowRequest{UntilNow: true}, toTheEnd)
			if status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "cluster futures is absent") {
				t.Errorf("until now: %v", err)
			}
			l.expect("futures:0,spot:3", "futures")
			spot.end.Store(5)
			began := time.Now()
			l.follow(c, new(feedpb.FollowRequest), func() bool { return l.last["spot"] == 5 })
			if waited := time.Since(began); waited > 0 {
				t.Errorf("spot has waited %v", waited)
			}
			l.follow(c, new(feedpb.FollowRequest), func() bool {
				if l.absent != nil {
					fail(futures, false)
				}
				return l.last["futures"] == 4 && l.absent == nil
			})
			l.expect("futures:4,spot:5")
		})
	}
}

func TestANamedPositionSkipsNothingOfAnAbsentCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCommon()
		c.add("a", 3)
		c.add("unseen", 9).freeze(true)
		seen := c.add("seen", 9)
		seen.freeze(true)
		seen.state.Load().end.globalSeq = 7
		for after, want := range map[string]string{Now: "a:3,seen:7,unseen:0", Oldest: "a:3,seen:0,unseen:0", "a:1,seen:now": "a:1,seen:7,unseen:0"} {
			l := newLedger(t)
			l.follow(c, &feedpb.FollowRequest{After: after}, func() bool { return true })
			l.expect(want, "seen", "unseen")
		}
	})
}

func TestABusyClusterStarvesNoOtherAndIsNotReadFarAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := newFakeCommon(), newLedger(t)
		busy := c.add("busy", 100*turnEvents)
		c.add("quiet", 2*turnEvents)
		l.follow(c, new(feedpb.FollowRequest), func() bool {
			synctest.Wait()
			return l.last["quiet"] == 2*turnEvents
		})
		if read := busy.readThrough.Load(); read > 3*turnEvents {
			t.Errorf("%d transactions of the busy cluster were read first", read)
		}
	})
}

func TestTheLanesOfAProcessAreBounded(t *testing.T) {
	c := newFakeCommon()
	c.add("a", 1)
	c.add("b", 1)
	if !processLanes.TryAcquire(lanesMax - 1) {
		t.Fatal("an earlier stream has kept lanes")
	}
	defer processLanes.Release(lanesMax - 1)
	ignore := Yield(func(*feedpb.Transaction) error { return nil })
	if err := c.read(t.Context(), Everybody, &feedpb.FollowRequest{UntilNow: true}, ignore); status.Code(err) != codes.ResourceExhausted {
		t.Error(err)
	}
	if err := c.read(t.Context(), Everybody, &feedpb.FollowRequest{UntilNow: true, Clusters: []string{"b"}}, ignore); err != nil {
		t.Error(err)
	}
}

func TestAStreamEndsWhenAClusterIsForbiddenOrUnlisted(t *testing.T) {
	for name, want := range map[string]codes.Code{"added": codes.PermissionDenied, "revoked": codes.PermissionDenied, "unlisted": codes.FailedPrecondition} {
		synctest.Test(t, func(t *testing.T) {
			c, isRevoked := newFakeCommon(), new(atomic.Bool)
			c.add("own", 1)
			permit := func(_ context.Context, cl clusters.Cluster, _ *identity.Source) error {
				if cl.Name != "own" || isRevoked.Load() {
					return status.Error(codes.PermissionDenied, "no")
				}
				return nil
			}
			ctx, cancel := context.WithTimeout(t.Context(), 2*reportEvery)
			defer cancel()
			err := c.read(ctx, permit, new(feedpb.FollowRequest), Yield(func(tx *feedpb.Transaction) error {
				switch {
				case len(tx.Events) == 0:
				case *tx.Cluster != "own":
					t.Error("it has got", tx)
				case name == "added":
					c.add("other", 1)
				case name == "revoked":
					isRevoked.Store(true)
				default:
					synctest.Wait()
					c.list.(*fakeList).Store(new([]clusters.Listed[*cluster]))
				}
				return nil
			}))
			if status.Code(err) != want {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}
