package server

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
)

// journaled is a backend whose journal is a function.
type journaled struct {
	*backend
	journal func(globalSeq uint64, done func(error))
}

func (journaled) NeverStored() bool                      { return false }
func (j journaled) OnDurable(g uint64, done func(error)) { j.journal(g, done) }

func (f *fixture) withJournal(t *testing.T, journal func(uint64, func(error))) {
	t.Helper()
	if err := f.server.Start(journaled{f.x, journal}); err != nil {
		t.Fatal(err)
	}
}

func TestAdministrativeCallsWaitForTheJournal(t *testing.T) {
	type answer interface{ GetNotDurable() bool }
	for _, outcome := range []error{nil, subscriber.ErrStopped} {
		f, ctx, waits := start(t, Options{DurableWaitsMax: 1}), t.Context(), make(chan uint64, 8)
		f.submit(t, buy())
		f.server.durableWaits.Store(1) // traders have taken all of theirs
		f.withJournal(t, func(g uint64, done func(error)) { waits <- g; done(outcome) })
		waited := func() bool { return len(waits) == 1 && <-waits == f.x.Published() }
		check := func(out answer, err error) {
			t.Helper()
			if err != nil || out.GetNotDurable() != (outcome != nil) || !waited() {
				t.Errorf("%v, %v", out, err)
			}
		}
		check(f.money.OpenAccount(ctx, &pb.OpenAccountRequest{Account: 3}))
		if _, err := f.money.OpenAccount(ctx, &pb.OpenAccountRequest{Account: 3}); status.Code(err) != codes.AlreadyExists || !waited() {
			t.Error(err)
		}
		check(f.entry.CancelAll(ctx, &pb.CancelAllRequest{Account: 1, Reason: "a call"}))
		for _, instrument := range []string{"IF2501", "IF2501", allInstruments} {
			check(f.ctl.Halt(ctx, &pb.HaltRequest{Instrument: instrument, Halt: true}))
		}
		if _, err := f.entry.CancelAll(ctx, &pb.CancelAllRequest{Account: 1}); err != nil || len(waits) > 0 {
			t.Error("a trader has waited", err)
		}
	}
}

func TestAHaltHoldsWhileTheJournalIsAway(t *testing.T) {
	t.Parallel()
	f := start(t, Options{})
	f.withJournal(t, func(uint64, func(error)) {
		if out, err := f.entry.Submit(t.Context(), buy()); out.GetRejectReason() != "trading-halted" {
			t.Error(out, err)
		}
	})
	if out, err := f.ctl.Halt(t.Context(), &pb.HaltRequest{Instrument: allInstruments, Halt: true}); !out.GetNotDurable() {
		t.Error(out, err)
	}
}

func TestADeposedExchangeConfirmsNoHalt(t *testing.T) {
	f := start(t, Options{})
	f.withJournal(t, func(_ uint64, done func(error)) {
		f.x.Router().Close()
		done(subscriber.ErrFenced)
	})
	if out, err := f.ctl.Halt(t.Context(), &pb.HaltRequest{Instrument: "IF2501", Halt: true}); status.Code(err) != codes.Unknown {
		t.Error(out, err)
	}
}

func TestABadReasonChangesNothing(t *testing.T) {
	f := start(t, Options{})
	before := f.x.Published()
	for _, reason := range []string{"two\nlines", strings.Repeat("x", record.ReasonBytesMax+1)} {
		_, err := f.money.Withdraw(t.Context(), &pb.CashRequest{Account: 1, Amount: 1, Reason: reason})
		if status.Code(err) != codes.InvalidArgument || f.x.Published() != before {
			t.Error(err)
		}
	}
}

func TestATakeoverThatIsAnsweredEarlyIsStillRecorded(t *testing.T) {
	standby, active := start(t, Options{}), start(t, Options{})
	standby.x.Router().Close()
	if err := standby.server.StandBy(standby.x); err != nil {
		t.Fatal(err)
	}
	before, started := active.x.Published(), make(chan error, 1)
	info := &grpc.UnaryServerInfo{FullMethod: recorderpb.Takeover_AcceptLoss_FullMethodName}
	_, err := standby.server.actUnary(t.Context(), &recorderpb.AcceptLossRequest{Reason: "gone"}, info, func(context.Context, any) (any, error) {
		go func() { started <- standby.server.Start(active.x) }()
		return new(recorderpb.AcceptLossResponse), nil
	})
	if err = errors.Join(err, <-started); err != nil || active.x.Published() == before {
		t.Errorf("nothing is recorded: %v", err)
	}
}

func TestForcedIsNeverDroppedSilently(t *testing.T) {
	f := start(t, Options{})
	iceberg := &pb.SubmitRequest{Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_SELL, Offset: pb.Offset_OFFSET_CLOSE, Volume: 5, Display: 1, Forced: true}
	if _, err := f.entry.Submit(t.Context(), iceberg); status.Code(err) != codes.InvalidArgument {
		t.Errorf("an iceberg: %v", err)
	}
	stream, err := f.entry.Session(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	_ = stream.Send(sessionRequest(1, &pb.SubmitRequest{Forced: true})) // Recv returns the error
	if _, err := stream.Recv(); status.Code(err) != codes.InvalidArgument {
		t.Errorf("in a session: %v", err)
	}
}

func TestAnAdministrativeCallOutlastsAnElection(t *testing.T) {
	f := start(t, Options{})
	f.withJournal(t, func(_ uint64, done func(error)) { time.AfterFunc(3500*time.Millisecond, func() { done(nil) }) })
	synctest.Test(t, func(t *testing.T) {
		if !f.server.final(t.Context(), 1) {
			t.Error("it has given up")
		}
	})
}
