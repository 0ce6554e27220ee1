package export

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/presents"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
)

// The lake has no checkpoint, and ends with a cut that voids an order.
func TestAnOldLakeGetsACheckpointOfThePresent(t *testing.T) {
	long.Scenario(t)
	shared, lost, void := beforeFork(t)
	last := slices.IndexFunc(shared, func(r record.Record) bool { return r.Type == record.TypeOrderInsert && r.Instrument == lost.Instrument })
	void.Instrument, void.Seq, void.Type, void.Body = lost.Instrument, lost.Seq, record.TypeOrderInsert, shared[last].Body
	void.OrderInsert().OrderID = 1 << 40
	cut := record.Record{Header: void.Header}
	cut.Type, cut.Seq, cut.GlobalSeq = record.TypeHistoryCut, void.Seq+1, void.GlobalSeq+1
	body := cut.HistoryCut()
	body.From, body.To, body.Records = lost.GlobalSeq-1, void.GlobalSeq, 1
	c := clusterOf(t, lineage.New(1, 0), append(shared, void, cut))
	lake := lakeOf(t, c)()

	start(t, New(Config{Client: c.Client, Lake: lake, PresentEvery: 1}))
	var all []presents.Stored
	wait.Limit(time.Minute).Until(t, "the lake has a checkpoint", func() bool {
		all, _ = presents.List(t.Context(), lake)
		return len(all) > 0
	})
	state, _, err := all[0].Load(t.Context(), lake)
	if err != nil || state.Through() != cut.GlobalSeq {
		t.Fatalf("the checkpoint %+v: %v", all[0], err)
	}
	orders := 0
	for o := range state.Orders() {
		orders++
		if o.GlobalSeq == void.GlobalSeq {
			t.Error("the checkpoint has the void order")
		}
	}
	if orders == 0 {
		t.Error("the checkpoint has no order")
	}
}

func TestTheStatusSaysWhyNoCheckpointOfThePresentIsWritten(t *testing.T) {
	long.Scenario(t)
	s, dir := laketest.StartShards(t, 1), t.TempDir()
	laketest.Trade(t, s.StartExchange(t), 1)
	lake := openLake(t, dir)
	if err := os.WriteFile(filepath.Join(dir, "present"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	start(t, New(Config{Client: s.Client, Lake: lake, PresentEvery: 1, Interval: 10 * time.Millisecond}))
	wait.Limit(time.Minute).Until(t, "the journal has the reason", func() bool {
		state, _ := s.Client.Journal(t.Context())
		return strings.Contains(state.Backup().GetProblem(), "no checkpoint of the present")
	})
}
