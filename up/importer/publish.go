package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange/resend"
	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/record"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/up"
	"github.com/countinghouse/countinghouse/up/tradefile"
)

const (
	// requestTrades is the most trades of one request. Each is a transaction.
	requestTrades = 1 << 13
	// requestListings is the most listings with fields that a writer takes at once.
	requestListings = 1 << 10
	// Each detailsBytes of accounts, orders, fees and fields count as one more.
	detailsBytes = 64
	// A call gets callWait for each attempt, and is repeated for outageWait.
	callWait, outageWait = 20 * time.Second, time.Minute
)

var errOvertaken = errors.New("another import has written meanwhile, so this one stops: run it again when that has ended")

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
	var all []*pb.Listing
	for _, m := range j.marketsOfFiles() {
		all = append(all, &pb.Listing{Instrument: m.name, Tick: m.tick.String(), Lot: m.lot.String(), Base: cmp.Or(j.base, m.live.base), Quote: cmp.Or(j.quote, m.live.quote)})
	}
	return j.list(ctx, to, all)
}

func (j *job) list(ctx context.Context, to *store, all []*pb.Listing) error {
	for some := range slices.Chunk(all, requestListings) {
		_, err := call(ctx, to.List, &pb.ListRequest{Engine: j.engine, Listings: some})
		if code := status.Code(err); code == codes.InvalidArgument || code == codes.AlreadyExists {
			return j.refusal(ctx, errors.New(status.Convert(err).Message()))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// publish stores a run; see ledger.go.
func (j *job) publish(ctx context.Context, to *store, after uint64) error {
	p := &publisher{job: j, to: to, sequence: after}
	err := p.publishRun(ctx)
	lastErr := p.sending.Wait()
	err = cmp.Or(err, lastErr)
	if status.Code(err) == codes.AlreadyExists {
		return errOvertaken
	}
	if err != nil && !up.HasGivenWay(ctx) {
		j.print.Note("The import has not ended, so SQL shows none of it. The same command does the rest.")
	}
	return err
}

// publisher fills one request while the store takes the other.
type publisher struct {
	*job
	to       *store
	sequence uint64 // of the last transaction
	next     []*pb.Transaction
	events   int // in next
	sending  errgroup.Group
	done     int64 // trades and busts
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
	if err := p.listVenues(ctx); err != nil {
		return err
	}
	if err := p.eachInstant(ctx, func(in *instant) error { return p.addInstant(ctx, in) }); err != nil {
		return err
	}
	if err := p.addNote(ctx, note{Ends: true}); err != nil {
		return err
	}
	return p.flush(ctx)
}

// listVenues follows the run's first notes, so that readers see its listings only with its trades.
func (p *publisher) listVenues(ctx context.Context) error {
	changes := p.venueChanges()
	if len(changes) == 0 {
		return nil
	}
	if err := cmp.Or(p.flush(ctx), p.sending.Wait()); err != nil {
		return err
	}
	return p.list(ctx, p.to, changes)
}

// addNote dates a note back to the trades. With today's time it would hold up trimming, and mislead a consumer that begins at a time.
func (p *publisher) addNote(ctx context.Context, n note) error {
	n.Sequence = p.sequence + 1
	events, err := n.events()
	if err != nil {
		return err
	}
	return p.add(ctx, slices.Concat(p.entries, p.undone)[0].span().First, events...)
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
		bust := in.market.tradeOf(r)
		bust.MakerOrderId = uint64(r.line) // a bust without an id names its trade so
		if err := p.add(ctx, r.Time, &pb.Event{Instrument: in.market.name, Body: &pb.Event_Bust{Bust: bust}}); err != nil {
			return err
		}
	}
	for _, r := range added {
		trade, data := in.market.tradeOf(r), p.series[r.series].storedOrigin(r).data()
		trade.TradeId, trade.TradeText = idOf(r.ID)
		event := &pb.Event{Instrument: in.market.name, Data: data, Body: &pb.Event_Trade{Trade: trade}}
		if r.Details != "" {
			addDetails(event, r.Details)
			p.events += len(r.Details) / detailsBytes
		}
		if err := p.add(ctx, r.Time, event); err != nil {
			return err
		}
	}
	return nil
}

// idOf returns the number that an id spells, or else its text.
func idOf(id string) (uint64, string) {
	if n := numberOf(id); n != 0 {
		return n, ""
	}
	return 0, id
}

func addDetails(e *pb.Event, d tradefile.Details) {
	t := e.GetTrade()
	maker, taker, areBuyerAndSeller, fields := d.Unpack()
	t.MakerAccount, t.MakerAccountText = idOf(maker.Account)
	t.TakerAccount, t.TakerAccountText = idOf(taker.Account)
	t.MakerOrderId, t.MakerOrderText = idOf(maker.Order)
	t.TakerOrderId, t.TakerOrderText = idOf(taker.Order)
	t.MakerFee, t.MakerFeeAsset = feeOf(maker)
	t.TakerFee, t.TakerFeeAsset = feeOf(taker)
	t.NoTaker = areBuyerAndSeller
	t.TakerSideUnknown = t.TakerSide == 0 && !areBuyerAndSeller && maker.Account != "" && taker.Account != ""
	if fields != "" {
		e.Fields = maps.Collect(fields.All())
	}
}

// feeOf keeps a fee without an asset exact too. Readers show no asset for record.NoCurrency.
func feeOf(p tradefile.Party) (amount, asset string) {
	if p.Fee == "" {
		return "", ""
	}
	return p.Fee, cmp.Or(p.FeeAsset, record.NoCurrency)
}

// tradeOf returns what a trade and its bust have in common.
func (m *market) tradeOf(r row) *pb.Trade {
	if lots, fits := steps(r.Quantity, cmp.Or(m.stored.lot, m.lot)); fits {
		return &pb.Trade{Price: r.Price.String(), TakerSide: pb.Side(r.Side), Volume: lots}
	}
	return &pb.Trade{Price: r.Price.String(), TakerSide: pb.Side(r.Side), Quantity: r.Quantity.String()}
}

func (p *publisher) add(ctx context.Context, at int64, events ...*pb.Event) error {
	p.sequence++
	p.next = append(p.next, &pb.Transaction{Sequence: p.sequence, Time: at, Events: events})
	p.events += len(events)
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
	req, done := &pb.PublishRequest{Engine: p.engine, Durable: true, Transactions: p.next}, p.done
	p.next, p.events = nil, 0
	p.sending.Go(func() error {
		_, err := call(ctx, p.to.Publish, req)
		if err == nil && done > 0 {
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
