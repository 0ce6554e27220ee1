package main

import (
	"encoding/json"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// The book in line 8 of mbp.csv is wrong on purpose.
func TestReplayComparesDatabentosBooks(t *testing.T) {
	long.Scenario(t)
	const dir = "../../lab/orderflow/recorded/testdata/"
	out, progress, err := execute(t, "replay", dir+"mbo.csv", "--book", dir+"mbp.csv", "--no-kill", "-o", "json")
	var r replayReport
	if err != nil || json.Unmarshal([]byte(out), &r) != nil {
		t.Fatalf("%v\n%s%s", err, progress, out)
	}
	if r.Expected != 3 || r.Made != 3 || r.Reproduced != 3 || r.ComparedBooks != 8 || r.EqualBooks != 7 || r.FirstDifference != dir+"mbp.csv, line 8" {
		t.Error(out)
	}
}

func TestReplayThatAcceptsNothingFails(t *testing.T) {
	var r replayReport
	r.OK, r.Orders = true, 2
	if err := r.judge(); err == nil || r.OK {
		t.Errorf("%v, %+v", err, r)
	}
}
