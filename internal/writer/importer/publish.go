package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/calls/feed"
	"github.com/countinghouse/countinghouse/internal/calls/resend"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

const (
	// requestTrades is the most trades of one request. Each is a transaction.
	requestTrades = 1 << 13
	// A call gets callWait for each attempt, and is repeated for outageWait.
	callWait, outageWait = 20 * time.Second, time.Minute
)

var errOvertaken = errors.New("another import has written meanwhile: run this one again when that has ended")

// sidecarCalls are served by a writer in this process, or by a sidecar.
type sidecarCalls interface {
	Publish(context.Context, *pb.PublishRequest) (*pb.Status, error)
	List(context.Context, *pb.ListRequest) (*pb.Status, error)
}

// store is a cluster for imports.
type store struct {
	sidecarCalls
	feed    *feed.Client
	lake    string // known to have the records up to lakeEnd
	lakeEnd uint64
}

// load compares the files with the store, and publishes what it lacks. The transactions continue after the sequence number
// that was compared, so of two imports at once, one is refused as soon as they differ.
func (j *job) load(ctx context.Context, to *store) error {
	wait := &pb.PublishRequest{Engine: j.engine, After: new(uint64(0)), Durable: true}
	before, err := call(ctx, to.Publish, wait)
	if err != nil {
		return err
	}
	if err := j.readStore(ctx, to); err != nil {
		return err
	}
	if err := j.check(ctx); err != nil {
		return refusal(ctx, err)
	}
	now, err := call(ctx, to.Publish, wait)
	if err != nil {
		return err
	}
	if now.Sequence != before.Sequence {
		return errOvertaken
	}
	j.showMarkets()
	if err := j.list(ctx, to); err != nil || j.added == 0 {
		return err
	}
	return j.publish(ctx, to, before.Sequence)
}

func (j *job) list(ctx context.Context, to *store) error {
	req := &pb.ListRequest{Engine: j.engine}
	for _, m := range j.markets {
		req.Listings = append(req.Listings, &pb.Listing{Instrument: m.name, Tick: m.tick.String(), Lot: m.lot.String(), Base: j.base, Quote: j.quote})
	}
	_, err := call(ctx, to.List, req)
	return err
}

// slot is the memory of one transaction in a request.
type slot struct {
	transaction pb.Transaction
	events      [1]*pb.Event
	event       pb.Event
	body        pb.Event_Trade
	trade       pb.Trade
}

func (s *slot) fill(sequence uint64, from *series, r row) *pb.Transaction {
	m := from.market
	lots, _ := steps(r.Quantity, m.lot) // check has seen that it fits
	s.trade = pb.Trade{TradeId: numberOf(r.ID), Price: r.Price.String(), Volume: lots, TakerSide: pb.Side(r.Side)}
	if s.trade.TradeId == 0 {
		s.trade.TradeText = r.ID
	}
	s.body.Trade, s.events[0] = &s.trade, &s.event
	s.event = pb.Event{Instrument: m.name, Body: &s.body, Data: from.dataOf(r)}
	s.transaction = pb.Transaction{Sequence: sequence, Time: r.Time, Events: s.events[:]}
	return &s.transaction
}

// request is a PublishRequest with the memory of its transactions.
type request struct {
	pb.PublishRequest
	slots []slot
}

func (j *job) newRequest() *request {
	return &request{pb.PublishRequest{Engine: j.engine, Durable: true}, make([]slot, min(requestTrades, j.added))}
}

// publish fills one request while the store takes the other.
func (j *job) publish(ctx context.Context, to *store, after uint64) error {
	next, sent := j.newRequest(), j.newRequest()
	var sending errgroup.Group
	var count int64
	err := j.eachInstant(ctx, func(in *instant) error {
		sortByID(in.added())
		for _, r := range in.added() {
			count++
			next.Transactions = append(next.Transactions, next.slots[len(next.Transactions)].fill(after+uint64(count), j.series[r.series], r))
			if len(next.Transactions) < len(next.slots) && count < j.added {
				continue
			}
			if err := sending.Wait(); err != nil {
				return err
			}
			next, sent = sent, next
			next.Transactions = next.Transactions[:0]
			through := count
			sending.Go(func() error { return j.send(ctx, to, sent, through) })
		}
		return nil
	})
	lastErr := sending.Wait()
	err = cmp.Or(err, lastErr)
	if status.Code(err) == codes.AlreadyExists {
		return errOvertaken
	}
	if err != nil {
		j.print.Note("Some trades may be stored. The same command stores the rest.")
	}
	return err
}

func (j *job) send(ctx context.Context, to *store, req *request, through int64) error {
	if _, err := call(ctx, to.Publish, &req.PublishRequest); err != nil {
		return err
	}
	j.print.Progress("stored %s of %s trades", output.Count(through), output.Count(j.added))
	return nil
}

// call repeats an idempotent call while the store is away or its backlog is full.
func call[R any](ctx context.Context, method func(context.Context, R) (*pb.Status, error), req R) (answer *pb.Status, err error) {
	mayPass := func(err error) bool { return resend.Unanswered(err) || status.Code(err) == codes.ResourceExhausted }
	loop := resend.Loop{Until: time.Now().Add(outageWait), Timeout: callWait, Again: mayPass}
	err = loop.Do(ctx, func(ctx context.Context) (err error) {
		answer, err = method(ctx, req)
		return err
	})
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if mayPass(err) {
		return nil, program.Exit(program.ExitUnavailable, fmt.Errorf("the store has taken nothing for %v: %w", outageWait, err))
	}
	return answer, err
}
