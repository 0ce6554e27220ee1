//go:build linux

package writer_test

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	. "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/keys"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/writer"
	"github.com/countinghouse/countinghouse/writer/sidecar"
)

// meddler stands between a writer with Servers and a sidecar's publisher.
type meddler func(ctx context.Context, req *pb.PublishRequest, publish func() (*pb.Status, error)) (*pb.Status, error)

// front serves a store as a sidecar does.
type front struct {
	t       *testing.T
	address string
	store   *Writer

	mu        sync.Mutex
	publisher pb.SidecarServer
	meddle    meddler
}

func newFront(t *testing.T, options ...grpc.ServerOption) *front {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	f := &front{t: t, address: l.Addr().String()}
	f.takeOver(openWriter(t, writerOptions(t, "")))
	server := grpc.NewServer(append(options, grpc.ChainUnaryInterceptor(f.serve))...)
	pb.RegisterSidecarServer(server, pb.UnimplementedSidecarServer{})
	go server.Serve(l)
	t.Cleanup(server.Stop)
	return f
}

// takeOver begins a new run on a store.
func (f *front) takeOver(store *Writer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.store, f.publisher, f.meddle = store, sidecar.Publisher(writer.Inside(store)), nil
}

func (f *front) setMeddler(m meddler) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.meddle = m
}

func (f *front) serve(ctx context.Context, request any, _ *grpc.UnaryServerInfo, _ grpc.UnaryHandler) (any, error) {
	f.mu.Lock()
	publisher, meddle := f.publisher, f.meddle
	f.mu.Unlock()
	switch req := request.(type) {
	case *pb.ListRequest:
		return publisher.List(ctx, req)
	case *pb.StatusRequest:
		return publisher.GetStatus(ctx, req)
	}
	req := request.(*pb.PublishRequest)
	if meddle == nil {
		return publisher.Publish(ctx, req)
	}
	return meddle(ctx, req, func() (*pb.Status, error) { return publisher.Publish(ctx, req) })
}

func (f *front) options() WriterOptions {
	return WriterOptions{Servers: []string{f.address}, Log: slog.New(slog.DiscardHandler)}
}

func (f *front) join() *Writer { return openWriter(f.t, f.options()) }

var errDown = status.Error(codes.Unavailable, "down")

// withoutStorage is a sidecar that takes transactions, and makes none durable.
func withoutStorage(_ context.Context, req *pb.PublishRequest, publish func() (*pb.Status, error)) (*pb.Status, error) {
	if req.Durable {
		return nil, errDown
	}
	answer, err := publish()
	if err == nil {
		answer.DurableSequence = 0
	}
	return answer, err
}

// storedTrades returns the id of the trade under each number.
func (f *front) storedTrades() map[uint64]uint64 {
	stored := make(map[uint64]uint64)
	for _, tx := range followed(f.t, f.store, FollowOptions{Types: []string{"trade"}}) {
		stored[tx.Sequence] = tx.Events[0].Trade.ID
	}
	return stored
}

func appendTrades(t *testing.T, w *Writer, ids ...uint64) {
	t.Helper()
	for _, id := range ids {
		_, err := w.Append(t.Context(), tradeOf(id))
		noError(t, err)
	}
}

func TestBothKindsOfWriterStoreAndRefuseTheSame(t *testing.T) {
	t.Parallel()
	f := newFront(t)
	w, at, fields := f.join(), time.Unix(1.7e9, 5), FieldsOf(map[string]string{"a": "1", "é": ""})
	noError(t, w.ListPairs(t.Context(), Pair{Instrument: option, Tick: dec("0.05"), Base: "BTC", Lot: dec("0.001"), Fields: fields}))
	entries := append(everyField(option, dec("97000.05")),
		&Trade{Instrument: "NEW", ID: 5, Price: dec("0"), Quantity: dec("0.3"), TakerSide: Sell, TakerOffset: Reduce, Fields: fields},
		Triggered{Instrument: "NEW", ID: 7, Quantity: dec("2"), DisplayQuantity: dec("1"), Trigger: Fall, TriggerPrice: dec("3"), TimeInForce: GTD, ValidUntil: 20261218},
		Amend{Instrument: "NEW", OrderID: 7, Price: dec("1"), OldPrice: dec("2"), Quantity: dec("3"), OldQuantity: dec("4"), KeptPriority: true},
		Rejection{Request: "submit", Cause: "funds", OrderID: 8, ClientOrderID: 9, Account: 10, Price: dec("1"), TriggerPrice: dec("2"), Quantity: dec("3"), Side: Sell, Kind: Market},
		AccountUpdate{Instrument: "NEW", Account: 3, Balance: dec("1"), Frozen: dec("2"), Margin: dec("3"), Realised: dec("4"), Fees: dec("5"), Short: 6, LongIsZero: true},
		Account{ID: 11, Participant: "acme", IDText: "eleven"},
		Adjustment{Account: 11, Asset: "ETH", Amount: dec("-12.345678901234567891"), Reason: "funding", Instrument: "NEW", Reference: 12},
		TradingState{Instrument: "NEW"}, TradingState{Instrument: "NEW", IsContinuous: true}, TradingState{Instrument: "NEW", Halted: true, Phase: record.Closed, PhaseEnds: 13},
		Settlement{Instrument: "NEW", Day: 20261218, Price: dec("1.5"), Final: true},
		Other{Kind: "recall", Account: 11, OrderID: 7},
		Delisting{Instrument: "NEW", Fields: fields},
	)
	noError(t, w.PublishAt(1, at, entries...))
	noError(t, f.store.PublishAt(1, at, entries...)) // it compares

	for _, w := range []*Writer{w, f.store} {
		next := w.Sequence() + 1
		wantError(t, w.Publish(1, tradeOf(1)), ErrConflict, "sequence 1")
		wantError(t, w.Publish(0, tradeOf(1)), ErrInvalid, "from 1")
		wantError(t, w.Publish(next), ErrInvalid, "no entries")
		wantError(t, w.Publish(next, tradeOf(1), (*Bust)(nil)), ErrInvalid, "entry 1: it is nil")
		wantError(t, w.Publish(next, Other{Kind: "\xff"}), ErrInvalid, "UTF-8")
		wantError(t, w.Publish(next, Trade{Instrument: "ABC", ID: 1, Price: dec("0.01"), Volume: 1}), ErrInvalid, "multiple of the tick")
		wantError(t, w.PublishAt(next, time.Time{}, tradeOf(1)), ErrInvalid, "1971")
		wantError(t, w.List(t.Context(), Listing{Instrument: "\xff", Tick: dec("1")}), ErrInvalid, "UTF-8")
		wantError(t, w.ListPairs(t.Context(), Pair{Instrument: option, Base: "ETH"}), ErrConflict, "cannot change")
		_, err := w.PublishWith(t.Context(), PublishOptions{Sequence: next + 5, After: new(next - 2)}, tradeOf(1))
		wantError(t, err, ErrConflict, "the last one is")

		sequence, err := w.PublishWith(t.Context(), PublishOptions{Durable: true}, tradeOf(next))
		if err != nil || sequence != next || w.DurableSequence() != next || w.Stats().Sequence != next {
			t.Errorf("sequence %d, %v; want %d, durable", sequence, err, next)
		}
		_, err = w.Backup(t.Context())
		noError(t, errors.Join(err, w.Close()))
		wantError(t, w.Publish(next+1, tradeOf(1)), ErrClosed, "")
	}
}

func TestCallersShareRequestsAndFailAlone(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	const callers, each = 32, 25
	for name, hasOwnNumbers := range map[string]bool{"own numbers": true, "chosen numbers": false} {
		f := newFront(t)
		var requests atomic.Int64
		f.setMeddler(func(_ context.Context, req *pb.PublishRequest, publish func() (*pb.Status, error)) (*pb.Status, error) {
			answer, err := publish()
			if len(req.Transactions) > 0 && requests.Add(1)%10 == 0 {
				return nil, errDown // the answer is lost
			}
			return answer, err
		})
		w := f.join()
		var (
			ids     atomic.Uint64
			numbers [callers*each + 1]uint64 // by id
			running sync.WaitGroup
		)
		for range callers {
			running.Go(func() {
				for range each {
					id := ids.Add(1)
					trade, o := tradeOf(id), PublishOptions{Durable: id%2 == 0}
					if hasOwnNumbers {
						o.Sequence = id
					}
					switch id % 100 {
					case 31:
						trade.Price = dec("0.01") // the sidecar's writer finds this
					case 62:
						trade.Price = Decimal{} // and its parser this
					}
					var err error
					numbers[id], err = w.PublishWith(t.Context(), o, trade)
					if isBad := trade != tradeOf(id); isBad != errors.Is(err, ErrInvalid) || !isBad && err != nil {
						t.Errorf("%s: trade %d: %v", name, id, err)
					}
				}
			})
		}
		running.Wait()
		noError(t, w.Close())
		stored := f.storedTrades()
		for sequence, id := range stored {
			if numbers[id] != sequence {
				t.Errorf("%s: trade %d is stored under %d, but got %d", name, id, sequence, numbers[id])
			}
		}
		const good = callers * each * 98 / 100
		if hasGaps := f.store.Sequence() != good; len(stored) != good || hasGaps != hasOwnNumbers || requests.Load() > good/2 {
			t.Errorf("%s: %d trades up to %d, in %d requests", name, len(stored), f.store.Sequence(), requests.Load())
		}
	}
}

func TestACallerWhoGivesUpLearnsWhetherItsTransactionMayBeStored(t *testing.T) {
	t.Parallel()
	f := newFront(t)
	w := f.join()
	inFlight, giveUp := context.WithCancel(t.Context())
	mayAnswer := make(chan struct{})
	f.setMeddler(func(_ context.Context, _ *pb.PublishRequest, publish func() (*pb.Status, error)) (*pb.Status, error) {
		giveUp()
		<-mayAnswer
		return publish()
	})
	_, err := w.Append(inFlight, tradeOf(1))
	wantError(t, err, ErrUnknownOutcome, "keeps trying")
	queued, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if _, err := w.Append(queued, tradeOf(2)); !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, ErrUnknownOutcome) {
		t.Errorf("a call behind it: %v", err)
	}
	close(mayAnswer)
	noError(t, w.WaitDurable(t.Context()))
	wantTrades(t, f.store, 1)
	appendTrades(t, w, 3)
	wantTrades(t, f.store, 1, 3)
}

func TestAnIdleWriterSendsAgainWhatATakeoverHasLost(t *testing.T) {
	t.Parallel()
	f := newFront(t)
	w := f.join()
	publishTrades(t, w, 1)
	noError(t, w.WaitDurable(t.Context()))
	f.setMeddler(withoutStorage)
	publishTrades(t, w, 2, 3)
	_, err := w.PublishWith(t.Context(), PublishOptions{Sequence: 7, After: new(uint64(3))}, tradeOf(7))
	noError(t, err)
	appendTrades(t, w, 8)
	if w.DurableSequence() != 1 {
		t.Errorf("durable through %d", w.DurableSequence())
	}

	standby := openWriter(t, writerOptions(t, ""))
	publishTrades(t, standby, 1, 2)
	f.takeOver(standby)
	wait.Limit(time.Minute).Until(t, "all is durable", func() bool { return w.DurableSequence() == 8 })
	wantTrades(t, standby, 1, 2, 3, 7, 8)

	f.takeOver(openWriter(t, writerOptions(t, "")))
	wantError(t, w.Publish(9, tradeOf(9)), ErrFenced, "the store ends at sequence 0, although 8 was durable")
	<-w.Done()
	wantTrades(t, f.store)
}

func TestAWriterStopsIfALostTransactionHasNoPlaceAnyMore(t *testing.T) {
	t.Parallel()
	f := newFront(t)
	w := f.join()
	f.setMeddler(withoutStorage)
	publishTrades(t, w, 1)
	standby := openWriter(t, writerOptions(t, ""))
	noError(t, standby.Publish(1, tradeOf(5)))
	f.takeOver(standby)
	wantError(t, w.WaitDurable(t.Context()), ErrConflict, "cannot be stored again")
	wantError(t, w.Close(), ErrConflict, "the transactions after 0 may be lost")
}

func TestProcessesAppendForOneEngine(t *testing.T) {
	t.Parallel()
	f := newFront(t)
	a, b, at := f.join(), f.join(), time.Now()
	for _, w := range []*Writer{a, b} { // both choose 1, for equal transactions
		_, err := w.PublishWith(t.Context(), PublishOptions{Time: at}, tradeOf(1))
		noError(t, err)
	}
	_, err := a.Append(t.Context(), Account{ID: 1, Participant: "acme"})
	noError(t, err)
	_, err = b.Append(t.Context(), Account{ID: 1, Participant: "other"})
	wantError(t, err, ErrConflict, "acme")
	appendTrades(t, b, 2)
	noError(t, a.List(t.Context(), Listing{Instrument: "ABC", Tick: dec("0.01")}))
	wantTrades(t, f.store, 1, 1, 2)
}

func TestTheBacklogOfAWriterWithServersIsBounded(t *testing.T) {
	t.Parallel()
	f := newFront(t)
	o := f.options()
	o.BacklogBytes = 1
	w := openWriter(t, o)
	f.setMeddler(withoutStorage)
	appendTrades(t, w, 1)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	_, err := w.Append(ctx, tradeOf(2))
	wantError(t, err, ErrFull, "")
	f.setMeddler(nil)
	appendTrades(t, w, 3, 4)
	wantTrades(t, f.store, 1, 3, 4)
}

func TestAWriterWithServersProvesWhoItIs(t *testing.T) {
	t.Parallel()
	lender := httptest.NewTLSServer(nil)
	lender.Close()
	key := keys.NewPinned(lender.Certificate().RawSubjectPublicKeyInfo)
	checkKey := func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		if !slices.Contains(metadata.ValueFromIncomingContext(ctx, "authorization"), "Bearer "+key) {
			return nil, status.Error(codes.Unauthenticated, "the key is wrong")
		}
		return next(ctx, req)
	}
	f := newFront(t, grpc.Creds(credentials.NewTLS(&tls.Config{Certificates: lender.TLS.Certificates})), grpc.UnaryInterceptor(checkKey))
	for wrong, want := range map[string]string{"A" + key: "the key is wrong", key + "0": "not the one that the key was made for"} {
		if _, err := OpenWriter(t.Context(), WriterOptions{Servers: []string{f.address}, Key: wrong}); status.Code(err) != codes.Unauthenticated || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	publishTrades(t, openWriter(t, WriterOptions{Servers: []string{f.address}, Key: key, Engine: "spot"}), 1)
	_, err := OpenWriter(t.Context(), WriterOptions{Servers: []string{f.address}, Key: key, Engine: "perps"})
	wantError(t, err, ErrOtherEngine, "spot")

	authority, engine := identitytest.Authority(t, "test"), identity.Identity{Cluster: "test", Role: identity.Exchange}
	o := newFront(t, grpc.Creds(identitytest.Source(t, authority, engine, authority).Server())).options()
	dir := identitytest.NewDir(t)
	dir.Put(identitytest.Pair(t, authority, engine), identitytest.Bundle(authority))
	o.TLSDir = dir.Path
	publishTrades(t, openWriter(t, o), 1)
}

func TestOptionsThatDoNotGoWithServersAreRefused(t *testing.T) {
	servers := []string{"127.0.0.1:1"}
	for want, o := range map[string]WriterOptions{
		"host:port":     {Servers: []string{"http://localhost"}},
		"leave out Dir": {Servers: servers, Dir: "data"},
		"Currency":      {Servers: servers, Currency: "USD"},
		"ListPairs":     {Servers: servers, Instruments: []Listing{{Instrument: "ABC"}}},
		"Key or TLSDir": {Servers: servers, Key: "k", TLSDir: "tls"},
		"needs Servers": {Dir: t.TempDir(), Key: "k"},
	} {
		_, err := OpenWriter(t.Context(), o)
		wantError(t, err, ErrInvalid, want)
	}
}

func TestGoroutinesAppendToAnOutboxWithoutALock(t *testing.T) {
	t.Parallel()
	f := &front{t: t, store: openWriter(t, writerOptions(t, ""))}
	var running sync.WaitGroup
	for range 8 {
		running.Go(func() { appendTrades(t, f.store, slices.Repeat([]uint64{1}, 100)...) })
	}
	running.Wait()
	if stored := f.storedTrades(); len(stored) != 800 || f.store.Sequence() != 800 {
		t.Errorf("%d trades up to %d", len(stored), f.store.Sequence())
	}
}
