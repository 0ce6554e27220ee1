package pair

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// errThird ends an exchange whose partner is paired with another one.
var errThird = errors.New("a pair has only two exchanges")

// acquaintance is the process that counts as the partner. Anybody can send heartbeats, and a standby that took a third
// exchange's start for its partner's would take over from a live exchange.
type acquaintance struct {
	mu      sync.Mutex
	process uint64 // 0 for none, or for a release that does not name its process
	heard   time.Time
}

func (a *acquaintance) meet(process uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.process, a.heard = process, time.Now()
}

// knows reports whether a process is the partner, and for how long the partner has been silent.
func (a *acquaintance) knows(process uint64) (is bool, silence time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if is = process == a.process; is {
		a.heard = time.Now()
	}
	return is, time.Since(a.heard)
}

// recognize reports whether a heartbeat is the partner's. For a new process that states a role, it asks who answers at
// the partner's address, and fails unless the process is accepted.
func (n *Node) recognize(ctx context.Context, r *pb.HeartbeatRequest) (bool, error) {
	is, silence := n.known.knows(r.Process)
	if is || r.Role == pb.PairRole_PAIR_ROLE_UNSPECIFIED {
		return is, nil
	}
	ctx, cancel := context.WithTimeout(ctx, n.config.TakeoverAfter/6)
	defer cancel()
	switch answer, err := n.partner.Heartbeat(ctx, n.request(pb.PairRole_PAIR_ROLE_UNSPECIFIED)); {
	case err == nil && answer.Process != r.Process:
		return false, status.Errorf(codes.AlreadyExists, "it is paired with the exchange at %s", n.config.Partner)
	case status.Code(err) == codes.DeadlineExceeded && silence < n.config.TakeoverAfter:
		return false, status.Errorf(codes.Unavailable, "its partner at %s may still run: ask again", n.config.Partner)
	}
	n.known.meet(r.Process) // also without an answer, since the network may work in one direction only
	return true, nil
}
