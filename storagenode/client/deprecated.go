package client

import "context"

// GenerationKey has a new name.
//
// Deprecated: Use [TimelineKey].
const GenerationKey = TimelineKey

// WithGeneration has a new name.
//
// Deprecated: Use [WithTimeline].
func WithGeneration(ctx context.Context, timeline uint64) context.Context {
	return WithTimeline(ctx, timeline)
}
