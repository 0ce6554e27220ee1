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

// ClusterAims returns a Markdown table of the aims whose figures a report of ClustersSuite has.
func ClusterAims(r *measure.Report) string { return tableOf(r, clusterAims()) }

func clusterAims() []aim {
	all := []aim{
		{"4 clusters against 1: records/s", CommonRate, Clusters(4), Clusters(1), median, 3.6},
		{"8 clusters against 1: records/s", CommonRate, Clusters(8), Clusters(1), median, 7},
		{"16 clusters against 1: " + CountOfOne, CountOfOne, Clusters(16), Clusters(1), median, 1.5},
		{"16 clusters against 1: " + BarsOfOne, BarsOfOne, Clusters(16), Clusters(1), median, 1.5},
	}
	for _, way := range []string{FeedInGo, FeedByGRPC, FeedByHTTP} {
		for _, n := range []int{4, 8, 16} {
			all = append(all, aim{Clusters(n) + " against 1: " + way, way, Clusters(n), Clusters(1), median, 1.2})
		}
	}
	return all
}

func writeClusters(b *strings.Builder, r *measure.Report) {
	writeGrid(b, r, []string{Clusters(1), Clusters(4), Clusters(8), Clusters(16)}, []column{
		{"Records/s in feed and SQL", CommonRate, rate},
		{"SQL for one cluster: a count", CountOfOne, figure}, {"Minute bars", BarsOfOne, figure},
		{"The feed's processor time: Go", FeedInGo, figure}, {"gRPC, both ends", FeedByGRPC, figure}, {"Server-sent events, the server", FeedByHTTP, figure},
	})
	writeQuotients(b, r, clusterAims())
	writeSource(b, r)
}
