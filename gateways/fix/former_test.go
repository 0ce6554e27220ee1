package fix

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fix/outlet"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// watched counts the scans and searches of one instrument.
type watched struct {
	grpc.ClientStream
	instrument string
	reads      *atomic.Int64
}

func (w watched) SendMsg(m any) error {
	scan, _ := m.(*storagepb.ScanRequest)
	get, _ := m.(*storagepb.GetRequest)
	if scan.GetInstrument() == w.instrument || get.GetInstrument() == w.instrument {
		w.reads.Add(1)
	}
	return w.ClientStream.SendMsg(m)
}

// countReads makes the gateways that start from now on count their scans and searches of an instrument.
func (f *fixture) countReads(instrument string) *atomic.Int64 {
	f.t.Helper()
	reads := new(atomic.Int64)
	watch := grpc.WithChainStreamInterceptor(func(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
		s, err := open(ctx, d, conn, method, o...)
		return watched{s, instrument, reads}, err
	})
	storage, err := client.New(f.cluster.Map(), client.Options{Dial: []grpc.DialOption{watch}})
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { storage.Close() })
	f.options.Storage = storage
	return reads
}

// withdraw cancels the orders of account 1, and delists IF2501.
func (f *fixture) withdraw() {
	f.t.Helper()
	if _, err := f.entry.CancelAll(f.t.Context(), &pb.CancelAllRequest{Account: 1}); err != nil {
		f.t.Fatal(err)
	}
	f.delist("IF2501")
	f.awaitStored()
}

// relist lists IF2501 again, and places an order there.
func (f *fixture) relist(order string) {
	f.t.Helper()
	if err := f.list(record.MustSymbol("IF2501"), 0); err != nil {
		f.t.Fatal(err)
	}
	f.rest(1, order)
}

// resume starts a gateway, and waits until it has finished the replay for the only client of account 1. expect takes the
// replayed reports.
func (f *fixture) resume(b *bot, address string, expect func()) (stop func()) {
	f.t.Helper()
	g, stop := f.serve(address)
	b.awaitLogon(false)
	expect()
	for g.follower(1) == nil {
		time.Sleep(time.Millisecond)
	}
	a := g.follower(1)
	a.sendMu.Lock()
	for c := range a.clients { // a report of an unknown instrument is held back until the replay ends
		body := strings.ReplaceAll("37=1|17=0|150=I|39=8|55=NONE|54=1|151=0|14=0|6=0|", "|", "\x01")
		c.out.Send(outlet.Report{Account: 1, Instrument: "NONE", Seq: 1, Kind: "8", Body: wire.Body(body)})
	}
	a.sendMu.Unlock()
	b.next("35=8|55=NONE|")
	return stop
}

// formerly returns a client whose gateway has stopped after it has replayed the last reports of the delisted IF2501.
func formerly(t *testing.T) (f *fixture, b *bot, address string) {
	t.Helper()
	f, b, address = interrupted(t, "one")
	f.delist("IH2501")
	f.withdraw()
	f.resume(b, address, func() {
		b.next("35=8|150=0|11=missed|")
		b.both("11=first|150=4|", "11=missed|150=4|")
	})()
	return f, b, address
}

// A session searches a delisted contract at one restart only, whether it has traded there or not.
func TestAFormerContractIsReplayedOnce(t *testing.T) {
	f, b, address := formerly(t)
	for _, name := range []string{"IF2501", "IH2501"} {
		reads := f.countReads(name)
		f.resume(b, address, func() {})()
		if n := reads.Load(); n != 0 {
			t.Errorf("%s was read %d times", name, n)
		}
	}
}

// The client gets only the new reports of a name that is listed again.
func TestAFormerContractIsListedAgain(t *testing.T) {
	f, b, address := formerly(t)
	stop := f.resume(b, address, func() {})
	f.relist("live")
	b.next("35=8|150=0|11=live|")
	stop()
	f.withdraw()
	f.relist("unseen")
	f.withdraw()
	f.resume(b, address, func() {
		b.next("35=8|150=4|11=live|")
		b.next("35=8|150=0|11=unseen|")
		b.next("35=8|150=4|11=unseen|")
	})
}

// A name that was delisted before the gateway started must not bring back the reports of its former contract.
func TestANewSessionGetsNoReportsOfAFormerContract(t *testing.T) {
	f := start(t)
	f.rest(1, "old")
	f.withdraw()
	g, _ := f.serve(ports.For(t))
	b := f.connect("one", g.Addr().String())
	b.send(strings.Replace(limit, "IF2501", "IC2501", 1) + "1=1|11=other|38=1|44=5800|")
	b.next("35=8|150=0|11=other|")
	f.relist("new")
	b.next("35=8|150=0|11=new|")
}

// The same holds if the shard did not answer when the gateway started.
func TestAFormerContractOfASilentShardIsNotReported(t *testing.T) {
	f := start(t)
	f.outage = true
	f.rest(1, "old")
	f.withdraw()
	f.awaitStored()
	member := f.cluster.Members()[0].ID
	if !f.cluster.PauseNode(member) {
		t.Fatal("the storage node does not stop")
	}
	time.Sleep(clockSkewMax) // so that the old records are not taken for recent ones
	g, _ := f.serve(ports.For(t))
	if err := g.followRecords(t.Context()); err != nil {
		t.Fatal(err)
	}
	f.cluster.ResumeNode(member)
	b := f.connect("one", g.Addr().String())
	b.send(strings.Replace(limit, "IF2501", "IC2501", 1) + "1=1|11=other|38=1|44=5800|")
	b.next("35=8|150=0|11=other|")
	f.relist("new")
	b.next("35=8|150=0|11=new|")
}

// A node allows only so many tails, and contracts expire all the time.
func TestTheTailOfAnExpiredContractEnds(t *testing.T) {
	f := start(t)
	if err := f.list(record.MustSymbol("IF2501"), 20250102); err != nil {
		t.Fatal(err)
	}
	g, _ := f.serve(ports.For(t))
	b := f.connect("one", g.Addr().String())
	b.send(limit + "1=1|11=last|38=1|44=3900|")
	b.next("35=8|150=0|11=last|")
	stale, err := g.listed.Known(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	f.settle(20250102)
	b.next("35=8|11=last|151=0|")
	tailed := func() bool {
		g.records.mu.RLock()
		defer g.records.mu.RUnlock()
		return g.records.tailed["IF2501"]
	}
	awaitEnd := func() {
		t.Helper()
		if !wait.Holds(20*time.Second, func() bool { return !tailed() }) {
			t.Fatal("the stream is still read")
		}
	}
	awaitEnd()
	if g.followNew(stale.All); tailed() {
		t.Error("a list from before the settlement has started the tail again")
	}
	f.awaitStored()
	g, _ = f.serve(ports.For(t)) // it starts after the expiry
	if err := g.followRecords(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitEnd()
}
