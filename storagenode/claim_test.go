package storagenode_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/record/feature"
)

func TestALongListGrowsOnEveryMemberAndAcrossARestart(t *testing.T) {
	c := newCluster(t, 3, patient)
	cl, ctx := c.clientOf(""), testContext(t)
	claim := func(followed feature.Level, names ...string) {
		t.Helper()
		if err := cl.ClaimAt(ctx, shardName, names, followed); err != nil {
			t.Fatal(err)
		}
	}
	many := make([]string, 1100)
	for i := range many {
		many[i] = fmt.Sprint("M", i)
	}
	claim(0, many...)
	claim(feature.OneForm, "N", "M7", "B0")
	last := write(t, c.leader(), "N", 1, 15, 5)
	c.same("N", last)
	for _, m := range c.members {
		m.stop()
	}
	for _, m := range c.members {
		m.restart()
	}
	c.leader()
	c.same("N", last)
	answer, err := cl.ListedAmong(ctx, shardName, []string{"B0", "N", "M7", "other"})
	if err != nil {
		t.Fatal(err)
	}
	var listed []string
	for _, st := range answer.Instruments {
		listed = append(listed, fmt.Sprint(st.Instrument, " ", st.LastSeq))
	}
	if want := []string{"B0 0", "N 15", "M7 0"}; !slices.Equal(listed, want) {
		t.Errorf("got %q, want %q", listed, want)
	}
}
