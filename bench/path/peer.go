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
			s := &steady{length: 4 * time.Second, traders: 499, history: 500_000}
			if b.Quick {
				s.length, s.history = s.length/40, s.history/40
			}
			return runRigs(ctx, b, s.length, s.besideThePeer(), nil)
		},
	}
}

// minute is a trial of that time, in lengths.
const minute = 15

func (s *steady) besideThePeer() []*rig {
	n, v := &natsCluster{secure: true}, s.venue()
	top := &load{name: results.TopRate, window: 1024, times: minute}
	peerTop := trials(natsPeer, n.connect, top)[0]
	share := func(name string, of float64) *load {
		return &load{name: name, times: minute, needs: peerTop, rate: func() int { return int(peerTop.samples[len(peerTop.samples)-1].Value*of) + 1 }}
	}
	half, most := share(results.HalfRate, 0.5), share(results.FourFifths, 0.8)
	fast, trader, session := natsPeer, deployed, deployed
	fast.System, fast.Note = results.FastNATS, "the same messages, of which the server acknowledges every 256th"
	trader.System, trader.Note = results.ThroughTrader, "100 instruments on 1 shard, 1,000 accounts, --journal-keep "+journalKeep+"; a goroutine for each order of one lot"
	bulk := trader
	bulk.System, bulk.Note = results.ThroughSubmitAll, "the same orders; those that wait share a call, up to 256"
	session.System = results.ThroughSession
	return []*rig{
		{s.withHistory(n.start, n.connect), n.stop, slices.Concat([]*trial{peerTop}, trials(natsPeer, n.connect, half, most), trials(fast, n.fastBatches, top))},
		{s.withHistory(v.start, v.trader(false)), v.stop, slices.Concat(
			trials(bulk, v.exported(v.traderInBulk), top, half, most), trials(trader, v.exported(v.trader(false)), top),
			trials(session, v.exported(v.session(v.crossing, true)), top),
		)},
	}
}

// withHistory starts a system, and sends it orders.
func (s *steady) withHistory(start func(context.Context, string) error, connect connector) func(context.Context, string) error {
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
		return c.sendAll(s.history)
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
