package trial

import (
	"context"
	"path/filepath"
	"time"

	"github.com/countinghouse/countinghouse/lab/localcluster"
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
	outbox := filepath.Join(t.Dir, outboxName)
	both, err := t.cluster.StartExchanges(t.Exchange, filepath.Join(t.Dir, localcluster.MapFile), [2]string{outbox, outbox + "-2"})
	if err != nil {
		return ended{}, err
	}
	defer both.Stop()
	if err := t.startGateway(ctx, both.Addresses[:]...); err != nil {
		return ended{}, err
	}
	t.Progress("trading by gRPC, while a second exchange stands by")
	terms := &t.Instruments.Instruments[0]
	r, final, err := takeover.Run(ctx, takeover.Config{
		Exchanges: both, Instrument: terms.Symbol.String(), Price: (terms.LowerLimit + terms.UpperLimit) / 2,
		Seed: t.Seed, Clients: takeoverClients,
	}, takeoverTrade, t.Note)
	t.report.Report, t.report.Notifications.Received = &r, final.Published
	return ended{hash: final.Hash}, err
}
