package sites

import (
	"cmp"
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/recorder/journal"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// catchUpMax is how long a switch waits for the replica to get the records that were durable when it was asked for.
const catchUpMax = 2 * time.Second

// order is a switch that waits for the program to stop.
type order struct {
	heir, term  uint64
	incarnation uint64 // of the writer that is to stop
	answer      *pb.SwitchResponse
	err         error
	done        chan struct{} // closed when answer or err is set
}

func refuse(format string, args ...any) error {
	return status.Errorf(codes.FailedPrecondition, format, args...)
}

// Switch is Sites.Switch. Only the process that takes requests may call it.
func (d *Driver) Switch(ctx context.Context) (*pb.SwitchResponse, error) {
	if d.Other == nil {
		return nil, refuse("this site does not know the other one, which it would follow after the switch: start it with --other-site")
	}
	own, err := d.look(ctx)
	if err != nil {
		return nil, refuse("this site goes on, because its storage does not answer: %v", err)
	}
	other, err := d.awaitReady(ctx, own)
	if err != nil {
		return nil, err
	}
	o := &order{heir: other.Id, term: max(own.Site().GetTerm(), other.Term) + 1, incarnation: own.Incarnation(), done: make(chan struct{})}
	d.locked(func() {
		if d.stop == nil || d.order != nil || d.follows {
			err = refuse("this site is changing its role already")
			return
		}
		d.order = o
		d.stop()
	})
	if err != nil {
		return nil, err
	}
	if !d.Host.Wait(ctx, task.Forever, o.done) {
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	return o.answer, o.err
}

// awaitReady returns the replica's status once it could take over at own's end. Trading goes on meanwhile.
func (d *Driver) awaitReady(ctx context.Context, own *journal.State) (*pb.SiteStatus, error) {
	if own.Site().GetReplica() {
		return nil, refuse("this site is the replica: ask the other one")
	}
	for began := d.Host.Now(); ; d.Host.Sleep(ctx, followEvery/4) {
		other, err := d.askOther(ctx)
		switch {
		case err != nil:
			return nil, refuse("this site goes on, because the other one, %s, does not answer: %s", d.Address, status.Convert(err).Message())
		case !other.Replica || nameOf(other) != own.GetIdentity().Name() || !other.Open || !own.IsOpen():
			return nil, refuse("this site goes on, because %s does not follow it yet: see the status there", d.Address)
		case other.Obstacle != "":
			return nil, refuse("this site goes on, because the replica could not take over: %s", other.Obstacle)
		case other.Difference != "":
			return nil, refuse("this site goes on, because the replica would trade by other rules: %s", other.Difference)
		case min(other.End, other.Applied) >= own.End:
			return other, nil
		case d.Host.Since(began) > catchUpMax:
			return nil, refuse("this site goes on, because the replica is %d records behind: wait until it has caught up", own.End-min(other.End, other.Applied))
		}
	}
}

// handOver runs when the program has stopped, and all its records are durable. If a switch has stopped it, handOver
// returns only when it knows whether the role is stored: until then neither this program nor its partner may go on.
func (d *Driver) handOver(ctx context.Context) {
	var o *order
	if d.locked(func() { o, d.order = d.order, nil }); o == nil {
		return
	}
	defer close(o.done)
	for o.err = errors.New("the process stops"); ctx.Err() == nil; d.Host.Sleep(ctx, followEvery/4) {
		own, err := d.look(ctx)
		switch site := own.Site(); {
		case err != nil:
		case site.GetReplica() && site.Term >= o.term:
			d.locked(func() { d.follows = true })
			if site.Heir != 0 && site.End == nil {
				err = d.end(ctx, own)
			}
			if o.err = nil; err != nil { // settle tries again
				d.report(roleProblem, err)
			}
			o.answer = &pb.SwitchResponse{End: d.lastOwn().End, Term: o.term}
			d.Log.Warn("this site has handed over to the other one", "last_record", o.answer.End, "term", o.term)
			return
		case site.GetReplica() || own.Incarnation() != o.incarnation:
			o.err = refuse("this site goes on, because another writer has taken over here meanwhile: ask again")
			return
		default:
			if err = d.change(ctx, own, func(s *storagepb.Site) { s.Replica, s.Term, s.Heir, s.End = true, o.term, o.heir, nil }); err == nil {
				continue
			}
		}
		d.report(roleProblem, err)
	}
}

// endOrder answers a switch for which the program has not stopped in order.
func (d *Driver) endOrder(cause error) {
	var o *order
	if d.locked(func() { o, d.order, d.stop = d.order, nil, nil }); o != nil {
		o.err = refuse("this site goes on, because its last records did not become durable: %v", cmp.Or(cause, errors.New("see its log")))
		close(o.done)
	}
}
