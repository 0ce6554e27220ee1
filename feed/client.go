package feed

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feed/feedwire"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/keys"
	"github.com/countinghouse/countinghouse/internal/calls/buffers"
	"github.com/countinghouse/countinghouse/internal/calls/wire"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/client/mapfile"
)

const (
	// The pause after a failure doubles from resumePauseMin to resumePauseMax, until the position moves.
	resumePauseMin = 50 * time.Millisecond
	resumePauseMax = 2 * time.Second
	// silenceMax is how long a client waits for a message. A live server sends one, or gives up on storage, before that.
	silenceMax = answerWait + 2*reportEvery
)

// Client follows the feed through failures. One goroutine may follow.
type Client struct {
	// StuckMax, if set, ends a request with UntilNow whose attempts have failed at one position for that long.
	StuckMax time.Duration

	read    func(context.Context, *feedpb.FollowRequest, Yield) error
	invoke  invoker
	present presenter
	close   func()
	log     *slog.Logger
}

// OfShards returns a client that reads the shards of a map, and follows changes of that file. source may be nil.
// Only lookups need lakeServer; see DialLake.
func OfShards(path, lakeServer string, source *identity.Source, log *slog.Logger) (*Client, error) {
	file := &mapfile.File{Path: path, Log: log}
	m, err := file.Read()
	if err != nil {
		return nil, err
	}
	lake, err := DialLake(lakeServer, path, source)
	if err != nil {
		return nil, err
	}
	storage, err := client.New(m, client.Options{TLS: source})
	if err != nil {
		lake.Close()
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	go file.Follow(ctx, storage)
	shards := Source{Storage: storage, Lake: lake, known: new(knowledge)}
	server := NewServer(shards, seesAll)
	return &Client{read: shards.Read, invoke: server.invoke, present: server.present, log: log, close: func() {
		server.Stop()
		cancel()
		lake.Close()
		_ = storage.Close() // it has only read
	}}, nil
}

func seesAll(context.Context) (Viewer, error) { return Viewer{All: true}, nil }

// OfServers returns a client that asks gateways or sidecars, the next one after each failure. source may be nil.
func OfServers(addresses []string, source *identity.Source, log *slog.Logger) (*Client, error) {
	return ofServers(addresses, grpc.WithTransportCredentials(transportOf(source)), log)
}

// OfServersWithKey is OfServers for servers that ask for a key.
func OfServersWithKey(addresses []string, key string, log *slog.Logger) (*Client, error) {
	return ofServers(addresses, keys.DialOption(key), log)
}

func ofServers(addresses []string, transport grpc.DialOption, log *slog.Logger) (*Client, error) {
	for _, address := range addresses {
		if _, _, err := net.SplitHostPort(address); err != nil {
			return nil, err
		}
	}
	s := &servers{addresses: addresses, transport: transport, log: log}
	a, err := dialAll(addresses, transport)
	if err != nil {
		return nil, err
	}
	return &Client{log: log, close: a.close, read: s.read, invoke: a.invoke, present: a.readPresent}, nil
}

// transportOf accepts the identities that gateways and sidecars have, except those of other traders.
func transportOf(source *identity.Source) credentials.TransportCredentials {
	if source == nil {
		return insecure.NewCredentials()
	}
	self := source.Self()
	config := source.ClientConfig(self)
	config.ServerName = "countinghouse.invalid" // for its host names, a gateway shows a certificate without an identity
	isSelf := config.VerifyConnection
	config.VerifyConnection = func(state tls.ConnectionState) error {
		for _, role := range []identity.Role{identity.Reader, identity.Operator, identity.Exchange} {
			if source.ClientConfig(identity.Identity{Cluster: self.Cluster, Role: role}).VerifyConnection(state) == nil {
				return nil
			}
		}
		return isSelf(state)
	}
	return source.Credentials(config)
}

// receive makes one call, and joins the parts of large transactions.
func receive(ctx context.Context, conn *grpc.ClientConn, req *feedpb.FollowRequest, yield Yield) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(silenceMax, cancel)
	defer silence.Stop()
	stream, err := feedpb.NewFeedClient(conn).Follow(ctx, req, grpc.ForceCodecV2(decoding{encoding.GetCodecV2("proto")}))
	var events []*feedpb.Event
	for err == nil {
		silence.Reset(silenceMax)
		message, failed := stream.Recv()
		silence.Stop()
		switch {
		case errors.Is(failed, io.EOF) && req.UntilNow:
			return nil
		case errors.Is(failed, io.EOF), ctx.Err() != nil:
			return status.Error(codes.Unavailable, "the server has stopped sending")
		case failed != nil:
			return fromStatus(failed)
		}
		parts := []*feedpb.Transaction{message}
		if message.Batch != nil {
			parts = message.Batch.Transactions
		}
		for i := 0; i < len(parts) && err == nil && ctx.Err() == nil; i++ {
			t := parts[i]
			if events != nil {
				t.Events, events = append(events, t.Events...), nil
			}
			if t.More {
				events = t.Events
			} else {
				err = yield(t)
			}
		}
		if err == nil {
			err = asStatus(ctx, ctx.Err()) // the end of the stream must not hide the rest of a batch
		}
	}
	return err
}

// decoding is gRPC's codec with the feed's own decoder.
type decoding struct{ encoding.CodecV2 }

func (decoding) Unmarshal(data mem.BufferSlice, to any) error {
	whole := data.MaterializeToBuffer(buffers.Pool)
	defer whole.Free()
	return decode(whole.ReadOnlyData(), to.(proto.Message))
}

// decoders hand out the rest of their blocks to later answers.
var decoders = sync.Pool{New: func() any { return new(feedwire.Decoder) }}

// decode keeps nothing of data.
func decode(data []byte, to proto.Message) error {
	d := decoders.Get().(*feedwire.Decoder)
	defer decoders.Put(d)
	switch to := to.(type) {
	case *feedpb.Page:
		return d.Page(wire.Read(data), to)
	case *feedpb.Transaction:
		return d.Transaction(wire.Read(data), to)
	case *feedpb.HoldingsResponse:
		return d.HoldingsResponse(wire.Read(data), to)
	case *feedpb.DepthResponse:
		return d.DepthResponse(wire.Read(data), to)
	case *feedpb.PresentPart:
		return d.PresentPart(wire.Read(data), to)
	}
	return proto.Unmarshal(data, to)
}

// Close ends the client's connections.
func (c *Client) Close() { c.close() }

// Follow is Source.Read, but resumes after temporary failures, without gaps or duplicates.
func (c *Client) Follow(ctx context.Context, req *feedpb.FollowRequest, yield Yield) error {
	req = proto.CloneOf(req)
	req.Batches, req.OwnPositions = true, true
	positions := joiner{log: c.log}
	after, answered, logged, moved := req.After, false, "", time.Now()
	for pause := resumePauseMin; ; pause = min(2*pause, resumePauseMax) {
		var refused error
		err := c.read(ctx, req, func(t *feedpb.Transaction) error {
			if err := positions.join(t); err != nil {
				return err
			}
			if t.Position != after {
				logged = ""
			}
			after, answered = t.Position, true
			refused = yield(t)
			return refused
		})
		switch {
		case err == nil, refused != nil:
			return refused
		case ctx.Err() != nil && !answered:
			return fmt.Errorf("%w before the feed began: %s", ctx.Err(), status.Convert(err).Message())
		case ctx.Err() != nil:
			return ctx.Err()
		case !temporary(err), IsIncomplete(err):
			return err
		case after != req.After:
			req.After, pause, moved = after, resumePauseMin, time.Now()
		case req.UntilNow && c.StuckMax > 0 && time.Since(moved) > c.StuckMax:
			return err
		}
		if why := status.Convert(err).Message(); why != logged {
			c.log.Warn("the feed is interrupted, and will resume", "after", after, "error", why)
			logged = why
		}
		if !sleep.For(ctx, pause) {
			return ctx.Err()
		}
	}
}

func temporary(err error) bool {
	switch status.Code(err) {
	case codes.Unavailable, codes.ResourceExhausted, codes.Canceled, codes.DeadlineExceeded, codes.Internal: // Internal: a proxy has reset the stream
		return true
	}
	return false
}
