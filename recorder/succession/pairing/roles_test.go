package pairing

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// mistyped is an address at which nobody listens.
type mistyped struct{ Partner }

func (mistyped) Ask(context.Context, *pb.HeartbeatRequest) (*pb.HeartbeatResponse, error) {
	return nil, status.Error(codes.Unavailable, "connection refused")
}

func TestAMistypedAddressFencesNoLivePartner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := New(Config{TakeoverAfter: time.Second, Partner: mistyped{}, Log: slog.New(slog.DiscardHandler)})
		starts := make(chan bool, 1)
		go func() { starts <- d.StartsActive(t.Context()) }()
		beat := &pb.HeartbeatRequest{Role: pb.PairRole_PAIR_ROLE_ACTIVE, TakeoverAfter: int64(time.Second), Process: 1, PublishedThrough: 5, DurableThrough: 5}
		for range 60 {
			if _, err := d.Heartbeat(t.Context(), beat); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		if len(starts) > 0 {
			t.Error("it starts beside its active partner")
		}
		if !<-starts {
			t.Error("it does not start once the partner is silent")
		}
	})
}
