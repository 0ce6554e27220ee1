//go:build !race

package controllers

import (
	"context"
	"slices"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	storage "github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// crawl is a rate at which the copy of one of a venue's instruments takes minutes.
const crawl = 1024

func TestMovesFollowTheSpecs(t *testing.T) {
	long.Scenario(t)
	v := newVenue(t, 1)
	v.give("b", "IC2501")
	v.until("the second claim is refused", func() bool { return len(v.shard("b").Status.RefusedInstruments) == 1 })
	v.give("a", "IF2501", "IH2501", record.AccountStream)
	v.expect("IC2501")

	t.Log("the name leaves first")
	v.give("b")
	v.pass("b")
	v.pass("b")
	v.give("a", venueStreams...)
	v.expect()

	t.Log("a name without records")
	v.give("b", "NEW")
	v.settle()
	v.give("b")
	v.give("a", append([]string{"NEW"}, venueStreams...)...)
	v.settle()

	t.Log("the longer pattern wins")
	v.spec("a", func(s *v1.InstrumentShardSpec) {
		s.Instruments, s.Patterns = []string{record.AccountStream}, []string{"I*"}
	})
	v.spec("b", func(s *v1.InstrumentShardSpec) { s.Patterns = []string{"IH*"} })
	v.expect("IH2501")

	t.Log("settled shards cost no calls")
	v.settle()
	before := v.calls
	if v.settle(); v.calls != before {
		t.Errorf("%d calls", v.calls-before)
	}

	t.Log("a drain")
	v.spec("b", func(s *v1.InstrumentShardSpec) {
		s.Instruments, s.Patterns = []string{record.AccountStream}, []string{"I*"}
	})
	v.spec("a", func(s *v1.InstrumentShardSpec) { s.Instruments, s.Patterns = nil, nil })
	v.expect(venueStreams...)
	if v.published().Shard("a") != nil {
		t.Error("the drained shard is in the map")
	}
	v.expectEveryRecordOnce()
}

// Helm leaves shard b as it is when it rolls back to a revision without it.
func TestARollbackMovesAnInstrumentBack(t *testing.T) {
	long.Scenario(t)
	v := newVenue(t, 1)
	apply := func(name, with string, instruments ...string) {
		s := v.shard(name)
		s.Annotations, s.Spec.Instruments = map[string]string{v1.AnnotationAppliedWith: with}, instruments
		s.Generation++
		v.must(v.w.client.Update(t.Context(), s))
	}
	apply("b", "a,b", "IC2501")
	for range 2 {
		apply("a", "a,b", venueStreams[1:]...)
		v.expect("IC2501")
		apply("a", "a", venueStreams...)
		v.expect()
	}
	v.expectEveryRecordOnce()
}

// The only contract of a shard expires. The shard must not seem empty before the stub is elsewhere.
func TestExpiredContractIsReleasedAndDrained(t *testing.T) {
	v, sym := newVenue(t, 1), record.MustSymbol("IC2501")
	v.give("a", venueStreams[1:]...)
	v.spec("b", func(s *v1.InstrumentShardSpec) { s.Patterns = []string{"IC*"} })
	v.expect("IC2501")
	_, err := v.exchange.Router().Delist(sym)
	v.must(err)
	v.listed = v.listed[1:]
	c, delisted := v.exchange.Client(), v.exchange.Published()
	var held *storagepb.InstrumentsResponse
	v.until("the shard has all records", func() bool {
		held, err = c.Instruments(t.Context(), "b", storage.Replica{})
		return err == nil && held.CompleteThrough >= delisted
	})
	last := held.Instruments[0]
	v.must(c.Trim(t.Context(), "b", []*storagepb.StreamTrim{{Instrument: "IC2501", ThroughSeq: last.LastSeq, Chain: last.Chain, Where: "lake", Ended: true}}))
	v.w.certs.clock = v.w.certs.clock.Add(endedEvery)
	v.until("the stream is released", func() bool { return len(v.shard("b").Status.Instruments) == 0 })
	if v.settle(); !v.shard("b").Status.HoldsRecords {
		t.Fatal("the shard with the stub could be deleted")
	}

	v.spec("b", func(s *v1.InstrumentShardSpec) { s.Patterns = nil })
	v.settle()
	h, err := c.Holdings(t.Context(), "a")
	if err != nil || !slices.Contains(h.Held, "IC2501") || v.shard("b").Status.HoldsRecords || v.published().ShardOf("IC2501") != nil {
		t.Errorf("a holds %v (%v): %s", h.GetHeld(), err, v.state())
	}
}

func TestMoveIsCalledOff(t *testing.T) {
	long.Scenario(t)
	v := newVenue(t, 1)
	for _, meanwhile := range []struct {
		what   string
		happen func()
	}{
		{"nothing", func() {}},
		{"the record of the move is lost", func() {
			s := v.shard("a")
			s.Status.Move = nil
			v.must(v.w.client.Status().Update(t.Context(), s))
		}},
		{"the shards switch unnoticed", func() {
			v.throttle(0)
			before := v.shard("a").Status
			await(t, "the stream has moved", func() bool {
				v.pass("a")
				return v.shard("a").Status.Move.Phase == v1.MovePublishing
			})
			s := v.shard("a")
			s.Status = before
			v.must(v.w.client.Status().Update(t.Context(), s))
		}},
	} {
		t.Log("meanwhile: ", meanwhile.what)
		v.throttle(crawl)
		v.give("a", venueStreams[1:]...)
		v.give("b", "IC2501")
		v.untilCopying("a")
		meanwhile.happen()
		v.give("a", venueStreams...)
		v.give("b")
		v.expect()
	}
	v.expectEveryRecordOnce()
}

// killOperator makes the operator die at each write of a status, first before it is stored and then after.
func (v *venue) killOperator() {
	stores := make(map[string]bool)
	v.w.operator = interceptor.NewClient(v.w.client, interceptor.Funcs{
		SubResourceUpdate: func(ctx context.Context, c client.Client, _ string, o client.Object, _ ...client.SubResourceUpdateOption) error {
			if stores[o.GetName()] {
				v.must(c.Status().Update(ctx, o))
			}
			stores[o.GetName()] = !stores[o.GetName()]
			v.w.stop()
			return context.Canceled
		},
	})
	v.afterPass = v.restartOperator
}

// killLeader kills a shard's leader whenever the move has reached a new step.
func (v *venue) killLeader(shard string) {
	reached := make(map[string]bool)
	v.afterPass = func() {
		if step := v.state(); !reached[step] {
			reached[step] = true
			leader, err := v.exchange.Client().Leader(v.t.Context(), shard)
			v.must(err)
			v.t.Logf("%s dies: %s", leader.Id, step)
			v.must(v.nodes.KillNode(leader.Id))
			v.must(v.nodes.StartNode(v.t.Context(), leader.Id))
		}
	}
}

func TestMoveSurvivesAKillAtEachStep(t *testing.T) {
	long.Scenario(t)
	v := newVenue(t, 3)
	moveTo := func(from string, inA, inB []string) {
		v.throttle(crawl)
		v.give("a", inA...)
		v.give("b", inB...)
		v.untilCopying(from)
		v.throttle(0)
		v.expect(inB...)
	}
	v.killLeader("a") // the source
	moveTo("a", venueStreams[:2], venueStreams[2:])
	v.killLeader("a") // the target
	moveTo("b", venueStreams, nil)
	v.killOperator()
	moveTo("a", venueStreams[:2], venueStreams[2:])
	v.expectEveryRecordOnce()
}
