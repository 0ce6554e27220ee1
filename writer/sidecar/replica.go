package sidecar

import (
	"context"
	"errors"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/recorder/sites"
	"github.com/countinghouse/countinghouse/writer"
)

// nameEvery is how often a replica compares --engine with the name in its records.
const nameEvery = time.Second

// watchEngineName runs at a replica until ctx ends. With another name, a switch would leave neither site with a writer.
// The replica goes on copying meanwhile.
func (s *seat) watchEngineName(ctx context.Context) {
	defer s.otherEngine.Store(nil)
	for ; ctx.Err() == nil; sleep.For(ctx, nameEvery) {
		err := s.flags.CheckEngine(ctx, s.server.storage)
		switch { // without an answer, the last one stands
		case err == nil:
			s.otherEngine.Store(nil)
		case errors.Is(err, writer.ErrOtherEngine):
			s.otherEngine.Store(&renamedError{err})
		}
	}
}

// Warm implements host.Program.
func (s *seat) Warm() sites.Warm {
	if s == nil { // the sidecar serves only the feed
		return sites.Warm{}
	}
	if refusal := s.otherEngine.Load(); refusal != nil {
		return sites.Warm{Obstacle: refusal}
	}
	return sites.Warm{}
}
