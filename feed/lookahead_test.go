package feed

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	listingDelay     = 100 * time.Millisecond
	silentInstrument = "SILENT"
)

// listingCall is a call to a node that has only listings. An instrument's tick is its place in names, from 1.
type listingCall struct {
	grpc.ClientStream
	ctx   context.Context
	names []string
	scan  *storagepb.ScanRequest // nil for another call, and once it is answered
}

func (*listingCall) CloseSend() error { return nil }

func (c *listingCall) SendMsg(m any) error {
	c.scan, _ = m.(*storagepb.ScanRequest)
	return nil
}

func (c *listingCall) RecvMsg(m any) error {
	if c.scan == nil {
		return io.EOF
	}
	if c.scan.Instrument == silentInstrument {
		<-c.ctx.Done()
		return c.ctx.Err()
	}
	time.Sleep(listingDelay)
	var r record.Record
	r.Begin(record.TypeInstrumentListed)
	r.Instrument, r.Seq, r.GlobalSeq = record.MustSymbol(c.scan.Instrument), 1, 1
	r.InstrumentListed().TickSize = uint32(1 + slices.Index(c.names, c.scan.Instrument))
	m.(*storagepb.Records).Data, c.scan = record.SliceBytes([]record.Record{r}), nil
	return nil
}

// unknownTrades returns a selection that knows no instrument, and a run with two trades in each.
func unknownTrades(t *testing.T, req *feedpb.FollowRequest, names ...string) (*selection, []step) {
	t.Helper()
	node := grpc.WithStreamInterceptor(func(ctx context.Context, _ *grpc.StreamDesc, _ *grpc.ClientConn, _ string, _ grpc.Streamer, _ ...grpc.CallOption) (grpc.ClientStream, error) {
		return &listingCall{ctx: ctx, names: names}, nil
	})
	offline := grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed })
	shard := client.Shard{Name: "s1", Instruments: names, Members: []client.Member{{ID: "s1-0", Address: "127.0.0.1:1"}}}
	c, err := client.New(&client.Map{Cluster: "test", Shards: []client.Shard{shard}}, client.Options{Dial: []grpc.DialOption{node, offline}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	sel, err := Source{Storage: c}.selection(t.Context(), Viewer{All: true}, req)
	if err != nil {
		t.Fatal(err)
	}
	var run []step
	for i, name := range slices.Repeat(names, 2) {
		r := &record.Record{Header: record.Header{Type: record.TypeTradeExecuted, Instrument: record.MustSymbol(name), Seq: uint64(2 + i)}}
		run = append(run, step{records: []*record.Record{r}})
	}
	return sel, run
}

func TestInstrumentsAreLookedUpSideBySideAndOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var names []string
		for i := range 3 * lookupsMax {
			names = append(names, fmt.Sprint("C", i))
		}
		sel, run := unknownTrades(t, new(feedpb.FollowRequest), names...)
		began := time.Now()
		sel.lookAhead(t.Context(), run)
		sel.lookAhead(t.Context(), run)
		if took := time.Since(began); took != 3*listingDelay {
			t.Errorf("the lookups took %v, want three rounds", took)
		}
		for i, name := range names {
			if s := sel.units.scales[record.MustSymbol(name)]; s == nil || s.tick != int64(i+1) {
				t.Fatalf("%s has the scale %+v", name, s)
			}
		}
	})
}

func TestLookAheadLeavesOutWhatIsSilentNewOrUnwanted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		req := &feedpb.FollowRequest{Instruments: []string{"NEW", silentInstrument, "A"}}
		sel, run := unknownTrades(t, req, "NEW", silentInstrument, "A", "UNWANTED")
		run[0].records[0].Type, run[0].records[0].Seq = record.TypeInstrumentListed, 1
		began := time.Now()
		sel.lookAhead(t.Context(), run)
		if took := time.Since(began); took != shardWait {
			t.Errorf("it waited %v", took)
		}
		if found := sel.units.scales; len(found) != 1 || found[record.MustSymbol("A")] == nil {
			t.Errorf("it found %v", found)
		}
	})
}
