package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// unary runs one call on the shard's leader, or once on a member when from
// names one.
func unary[Req, Resp any](ctx context.Context, c *Client, shardName string, from Replica, req Req,
	method func(storagepb.AdminClient, context.Context, Req, ...grpc.CallOption) (Resp, error),
) (Resp, error) {
	var answer Resp
	err := c.route(ctx, shardName, from, func(ctx context.Context, conn *grpc.ClientConn) error {
		ctx, cancel := c.attempt(ctx)
		defer cancel()
		var err error
		answer, err = method(storagepb.NewAdminClient(conn), ctx, req)
		return err
	})
	return answer, err
}

// Status returns a member's own view of its shard. It does not retry.
func (c *Client) Status(ctx context.Context, shardName, member string) (*storagepb.StatusResponse, error) {
	return unary(ctx, c, shardName, Replica{member}, &storagepb.StatusRequest{}, storagepb.AdminClient.Status)
}

// BriefStatus is Status without the shard's instruments, for callers that poll.
func (c *Client) BriefStatus(ctx context.Context, shardName, member string) (*storagepb.StatusResponse, error) {
	return unary(ctx, c, shardName, Replica{member}, &storagepb.StatusRequest{Brief: true}, storagepb.AdminClient.Status)
}

// Leader returns the status of the shard's leader, searching until ctx is done.
func (c *Client) Leader(ctx context.Context, shardName string) (*storagepb.StatusResponse, error) {
	return c.leader(ctx, shardName, false)
}

func (c *Client) leader(ctx context.Context, shardName string, brief bool) (*storagepb.StatusResponse, error) {
	s, err := c.shardByName(shardName)
	if err != nil {
		return nil, err
	}
	var answer *storagepb.StatusResponse
	err = c.onLeader(ctx, s, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		if answer, err = c.leaderStatus(ctx, s, conn, brief); err != nil {
			return err
		}
		if !brief && s.stranger(answer) != nil { // Leader shows whose the shard is
			return nil
		}
		return s.met(answer)
	})
	if err != nil {
		return nil, err
	}
	return answer, nil
}

// Writable returns nil once the leaders of the given shards have said that they accept records. A shard with full disks
// still answers reads; the error then wraps rpcerr.ErrDiskFull. Writable searches for leaders until ctx is done.
func (c *Client) Writable(ctx context.Context, shards ...Shard) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, s := range shards {
		g.Go(func() error {
			st, err := c.leader(ctx, s.Name, true)
			if why := st.GetRefusesAppends(); why != "" {
				return rpcerr.New(storagepb.Code_CODE_DISK_FULL, "shard %s accepts no records: %s", s.Name, why)
			}
			return err
		})
	}
	return g.Wait()
}

// AddLearner adds a replica that receives the log but has no vote. If prevIndex is not 0, the change fails unless that
// is still the membership's index.
func (c *Client) AddLearner(ctx context.Context, shardName, id, address string, prevIndex uint64) (uint64, error) {
	answer, err := unary(ctx, c, shardName, Replica{},
		&storagepb.AddLearnerRequest{Id: id, Address: address, PrevIndex: prevIndex}, storagepb.AdminClient.AddLearner)
	return answer.GetMembershipIndex(), err
}

// Promote turns a learner that has caught up into a voter.
func (c *Client) Promote(ctx context.Context, shardName, id string, prevIndex uint64) (uint64, error) {
	answer, err := unary(ctx, c, shardName, Replica{},
		&storagepb.PromoteRequest{Id: id, PrevIndex: prevIndex}, storagepb.AdminClient.Promote)
	return answer.GetMembershipIndex(), err
}

// Remove takes a member out of the shard.
func (c *Client) Remove(ctx context.Context, shardName, id string, prevIndex uint64) (uint64, error) {
	answer, err := unary(ctx, c, shardName, Replica{},
		&storagepb.RemoveRequest{Id: id, PrevIndex: prevIndex}, storagepb.AdminClient.Remove)
	return answer.GetMembershipIndex(), err
}

// TransferLeadership moves leadership to the named member, or to the best other voter,
// and returns the new leader. If the answer is lost, it fails without retrying: a retry could
// depose the new leader. Only ctx limits its duration.
func (c *Client) TransferLeadership(ctx context.Context, shardName, id string) (string, error) {
	s, err := c.shardByName(shardName)
	if err != nil {
		return "", err
	}
	var answer *storagepb.TransferLeadershipResponse
	err = c.onLeader(ctx, s, func(ctx context.Context, conn *grpc.ClientConn) error {
		if err := c.askForLeader(ctx, s, conn); err != nil {
			return err
		}
		var err error
		answer, err = storagepb.NewAdminClient(conn).TransferLeadership(ctx, &storagepb.TransferLeadershipRequest{Id: id})
		return once(err)
	})
	if err == nil {
		s.confirm("") // the member that answered is no longer the leader
	}
	return answer.GetLeaderId(), err
}

// AssignInstruments replaces the list of instruments that the shard owns.
func (c *Client) AssignInstruments(ctx context.Context, shardName string, instruments []string) ([]string, error) {
	answer, err := unary(ctx, c, shardName, Replica{},
		&storagepb.AssignInstrumentsRequest{Instruments: instruments}, storagepb.AdminClient.AssignInstruments)
	return answer.GetInstruments(), err
}

// Trim removes the oldest records of streams from a shard; see storagepb.StreamTrim. The shard reads records to compare
// the chains, so only ctx limits the call's duration. It follows streams that have moved on from that shard.
func (c *Client) Trim(ctx context.Context, shardName string, streams []*storagepb.StreamTrim) error {
	pauses := pauser{min: c.o.RetryPauseMin, max: c.o.RetryPauseMax}
	for left := map[string][]*storagepb.StreamTrim{shardName: streams}; len(left) > 0; {
		name := slices.Min(slices.Collect(maps.Keys(left)))
		part := left[name]
		delete(left, name)
		err := c.trimIn(ctx, name, part)
		if err == nil {
			continue
		}
		moved := rpcerr.FromError(err)
		if !errors.Is(err, rpcerr.ErrNotOwner) || moved.Where == "" || c.ShardOf(moved.Instrument) == nil || pauses.wait(ctx) != nil {
			return err
		}
		c.survey(ctx, []string{name, moved.Where}, nil)
		for _, t := range part {
			owner := cmp.Or(c.m.Load().owner(t.Instrument), name)
			left[owner] = append(left[owner], t)
		}
	}
	return nil
}

func (c *Client) trimIn(ctx context.Context, shardName string, streams []*storagepb.StreamTrim) error {
	s, err := c.shardByName(shardName)
	if err != nil {
		return err
	}
	return c.onLeader(ctx, s, func(ctx context.Context, conn *grpc.ClientConn) error {
		if err := c.askForLeader(ctx, s, conn); err != nil {
			return err
		}
		_, err := storagepb.NewAdminClient(conn).Trim(ctx, &storagepb.TrimRequest{Streams: streams})
		return err
	})
}

// Snapshot makes a member take a snapshot and truncate its log. Only ctx limits the call's duration.
func (c *Client) Snapshot(ctx context.Context, shardName, member string) (*storagepb.SnapshotResponse, error) {
	var answer *storagepb.SnapshotResponse
	err := c.onMember(ctx, shardName, member, func(ctx context.Context, conn *grpc.ClientConn) error {
		var err error
		answer, err = storagepb.NewAdminClient(conn).Snapshot(ctx, &storagepb.SnapshotRequest{})
		return err
	})
	return answer, err
}

// SafeToRestart asks the leader whether the shard keeps its quorum without a
// member. The member itself need not answer.
func (c *Client) SafeToRestart(ctx context.Context, shardName, member string) (*storagepb.SafeToRestartResponse, error) {
	return unary(ctx, c, shardName, Replica{}, &storagepb.SafeToRestartRequest{Member: member}, storagepb.AdminClient.SafeToRestart)
}

// Verify makes a member re-read and check everything it holds. It calls report
// for every message, findings and progress alike, and returns the last one.
func (c *Client) Verify(ctx context.Context, shardName, member string, report func(*storagepb.VerifyResponse)) (*storagepb.VerifyResponse, error) {
	var last *storagepb.VerifyResponse
	err := c.onMember(ctx, shardName, member, func(ctx context.Context, conn *grpc.ClientConn) error {
		stream, err := storagepb.NewAdminClient(conn).Verify(ctx, &storagepb.VerifyRequest{})
		if err != nil {
			return err
		}
		for {
			message, err := stream.Recv()
			if errors.Is(err, io.EOF) {
				return nil
			}
			if err != nil {
				return err
			}
			report(message)
			last = message
		}
	})
	if err == nil && !last.GetDone() {
		err = fmt.Errorf("shard %s, member %s: verify ended without a verdict", shardName, member)
	}
	return last, err
}
