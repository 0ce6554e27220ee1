package census

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/wallclock"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// shard is a cluster of one shard. A member without a clock is silent.
type shard struct {
	client.Shard
	ahead  map[string]time.Duration
	jumped string // the members whose clocks are not steady
}

func newShard() *shard {
	return &shard{Shard: client.Shard{Name: "s", Members: []client.Member{{ID: "a"}, {ID: "b"}, {ID: "c"}}}}
}

func (s *shard) JournalShard() *client.Shard    { return &s.Shard }
func (s *shard) Members(string) []client.Member { return s.Shard.Members }

func (s *shard) BriefStatus(_ context.Context, _, member string) (*storagepb.StatusResponse, error) {
	if ahead, up := s.ahead[member]; up {
		return &storagepb.StatusResponse{ClockUnixNanos: time.Now().Add(ahead).UnixNano(), ClockSteady: !strings.Contains(s.jumped, member)}, nil
	}
	return nil, errors.New("connection refused")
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
