package feed

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
)

// tearing sends one large transaction after position 1. Its first call breaks before the last part.
type tearing struct {
	feedpb.UnimplementedFeedServer
	torn atomic.Bool
}

const largeEvents = 2*messageEventsMax + 1

func (s *tearing) Follow(req *feedpb.FollowRequest, to grpc.ServerStreamingServer[feedpb.Transaction]) error {
	if !s.torn.Load() {
		to.Send(&feedpb.Transaction{Position: "1"})
	} else if req.After != "1" {
		return status.Errorf(codes.InvalidArgument, "resumed after %q", req.After)
	}
	return sendInParts(&feedpb.Transaction{Position: "2", Events: slices.Repeat([]*feedpb.Event{{}}, largeEvents)}, func(part *feedpb.Transaction) error {
		if !part.More && !s.torn.Swap(true) {
			return status.Error(codes.Unavailable, "torn")
		}
		return to.Send(part)
	})
}

func TestALargeTransactionArrivesWholeAndOnce(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer()
	feedpb.RegisterFeedServer(s, new(tearing))
	go s.Serve(l)
	defer s.Stop()
	c, _ := OfServers([]string{l.Addr().String()}, nil, slog.New(slog.DiscardHandler))
	var sizes []int
	err = c.Follow(t.Context(), &feedpb.FollowRequest{After: Now, UntilNow: true}, func(tx *feedpb.Transaction) error {
		sizes = append(sizes, len(tx.Events))
		return nil
	})
	if err != nil || !slices.Equal(sizes, []int{0, largeEvents}) {
		t.Error(sizes, err)
	}
}

func TestAServerWithoutAFeedIsNamed(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer()
	go s.Serve(l)
	defer s.Stop()
	address := l.Addr().String()
	c, _ := OfServers([]string{address}, nil, slog.New(slog.DiscardHandler))
	err = c.Follow(t.Context(), &feedpb.FollowRequest{After: Now}, func(*feedpb.Transaction) error { return nil })
	if status.Code(err) != codes.Unimplemented || !strings.HasPrefix(status.Convert(err).Message(), address+" serves no feed") {
		t.Error(err)
	}
}

func TestTradersLeaveRoomForOthers(t *testing.T) {
	s := NewServer(Source{}, nil)
	fill := func(v Viewer) (n int) {
		for s.enter(v) == nil {
			n++
		}
		return n
	}
	if n := fill(Viewer{}); n != participantConsumersMax {
		t.Errorf("one participant: %d", n)
	}
	for i := range consumersMax {
		fill(Viewer{Participant: fmt.Sprint(i)})
	}
	s.leave(Viewer{})
	if n := fill(Viewer{All: true}); n != consumersMax-tradersMax+1 {
		t.Errorf("readers: %d", n)
	}
}

func TestTheFeedKnowsAllTypesAndValues(t *testing.T) {
	for typ := record.Type(1); typ.Known(); typ++ {
		r := record.Record{Header: record.Header{Type: typ}}
		r.AssetEntry().Kind = record.AssetBalance
		if typeOf(&r) == "" && typ != record.TypeHistoryCut && typ != record.TypeOrderNamed && typ != record.TypeBustBasis && typ != record.TypePriceUnit && !typ.IsTexts() {
			t.Errorf("%s becomes no event", typ)
		}
	}
	enums := feedpb.File_feedpb_feed_proto.Enums()
	for i := range enums.Len() {
		ours, theirs := enums.Get(i).Values(), pb.File_exchange_exchangepb_exchange_proto.Enums().ByName(enums.Get(i).Name()).Values()
		for j := range theirs.Len() {
			if v := ours.ByName(theirs.Get(j).Name()); v == nil || v.Number() != theirs.Get(j).Number() {
				t.Errorf("feed.proto lacks %s of exchange.proto", theirs.Get(j).Name())
			}
		}
	}
}

func TestAReadUntilNowEndsWhenItIsStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Client{StuckMax: time.Minute, log: slog.New(slog.DiscardHandler), read: func(_ context.Context, _ *feedpb.FollowRequest, yield Yield) error {
			return cmp.Or(yield(&feedpb.Transaction{Position: "5"}), status.Error(codes.Unavailable, "shard t2 is foreign"))
		}}
		for _, untilNow := range []bool{true, false} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			if err := c.Follow(ctx, &feedpb.FollowRequest{UntilNow: untilNow}, func(*feedpb.Transaction) error { return nil }); untilNow != (status.Code(err) == codes.Unavailable) {
				t.Errorf("until now: %t: %v", untilNow, err)
			}
			cancel()
		}
	})
}
