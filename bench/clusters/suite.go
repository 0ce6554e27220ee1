// Package clusters measures several engines, each with its own cluster, as the readers of all see them.
package clusters

import (
	"context"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
)

// Suite returns the suite "clusters".
func Suite() measure.Suite {
	return measure.Suite{
		Name:  results.ClustersSuite,
		About: "what further clusters add when a member's capacity is the limit, and what their common view costs",
		Run:   run,
	}
}

func run(ctx context.Context, b *measure.Bench) error {
	for _, compare := range []func(context.Context, *measure.Bench) error{compareRates, compareQueries, compareFeeds} {
		if err := compare(ctx, b); err != nil {
			return err
		}
	}
	return nil
}
