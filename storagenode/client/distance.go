package client

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/storagenode/internal/leadrule"
)

const (
	// A round trip is the fastest of pingsMax pings, because load delays some pings and distance delays all.
	pingsMax     = 8
	pingsTimeout = 700 * time.Millisecond
	// measurePause follows a measurement that has found no member nearer than the leader. A detour ends it.
	measurePause = 10 * time.Second
)

// distances measures a writer's round trips to the members of the journal's shard, for its announcements.
type distances struct {
	busy  sync.Mutex
	next  time.Time                        // the end of the pause; guarded by busy
	found atomic.Pointer[map[string]int64] // empty unless a member is nearer than the leader
}

func (d *distances) report() map[string]int64 {
	if found := d.found.Load(); found != nil {
		return *found
	}
	return nil
}

// measure is called after the leader has answered an announcement. A writer beside the leader pings nobody.
func (s *shard) measure(leader string, took time.Duration) {
	d, direct := &s.distances, !s.isDetour(leader)
	if direct && took < leadrule.NearMargin {
		d.found.Store(nil)
		return
	}
	if !d.busy.TryLock() {
		return
	}
	go func() {
		defer d.busy.Unlock()
		if direct && time.Now().Before(d.next) {
			d.found.Store(nil)
			return
		}
		found := s.roundTrips(leader)
		if d.found.Store(&found); found == nil {
			d.next = time.Now().Add(measurePause)
		}
	}()
}

// roundTrips returns nil unless a member is nearer than the leader.
func (s *shard) roundTrips(leader string) map[string]int64 {
	members := s.allMembers()
	at := slices.IndexFunc(members, func(m Member) bool { return m.Address == leader })
	if at < 0 {
		return nil
	}
	trips := make([]time.Duration, len(members))
	var pinging sync.WaitGroup
	for i, m := range members {
		pinging.Go(func() { trips[i] = s.roundTrip(m.Address) })
	}
	pinging.Wait()
	if !leadrule.Nearer(slices.Min(trips), trips[at]) {
		return nil
	}
	found := make(map[string]int64)
	for i, m := range members {
		if trips[i] != leadrule.Unknown {
			found[m.ID] = int64(trips[i])
		}
	}
	return found
}

// roundTrip returns leadrule.Unknown for a member that does not answer directly.
func (s *shard) roundTrip(address string) time.Duration {
	fastest := leadrule.Unknown
	conn, err := s.acquire(address)
	if err != nil {
		return fastest
	}
	defer s.release(address)
	ctx, cancel := context.WithTimeout(s.life, pingsTimeout)
	defer cancel()
	for range pingsMax {
		began := time.Now()
		if s.isDetour(address) || !ping(ctx, conn, pingsTimeout) {
			break
		}
		fastest = min(fastest, time.Since(began))
	}
	return fastest
}
