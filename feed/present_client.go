package feed

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/identity/keys"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// presenter makes one call of Present.
type presenter func(context.Context, *feedpb.PresentRequest, func(*feedpb.PresentPart) error) error

// Holdings is the call of that name. Any goroutine may make it.
func (c *Client) Holdings(ctx context.Context, req *feedpb.HoldingsRequest) (*feedpb.HoldingsResponse, error) {
	answer := new(feedpb.HoldingsResponse)
	return answer, c.invoke(ctx, feedpb.Lookups_Holdings_FullMethodName, req, answer)
}

// Depth is the call of that name. Any goroutine may make it.
func (c *Client) Depth(ctx context.Context, req *feedpb.DepthRequest) (*feedpb.DepthResponse, error) {
	answer := new(feedpb.DepthResponse)
	return answer, c.invoke(ctx, feedpb.Lookups_Depth_FullMethodName, req, answer)
}

// Present yields the parts of the present. It makes the call again after a temporary failure, until ctx ends. Each call begins with
// a part that has After, and the caller then drops the earlier parts.
func (c *Client) Present(ctx context.Context, req *feedpb.PresentRequest, yield func(*feedpb.PresentPart) error) error {
	for pause := resumePauseMin; ; pause = min(2*pause, resumePauseMax) {
		err := c.present(ctx, req, yield)
		if !temporary(err) || !sleep.For(ctx, pause) {
			return err
		}
		c.log.Warn("cannot read the present; this is tried again", "error", err)
	}
}

// readPresent asks one server, and leaves it after a temporary failure.
func (a *askers) readPresent(ctx context.Context, req *feedpb.PresentRequest, yield func(*feedpb.PresentPart) error) error {
	server := a.present.Load()
	err := keys.Explain(receivePresent(ctx, a.conns[server], req, yield))
	if temporary(err) {
		a.present.Store((server + 1) % uint32(len(a.conns)))
	}
	return err
}

func receivePresent(ctx context.Context, conn *grpc.ClientConn, req *feedpb.PresentRequest, yield func(*feedpb.PresentPart) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(silenceMax, cancel)
	defer silence.Stop()
	parts, err := feedpb.NewLookupsClient(conn).Present(ctx, req)
	for err == nil {
		var part *feedpb.PresentPart
		part, err = parts.Recv()
		if err == nil {
			silence.Reset(silenceMax)
			err = yield(part)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
