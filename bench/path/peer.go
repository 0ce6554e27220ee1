package path

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// PeerSuite returns the suite "peer".
func PeerSuite() measure.Suite {
	return measure.Suite{
		Name:  results.PeerSuite,
		About: "a venue as deployed beside NATS JetStream, a minute a case: both get the same history, and then the same loads in the same order",
		Run: func(ctx context.Context, b *measure.Bench) error {
			if b.Quick {
				return runRigs(ctx, b, 100*time.Millisecond, besideThePeer(499, 12_500))
			}
			return runRigs(ctx, b, 4*time.Second, besideThePeer(499, 500_000))
		},
	}
}

// minute is a trial of that time, in lengths.
const minute = 15

// besideThePeer returns NATS and the venue. history is the number of orders that each gets before its first trial.
func besideThePeer(traders, history int) []*rig {
	n, v := new(natsCluster), &venue{setup: setup{instruments: 100, deployed: true, traders: traders}}
	top := &load{name: results.TopRate, window: 1024, times: minute}
	peerTop := trials(natsPeer, n.connect, top)[0]
	half := &load{name: results.HalfRate, times: minute, needs: peerTop, rate: peerTop.halfRate}
	trader := measure.Contestant{System: results.ThroughTrader, Ours: true, Durable: quorum,
		Note: "100 instruments on 1 shard, 1,000 accounts, --journal-keep " + journalKeep + "; a goroutine for each order of one lot"}
	bulk := trader
	bulk.System, bulk.Note = results.ThroughSubmitAll, "the same orders; those that wait share a call, up to 256"
	return []*rig{
		{withHistory(history, n.start, n.connect), n.stop, slices.Concat([]*trial{peerTop}, trials(natsPeer, n.connect, half))},
		{withHistory(history, v.start, v.trader), v.stop, slices.Concat(trials(trader, v.exported(v.trader), top, half), trials(bulk, v.exported(v.traderInBulk), top))},
	}
}

// withHistory starts a system, and sends it orders.
func withHistory(orders int, start func(context.Context, string) error, connect connector) func(context.Context, string) error {
	return func(ctx context.Context, dir string) error {
		if err := start(ctx, dir); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, trialMax)
		defer cancel()
		c, err := connect(ctx)
		if err != nil {
			return err
		}
		defer c.close()
		return c.sendAll(orders)
	}
}

// exported connects once the lake has all records, so that no trial pays for an earlier one.
func (v *venue) exported(connect connector) connector {
	return func(ctx context.Context) (*connection, error) {
		for {
			switch journal, err := v.storage.Journal(ctx); {
			case err != nil:
				return nil, err
			case journal.Exported >= journal.End:
				return connect(ctx)
			case !sleep.For(ctx, 50*pollEvery):
				return nil, fmt.Errorf("the lake has %d of %d records", journal.Exported, journal.End)
			}
		}
	}
}
