package space

import (
	"errors"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestOnlyALakeOnADiskHasFreeSpace(t *testing.T) {
	for root, want := range map[string]bool{"file://" + t.TempDir(): true, "s3://bucket/lake": false} {
		registry := prometheus.NewRegistry()
		registry.MustRegister(Collector(root))
		all, err := registry.Gather()
		if got := len(all) == 1 && all[0].GetMetric()[0].GetGauge().GetValue() > 0; got != want || err != nil {
			t.Errorf("%s: %v, %v", root, all, err)
		}
	}
}

func TestUpkeepLeavesRoomForNewRecords(t *testing.T) {
	for _, c := range []struct {
		disk    Disk
		reserve int64
	}{
		{Disk{Size: 4 * mib}, 32 * mib},
		{Disk{Size: gib}, 256 * mib},
		{Disk{Size: gib, IsShared: true}, 384 * mib},
		{Disk{Size: 8 * gib}, gib},
		{Disk{Size: 40 * gib}, 4 * gib},
		{Disk{Size: 1000 * gib}, 8 * gib},
	} {
		c.disk.Free = c.reserve + 10
		if fits, exceeds := c.disk.Ask(10), c.disk.Ask(11); fits != nil || !errors.Is(exceeds, ErrNoRoom) {
			t.Errorf("%+v: %v, and %v", c.disk, fits, exceeds)
		}
	}
	if disk, isLocal := DiskOf("file://" + t.TempDir()); !isLocal || !disk.IsShared || disk.Free <= 0 {
		t.Errorf("a temporary directory is on %+v", disk)
	}
}
