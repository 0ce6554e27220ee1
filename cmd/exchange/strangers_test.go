package main

import (
	"path/filepath"
	"strings"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

const occupied = "another exchange or engine is writing"

func mustTakeDurableOrder(t *testing.T, p *process) {
	t.Helper()
	out, err := pb.NewOrderEntryClient(p.dial(t)).Submit(t.Context(), &pb.SubmitRequest{
		Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, PriceTicks: middles["IF2501"], Volume: 1, Durable: true,
	})
	if err != nil || !out.Durable {
		t.Fatalf("%v, %v: %s", out, err, p.log)
	}
}

// Neither a lone exchange nor a pair displaces an idle exchange. Once that is dead, an empty outbox is enough to start.
func TestStrangersLeaveALiveExchangeAlone(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	_, shards := storage(t)
	lone := func(more ...string) []string {
		return append(more, "--shards", shards, "--outbox", filepath.Join(t.TempDir(), "outbox"), "--segment-records", "4096", "--quota", "64MiB")
	}
	first := mustStart(t, lone()...)
	fund(t, first)
	pair := twoMembers(t, shards, false)
	for _, args := range [][]string{lone(), lone("--accept-loss")} {
		p := start(t, args...)
		if p.address != "" {
			t.Fatalf("%v: it takes orders", args)
		}
		if <-p.exited; p.cmd.ProcessState.ExitCode() != program.ExitFailed || !strings.Contains(p.log.String(), occupied) {
			t.Errorf("%v: %v: %s", args, p.cmd.ProcessState, p.log)
		}
	}
	for _, m := range pair {
		m.p.await(t, occupied)
	}
	mustTakeDurableOrder(t, first)
	first.kill()
	mustTakeDurableOrder(t, mustStart(t, lone()...))
}

// A displaced pair notices that without an order, and does not take its place back.
func TestADisplacedPairGivesWay(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	_, shards := storage(t)
	pair := twoMembers(t, shards, false)
	active := takesOrders(t, pair, nil)
	for _, m := range pair {
		if m != active {
			awaitStandby(t, m)
		}
	}
	for _, m := range pair { // a third exchange that names one of the two as its partner
		p := start(t, "--partner", m.address, "--shards", shards, "--outbox", filepath.Join(t.TempDir(), "outbox"), "--segment-records", "4096", "--quota", "64MiB")
		p.await(t, "a pair has only two exchanges")
		if <-p.exited; p.cmd.ProcessState.ExitCode() != program.ExitUsage {
			t.Errorf("%v: %s", p.cmd.ProcessState, p.log)
		}
	}
	told := mustStart(t, "--displace", "--shards", shards, "--outbox", filepath.Join(t.TempDir(), "outbox"), "--segment-records", "4096", "--quota", "64MiB")
	for _, m := range pair {
		m.p.await(t, occupied)
	}
	fund(t, told)
	mustTakeDurableOrder(t, told)
}
