package server

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// beginWait is how long BeginJournal waits for the subscriber. It is less than forwardWaitMax, so that the caller gets
// the reason.
const beginWait = 4 * time.Second

type upgrade struct {
	pb.UnimplementedUpgradeServer
	*Server
}

// BeginJournal serves pb.UpgradeServer.
func (u *upgrade) BeginJournal(ctx context.Context, _ *pb.BeginJournalRequest) (*pb.BeginJournalResponse, error) {
	x, active := u.x.Load().backend.(*exchange.Exchange)
	if !active {
		return nil, status.Error(codes.FailedPrecondition, "this exchange is not active: ask the other one")
	}
	ctx, cancel := context.WithTimeout(ctx, beginWait)
	defer cancel()
	if err := x.BeginJournal(ctx); err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return new(pb.BeginJournalResponse), nil
}
