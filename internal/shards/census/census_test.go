package census

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/countinghouse/countinghouse/internal/recovery/feature"
	"github.com/countinghouse/countinghouse/internal/system/wallclock"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// shard is a cluster of one shard. A member without a level or a clock is silent.
type shard struct {
	client.Shard
	levels sync.Map
	ahead  map[string]time.Duration
	jumped string // the members whose clocks are not steady
}

func newShard() *shard {
	return &shard{Shard: client.Shard{Name: "s", Members: []client.Member{{ID: "a"}, {ID: "b"}, {ID: "c"}}}}
}

func (s *shard) CurrentMap() *client.Map        { return &client.Map{Shards: []client.Shard{s.Shard}} }
func (s *shard) JournalShard() *client.Shard    { return &s.Shard }
func (s *shard) Members(string) []client.Member { return s.Shard.Members }

func (s *shard) MemberLevel(_ context.Context, _, member string) (feature.Level, string, error) {
	if level, up := s.levels.Load(member); up {
		return level.(feature.Level), "old", nil
	}
	return 0, "", errors.New("connection refused")
}

func (s *shard) BriefStatus(_ context.Context, _, member string) (*storagepb.StatusResponse, error) {
	if ahead, up := s.ahead[member]; up {
		return &storagepb.StatusResponse{ClockUnixNanos: time.Now().Add(ahead).UnixNano(), ClockSteady: !strings.Contains(s.jumped, member)}, nil
	}
	return nil, errors.New("connection refused")
}

func TestLevelsFollowTheMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShard()
		l := NewLevels(s)
		expect := func(when, want string) {
			t.Helper()
			l.Ask(t.Context())
			if got := fmt.Sprint(l.Check(feature.Wide)); got != want {
				t.Errorf("%s: %s, want %s", when, got, want)
			}
		}
		const none, c = "<nil>", "member c of shard s runs release old: upgrade it"
		s.levels.Store("a", feature.Wide)
		s.levels.Store("b", feature.Wide)
		expect("c has never answered", none)
		time.AfterFunc(answerWait/2, func() { s.levels.Store("c", feature.Named) })
		expect("c is restarting with an old release", c)
		s.levels.Delete("c")
		expect("c is down again", c)
		s.levels.Store("b", feature.Named)
		expect("b is rolled back", "member b of shard s runs release old: upgrade it and 1 more")
		s.levels.Store("b", feature.Wide)
		expect("b is upgraded", c)
		s.Shard.Members = s.Shard.Members[:2]
		expect("c is removed", none)

		go l.Watch(t.Context())
		synctest.Wait()
		s.levels.Store("a", feature.Named)
		time.Sleep(2 * watchEvery)
		if l.Check(feature.Wide) == nil || l.Check(feature.Named) != nil {
			t.Errorf("after a rollback that only Watch has seen: %v; %v", l.Check(feature.Wide), l.Check(feature.Named))
		}
	})
}

func TestOnlyAMajorityConfirmsATime(t *testing.T) {
	type clocks = map[string]time.Duration
	for _, c := range []struct {
		ahead  clocks
		jumped string
		want   wallclock.Verdict
	}{
		{clocks{"a": 0, "b": -time.Second}, "", wallclock.Confirmed},
		{clocks{"a": -time.Hour, "b": 0, "c": 0}, "", wallclock.Confirmed},
		{clocks{"a": 0, "b": 0, "c": 0}, "a", wallclock.Confirmed},
		{clocks{"a": 0, "b": 0, "c": 0}, "abc", wallclock.Shared},
		{clocks{"a": 0, "b": 0}, "a", wallclock.Shared},
		{clocks{"a": 0, "b": -time.Hour, "c": time.Hour}, "", wallclock.Denied},
		{clocks{"a": 0}, "", wallclock.Silent},
	} {
		s := newShard()
		s.ahead, s.jumped = c.ahead, c.jumped
		if got := verdictOfMost(t.Context(), s, time.Now()); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}
