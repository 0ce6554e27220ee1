package results

import (
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// SitesSuite is the suite that measures a second site.
const SitesSuite = "sites"

// SitesApart is the round trip between the sites.
const SitesApart = 50 * time.Millisecond

// Its cases, besides TopRate.
const (
	SiteLatency = "half of the top rate: durable latency, p50"
	SiteLag     = "half of the top rate: lag of the replica, p99"
)

// Its systems.
const (
	WithReplica = "with a replica"
	LinkDown    = "while the link is down"
	WithReader  = "with a feed reader"
)

// SiteAims is Aims for a report of SitesSuite.
func SiteAims(r *measure.Report) string { return tableOf(r, siteAims()) }

func siteAims() []aim {
	return []aim{
		{"The replica's lag against the round trip: p99", SiteLag, WithReplica, "", func(p *measure.Point) float64 { return p.Value / float64(SitesApart) }, 2},
		{"With a replica against with a feed reader: durable p50", SiteLatency, WithReplica, WithReader, median, 1.1},
		{"While the link is down against with a feed reader: durable p50", SiteLatency, LinkDown, WithReader, median, 1.1},
	}
}

func writeSites(b *strings.Builder, r *measure.Report) {
	writeGrid(b, r, []string{WithReplica, LinkDown, WithReader}, []column{
		{"Top durable orders/s", TopRate, rate}, {"Offered", SiteLatency, further(Offered)}, {"Durable p50", SiteLatency, figure}, {"p99", SiteLatency, p99},
		{"Lag, p99", SiteLag, figure},
	})
	writeQuotients(b, r, siteAims())
	writeSource(b, r)
}
