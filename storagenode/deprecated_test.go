package storagenode

import (
	"errors"
	"testing"

	"google.golang.org/grpc/metadata"

	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

func TestDeprecatedTimelineKeyFindsAnAbandonedMember(t *testing.T) {
	g := identityGuard{timeline: func() uint64 { return 1 }}
	for theirs, want := range map[string]error{"1": nil, "2": rpcerr.ErrAbandoned} {
		if err := g.checkTimeline(metadata.Pairs("countinghouse-generation", theirs)); !errors.Is(err, want) {
			t.Errorf("timeline %s: got %v, want %v", theirs, err, want)
		}
	}
}
