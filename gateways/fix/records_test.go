package fix

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// At its first logon a gateway waits for the shards to say where their streams end.
func TestAFillDuringTheWaitForAShardIsReported(t *testing.T) {
	f := fixtureOf(t, gatewaytest.StartApart(t))
	f.trade(pb.Side_SIDE_SELL, 1)
	asked, traded := make(chan struct{}), make(chan struct{})
	var first sync.Once
	storage, err := client.New(f.cluster.Map(), client.Options{AttemptTimeout: time.Minute, Dial: []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, in, out any, cc *grpc.ClientConn, call grpc.UnaryInvoker, o ...grpc.CallOption) error {
			if method != storagepb.Query_Instruments_FullMethodName {
				return call(ctx, method, in, out, cc, o...)
			}
			first.Do(func() { close(asked) })
			<-traded
			return status.Error(codes.PermissionDenied, "an error that ends the wait at once")
		}),
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { storage.Close() })
	f.options.Storage = storage
	g, _ := f.serve(ports.For(t))
	b := f.connect("one", g.Addr().String())
	<-asked
	_, err = f.entry.Submit(t.Context(), &pb.SubmitRequest{
		Instrument: "IF2501", Account: 1, ClientOrderText: "meanwhile", Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "3921.4", Volume: 1, Durable: true,
	})
	if close(traded); err != nil {
		t.Fatal(err)
	}
	b.send(limit + "11=later|38=1|44=3900|")
	b.next("35=8|150=0|11=meanwhile|")
	b.next("35=8|150=F|11=meanwhile|")
}

func TestAQuietInstrumentIsNeitherSearchedNorLeftBehind(t *testing.T) {
	f, b, address := interrupted(t, "one")
	f.resume(b, address, func() { b.next("35=8|150=0|11=missed|") })()
	symbol := record.MustSymbol("IF2501")
	last, err := f.options.Storage.LastSeq(t.Context(), symbol, client.Replica{})
	if err == nil { // until the shard itself has it
		err = f.options.Storage.Tail(t.Context(), symbol, last, client.Replica{}, func([]record.Record) error { return errFound })
	}
	if !errors.Is(err, errFound) {
		t.Fatal(err)
	}
	reads := f.countReads("IF2501")
	f.resume(b, address, func() {})
	if n := reads.Load(); n != 0 {
		t.Errorf("the instrument was read %d times", n)
	}
	f.rest(1, "live")
	b.next("35=8|150=0|11=live|")
}
