package pairing

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/countinghouse/countinghouse/recorder/pairrules"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// overtaking is a way to a standby on which the first request arrives before an earlier heartbeat.
type overtaking struct {
	Partner
	standby *Driver
	late    *pb.HeartbeatRequest
}

func (o *overtaking) Ask(ctx context.Context, r *pb.HeartbeatRequest) (*pb.HeartbeatResponse, error) {
	answer, err := o.standby.Heartbeat(ctx, r)
	if err == nil && o.late != nil {
		_, err = o.standby.Heartbeat(ctx, o.late)
		o.late = nil
	}
	return answer, err
}

// Takes is true as soon as the standby would begin to take over.
func (o *overtaking) Takes(context.Context) bool {
	_, begins := o.standby.step(pairrules.Tick{}).(pairrules.Probe)
	return begins
}

type endedLease struct{ Lease }

func (endedLease) End() {}

func TestALateHeartbeatDoesNotUndoALeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := Config{TakeoverAfter: 2 * time.Second, Lease: endedLease{}, Log: slog.New(slog.DiscardHandler)}
		way := &overtaking{standby: New(config)}
		way.standby.Become(pb.PairRole_PAIR_ROLE_STANDBY, nil)
		config.Partner = way
		active := New(config)
		active.Become(pb.PairRole_PAIR_ROLE_ACTIVE, nil)
		way.standby.known.meet(active.process, time.Now())
		way.late = active.Request(pb.PairRole_PAIR_ROLE_ACTIVE)
		began := time.Now()
		active.Leave()
		if took := time.Since(began); !way.Takes(t.Context()) || took > 50*time.Millisecond {
			t.Errorf("after %v the standby waits as for a silent partner", took)
		}
	})
}
