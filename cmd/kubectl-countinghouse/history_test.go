package main

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
)

func TestStatusReportsAForeignShard(t *testing.T) {
	ours, theirs := lineage.New(0xa, 0), lineage.New(0xb, 0)
	var out strings.Builder
	err := printReports(output.New(output.Human, &out, io.Discard), "trading", []report{
		{Shard: "futures", Cluster: "one", Healthy: true, History: theirs},
		{Shard: "accounts", Cluster: "one", Healthy: true, History: ours, Instruments: []string{record.AccountStream}},
		{Shard: "apart", Cluster: "two", Healthy: true, History: theirs},
	}, nil, nil, nil)
	futures, _, _ := strings.Cut(out.String(), "accounts:")
	if !strings.Contains(fmt.Sprint(err), "1 of 3") || !strings.Contains(futures, ours.ID()) || !strings.Contains(futures, theirs.ID()) {
		t.Errorf("%v\n%s", err, &out)
	}
}
