package main

import (
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func TestStatsShowHealing(t *testing.T) {
	all := []memberStats{
		{Shard: "s1", Member: "s1-0"},
		{Shard: "s1", Member: "s1-1", Status: &storagepb.StatusResponse{State: "follower", Doubt: "its log was cut"}},
		{Shard: "s2", Member: "s2-0", Status: &storagepb.StatusResponse{State: "leader", LeaderId: "s2-0", Repaired: "a table", RepairedUnixNanos: 1e9, ScrubbedUnixNanos: 31e9, ClockUnixNanos: 61e9}},
		{Shard: "s2", Member: "s2-1", Status: &storagepb.StatusResponse{State: "stopped", Damage: "the log", Repair: "all files"}},
	}
	var b strings.Builder
	printStats(output.New(output.Human, &b, &b), all)
	for _, want := range []string{"IN DOUBT s1-1: its log was cut", "DAMAGED s2-1: the log", "REPAIRING s2-1: all files", "s2-0 was repaired 1m0s ago: a table", "30s ago", "shard s1 waits", "countinghouse recover"} {
		if strings.Count(b.String(), want) != 1 {
			t.Errorf("want %q once in:\n%s", want, &b)
		}
	}
}
