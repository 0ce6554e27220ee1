package main

import (
	"context"
	"errors"
	"log/slog"

	"github.com/countinghouse/countinghouse/lake/internal/backup"
	"github.com/countinghouse/countinghouse/lake/internal/custody"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// prepare adopts a lake that has moved together with its store. It fails if the lake cannot take records.
func (f *flags) prepare(ctx context.Context, lake *warehouse.Lake, log *slog.Logger) error {
	err := checkWritable(ctx, lake)
	if errors.Is(err, warehouse.ErrMoved) && f.shards.Contains(lake) {
		log.Warn("the lake has moved with its store: it is verified, and then continued here", "lake", lake.Root())
		err = f.shards.Follow(ctx, log, func(ctx context.Context, c *client.Client) error { return backup.Relocate(ctx, lake, c) })
	}
	return err
}

// reported tells the shards why the exporter cannot start, and returns that error.
func (f *flags) reported(ctx context.Context, log *slog.Logger, err error) error {
	if f.once || f.shards.File == "" {
		return err
	}
	_ = f.shards.Follow(ctx, log, func(ctx context.Context, c *client.Client) error { // the lake's error comes first
		custody.ReportFailure(ctx, c, err)
		return nil
	})
	return err
}
