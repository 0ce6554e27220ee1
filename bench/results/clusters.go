package results

import (
	"fmt"
	"strings"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// ClustersSuite measures what several clusters add, and what their common view costs.
const ClustersSuite = "clusters"

// Its cases.
const (
	CommonRate = "records that reach the common feed and SQL, with members of a fixed capacity"
	CountOfOne = "SQL's processor time to count one cluster's trades"
	BarsOfOne  = "SQL's processor time for one cluster's minute bars"
	FeedInGo   = "the feed's processor time, Go from the shards"
	FeedByGRPC = "the feed's processor time, gRPC server and Go consumer"
	FeedByHTTP = "the feed's processor time, server of server-sent events"
)

// Clusters returns the name of the system with n clusters.
func Clusters(n int) string {
	if n == 1 {
		return "1 cluster"
	}
	return fmt.Sprintf("%d clusters", n)
}

func writeClusters(b *strings.Builder, r *measure.Report) {
	perQuery := against(r, Clusters(1), func(p *measure.Point) string { return measure.Number(p.Value) + p.Unit })
	perRecord := against(r, Clusters(1), func(p *measure.Point) string { return measure.Span(int64(p.Value)) })
	writeGrid(b, r, []string{Clusters(1), Clusters(4), Clusters(8), Clusters(16)}, []column{
		{"Records/s", CommonRate, against(r, Clusters(1), rate)},
		{"SQL: a count", CountOfOne, perQuery}, {"SQL: minute bars", BarsOfOne, perQuery},
		{"Feed: Go", FeedInGo, perRecord}, {"Feed: gRPC, both ends", FeedByGRPC, perRecord}, {"Feed: HTTP, the server", FeedByHTTP, perRecord},
	})
}
