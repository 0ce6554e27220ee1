//go:build !race

package server

import (
	"sync"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/batch"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

func TestABatchKeepsItsAllocationBudget(t *testing.T) {
	const orders, runs = 200, 4
	f := start(t, Options{})
	f.fund(t, 1001, "acme")
	f.fund(t, 1002, "acme")
	s := &session{e: &orderEntry{Server: f.server}, who: caller{trader: true, participant: "acme"}}
	s.changed = sync.NewCond(&s.mu)
	var list []byte
	for i := range uint64(orders) {
		r := buy()
		r.Account, r.Side, r.Durable = 1001+i%2, pb.Side(1+i%2), true
		list = batch.Append(list, i, r)
	}
	requests, _ := batch.Split(list, nil)
	allocations := testing.AllocsPerRun(runs, func() {
		s.takeAll(requests)
		f.x.release(nil)
		s.next(nil)
	})
	if trades := f.x.Stats().Core.Trades; trades != (runs+1)*orders/2 || allocations > 1.5*orders {
		t.Errorf("%d trades; %d orders take %v allocations", trades, orders, allocations)
	}
}
