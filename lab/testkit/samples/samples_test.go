package samples

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/listing"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/verify"
)

// Today's programs find in each sample what its release found, and trade on.
func TestSamples(t *testing.T) {
	long.Scenario(t)
	if *recordAs != "" {
		recordSample(t)
		return
	}
	Each(t, func(t *testing.T, dir string) {
		v := newVenue(t, dir, "")
		v.verifyFiles()
		_, noCheckpoint := os.Stat(v.path("outbox.checkpoints"))
		stopNode, stopExchange := v.startNode(), v.startExchange()
		if got, want := v.statement(), string(v.read("statement")); got != want {
			t.Fatalf("the exchange says\n%s\nits release said\n%s", got, want)
		}
		if st := must(v.shards.Journal(v.ctx))(t); !st.IsOpen() || st.GetIdentity().Name() == "" {
			t.Fatal("no open, named journal before the first order")
		}
		v.awaitDelivery()
		if want := v.read("records"); !bytes.Equal(v.stored(uint64(len(want)/record.Size)), want) {
			t.Fatal("the shard has other records than its release had")
		}
		if _, err := os.Stat(v.path(fixSessions)); err == nil {
			v.resumeFIX()
		}
		v.trade(4)
		v.settle(20250103)
		v.trade(5)
		v.awaitDelivery()
		live := v.state()
		log := stopExchange()
		if !strings.Contains(log, "state_checked=true") || !strings.Contains(log, "listed=0") || strings.Contains(log, "stays as it is") {
			t.Error("the start did not check the state file, or took the unchanged terms for changed ones")
		}
		if strings.Contains(log, "checkpoint=0") != (noCheckpoint != nil) {
			t.Error("the start did not use the checkpoint")
		}
		if rebuilt := must(exchange.Rebuild(v.ctx, v.shards, exchange.RebuildOptions{}))(t); rebuilt.State.Hash() != live.Hash {
			t.Error("a replay of the old and the new records differs from the exchange that ran")
		}
		stopExchange = v.startExchange()
		if again := v.state(); again.Hash != live.Hash {
			t.Errorf("after a restart %v, before it %v", again, live)
		}
		stopExchange()
		stopNode()
		v.verifyFiles()
	})
}

// The first start on the first release's records fixes their currency. Other instruments must not get that far.
func TestUpgradeWithOtherInstrumentsIsRefused(t *testing.T) {
	long.Scenario(t)
	v := newVenue(t, Unpack(t, "715613b"), "")
	v.startNode()
	for want, change := range map[error]func(*order.Instrument){
		recorder.ErrConfig: func(in *order.Instrument) { in.FeeOpen++ },
		listing.ErrTerms:   func(in *order.Instrument) { in.TickValue++ },
	} {
		set := must(order.LoadSet(v.path("instruments.yaml")))(t)
		set.Currency = "USD"
		change(&set.Instruments[0])
		_, err := exchange.Open(v.ctx, exchange.Config{Config: recorder.Config{Shards: v.shards.Map(), OutboxDir: v.path("outbox"), SegmentRecords: 4096}, Instruments: set})
		if !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
	if log := v.startExchange()(); !strings.Contains(log, "currency=CNY") {
		t.Error("the start with the right file did not record the upgrade")
	}
}

func (v *venue) verifyFiles() {
	t := v.t
	sum := must(verify.DataDir(vfs.Default, v.path("s1-0"), func(f verify.Finding) { t.Errorf("%+v", f) }))(t)
	if sum.Records == 0 || sum.LogEntries == 0 || sum.Snapshots == 0 {
		t.Errorf("tables, log or snapshot were not read: %+v", sum)
	}
	if all := must(datadir.ReadRecoveries(vfs.Default, v.path("s1-0")))(t); len(all) != 1 || all[0].Token != "sample" {
		t.Errorf("recoveries: %+v", all)
	}
	if info := must(outbox.Inspect(v.path("outbox")))(t); len(info.Problems) > 0 || info.CheckedRecords == 0 {
		t.Errorf("%+v", info)
	}
}
