package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/countinghouse/countinghouse/internal/system/pod"
	"github.com/countinghouse/countinghouse/lake/internal/backup"
	"github.com/countinghouse/countinghouse/lake/internal/custody"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// prepare adopts a lake that has moved together with its store. It fails if the lake cannot take records.
func (f *flags) prepare(ctx context.Context, lake *warehouse.Lake, log *slog.Logger) error {
	namespace := cmp.Or(pod.Here().Namespace, os.Getenv(pod.NamespaceVariable))
	if err := checkOwner(os.Getenv(ownerVariable), namespace, lake.Root()); err != nil {
		return err
	}
	err := checkWritable(ctx, lake)
	if errors.Is(err, warehouse.ErrMoved) && f.shards.Contains(lake) {
		log.Warn("the lake has moved with its store: it is verified, and then continued here", "lake", lake.Root())
		err = f.shards.Follow(ctx, log, func(ctx context.Context, c *client.Client) error { return backup.Relocate(ctx, lake, c, log) })
	}
	return err
}

// ownerVariable names the namespace that the chart was installed in. It is set if the lake or its catalog lies outside
// the namespace, where a restore does not copy it.
const ownerVariable = "COUNTINGHOUSE_LAKE_OWNER"

// checkOwner keeps a restored copy of a namespace from exporting its own records to the original's lake.
func checkOwner(owner, namespace, lake string) error {
	if owner == "" || owner == namespace {
		return nil
	}
	if namespace == "" {
		return fmt.Errorf("this pod may be a copy from namespace %s, and its DNS search path does not tell: set %s from the field metadata.namespace", owner, pod.NamespaceVariable)
	}
	return fmt.Errorf("this pod is a copy from namespace %s, whose exporter may still write to %s: install the release in %s, "+
		"with a lake of its own unless the original is gone; see docs/operating/backup.md#restore-a-namespace-from-its-volumes", owner, lake, namespace)
}

// reported tells the shards why the exporter cannot start, and returns that error.
func (f *flags) reported(ctx context.Context, log *slog.Logger, err error) error {
	if f.once || f.scrub || f.shards.File == "" {
		return err
	}
	_ = f.shards.Follow(ctx, log, func(ctx context.Context, c *client.Client) error { // the lake's error comes first
		custody.ReportFailure(ctx, c, err)
		return nil
	})
	return err
}
