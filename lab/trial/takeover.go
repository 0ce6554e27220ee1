package trial

import (
	"context"
	"time"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/lab/takeover"
)

const (
	takeoverClients = 8
	takeoverTrade   = 2 * time.Second // before and after the kill
)

// lastExchange returns the exchange that ran last: the one in this process, or the one that
// has taken over from a killed one.
func (t *trial) lastExchange(ctx context.Context) (ended, error) {
	state, err := t.ex.State()
	if err != nil || t.Exchange == nil {
		return ended{hash: state.Hash(), state: state}, err
	}
	t.page.leave()
	if _, err := t.ex.Close(); err != nil {
		return ended{}, err
	}
	if err := t.cluster.RunExchanges(t.Exchange, true); err != nil {
		return ended{}, err
	}
	defer t.cluster.StopExchanges()
	both := t.cluster.Exchanges
	if err := t.startGateway(ctx, both.Addresses[:]...); err != nil {
		return ended{}, err
	}
	t.Progress("trading by gRPC, while a second exchange stands by")
	terms, absent := t.toTrade()
	r, final, err := takeover.Run(ctx, takeover.Config{
		Exchanges: both, Instrument: terms.Symbol.String(), Price: (terms.LowerLimit + terms.UpperLimit) / 2,
		Seed: t.Seed, Clients: takeoverClients, Absent: absent, Cluster: t.cluster.Cluster,
	}, takeoverTrade, t.Note)
	if err == nil {
		err = takeover.AwaitDelivery(ctx, t.shards)
	}
	t.report.Report, t.report.Notifications.Received = &r, final.Published
	return ended{hash: final.Hash}, err
}

// toTrade returns an instrument whose shard can be stopped, and that shard. If the journal's shard has all instruments,
// it returns the first one and "".
func (t *trial) toTrade() (terms *order.Instrument, absent string) {
	all := t.Instruments.Instruments
	for i := range all {
		if shard := t.client.ShardOf(all[i].Symbol.String()).Name; shard != t.client.JournalShard().Name {
			return &all[i], shard
		}
	}
	return &all[0], ""
}
