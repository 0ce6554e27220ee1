package client

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// A leader whose machine freezes or fails closes no connection. Calls to it would wait for their timeouts, long after the
// others have elected a new leader.

// watchSilent runs while calls wait for a member that answers no ping. Once another member leads, it moves those calls there.
func (s *shard) watchSilent(address string, l *link) {
	if !s.markSilent(l, true) {
		return
	}
	defer s.markSilent(l, false)
	for s.isInUse(address, l) {
		if leader := s.leaderOtherThan(address); leader != "" {
			s.leave(address, l, leader)
			return
		}
		asked := time.Now()
		if ping(s.life, s.routeOf(l).conn, suspectAfter) {
			return
		}
		sleep.For(s.life, suspectAfter-time.Since(asked)) // a closed port fails the ping at once
	}
}

// markSilent reports whether the mark has changed.
func (s *shard) markSilent(l *link, isSilent bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	wasSilent := l.silent
	l.silent = isSilent
	return wasSilent != isSilent
}

func (s *shard) isInUse(address string, l *link) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.links[address] == l && l.users > 0
}

// leaderOtherThan returns the address of a member that says that it leads, or "".
func (s *shard) leaderOtherThan(address string) string {
	for _, m := range s.allMembers() {
		if m.Address != address && s.leads(m.Address) {
			return m.Address
		}
	}
	return ""
}

func (s *shard) leads(address string) bool {
	ctx, cancel := context.WithTimeout(s.life, suspectAfter)
	defer cancel()
	var st *storagepb.StatusResponse
	err := s.on(ctx, address, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		st, err = storagepb.NewAdminClient(conn).Status(ctx, &storagepb.StatusRequest{Brief: true})
		return err
	})
	if err != nil || st.State != StateLeader {
		return false
	}
	return s.stranger(st) == nil && st.Timeline >= s.timeline.Load()
}

// leave ends the calls on a link by giving it a new connection. They are retried at the leader.
func (s *shard) leave(address string, l *link, leader string) {
	fresh, err := s.newConn(address)
	if err != nil {
		return // the calls time out
	}
	s.confirm(leader)
	s.reroute(address, l, linkRoute{conn: fresh})
}
