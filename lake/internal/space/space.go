// Package space reports the free space of a lake on a disk.
package space

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/lake/metrics"
)

type collector struct {
	*metrics.Set
	root string
	free prometheus.Gauge
}

// Collector takes the root of a lake. For a bucket it reports nothing.
func Collector(root string) prometheus.Collector {
	m := metrics.New("exporter")
	return collector{m, root, m.Gauge("disk_free_bytes", "Free bytes of the lake's disk. A lake in a bucket has no series.")}
}

func (c collector) Collect(ch chan<- prometheus.Metric) {
	disk, isLocal := DiskOf(c.root)
	if !isLocal {
		return
	}
	c.free.Set(float64(disk.Free))
	c.Set.Collect(ch)
}
