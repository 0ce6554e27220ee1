package export

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
)

func TestAStopExportsTheRestOrNamesIt(t *testing.T) {
	long.Scenario(t)
	stopped, stop := context.WithCancel(t.Context())
	stop()
	s, l := laketest.StartShards(t, 1), openLake(t, t.TempDir())
	records := laketest.Day(t, 1, 100)
	s.Store(t, records)
	if err := newExporter(s, l).Finish(stopped); err != nil {
		t.Fatal(err)
	}
	checkContent(t, l, records)

	other := laketest.StartShards(t, 1)
	x := other.StartExchange(t)
	laketest.Trade(t, x, 1)
	if err := x.WaitDurable(t.Context(), x.Published()); err != nil {
		t.Fatal(err)
	}
	want := fmt.Sprintf("lacks records 1 to %d", x.Published())
	if err := newExporter(other, l).Finish(stopped); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("with another venue's lake: %v", err)
	}
}
