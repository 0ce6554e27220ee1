package controllers

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/connlimit"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/hosts"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Admin has the calls that the operator makes to a shard's members. Each call ends with
// its context.
type Admin interface {
	// Leader returns the status of the leader.
	Leader(ctx context.Context) (*storagepb.StatusResponse, error)
	// Status returns the status of a member.
	Status(ctx context.Context, id string) (*storagepb.StatusResponse, error)
	// AddLearner adds a non-voting member, unless the membership has changed since index.
	AddLearner(ctx context.Context, id, address string, index uint64) error
	// Promote makes a learner a voter. It fails until the learner has caught up.
	Promote(ctx context.Context, id string, index uint64) error
	// Remove removes a member from the shard.
	Remove(ctx context.Context, id string, index uint64) error
	// TransferLeadership moves the leadership to a member. If id is empty, the shard
	// chooses the best one.
	TransferLeadership(ctx context.Context, id string) error
	// SafeToRestart reports whether the shard can do without a member, and if not, why.
	SafeToRestart(ctx context.Context, id string) (safe bool, why string, err error)
	// AssignInstruments replaces the list of instruments that the shard owns.
	AssignInstruments(ctx context.Context, instruments []string) error
	// Records returns the total number of records that the shard has received.
	Records(ctx context.Context) (int64, error)
	// Close closes the connections.
	Close() error
}

// Dial returns an Admin for the shard's members. It uses the operator's certificate, if
// there is one.
type Dial func(m *client.Map, tls *identity.Source, lookup hosts.LookupFunc) (Admin, error)

// attemptTimeout bounds how long one member may take to answer. If its node is down,
// enough of askTimeout remains to ask the others.
const attemptTimeout = 2 * time.Second

// DialMembers is the Dial that uses gRPC.
func DialMembers(m *client.Map, tls *identity.Source, lookup hosts.LookupFunc) (Admin, error) {
	c, err := dialShards(m, tls, lookup)
	if err != nil {
		return nil, err
	}
	return &members{c: c, shard: m.Shards[0].Name}, nil
}

func dialShards(m *client.Map, tls *identity.Source, lookup hosts.LookupFunc) (*client.Client, error) {
	return client.New(m, client.Options{AttemptTimeout: attemptTimeout, TLS: tls, Lookup: lookup, Dial: []grpc.DialOption{connlimit.Reserved()}})
}

type members struct {
	c     *client.Client
	shard string
}

func (a *members) Leader(ctx context.Context) (*storagepb.StatusResponse, error) {
	return a.c.Leader(ctx, a.shard)
}

func (a *members) Status(ctx context.Context, id string) (*storagepb.StatusResponse, error) {
	return a.c.Status(ctx, a.shard, id)
}

func (a *members) survey(ctx context.Context) map[string]*storagepb.StatusResponse {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	answers := make(map[string]*storagepb.StatusResponse)
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, m := range a.c.Map().Shard(a.shard).Members {
		asking.Go(func() {
			if st, err := a.c.BriefStatus(ctx, a.shard, m.ID); err == nil {
				mu.Lock()
				defer mu.Unlock()
				answers[m.ID] = st
			}
		})
	}
	asking.Wait()
	return answers
}

func (a *members) AddLearner(ctx context.Context, id, address string, index uint64) error {
	_, err := a.c.AddLearner(ctx, a.shard, id, address, index)
	return err
}

func (a *members) Promote(ctx context.Context, id string, index uint64) error {
	_, err := a.c.Promote(ctx, a.shard, id, index)
	return err
}

func (a *members) Remove(ctx context.Context, id string, index uint64) error {
	_, err := a.c.Remove(ctx, a.shard, id, index)
	return err
}

func (a *members) TransferLeadership(ctx context.Context, id string) error {
	_, err := a.c.TransferLeadership(ctx, a.shard, id)
	return err
}

func (a *members) SafeToRestart(ctx context.Context, id string) (bool, string, error) {
	r, err := a.c.SafeToRestart(ctx, a.shard, id)
	return r.GetSafe(), r.GetReason(), err
}

func (a *members) AssignInstruments(ctx context.Context, instruments []string) error {
	return a.c.Reassign(ctx, a.shard, instruments)
}

func (a *members) Records(ctx context.Context) (n int64, err error) {
	held, err := a.c.Instruments(ctx, a.shard, client.Replica{})
	for _, st := range held.GetInstruments() {
		n += int64(st.LastSeq)
	}
	return n, err
}

func (a *members) held(ctx context.Context) ([]string, error) {
	h, err := a.c.Holdings(ctx, a.shard)
	return append(h.GetHeld(), h.GetFrozen()...), err
}

func (a *members) ended(ctx context.Context) (names []string, err error) {
	listed, err := a.c.Listed(ctx, a.shard)
	for _, st := range listed.GetInstruments() {
		if st.Ended && !st.Released {
			names = append(names, st.Instrument)
		}
	}
	return names, err
}

func (a *members) Close() error { return a.c.Close() }
