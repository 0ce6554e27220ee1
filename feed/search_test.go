package feed

import (
	"errors"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/journal/journaltest"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

func TestAnEmptiedShardInterruptsTheFeed(t *testing.T) {
	ctx, accounts := t.Context(), []string{record.AccountStream}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	nodes := testcluster.Start(t, localcluster.Shard{Name: "s1", Instruments: accounts, Replicas: 1}, localcluster.Shard{Name: "s2", Instruments: []string{"A"}, Replicas: 1})
	c, err := client.New(nodes.Map(), client.Options{AttemptTimeout: time.Minute})
	must(err)
	defer c.Close()
	_, err = journaltest.Begin(ctx, c, 0, "s1", "s2")
	must(err)
	ask := func() (currency, owner, engine error) {
		s := Source{Storage: c}
		_, currency = newUnits(s).money(ctx)
		_, owner = newSight(s, Viewer{Participant: "acme"}).account(ctx, 7)
		_, engine = s.isForeign(ctx)
		return asStatus(ctx, currency), asStatus(ctx, owner), asStatus(ctx, engine)
	}
	if currency, owner, engine := ask(); currency == nil || temporary(currency) || errors.Join(owner, engine) != nil {
		t.Errorf("whole shards know that there is no such record: %v; %v; %v", currency, owner, engine)
	}
	to, err := c.Deliver(ctx, "s2")
	must(err)
	must(to.Send(&storagepb.Delivery{Epoch: to.Position.Epoch + 1, Through: 5}))
	must(nodes.RenewShard(ctx, "s1", accounts))
	if currency, owner, engine := ask(); !temporary(currency) || !temporary(owner) || !temporary(engine) {
		t.Errorf("an emptied shard does not: %v; %v; %v", currency, owner, engine)
	}
}
