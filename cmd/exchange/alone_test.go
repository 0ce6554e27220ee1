package main

import (
	"slices"
	"strings"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// alone returns the member's arguments without --partner.
func (m *member) alone() []string {
	i := slices.Index(m.args, "--partner")
	return slices.Concat(m.args[:i], m.args[i+2:])
}

func mustRefuse(t *testing.T, words string, args ...string) {
	t.Helper()
	p := start(t, args...)
	if p.address != "" {
		t.Fatalf("it takes orders: %s", p.log)
	}
	<-p.exited
	if !strings.Contains(p.log.String(), words) {
		t.Fatalf("it does not say %q: %s", words, p.log)
	}
}

// When the standby is turned off, the exchange that stays may have just handed over to the one that goes.
func TestAnExchangeGoesOnAloneAfterItsPartner(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	p := newTradingPair(t, false)
	stays, goes := p.active, p.standby
	stays.p.terminate(t)
	_, err := p.trader.Submit(p.ctx, bid(true))
	p.succeed(err)
	goes.p.terminate(t)

	mustRefuse(t, "has taken over",
		"--outbox", stays.outbox, "--segment-records", "4096", "--quota", "64MiB",
		"--shards", noStorage(t, p.cluster.Map().Cluster), "--storage-wait", "200ms", "--offline-after", "50ms")
	lone := mustStart(t, stays.alone()...)
	live, err := pb.NewOrderEntryClient(lone.dial(t)).LiveOrders(p.ctx, &pb.LiveOrdersRequest{Account: 1})
	if len(live.GetOrders()) != 2 {
		t.Errorf("an order of each exchange should rest: %v, %v", live, err)
	}
	lone.terminate(t)

	// From now on it has no partner, and a later writer is a stranger.
	stranger := mustStart(t, goes.alone()...)
	mustTakeDurableOrder(t, stranger)
	stranger.terminate(t)
	mustRefuse(t, "another exchange has written", stays.alone()...)
}
