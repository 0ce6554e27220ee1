package torture

import (
	"context"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/netfault"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

const (
	linkFaultMin = 200 * time.Millisecond
	linkFaultMax = 5 * time.Second
	delayMax     = 250 * time.Millisecond
	slowMin      = 32 << 10 // bytes per second
	slowMax      = 1 << 20
)

// impose applies a fault to links for a random time.
func (in *incident) impose(ctx context.Context, f netfault.Fault, links ...netfault.Link) bool {
	if len(links) == 0 {
		return false
	}
	d := in.between(linkFaultMin, linkFaultMax)
	in.event("%+v on %v for %s", f, links, d)
	lift := in.t.net.Impose(f, links...)
	sleep.For(ctx, d)
	lift()
	in.event("lifted")
	return true
}

func (in *incident) peers(m localcluster.Member) (names []string) {
	for _, other := range in.t.cluster.Of(in.s.name) {
		if other.ID != m.ID {
			names = append(names, other.ID)
		}
	}
	return names
}

// around returns the links between a host and others: inbound if to is set, outbound if from is set.
func around(host string, others []string, to, from bool) (links []netfault.Link) {
	for _, o := range others {
		if to {
			links = append(links, netfault.Link{From: o, To: host})
		}
		if from {
			links = append(links, netfault.Link{From: host, To: o})
		}
	}
	return links
}

var blackhole = netfault.Fault{Blackhole: true}

// everyone returns the names of the other members, of all clients, or of both.
func (in *incident) everyone(m localcluster.Member) []string {
	switch in.random.IntN(3) {
	case 0:
		return in.peers(m)
	case 1:
		return in.t.hosts
	}
	return append(in.peers(m), in.t.hosts...)
}

func (in *incident) delay(ctx context.Context) bool {
	m := in.anyMember()
	f := netfault.Fault{Delay: in.between(0, delayMax), Jitter: in.between(0, delayMax)}
	return in.impose(ctx, f, around(m.ID, in.everyone(m), true, in.random.IntN(2) == 0)...)
}

func (in *incident) slowLink(ctx context.Context) bool {
	m := in.anyMember()
	f := netfault.Fault{BytesPerSecond: slowMin + in.random.Int64N(slowMax-slowMin)}
	return in.impose(ctx, f, around(m.ID, in.everyone(m), true, in.random.IntN(2) == 0)...)
}

// cutConnections breaks all connections of a member up to five times.
func (in *incident) cutConnections(ctx context.Context) bool {
	m := in.anyMember()
	others := in.everyone(m)
	cut := 0
	for range 1 + in.random.IntN(5) {
		for _, o := range others {
			cut += in.t.net.Cut(m.ID, o)
		}
		if !sleep.For(ctx, in.between(0, time.Second)) {
			break
		}
	}
	in.event("%d connections of %s with %v", cut, m.ID, others)
	return cut > 0
}

// oneWay blocks the link from one replica to another.
func (in *incident) oneWay(ctx context.Context) bool {
	m := in.anyMember()
	peers := in.peers(m)
	if len(peers) == 0 {
		return false
	}
	return in.impose(ctx, blackhole, netfault.Link{From: m.ID, To: peers[in.random.IntN(len(peers))]})
}

func (in *incident) isolateFollower(ctx context.Context) bool {
	m, ok := in.follower(ctx)
	return ok && in.impose(ctx, blackhole, around(m.ID, in.peers(m), true, true)...)
}

// isolateLeader separates the leader from the other replicas, and in half of the cases
// from all clients too.
func (in *incident) isolateLeader(ctx context.Context) bool {
	m, ok := in.t.leader(ctx, in.s)
	others := in.peers(m)
	if in.random.IntN(2) == 0 {
		others = append(others, in.t.hosts...)
	}
	return ok && in.impose(ctx, blackhole, around(m.ID, others, true, true)...)
}

// deafLeader blocks the links from the other replicas to the leader.
func (in *incident) deafLeader(ctx context.Context) bool {
	m, ok := in.t.leader(ctx, in.s)
	return ok && in.impose(ctx, blackhole, around(m.ID, in.peers(m), true, false)...)
}

// muteLeader blocks the links from the leader to the other replicas.
func (in *incident) muteLeader(ctx context.Context) bool {
	m, ok := in.t.leader(ctx, in.s)
	return ok && in.impose(ctx, blackhole, around(m.ID, in.peers(m), false, true)...)
}

// clientCutOff separates a client from one member or from all. It blocks both directions,
// or only the answers.
func (in *incident) clientCutOff(ctx context.Context) bool {
	host := in.t.hosts[in.random.IntN(len(in.t.hosts))]
	var links []netfault.Link
	both := in.random.IntN(2) == 0
	if m, ok := in.t.leader(ctx, in.s); ok && in.random.IntN(2) == 0 {
		links = around(m.ID, []string{host}, both, true)
	} else {
		for _, m := range in.t.cluster.Of(in.s.name) {
			links = append(links, around(m.ID, []string{host}, both, true)...)
		}
	}
	return in.impose(ctx, blackhole, links...)
}

// silentLink silences the links between a leader and all clients, in one direction or both, while the members still reach
// each other. At the journal's leader it lasts until orders are durable again.
func (in *incident) silentLink(ctx context.Context) bool {
	if !in.s.replacing.TryLock() {
		return false
	}
	defer in.s.replacing.Unlock()
	m, ok := in.t.leader(ctx, in.s)
	if !ok {
		m = in.anyMember() // it may lead next
	}
	way := in.random.IntN(3)
	links := around(m.ID, in.t.hosts, way != 0, way != 1)
	in.event("%v", links)
	defer in.event("lifted")
	defer in.t.net.Impose(blackhole, links...)()
	if sleep.For(ctx, in.between(lastingMin, lastingMax)) && in.s.name == exchangeShard && in.t.Replicas > 1 {
		if _, err := in.t.exchanges.AwaitDurable(ctx); ctx.Err() == nil {
			return in.worked(err)
		}
	}
	return true
}
