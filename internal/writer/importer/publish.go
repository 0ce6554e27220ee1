package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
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
	feed    *feed.Client // nil if the lake has all
	lake    string       // known to have the records up to lakeEnd
	lakeEnd uint64
}

// lastSequence waits until all that is published is durable.
func (j *job) lastSequence(ctx context.Context, to *store) (uint64, error) {
	state, err := call(ctx, to.Publish, &pb.PublishRequest{Engine: j.engine, After: new(uint64(0)), Durable: true})
	return state.GetSequence(), err
}

func (j *job) listMarkets(ctx context.Context, to *store) error {
	req := &pb.ListRequest{Engine: j.engine}
	for _, m := range j.marketsOfFiles() {
		req.Listings = append(req.Listings, &pb.Listing{Instrument: m.name, Tick: m.tick.String(), Lot: m.lot.String(), Base: j.base, Quote: j.quote})
	}
	if len(req.Listings) == 0 {
		return nil
	}
	_, err := call(ctx, to.List, req)
	if code := status.Code(err); code == codes.InvalidArgument || code == codes.AlreadyExists { // it takes all listings or none
		return j.refusal(ctx, errors.New(status.Convert(err).Message()))
	}
	return err
}

// publish stores a run; see ledger.go.
func (j *job) publish(ctx context.Context, to *store, after uint64) error {
	p := &publisher{job: j, to: to, sequence: after, next: j.newRequest(), sent: j.newRequest()}
	err := p.publishRun(ctx)
	lastErr := p.sending.Wait()
	err = cmp.Or(err, lastErr)
	if status.Code(err) == codes.AlreadyExists {
		return errOvertaken
	}
	if err != nil {
		j.print.Note("A part may be stored. The same command does the rest.")
	}
	return err
}

// publisher fills one request while the store takes the other.
type publisher struct {
	*job
	to         *store
	sequence   uint64 // of the last transaction
	next, sent *request
	events     int // in next
	sending    errgroup.Group
	done       int64 // trades and busts
}

// request is a PublishRequest with the memory of its transactions.
type request struct {
	pb.PublishRequest
	slots []slot
}

// slot is the memory of one trade or bust.
type slot struct {
	transaction pb.Transaction
	events      [1]*pb.Event
	event       pb.Event
	asTrade     pb.Event_Trade
	asBust      pb.Event_Bust
	trade       pb.Trade
}

func (j *job) newRequest() *request {
	const notesAround = 2
	transactions := j.added + j.busted + int64(len(j.entries)) + notesAround
	return &request{pb.PublishRequest{Engine: j.engine, Durable: true}, make([]slot, min(requestTrades, transactions))}
}

func (p *publisher) publishRun(ctx context.Context) error {
	begins := &beginning{At: time.Now()}
	for _, e := range p.undone {
		begins.Undoes = append(begins.Undoes, e.number)
	}
	notes := []note{{Begins: begins}}
	for _, e := range p.entries {
		notes = append(notes, note{File: e})
	}
	for _, n := range notes {
		if err := p.addNote(ctx, n); err != nil {
			return err
		}
	}
	if err := p.eachInstant(ctx, func(in *instant) error { return p.addInstant(ctx, in) }); err != nil {
		return err
	}
	if err := p.addNote(ctx, note{Ends: true}); err != nil {
		return err
	}
	return p.flush(ctx)
}

// addNote dates a note back to the trades. With today's time it would hold up trimming, and mislead a consumer that begins at a time.
func (p *publisher) addNote(ctx context.Context, n note) error {
	n.Sequence = p.sequence + 1
	events, err := n.events()
	if err != nil {
		return err
	}
	first, _ := slices.Concat(p.entries, p.undone)[0].span()
	return p.add(ctx, &pb.Transaction{Time: first, Events: events})
}

func (p *publisher) addInstant(ctx context.Context, in *instant) error {
	added := in.added()
	p.putInOrder(added)
	p.done += int64(len(added) + len(in.busts))
	isStoredAs := func(stored, r row) bool {
		return stored.Trade == r.Trade && stored.origin == p.series[r.series].storedOrigin(r)
	}
	if slices.EqualFunc(in.busts, added, isStoredAs) { // a corrected file changes few instants
		return nil
	}
	for _, r := range in.busts {
		s := p.slotFor(in.market, r)
		s.trade.MakerOrderId, s.event.Body = uint64(r.line), &s.asBust // a bust without an id names its trade so
		if err := p.add(ctx, &s.transaction); err != nil {
			return err
		}
	}
	for _, r := range added {
		s := p.slotFor(in.market, r)
		s.trade.TradeId, s.event.Body, s.event.Data = numberOf(r.ID), &s.asTrade, p.series[r.series].storedOrigin(r).data()
		if s.trade.TradeId == 0 {
			s.trade.TradeText = r.ID
		}
		if err := p.add(ctx, &s.transaction); err != nil {
			return err
		}
	}
	return nil
}

// slotFor fills the next slot with what a trade and its bust have in common.
func (p *publisher) slotFor(m *market, r row) *slot {
	s := &p.next.slots[len(p.next.Transactions)]
	s.trade = pb.Trade{Price: r.Price.String(), TakerSide: pb.Side(r.Side)}
	if lots, fits := steps(r.Quantity, cmp.Or(m.storedLot, m.lot)); fits {
		s.trade.Volume = lots
	} else {
		s.trade.Quantity = r.Quantity.String()
	}
	s.asTrade.Trade, s.asBust.Bust, s.events[0] = &s.trade, &s.trade, &s.event
	s.event = pb.Event{Instrument: m.name}
	s.transaction = pb.Transaction{Time: r.Time, Events: s.events[:]}
	return s
}

func (p *publisher) add(ctx context.Context, t *pb.Transaction) error {
	p.sequence++
	t.Sequence = p.sequence
	p.next.Transactions, p.events = append(p.next.Transactions, t), p.events+len(t.Events)
	if p.events < requestTrades {
		return nil
	}
	return p.flush(ctx)
}

// flush waits for the request that was sent, and sends the next.
func (p *publisher) flush(ctx context.Context) error {
	if err := p.sending.Wait(); err != nil || p.events == 0 {
		return err
	}
	p.next, p.sent, p.events = p.sent, p.next, 0
	p.next.Transactions = p.next.Transactions[:0]
	req, done := &p.sent.PublishRequest, p.done
	p.sending.Go(func() error {
		_, err := call(ctx, p.to.Publish, req)
		if err == nil {
			p.print.Progress("done with %s of %s trades", output.Count(done), output.Count(p.added+p.busted))
		}
		return err
	})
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
