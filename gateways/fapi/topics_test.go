package fapi

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/socket"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/gateways/tape"
)

// failingOver is an exchange that is unavailable for the first call.
type failingOver struct {
	oneInstrument
	calls int
}

func (x *failingOver) Instruments(ctx context.Context, r *pb.InstrumentsRequest, _ ...grpc.CallOption) (*pb.InstrumentsResponse, error) {
	if x.calls++; x.calls == 1 {
		return nil, status.Error(codes.Unavailable, "the standby takes over")
	}
	return x.oneInstrument.Instruments(ctx, r)
}

// subscribedMeanwhile is an exchange that answers for a book only after a stream of that book has begun, at an earlier state.
type subscribedMeanwhile struct {
	oneInstrument
	topics *topics
}

func (x subscribedMeanwhile) Book(context.Context, *pb.BookRequest, ...grpc.CallOption) (*pb.BookSnapshot, error) {
	b := newBook(nil)
	b.take(&pb.BookSnapshot{Seq: 5})
	x.topics.known = map[string]*topic{"IF2501@depth": {book: b}}
	return &pb.BookSnapshot{Seq: 7}, nil
}

// A delta is a net change. Applied to a snapshot from the middle of its span, it would leave the levels that came and went.
func TestASnapshotFitsAStreamThatBeginsAtTheSameTime(t *testing.T) {
	s := new(Server)
	s.market = subscribedMeanwhile{topics: &s.topics}
	s.listed = listed.New(s.market, slog.New(slog.DiscardHandler), strings.ToLower)
	got, err := s.depth(&request{Context: t.Context(), Values: map[string]string{"symbol": "IF2501"}})
	if err != nil || got.(object)["lastUpdateId"] != uint64(5) {
		t.Errorf("%v, %v: want the stream's snapshot, 5", got, err)
	}
}

// A connection that joins just after a gap would not hear of the events until the account is followed again.
func TestAnAccountStreamDoesNotBeginInAGap(t *testing.T) {
	account := &trader{fresh: make(chan struct{}), sockets: map[*socket.Socket]string{}}
	if account.join(socket.New(socket.Options{}), "key") {
		t.Error("it has joined")
	}
	if close(account.fresh); !account.join(socket.New(socket.Options{}), "key") || len(account.sockets) != 1 {
		t.Errorf("%d have joined", len(account.sockets))
	}
}

func TestStreamOfAllTickersSurvivesAFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Server{listed: listed.New(&failingOver{}, slog.New(slog.DiscardHandler), strings.ToLower)}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var got []object
		err := s.tickers(ctx, "24hrTicker", func(message any) {
			got = message.([]object)
			cancel()
		})
		if !errors.Is(err, context.Canceled) || len(got) != 1 || got[0]["s"] != "IF2501" {
			t.Errorf("the stream sent %v and ended with %v, want the ticker of IF2501", got, err)
		}
	})
}

// Bots act on closed bars only, and in a quiet market no next trade ends one.
func TestABarClosesWithoutAnotherTrade(t *testing.T) {
	f := start(t)
	f.submit(2, pb.Side_SIDE_SELL, "3900", 1, "a")
	f.submit(1, pb.Side_SIDE_BUY, "3900", 1, "b")
	s := f.server()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	in, err := s.now(ctx, "IF2501")
	if err != nil {
		t.Fatal(err)
	}
	s.followBars(ctx, in, time.Millisecond, func(_ *tape.Bar, closed bool) {
		if closed {
			cancel()
		}
	})
	if !errors.Is(ctx.Err(), context.Canceled) {
		t.Error("the bar stays open")
	}
}
