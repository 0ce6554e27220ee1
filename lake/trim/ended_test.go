package trim

import (
	"bytes"
	"context"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/restore"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// venue is a cluster in which both instruments of shard s2 are delisted.
type venue struct {
	*testing.T
	ctx    context.Context
	shards *laketest.Shards
	lake   *warehouse.Lake
}

var delisted = []string{"IC2501", "IH2501"}

func (v *venue) must(errs ...error) {
	v.Helper()
	if err := errors.Join(errs...); err != nil {
		v.Fatal(err)
	}
}

func errorOf[T any](_ T, err error) error { return err }

// withoutNames returns a client whose map lacks the delisted names.
func (v *venue) withoutNames() *client.Client {
	m := *v.shards.Map()
	m.Shards = slices.Clone(m.Shards)
	m.Shard("s2").Instruments = nil
	c, err := client.New(&m, client.Options{})
	v.must(err)
	v.Cleanup(func() { c.Close() })
	return c
}

// lagging returns a client to which s2 repeats an earlier list of its instruments.
func (v *venue) lagging(earlier *storagepb.InstrumentsResponse) *client.Client {
	repeat := func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption) error {
		err := invoke(ctx, method, req, reply, conn, o...)
		if got, is := reply.(*storagepb.InstrumentsResponse); is && slices.ContainsFunc(got.Instruments, func(st *storagepb.InstrumentStats) bool { return st.Instrument == delisted[0] }) {
			proto.Reset(got)
			proto.Merge(got, earlier)
		}
		return err
	}
	c, err := client.New(v.shards.Map(), client.Options{Dial: []grpc.DialOption{grpc.WithChainUnaryInterceptor(repeat)}})
	v.must(err)
	v.Cleanup(func() { c.Close() })
	return c
}

// config is for an exchange without an outbox and without the delisted instruments.
func (v *venue) config(c *client.Client) exchange.Config {
	set, err := laketest.Instruments()
	v.must(err)
	set.Instruments = slices.DeleteFunc(set.Instruments, func(in order.Instrument) bool { return slices.Contains(delisted, in.Symbol.String()) })
	content := served(v.T, v.lake, 0)
	return exchange.Config{
		Config: recorder.Config{
			Shards: c.Map(), OutboxDir: filepath.Join(v.TempDir(), "outbox"), SegmentRecords: 4096,
			QuotaBytes: 8 << 20, OfflineAfter: time.Minute,
		},
		Instruments: set,
		Archives: []checkpoint.Source{func(context.Context, uint64) (io.ReadCloser, error) {
			return io.NopCloser(bytes.NewReader(content)), nil
		}},
	}
}

// finish makes an exchange write two transactions and stop. Then it exports, and trims all but the last one.
func (v *venue) finish(x *exchange.Exchange, c *client.Client) {
	v.Helper()
	x.Router().OpenAccount(x.Published() + 100)
	want := x.Router().OpenAccount(x.Published()+100).GlobalSeq - 1
	v.must(x.WaitDrained(v.ctx), errorOf(x.Close()))
	v.must(errorOf(export.New(export.Config{Client: c, Lake: v.lake}).Once(v.ctx)))
	t := trimmer(v.T, v.shards, v.lake)
	t.Client = c
	if through, err := t.Once(v.ctx, time.Now().Add(2*t.KeepHot)); err != nil || through != want {
		v.Fatalf("trimmed through %d, want %d: %v", through, want, err)
	}
}

// works checks readers, a start, the export and the trim.
func (v *venue) works(c *client.Client) {
	v.Helper()
	for _, name := range delisted {
		err := c.Scan(v.ctx, record.MustSymbol(name), client.Range{}, client.Replica{}, func([]record.Record) error { return nil })
		if !errors.Is(err, rpcerr.ErrTrimmed) || !strings.Contains(err.Error(), v.lake.Root()) {
			v.Fatalf("scan of %s: %v", name, err)
		}
	}
	x, err := exchange.Open(v.ctx, v.config(c))
	v.must(err)
	v.finish(x, c)
}

// restored replaces the shards by new ones, whose s2 has never heard of the delisted names.
func (v *venue) restored() {
	v.shards.Close()
	v.shards = laketest.StartShards(v.T, 1)
	v.must(v.shards.Client.Reassign(v.ctx, "s2", []string{"OTHER"}))
	v.restore(v.shards.Client, "")
}

func (v *venue) restore(c *client.Client, shard string) {
	contents, err := readback.Load(v.ctx, v.lake)
	v.must(err)
	cut, err := contents.Cut(v.ctx, readback.Point{})
	v.must(err)
	for range 2 {
		v.must(errorOf(restore.Run(v.ctx, restore.Config{Client: c, Lake: v.lake, Cut: cut, Shard: shard})))
	}
}

func TestDelistedStreamsLeave(t *testing.T) {
	long.Scenario(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	v := &venue{t, ctx, laketest.StartShards(t, 1), openLake(t)}
	x, c := v.shards.StartExchange(t), v.shards.Client
	for _, name := range delisted {
		v.must(errorOf(x.Router().Delist(record.MustSymbol(name))))
	}
	v.must(x.WaitDrained(ctx))
	if err := c.Reassign(ctx, "s2", []string{"OTHER"}); !errors.Is(err, rpcerr.ErrInvalid) {
		t.Fatalf("a release before the lake has the records: %v", err)
	}
	v.must(errorOf(c.Instrument(ctx, record.MustSymbol(delisted[0]), client.Replica{})))
	if st, err := c.Leader(ctx, "s2"); err != nil || len(st.Instruments) != 3 {
		t.Fatalf("the shard owns %v: %v", st.GetInstruments(), err)
	}
	v.finish(x, c)
	v.works(v.withoutNames()) // the names have left only the map
	v.must(c.Reassign(ctx, "s2", nil))
	v.works(c) // only the shard
	all, err := c.Instruments(ctx, "s2", client.Replica{})
	listed, listErr := c.Listed(ctx, "s2")
	v.must(err, listErr)
	if len(all.Instruments) != len(delisted) || len(listed.Instruments) != 1 {
		t.Errorf("got %v and, as listed, %v; want each stub, and only the shard's last", all.Instruments, listed.Instruments)
	}

	config := v.config(v.withoutNames()) // both
	standby, err := exchange.Follow(ctx, config)
	v.must(err)
	defer standby.Close()
	v.must(standby.Obstacle())
	x, err = standby.TakeOver(ctx, config)
	v.must(err)
	v.finish(x, v.withoutNames())

	// The sender of a restored shard passes the records of ended streams that the journal still has.
	v.must(v.shards.RenewShard(ctx, "s2", []string{record.RestoreStream}), c.Reassign(ctx, "s2", []string{record.RestoreStream}))
	v.restore(v.withoutNames(), "s2")
	v.must(c.Reassign(ctx, "s2", nil))
	v.works(v.withoutNames())

	v.restored()
	v.works(v.shards.Client) // without a journal, a start opens every stream of the map
	v.restored()
	c = v.shards.Client
	if _, err := history.Of(v.withoutNames()).Follow(0).Read(ctx, func(history.Transactions) error { return nil }); !errors.Is(err, rpcerr.ErrTrimmed) {
		t.Errorf("a reader of all records: %v", err)
	}
	v.works(v.withoutNames())

	listed, err = c.Listed(ctx, "s2")
	v.must(err, c.Reassign(ctx, "s2", delisted)) // the names are listed again
	config = v.config(c)
	config.Instruments, err = laketest.Instruments()
	v.must(err)
	x, err = exchange.Open(ctx, config)
	v.must(err)
	laketest.Trade(t, x, 1)
	v.must(x.WaitDrained(ctx))
	if left := v.lagging(listed).Adopt(ctx, v.withoutNames().Map()); !slices.Equal(left.Instruments, delisted) {
		t.Errorf("of the names whose new records are only in the journal, the map keeps %v", left.Instruments)
	}
	v.finish(x, c)
	if err := c.Reassign(ctx, "s2", nil); !errors.Is(err, rpcerr.ErrInvalid) {
		t.Errorf("a release of instruments that are trimmed, but listed: %v", err)
	}
}
