package path

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/lab/localcluster"
)

// SteadySuite returns the suite "steady".
func SteadySuite() measure.Suite {
	return measure.Suite{
		Name:  results.SteadySuite,
		About: "a venue as deployed, at fixed rates for minutes: a pair, external subscribers, three members a shard, an exporter, TLS",
		Run: func(ctx context.Context, b *measure.Bench) error {
			s := &steady{length: 4 * time.Second, resting: 500_000, traders: 499, large: layout{1000, 4}}
			if b.Quick {
				return runRigs(ctx, b, s.length/10, s.atRates(), nil)
			}
			return s.run(ctx, b)
		},
	}
}

// steady has the sizes of the suite.
type steady struct {
	length  time.Duration // of the shortest trials
	resting int
	history int // orders before the first trial beside the peer
	traders int
	large   layout
}

func (s *steady) run(ctx context.Context, b *measure.Bench) error {
	return runRigs(ctx, b, s.length, slices.Concat(s.atRates(), s.overTime(), s.layouts(), []*rig{s.atTheStandby()}, s.afterAHandover(), []*rig{s.overANetwork()}), nil)
}

func (s *steady) venue() *venue {
	return &venue{layout: layout{100, 1}, setup: setup{deployed: true, secure: true, traders: s.traders}}
}

func ours(system string) measure.Contestant {
	return measure.Contestant{System: system, Ours: true}
}

var deployed = measure.Contestant{System: results.Deployed, Ours: true, Durable: quorum,
	Note: "100 instruments on 1 shard, 1,000 accounts, --journal-keep " + journalKeep + "; buys and sells of one lot at one price, in a gRPC session"}

func fixed(perSecond int) func() int { return func() int { return perSecond } }

// atRates offers both systems the same rising rates.
func (s *steady) atRates() []*rig {
	n, v := &natsCluster{secure: true}, s.venue()
	var rising []*load
	for _, rate := range results.Rates {
		rising = append(rising, &load{name: results.AtRate(rate), rate: fixed(rate)})
	}
	return []*rig{{n.start, n.stop, trials(natsPeer, n.connect, rising...)}, {v.start, v.stop, trials(deployed, v.session(v.crossing, true), rising...)}}
}

// overTime lasts for two checkpoints of a large state.
func (s *steady) overTime() []*rig {
	n, v := &natsCluster{secure: true}, s.venue()
	long := &load{name: results.OverTime, rate: fixed(2000), times: 30, windows: 12}
	both := func(ctx context.Context) (*connection, error) {
		if err := v.rest(ctx, s.resting); err != nil {
			return nil, err
		}
		c, err := v.session(v.crossing, true)(ctx)
		if err == nil {
			c.plain, err = v.session(v.crossing, false)(ctx)
		}
		return c, err
	}
	return []*rig{{v.start, v.stop, trials(deployed, both, long)}, {n.start, n.stop, trials(natsPeer, n.connect, long)}}
}

// rest fills the books with bids below the price at which the other orders trade.
func (v *venue) rest(ctx context.Context, orders int) error {
	c, err := v.session(func() *pb.SubmitRequest {
		o := v.crossing()
		o.Side, o.Price = pb.Side_SIDE_BUY, strconv.Itoa(999-rand.IntN(100))
		return o
	}, true)(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	if err := c.sendAll(orders); err != nil {
		return err
	}
	return c.drain()
}

// layouts outlasts the first seconds of new members, in which they fill their spare log segments.
func (s *steady) layouts() (rigs []*rig) {
	durable, stored := *durableRate, *storedRate
	durable.times, stored.times = 5, 2
	for _, l := range []layout{s.large, smallest} {
		v := s.venue()
		v.layout, v.traders = l, 0 // or nearly every order in many instruments would open a new position
		rigs = append(rigs, &rig{v.start, v.stop, slices.Concat(
			trials(ours(l.String()), v.session(v.crossing, true), &durable),
			trials(ours(l.String()), v.session(v.crossing, false), &stored),
		)})
	}
	return rigs
}

func (s *steady) atTheStandby() *rig {
	v := s.venue()
	r := &rig{start: v.start, stop: v.stop}
	for _, l := range []load{{name: results.WayLatency, rate: fixed(2000)}, {name: results.WayRate, window: 256}} {
		for _, way := range results.Ways {
			l := l
			l.name = way.String() + l.name
			for at, system := range []string{activeExchange: results.AtActive, standbyExchange: results.AtStandby} {
				connect := v.calls(target(at), way.Durable)
				if way.Session {
					connect = v.sessionAt(target(at), v.crossing, way.Durable)
				}
				r.trials = append(r.trials, trials(ours(system), connect, &l)...)
			}
		}
	}
	return r
}

// afterAHandover has no TLS, because the gateways' clients here speak none. Each client gets a new venue, and each trial
// spans several exports. Otherwise the venue's periodic work falls on the same side of a ratio in every run.
func (s *steady) afterAHandover() []*rig {
	of := func(client string, connect func(v *venue, handOver bool) connector) *rig {
		v, l := s.venue(), &load{name: client + results.ClientRate, window: 64, times: 3}
		v.secure = false
		return &rig{v.start, v.stop, slices.Concat(trials(ours(results.AtActive), connect(v, false), l), trials(ours(results.AfterHandover), connect(v, true), l))}
	}
	return []*rig{
		of("FIX", func(v *venue, handOver bool) connector { return v.throughGateway(overFIX, handOver) }),
		of("futures API", func(v *venue, handOver bool) connector { return v.throughGateway(overFutures, handOver) }),
		of("Trader", (*venue).trader),
	}
}

func (s *steady) overANetwork() *rig {
	v := s.venue()
	v.distant = true
	l := &load{name: results.Distant, rate: fixed(2000), times: 2}
	return &rig{v.start, v.stop, slices.Concat(
		trials(ours(results.AllFar), s.delayed(v, l, false), l),
		trials(ours(results.OneNear), s.delayed(v, l, true), l),
	)}
}

// settleLengths is how long the lead has to move to the near member, in lengths of a trial.
const settleLengths = 15

// delayed connects to a venue whose members are far away. With oneNear, a follower is beside the exchange, and the load
// runs until the shard has made it the leader. If that takes too long, the figure shows it.
func (s *steady) delayed(v *venue, l *load, oneNear bool) connector {
	return func(ctx context.Context) (*connection, error) {
		c, err := v.session(v.crossing, true)(ctx)
		if err != nil {
			return nil, err
		}
		leads := func(id string) bool { return c.roles[v.PID(id)] == "leader" }
		near := ""
		if oneNear {
			near = slices.DeleteFunc(v.Members(), func(m localcluster.Member) bool { return leads(m.ID) })[0].ID
		}
		lift, closeSession := v.delay(near), c.close
		c.close = func() { closeSession(); lift() }
		for i := 0; oneNear && i < settleLengths && err == nil && !leads(near); i++ {
			if _, _, err = l.run(c, s.length); err == nil {
				c.roles, err = v.roles(ctx)
			}
		}
		return c, err
	}
}
