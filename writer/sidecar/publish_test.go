package sidecar

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer"
	foreign "github.com/countinghouse/countinghouse/writer/engine"
)

// publisherWith starts a writer with a new directory, and with the given values of --instrument.
func publisherWith(t *testing.T, shards string, instruments ...string) (*publisher, error) {
	f := WriterFlags{Listings: instruments}
	f.Options = writer.Options{Dir: t.TempDir(), Shards: shards, BacklogBytes: 35 << 20, Displace: true, Log: slog.New(slog.DiscardHandler)}
	must(0, f.ParseTerms(false))
	w, err := f.OpenWriter(t.Context())
	if err == nil {
		t.Cleanup(func() { w.Close() })
	}
	p := newPublisher(w)
	p.turns.wait = time.Millisecond
	return p, err
}

func requestAfter(after uint64, durable bool, numbers ...int) *pb.PublishRequest {
	req := &pb.PublishRequest{After: &after, Durable: durable}
	for _, n := range numbers {
		transaction := new(pb.Transaction)
		must(0, protojson.Unmarshal([]byte(numbered(n)), transaction))
		req.Transactions = append(req.Transactions, transaction)
	}
	return req
}

func TestTwoEnginesDoNotShareASidecar(t *testing.T) {
	r := newRig(t)
	must(pb.NewSidecarClient(r.dial(engine)).GetStatus(t.Context(), &pb.StatusRequest{Engine: "asks"}))
	for _, c := range []struct {
		name   string
		number int
		want   codes.Code
	}{
		{"a b", 1, codes.InvalidArgument}, {"astray", 7, codes.FailedPrecondition}, {"spot", 1, codes.OK},
		{"futures", 1, codes.PermissionDenied}, {"futures", 2, codes.PermissionDenied}, {"futures", 7, codes.PermissionDenied},
		{"", 2, codes.PermissionDenied}, {"spot", 2, codes.OK},
	} {
		r.publish(engine, fmt.Sprintf(`{"engine": %q, "transactions": [%s]}`, c.name, numbered(c.number)), c.want)
	}
}

func TestCallersMayOvertakeEachOther(t *testing.T) {
	p := must(publisherWith(t, "", "ABC=1"))
	p.turns.wait = time.Hour
	var callers sync.WaitGroup
	for n := 64; n > 0; n-- {
		callers.Go(func() {
			answer, err := p.Publish(t.Context(), requestAfter(uint64(n-1), true, n))
			if err != nil || answer.DurableSequence < uint64(n) {
				t.Errorf("transaction %d: %v, %v", n, answer, err)
			}
		})
	}
	callers.Wait()
}

// The engine's numbers are 5, 9, 12, 13 and 20. It has answers for 9 and 12, which the successor does not find.
func TestASuccessorLeavesNoHole(t *testing.T) {
	first := must(publisherWith(t, "", "ABC=1"))
	must(first.Publish(t.Context(), requestAfter(0, true, 5)))
	next := must(publisherWith(t, first.writer.Shards()))
	withoutAfter, ofLostListing := requestAfter(12, false, 13), requestAfter(12, false, 13)
	withoutAfter.After, ofLostListing.Transactions[0].Events[0].Instrument = nil, "LOST"
	refusesAll := func(last uint64) {
		t.Helper()
		for _, req := range []*pb.PublishRequest{withoutAfter, ofLostListing, requestAfter(12, true, 13, 20), requestAfter(13, false, 20), requestAfter(12, true)} {
			if _, err := next.Publish(t.Context(), req); status.Code(err) != codes.FailedPrecondition {
				t.Errorf("%v: %v", req, err)
			}
		}
		if got := must(next.GetStatus(t.Context(), new(pb.StatusRequest))).Sequence; got != last {
			t.Errorf("the last number is %d, want %d", got, last)
		}
	}
	refusesAll(5)
	must(next.Publish(t.Context(), requestAfter(5, false, 9)))
	refusesAll(9) // requests that were under way arrive while the engine sends again
	must(next.Publish(t.Context(), requestAfter(5, true, 9, 12, 13, 20)))
}

// watchedContext calls waits when somebody first waits with it.
type watchedContext struct {
	context.Context
	waits func()
}

func (c watchedContext) Done() <-chan struct{} {
	c.waits()
	return c.Context.Done()
}

func TestADurableAnswerNamesNoLaterTransaction(t *testing.T) {
	dir := t.TempDir()
	node := must(foreign.StartEmbedded(dir))
	t.Cleanup(func() { node.Close() })
	p := must(publisherWith(t, node.MapPath, "ABC=1"))
	must(0, node.Close())
	ctx := watchedContext{t.Context(), sync.OnceFunc(func() {
		must(p.Publish(t.Context(), requestAfter(1, false, 2)))
		node = must(foreign.StartEmbedded(dir))
	})}
	if got := must(p.Publish(ctx, requestAfter(0, true, 1))).Sequence; got != 1 {
		t.Errorf("the answer has sequence %d, but the call has waited only for 1", got)
	}
}

func TestAMistypedFlagStopsOnlyANewCluster(t *testing.T) {
	long.Scenario(t)
	mistyped := []string{"ABC=1", "XYZ=o.1", "ZERO=0.00"}
	const unreadable = "--instrument XYZ=o.1: give the name and the tick"
	if _, err := publisherWith(t, "", mistyped...); !strings.Contains(fmt.Sprint(err), unreadable) {
		t.Error(err)
	}
	first := must(publisherWith(t, "", "ABC=1"))
	next := must(publisherWith(t, first.writer.Shards(), mistyped...))
	must(next.Publish(t.Context(), requestAfter(0, true, 1)))
	faults := must(next.GetStatus(t.Context(), new(pb.StatusRequest))).InstrumentFaults
	if len(faults) != 2 || !strings.Contains(faults[0], unreadable) || !strings.Contains(faults[1], "ZERO: tick 0.00") {
		t.Errorf("%q", faults)
	}
}
