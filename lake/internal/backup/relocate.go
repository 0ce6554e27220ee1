package backup

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Relocate verifies a lake that has moved together with its shards, and makes it live where it is. It drops the end of a torn
// copy, but only records that the shards have.
func Relocate(ctx context.Context, lake *warehouse.Lake, c *client.Client, log *slog.Logger) error {
	err := relocate(ctx, lake, c)
	if !isDamage(err) {
		return err
	}
	if err := salvage(ctx, lake, c, log); err != nil {
		return err
	}
	return relocate(ctx, lake, c)
}

func relocate(ctx context.Context, lake *warehouse.Lake, c *client.Client) error {
	s, err := lake.Survey(ctx)
	if err != nil {
		return err
	}
	r, err := verify(ctx, s.Lake(), c, func(_, _ uint64) {})
	if err != nil {
		return fmt.Errorf("verify the moved lake: %w", err)
	}
	if *r.Stored < s.Claimed {
		return fmt.Errorf("the lake has records up to number %d, and the shards only up to %d: get them back with \"countinghouse restore\"", s.Claimed, *r.Stored)
	}
	return s.Relocate(ctx)
}
