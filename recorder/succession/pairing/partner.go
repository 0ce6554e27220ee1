package pairing

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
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

func (a *acquaintance) meet(process uint64, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.process, a.heard = process, now
}

// knows reports whether a process is the partner, and for how long the partner has been silent.
func (a *acquaintance) knows(process uint64, now time.Time) (is bool, silence time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if is = process == a.process; is {
		a.heard = now
	}
	return is, now.Sub(a.heard)
}

// recognize reports whether a heartbeat is the partner's. For a new process that states a role, it asks who answers at
// the partner's address, and fails unless the process is accepted.
func (d *Driver) recognize(ctx context.Context, r *pb.HeartbeatRequest) (bool, error) {
	is, silence := d.known.knows(r.Process, d.Host.Now())
	if is || r.Role == pb.PairRole_PAIR_ROLE_UNSPECIFIED {
		return is, nil
	}
	ctx, cancel := d.Host.WithTimeout(ctx, d.TakeoverAfter/6)
	defer cancel()
	switch answer, err := d.Partner.Ask(ctx, d.Request(pb.PairRole_PAIR_ROLE_UNSPECIFIED)); {
	case err == nil && answer.Process != r.Process:
		return false, status.Errorf(codes.AlreadyExists, "it is paired with the exchange at %s", d.Address)
	case status.Code(err) == codes.DeadlineExceeded && silence < d.TakeoverAfter:
		return false, status.Errorf(codes.Unavailable, "its partner at %s may still run: ask again", d.Address)
	}
	d.known.meet(r.Process, d.Host.Now()) // also without an answer, since the network may work in one direction only
	return true, nil
}
