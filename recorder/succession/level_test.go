package succession

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// twoMembers is a shard whose member a knows every level. Its member b is silent at level 0.
type twoMembers struct {
	Shards
	b feature.Level
}

func (twoMembers) CurrentMap() *client.Map {
	return &client.Map{Shards: []client.Shard{{Name: "s", Members: []client.Member{{ID: "a"}, {ID: "b"}}}}}
}

func (s twoMembers) BriefStatus(_ context.Context, _, member string) (*storagepb.StatusResponse, error) {
	level := map[string]feature.Level{"a": feature.Known, "b": s.b}[member]
	if level == 0 {
		return nil, errors.New("connection refused")
	}
	return &storagepb.StatusResponse{KnowsLevel: uint32(level), Version: "old"}, nil
}

func TestALevelNeedsAllMembersAndThePartner(t *testing.T) {
	for want, c := range map[string]struct{ member, partner feature.Level }{
		"<nil>":                                {feature.Known, feature.Known},
		"member b of shard s runs release old": {feature.Known - 1, feature.Known},
		"connection refused":                   {0, feature.Known},
		"the other exchange runs an earlier":   {feature.Known, feature.Known - 1},
	} {
		config := Config{Shards: twoMembers{b: c.member}, PartnerLevel: func(context.Context) (feature.Level, error) { return c.partner, nil }}
		if got := fmt.Sprint(config.CheckFollowed(t.Context(), feature.Known)); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestAMigrationNeedsAllMembers(t *testing.T) {
	for level, isRefused := range map[feature.Level]bool{0: true, feature.Journal: true, feature.Known: false} {
		s := &start{Writer: &Writer{Config: &Config{Shards: twoMembers{b: level}}}, facts: facts{stored: &stored{end: 1}}}
		if err := s.checkMigration(t.Context()); errors.Is(err, ErrShards) != isRefused {
			t.Errorf("with a member of level %d: %v", level, err)
		}
	}
}
