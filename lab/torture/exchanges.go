package torture

import (
	"context"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/netfault"
	"github.com/countinghouse/countinghouse/lab/oracle"
	"github.com/countinghouse/countinghouse/lab/takeover"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

const (
	exchangeShard   = "trading" // holds the accounts and the journal
	instrumentShard = "instruments"
	tradersHost     = "traders"
)

// addExchanges adds two shards for the exchanges' records. They suffer the same faults as the others.
func (t *torture) addExchanges(layout []localcluster.Shard) ([]localcluster.Shard, error) {
	if t.Exchange == nil {
		return layout, nil
	}
	names, err := takeover.Instruments()
	if err != nil {
		return nil, err
	}
	for _, l := range []localcluster.Shard{
		{Name: exchangeShard, Replicas: t.Replicas, Instruments: names[:1]},
		{Name: instrumentShard, Replicas: t.Replicas, Instruments: names[1:]},
	} {
		s := &shard{name: l.Name}
		s.ids.Store(uint64(t.Replicas))
		t.shards, layout = append(t.shards, s), append(layout, l)
	}
	t.hosts = append(t.hosts, localcluster.ExchangeID(0), localcluster.ExchangeID(1))
	return layout, nil
}

func (t *torture) startExchanges(ctx context.Context) error {
	if t.Exchange == nil {
		return nil
	}
	t.Progress("starting two exchanges")
	dial, err := t.net.Dialer(tradersHost)
	if err == nil {
		t.exchanges, err = takeover.StartOnShard(ctx, t.cluster.Cluster, exchangeShard, t.Dir, t.Exchange, t.Seed, grpc.WithContextDialer(dial))
	}
	return err
}

// writeMaps rewrites the exchanges' shard map whenever members are replaced.
func (t *torture) writeMaps(ctx context.Context) {
	written := t.members.Load()
	for sleep.For(ctx, watchInterval) {
		if now := t.members.Load(); now != written {
			if err := t.exchanges.WriteMap(); err != nil {
				t.event("shard map: %v", err)
				continue
			}
			written = now
		}
	}
}

// endExchanges ends the trading and checks that nothing durable is lost or changed.
func (t *torture) endExchanges(ctx context.Context) {
	if t.Exchange == nil {
		return
	}
	t.Progress("asking the exchange for every order")
	r, err := t.exchanges.End(ctx)
	t.result.Exchange = &r
	if ctx.Err() != nil {
		return
	}
	t.found.Add(oracle.Lost, r.DurableLost, "%d durable orders are lost", r.DurableLost)
	t.found.Add(oracle.Broken, r.Changed, "%d repeated orders were answered differently", r.Changed)
	if err != nil {
		t.found.Add(oracle.Broken, 1, "exchanges: %v", err)
	}
}

func (in *incident) anyExchange() (i int, release func(), ok bool) {
	if in.t.Exchange == nil {
		return 0, nil, false
	}
	i = in.random.IntN(2)
	release, ok = in.t.nodes.claim(localcluster.ExchangeID(i))
	return i, release, ok
}

func (in *incident) killExchange(ctx context.Context) bool {
	i, release, ok := in.anyExchange()
	if !ok {
		return false
	}
	defer release()
	in.restartExchange(ctx, i)
	return true
}

// restartExchange kills a claimed exchange, and starts it again later.
func (in *incident) restartExchange(ctx context.Context, i int) {
	in.event("%s", localcluster.ExchangeID(i))
	in.t.exchanges.Kill(i)
	sleep.For(ctx, in.between(0, downMax))
	if err := in.t.exchanges.Start(i); err != nil {
		in.t.found.Add(oracle.Broken, 1, "%v", err)
	}
}

func (in *incident) pauseExchange(ctx context.Context) bool {
	i, release, ok := in.anyExchange()
	if !ok {
		return false
	}
	defer release()
	d := in.between(pauseMin, pauseMax)
	in.event("%s for %s", localcluster.ExchangeID(i), d)
	in.t.exchanges.Pause(i)
	sleep.For(ctx, d)
	return in.t.exchanges.Resume(i)
}

// isolateExchange separates an exchange from the other one, from its clients, from either shard,
// or from several of these, in one direction or both.
func (in *incident) isolateExchange(ctx context.Context) bool {
	if in.t.Exchange == nil {
		return false
	}
	i := in.random.IntN(2)
	groups := [][]string{{localcluster.ExchangeID(1 - i)}, {tradersHost}, in.t.membersOf(exchangeShard), in.t.membersOf(instrumentShard)}
	var links []netfault.Link
	for _, hosts := range groups {
		if in.random.IntN(2) == 0 {
			links = append(links, around(localcluster.ExchangeID(i), hosts, in.random.IntN(3) > 0, in.random.IntN(3) > 0)...)
		}
	}
	return in.impose(ctx, blackhole, links...)
}
