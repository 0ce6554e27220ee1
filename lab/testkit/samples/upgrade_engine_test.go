//go:build linux

package samples

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
	"github.com/countinghouse/countinghouse/writer"
	"github.com/countinghouse/countinghouse/writer/sidecar"
)

// An engine publishes to a sidecar and three members of the last release. Its writer is upgraded, and then the members in turn.
// The new records must wait for the last of them, and whatever is sent again must compare as equal.
func TestUpgradeOfAnEngineUnderLoad(t *testing.T) {
	long.Needs(t, "an earlier release")
	if testing.Short() {
		t.Skip("it builds the last release")
	}
	old, links, outbox := buildRelease(t, lastRelease), t.TempDir(), t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	members := testcluster.StartWith(t, localcluster.Options{
		Cluster: "upgrade", Dir: t.ArtifactDir(), Command: []string{link(t, links, "storagenode", old)}, Args: []string{"--heartbeat-timeout=1s"},
		Shards: []localcluster.Shard{{Name: "s1", Replicas: 3, Instruments: []string{record.AccountStream, "A"}}},
	})
	shards, listing := must(members.WriteMap())(t), &sidecarpb.ListRequest{Listings: []*sidecarpb.Listing{{Instrument: "A", Tick: "0.50", Lot: "0.001"}}}
	released := must(members.StartProgram(ctx, "sidecar", "", filepath.Join(old, "countinghouse"), "sidecar", "--dir", outbox, "--shards", shards))(t)
	conn := must(grpc.NewClient(released.Address(), grpc.WithTransportCredentials(insecure.NewCredentials())))(t)
	defer conn.Close()
	remote := sidecarpb.NewSidecarClient(conn)
	wait.Limit(time.Minute).NoError(t, "the sidecar lists", func() error {
		_, err := remote.List(ctx, listing)
		return err
	})
	must(remote.Publish(ctx, tenTransactions(0)))(t)
	released.Stop()

	w := must(writer.Open(ctx, writer.Options{Dir: outbox, Shards: shards}))(t)
	defer w.Close()
	publisher, ended := sidecar.Publisher(w), make(chan error, 1)
	publishing, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		var err error
		for err == nil && publishing.Err() == nil {
			_, err = publisher.Publish(ctx, tenTransactions(w.Sequence()))
		}
		ended <- err
	}()
	storage := must(client.New(members.Map(), client.Options{}))(t)
	defer storage.Close()
	hasNewRecords := func() (has bool) {
		wait.Limit(time.Minute).NoError(t, "the shard answers", func() error {
			return storage.Scan(ctx, record.MustSymbol("A"), client.Range{}, client.Replica{}, func(rs []record.Record) error {
				for i := range rs {
					has = has || rs[i].Type.HasEarlierForm()
				}
				return nil
			})
		})
		return has
	}
	link(t, links, "storagenode", today)
	for _, m := range members.Members() {
		from := w.Sequence()
		wait.Limit(time.Minute).Until(t, "the engine goes on", func() bool { return w.Sequence() > from+20 })
		if hasNewRecords() {
			t.Fatalf("new records are stored while %s runs the last release", m.ID)
		}
		check(t, errors.Join(members.StopNode(m.ID), members.StartNode(ctx, m.ID)))
	}
	wait.Limit(time.Minute).Until(t, "new records are stored", hasNewRecords)
	stop()
	check(t, <-ended)

	last := w.Sequence()
	for after := uint64(0); after < last; after += 10 {
		must(publisher.Publish(ctx, tenTransactions(after)))(t)
	}
	expectEveryTrade(ctx, t, shards, last)
}

// tenTransactions returns orders and trades with texts and fees, of which every second has volumes.
func tenTransactions(after uint64) *sidecarpb.PublishRequest {
	request := &sidecarpb.PublishRequest{Durable: true}
	for n := after + 1; n <= after+10; n++ {
		id := func(kind int) string { return fmt.Sprintf("%08x-9a47-4d6b-b1c5-%012x", kind, n) }
		order := &sidecarpb.Order{OrderText: id(1), ClientOrderText: id(2), AccountText: id(3), Side: sidecarpb.Side_SIDE_BUY, Price: "100.5", Volume: 3}
		trade := &sidecarpb.Trade{
			TradeText: id(4), MakerOrderText: id(1), TakerOrderText: id(5), MakerAccountText: id(3), TakerAccountText: id(6), Price: "100.5", Volume: 3,
			TakerSide: sidecarpb.Side_SIDE_SELL, MakerFee: feeOf(n), MakerFeeAsset: "BTC", TakerFee: "0.10", TakerFeeAsset: "USD",
		}
		if n%2 == 0 {
			order.Volume, order.Quantity, trade.Volume, trade.Quantity = 0, "0.0035", 0, "0.0035"
		}
		request.Transactions = append(request.Transactions, &sidecarpb.Transaction{Sequence: n, Events: []*sidecarpb.Event{
			{Instrument: "A", Body: &sidecarpb.Event_Order{Order: order}}, {Instrument: "A", Body: &sidecarpb.Event_Trade{Trade: trade}},
		}})
	}
	return request
}

func feeOf(sequence uint64) string { return fmt.Sprintf("0.%08d", sequence) }

func expectEveryTrade(ctx context.Context, t *testing.T, shards string, last uint64) {
	n := uint64(0)
	for transaction, err := range countinghouse.Follow(ctx, countinghouse.FollowOptions{Shards: shards}) {
		check(t, err)
		for _, e := range transaction.Events {
			if e.Trade == nil {
				continue
			}
			n++
			if got := e.Detail.GetTrade(); got.MakerFee != feeOf(n) || got.TakerFee != "0.10" || got.TakerFeeAsset != "USD" {
				t.Fatalf("trade %d of %d is %v", n, last, got)
			}
		}
		if n == last {
			return
		}
	}
}
