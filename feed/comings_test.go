package feed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// story is the shards of a history whose trades are the numbers up to end.
type story struct {
	name     lineage.Name
	end      atomic.Uint64
	isSilent atomic.Bool

	entry       clusters.Cluster
	listed      *cluster // nil once it is removed
	wasNeverFed bool     // it was imported, or came as an old lake
}

var errSilent = status.Error(codes.Unavailable, "it is silent")

func (s *story) at(n uint64) string {
	if n == 0 {
		return beginning
	}
	return position{globalSeq: n, sum: 1, checked: true, history: s.name.ID()}.String()
}

func (s *story) locate(context.Context, string) (string, error) { return s.at(s.end.Load()), nil }

func (*story) lacks(context.Context, string) bool { return false }

func (s *story) history(context.Context) (clusters.History, error) {
	return clusters.History{Name: s.name}, nil
}

func (s *story) hasGiven(_ context.Context, p position) (bool, error) { return p.isOf(s.name), nil }

func (s *story) read(ctx context.Context, _ Viewer, req *feedpb.FollowRequest, to consumer) error {
	p, err := parsePosition(req.After)
	if s.isSilent.Load() {
		return errSilent
	}
	if err == nil && p.globalSeq > 0 {
		err = p.checkIn(s.name)
	}
	if err != nil {
		return err
	}
	err = cmp.Or(to.take(&feedpb.Transaction{Position: req.After}), to.flush())
	for n := p.globalSeq; err == nil; {
		switch {
		case ctx.Err() != nil, s.isSilent.Load():
			return errSilent
		case n < s.end.Load():
			n++
			err = to.take(&feedpb.Transaction{Position: s.at(n), Events: []*feedpb.Event{{GlobalSeq: n, Instrument: s.name.ID()}}})
		default:
			err = to.flush()
			sleep.For(ctx, 300*time.Millisecond)
		}
	}
	return err
}

// taker is a consumer that stores its position, and follows the advice of errors about clusters that were removed.
type taker struct {
	only *story // if its positions are those of one cluster
	stop func() // nil while it is not running

	position string
	got      map[string]uint64 // by history
}

// comings is a venue whose list changes at random.
type comings struct {
	*testing.T
	*rand.Rand
	*Common
	dir     string
	stories []*story
	takers  []*taker
	removed sync.Map // the ids of histories
}

var comingNames = []string{"a", "b", "c", "d", "e"}

func (v *comings) listedStories(keep func(*story) bool) []*story {
	return slices.DeleteFunc(slices.Clone(v.stories), func(s *story) bool { return s.listed == nil || !keep(s) })
}

func isAny(*story) bool { return true }

func isLive(s *story) bool { return !s.entry.HasEnded() }

// pick returns nil if no listed story fits.
func (v *comings) pick(keep func(*story) bool) *story {
	all := v.listedStories(keep)
	if len(all) == 0 {
		return nil
	}
	return all[v.IntN(len(all))]
}

func (v *comings) withName(name string) *story {
	return v.pick(func(s *story) bool { return s.entry.Name == name })
}

// publish replaces the clusters whose entries have changed, as a clusters.Follower does.
func (v *comings) publish() {
	before, next := v.list.Last(), []clusters.Listed[*cluster]{}
	for _, s := range v.listedStories(isAny) {
		if s.listed.Cluster != s.entry {
			s.listed = newFakeCluster(s.entry)
		}
		state := &clusterState{life: s.listed.life, origin: s}
		switch old := s.listed.state.Load(); {
		case s.entry.HasEnded():
			state.origin = endedCluster{Cluster: s.entry}
		case s.isSilent.Load():
			state.fault = errSilent
		case old != nil, v.IntN(2) == 0: // otherwise it must be asked
			state.name = s.name
		}
		s.listed.state.Store(state)
		next = append(next, clusters.Listed[*cluster]{Cluster: s.entry, Member: s.listed})
	}
	v.list.(*fakeList).Store(&next)
	for _, l := range before {
		if !slices.Contains(next, l) {
			l.Member.retire()
		}
	}
}

func (v *comings) add(name string) *story {
	s := &story{name: lineage.New(v.Uint64(), 0), listed: new(cluster)}
	s.entry = clusters.Cluster{Name: name, Shards: s.name.ID(), Lake: filepath.Join(v.dir, s.name.ID())}
	s.end.Store(v.Uint64N(3))
	v.stories = append(v.stories, s)
	return s
}

func (v *comings) end(s *story) {
	metadata := filepath.Join(s.entry.Lake, "exchange/terms/metadata")
	text := fmt.Sprintf(`{"properties": {"countinghouse.through": "%d", "countinghouse.history": %q}}`, s.end.Load(), s.name)
	if err := errors.Join(os.MkdirAll(metadata, 0o700), os.WriteFile(filepath.Join(metadata, "v1.metadata.json"), []byte(text), 0o600)); err != nil {
		v.Fatal(err)
	}
	s.entry.Shards = ""
}

func (v *comings) change() {
	name, live, some := comingNames[v.IntN(len(comingNames))], v.pick(isLive), v.pick(isAny)
	namesake, hasSpare := v.withName(name), len(v.listedStories(isLive)) > 1
	switch kind := v.IntN(10); {
	case kind < 2 && namesake == nil:
		v.add(name)
	case kind == 2 && namesake == nil: // an import, or an old lake
		s := v.add(name)
		s.end.Add(1)
		s.wasNeverFed, s.entry.SQLOnly = true, v.IntN(2) == 0
		v.end(s)
	case kind < 6:
		if namesake != nil {
			namesake.entry.Name = some.entry.Name
		}
		some.entry.Name = name
	case kind == 6 && hasSpare:
		live.end.Add(1)
		v.settle() // or its last trades would be only in its lake
		v.end(live)
	case kind == 7 && (hasSpare || !isLive(some)):
		v.removed.Store(some.name.ID(), true)
		some.listed = nil
	case kind == 8:
		live.isSilent.Store(!live.isSilent.Load())
	case kind == 9 && len(v.takers) < 6 && live.end.Load() > 0:
		v.takers = append(v.takers, &taker{only: live, position: live.at(1), got: map[string]uint64{live.name.ID(): 1}})
	}
	v.publish()
}

func (v *comings) start(c *taker) {
	ctx, cancel := context.WithCancel(v.Context())
	client := &Client{log: slog.New(slog.DiscardHandler), read: func(ctx context.Context, req *feedpb.FollowRequest, yield Yield) error {
		return v.read(ctx, Everybody, req, yield)
	}}
	var running sync.WaitGroup
	running.Go(func() {
		for goesOn := true; goesOn; {
			err := client.Follow(ctx, &feedpb.FollowRequest{After: c.position}, c.take)
			goesOn = ctx.Err() == nil && v.mend(c, err)
		}
	})
	c.stop = func() {
		cancel()
		running.Wait()
		c.stop = nil
	}
}

func (c *taker) take(t *feedpb.Transaction) error {
	if isCommon(t.Position) != (c.only == nil) {
		return fmt.Errorf("%s is of the other form", t.Position)
	}
	c.position = t.Position
	for _, e := range t.Events {
		c.got[e.Instrument]++
		if e.GlobalSeq != c.got[e.Instrument] || c.only != nil && c.only.name.ID() != e.Instrument {
			return fmt.Errorf("it gets trade %d of %s in place of %d", e.GlobalSeq, e.Instrument, c.got[e.Instrument])
		}
	}
	return nil
}

var goneAdvice = regexp.MustCompile(`gone for good, follow after "(.*)"`)

// mend reports whether the consumer can go on. It may give up only parts of clusters that were removed.
func (v *comings) mend(c *taker, err error) bool {
	isRemoved := func(part string) bool {
		_, is := v.removed.Load(part[strings.LastIndex(part, "-")+1:])
		return is
	}
	if c.only != nil && isRemoved(c.position) {
		return false
	}
	parts := strings.Split(c.position, ",")
	advice := goneAdvice.FindStringSubmatch(status.Convert(err).Message())
	switch {
	case !slices.ContainsFunc(parts, isRemoved):
	case errors.Is(err, ErrRewritten): // another cluster has taken the name
		c.position = strings.Join(slices.DeleteFunc(parts, isRemoved), ",")
		c.position = cmp.Or(c.position, "none:0")
		return true
	case advice != nil:
		c.position = advice[1]
		return true
	}
	v.Errorf("after %s: %v", c.position, err)
	return false
}

// settle lets all consumers catch up, and checks that each has all trades.
func (v *comings) settle() {
	for _, s := range v.stories {
		s.isSilent.Store(false)
	}
	v.publish()
	for _, c := range v.takers {
		if c.stop == nil {
			v.start(c)
		}
	}
	time.Sleep(3 * reportEvery)
	for _, c := range v.takers {
		c.stop()
		for _, s := range v.listedStories(isAny) {
			want := s.end.Load()
			if s.wasNeverFed || c.only != nil && c.only != s {
				want = 0
			}
			if got := c.got[s.name.ID()]; got != want {
				v.Fatalf("at %s it has %d trades of %s, %s, and not %d", c.position, got, s.entry.Name, s.name, want)
			}
		}
		v.start(c)
	}
}

func TestConsumersGetTheirTradesOnceWhileClustersComeAndGo(t *testing.T) {
	dir := t.TempDir()
	for seed := range uint64(24) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				v := &comings{T: t, Rand: rand.New(rand.NewPCG(seed, 0)), Common: newFakeCommon(), dir: dir}
				first := v.add("a")
				first.end.Add(1)
				v.takers = []*taker{
					{only: first, position: first.at(1), got: map[string]uint64{first.name.ID(): 1}},
					{position: "a:0", got: map[string]uint64{}}, {position: "a:0", got: map[string]uint64{}},
				}
				v.publish()
				for range 40 {
					v.change()
					v.pick(isLive).end.Add(v.Uint64N(3))
					if c := v.takers[v.IntN(len(v.takers))]; c.stop == nil {
						v.start(c)
					} else if v.IntN(2) == 0 {
						c.stop()
					}
					time.Sleep(time.Duration(v.IntN(3)) * 700 * time.Millisecond)
				}
				v.settle()
				for _, c := range v.takers {
					c.stop()
				}
			})
		})
	}
}
