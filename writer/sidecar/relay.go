package sidecar

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

const (
	// relayedKey marks a request from the partner, which is never sent back.
	relayedKey = "countinghouse-relayed"
	// activeWait is how long a request waits for one of the two to be active, and activePoll how often it looks.
	activeWait, activePoll = 5 * time.Second, 10 * time.Millisecond
	// attemptsMax bounds how often one request is given to an active sidecar.
	attemptsMax = 3
	// watchEvery is how often a slow request checks that the sidecar which works on it is still the active one.
	watchEvery = 100 * time.Millisecond
)

// call is a request of the service Sidecar. Its caller's rights are checked already. All requests are idempotent.
type call struct {
	method  string
	request any
	answer  func(context.Context, *publisher) (*pb.Status, error)
}

// errNotActive is for the partner only. A displaced lone sidecar answers with the same code.
var errNotActive = status.Error(codes.Aborted, "this sidecar is not the active one")

// serve has the active sidecar answer. If that loses its role meanwhile, the next one gets the request.
func (p *pair) serve(ctx context.Context, c call) (*pb.Status, error) {
	if len(metadata.ValueFromIncomingContext(ctx, relayedKey)) > 0 {
		return p.answerHere(ctx, c)
	}
	for attempt := 1; ; attempt++ {
		try := p.answerHere
		if p.leased() == nil {
			try = p.askPartner
		}
		answer, err := try(ctx, c)
		code := status.Code(err)
		if code != codes.Aborted && code != codes.Unavailable {
			return answer, err
		}
		if attempt == attemptsMax {
			return nil, status.Error(codes.Unavailable, status.Convert(err).Message())
		}
		if err := p.awaitActive(ctx); err != nil {
			return nil, err
		}
	}
}

// answerHere returns errNotActive unless the lease holds both before and after the work.
func (p *pair) answerHere(ctx context.Context, c call) (*pb.Status, error) {
	own := p.leased()
	if own == nil {
		return nil, errNotActive
	}
	ctx, cancel := while(ctx, func(context.Context) bool { return p.leased() == own })
	defer cancel()
	answer, err := c.answer(ctx, own)
	if p.leased() != own {
		return nil, errNotActive
	}
	return answer, err
}

// askPartner gives up when the partner stops saying that it is active, so a frozen one holds no request.
func (p *pair) askPartner(ctx context.Context, c call) (*pb.Status, error) {
	ctx, cancel := while(metadata.AppendToOutgoingContext(ctx, relayedKey, "1"), p.partnerTakes)
	defer cancel()
	answer := new(pb.Status)
	err := p.relay.Invoke(ctx, c.method, c.request, answer)
	if err == nil {
		return answer, nil
	}
	switch status.Code(err) {
	case codes.Canceled, codes.Unauthenticated, codes.Unimplemented, codes.Internal, codes.Unknown: // no verdict on the request
		err = status.Errorf(codes.Unavailable, "the active sidecar at %s does not answer: %v", p.Driver.Address, err)
	}
	return nil, err
}

// awaitActive returns nil once this sidecar or its partner takes requests.
func (p *pair) awaitActive(ctx context.Context) error {
	if why := p.seat.server.site.Refusal(); why != "" {
		return status.Error(codes.Unavailable, why)
	}
	ctx, cancel := context.WithTimeout(ctx, activeWait)
	defer cancel()
	ctx, stop := while(ctx, func(context.Context) bool { return p.leased() == nil }) // a frozen partner is slow to say no
	defer stop()
	for p.leased() == nil && sleep.For(ctx, activePoll) {
		if p.partnerTakes(ctx) {
			p.reconnect(ctx)
			return nil
		}
	}
	if p.leased() != nil {
		return nil
	}
	why := "neither sidecar of the pair is active: call again"
	if missing := p.Driver.Status().Missing; missing > 0 {
		why = fmt.Sprintf("the standby waits for %d records that only the other sidecar had: start that one on its directory, or if that is lost, run countinghouse takeover --accept-loss", missing)
	}
	return status.Error(codes.Unavailable, why)
}

// reconnect ends the relay's pause after a failed connection, because the partner is back.
func (p *pair) reconnect(ctx context.Context) {
	p.relay.ResetConnectBackoff()
	p.relay.WaitForStateChange(ctx, connectivity.TransientFailure)
}

// while returns a context that ends when a condition no longer holds. A quick caller pays for no check and no goroutine.
func while(parent context.Context, holds func(context.Context) bool) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	watch := time.AfterFunc(watchEvery, func() {
		defer cancel()
		for ctx.Err() == nil && holds(ctx) {
			sleep.For(ctx, watchEvery)
		}
	})
	return ctx, func() {
		watch.Stop()
		cancel()
	}
}
