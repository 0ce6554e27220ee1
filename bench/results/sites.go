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

// Its case besides TopRate, and its system.
const (
	SiteLag     = "half of the top rate: lag of the replica, p99"
	WithReplica = "with a replica"
)

func writeSites(b *strings.Builder, r *measure.Report) {
	writeGrid(b, r, []string{WithReplica}, []column{{"Durable orders/s offered", SiteLag, offered}, {"Lag: p50", SiteLag, p50}, {"p99", SiteLag, p99}})
}
