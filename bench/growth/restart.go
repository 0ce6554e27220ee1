package growth

import (
	"context"
	"errors"

	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/lab/localcluster"
	"github.com/countinghouse/countinghouse/lab/restart"
	"github.com/countinghouse/countinghouse/record"
)

// restarts measures how soon an exchange takes orders after a kill.
func restarts(ctx context.Context, b *measure.Bench, z size) error {
	c := measure.Case{Name: "history of an exchange: from the start of its process to its first order", Unit: "ms", LowerIsBetter: true}
	note := "after a kill, with 2 shards of one replica; it replays what follows the newest checkpoint; 0 means that the history costs nothing"
	return rows(ctx, b, c, "records", note, z.restarts, func(ctx context.Context, n int) (s measure.Sample, err error) {
		dir, remove, err := b.Dir()
		if err != nil {
			return s, err
		}
		defer remove()
		return restartBehind(ctx, dir, n)
	})
}

func restartBehind(ctx context.Context, dir string, records int) (s measure.Sample, err error) {
	config := restart.Config{Records: uint64(records), Dir: dir, Progress: func(string, ...any) {}, Shards: []localcluster.Shard{
		{Name: "s1", Instruments: []string{"IF2501", record.AccountStream}, Replicas: 1},
		{Name: "s2", Instruments: []string{"IC2501", "IH2501"}, Replicas: 1},
	}}
	if config.NodeCommand, err = child.Command("node"); err != nil {
		return s, err
	}
	if config.Fill, err = child.Command("restart-check", "fill"); err != nil {
		return s, err
	}
	if config.Start, err = child.Command("restart-check", "start"); err != nil {
		return s, err
	}
	r, err := restart.Run(ctx, config)
	if err == nil && !r.StateIdentical {
		err = errors.New("the exchange is not what it was before the restart")
	}
	return measure.Sample{Value: r.RestartMS, More: map[string]float64{"records replayed": float64(r.Replayed)}}, err
}
