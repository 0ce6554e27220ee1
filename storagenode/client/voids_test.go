package client

import (
	"math"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/record"
)

func TestGetValid(t *testing.T) {
	g, _, c := startGroup(t, 1)
	g.add(20)
	g.mu.Lock()
	for seq, void := range map[int]uint64{7: 3, 13: 1, 15: 3} { // the last one voids a cut that was not stored completely
		g.records[seq-1].Type, g.records[seq-1].HistoryCut().Records = record.TypeHistoryCut, void
	}
	g.mu.Unlock()
	all := []uint64{2, 8, 10, 16, 18, 20} // the fake finds every second record
	for limit, want := range map[uint64][]uint64{0: all, 1: all[:1], 4: all[:4], math.MaxUint64: all} {
		var got []uint64
		err := c.GetValid(bounded(t), testSymbol, ByID{Order: 2, Limit: limit}, Replica{}, func(rs []record.Record) error {
			for i := range rs {
				got = append(got, rs[i].Seq)
			}
			return nil
		})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("limit %d: got %v, %v; want %v", limit, got, err, want)
		}
	}
	voids, err := c.Voids(bounded(t), testSymbol, Replica{})
	if err != nil || len(voids) != 3 {
		t.Fatalf("%d cuts, %v", len(voids), err)
	}
	for seq, want := range map[uint64]*record.HistoryCut{3: nil, 4: &voids[0], 6: &voids[0], 7: nil, 12: &voids[1], 13: &voids[2], 15: nil} {
		if got := voids.CutOf(seq); got != want {
			t.Errorf("seq %d is voided by %+v, want %+v", seq, got, want)
		}
	}
}
