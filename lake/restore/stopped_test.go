package restore_test

import (
	"context"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/restore"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// power goes off after a number of messages to and from the shards. From then on nothing is
// sent or received.
type power struct {
	left atomic.Int64
	off  context.CancelFunc
}

func (p *power) take() error {
	if p.left.Add(-1) >= 0 {
		return nil
	}
	p.off()
	return status.Error(codes.Canceled, "the power is off")
}

func (p *power) options() []grpc.DialOption {
	return []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, in, out any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption) error {
			if err := p.take(); err != nil {
				return err
			}
			if err := invoke(ctx, method, in, out, conn, o...); err != nil {
				return err
			}
			return p.take() // the call took effect, but its answer is lost
		}),
		grpc.WithChainStreamInterceptor(func(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
			s, err := open(ctx, d, conn, method, o...)
			return &poweredStream{s, p}, err
		}),
	}
}

type poweredStream struct {
	grpc.ClientStream
	*power
}

func (s *poweredStream) SendMsg(m any) error {
	if err := s.take(); err != nil {
		return err
	}
	return s.ClientStream.SendMsg(m)
}

func (s *poweredStream) RecvMsg(m any) error {
	if err := s.ClientStream.RecvMsg(m); err != nil {
		return err
	}
	return s.take()
}

// A restore that is interrupted at any message resumes when it is called again. Until it completes, no
// exchange can be rebuilt from the shards.
func TestStoppedAtAnyMessage(t *testing.T) {
	long.Scenario(t)
	records := laketest.Day(t, 4, 4000)
	l := lakeOf(t, t.TempDir(), records, 12)
	contents, err := readback.Load(t.Context(), l)
	if err != nil {
		t.Fatal(err)
	}
	cut, err := contents.Cut(t.Context(), readback.Point{})
	if err != nil {
		t.Fatal(err)
	}
	shards := laketest.StartShards(t, 1)
	partly := 0
	for messages := int64(0); ; messages++ {
		ctx, off := context.WithCancel(t.Context())
		p := &power{off: off}
		p.left.Store(messages)
		c, err := client.New(shards.Map(), client.Options{Dial: p.options()})
		if err != nil {
			t.Fatal(err)
		}
		_, err = restore.Run(ctx, restore.Config{Client: c, Lake: l, Cut: cut})
		off()
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
		if err == nil {
			break
		}
		rebuilt, err := exchange.Rebuild(t.Context(), shards.Client, exchange.RebuildOptions{})
		if err == nil && rebuilt.Records > 0 && rebuilt.Records < cut.Records {
			t.Fatalf("stopped after %d messages: an exchange takes %d of %d records for all", messages, rebuilt.Records, cut.Records)
		}
		if err != nil {
			partly++
		}
	}
	t.Logf("%d runs were stopped amid the records", partly)
	if partly < 5 {
		t.Errorf("only %d runs were stopped amid the records", partly)
	}
	checkStored(t, shards.Client, records)
}
