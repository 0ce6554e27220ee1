// Package child runs the program countinghouse as storage nodes and other child processes, and writes to the nodes.
package child

import (
	"context"
	"time"

	"github.com/countinghouse/countinghouse/bench/history"
	"github.com/countinghouse/countinghouse/lab/localcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

const (
	shard    = "s"
	pollTime = time.Millisecond
)

// Node is a single-replica shard in a child process. Only Client is safe for concurrent use.
type Node struct {
	Client  *client.Client
	Streams []history.Stream

	cluster *localcluster.Cluster
}

// Start starts a node in dir with further flags and waits until it leads
// and takes records.
func Start(ctx context.Context, dir string, streams []history.Stream, args ...string) (*Node, error) {
	command, err := Command("node")
	if err != nil {
		return nil, err
	}
	names := make([]string, len(streams))
	for i := range streams {
		names[i] = streams[i].Symbol.String()
	}
	c, err := localcluster.Start(ctx, localcluster.Options{
		Cluster: "bench", Dir: dir, Command: command,
		Args:   append([]string{"--log-level", "warn"}, args...),
		Shards: []localcluster.Shard{{Name: shard, Instruments: names, Replicas: 1}},
	})
	if err != nil {
		return nil, err
	}
	n := &Node{Streams: streams, cluster: c}
	if n.Client, err = client.New(c.Map(), client.Options{RetryPauseMin: pollTime, RetryPauseMax: 5 * pollTime}); err != nil {
		c.Close()
		return nil, err
	}
	if err := c.AwaitLeaders(ctx); err != nil {
		n.Close()
		return nil, err
	}
	return n, nil
}

// Close kills the node and the learner.
func (n *Node) Close() {
	_ = n.Client.Close() // closing loses nothing
	n.cluster.Close()
}

// Kill ends the node with SIGKILL.
func (n *Node) Kill() error { return n.cluster.KillNode(n.id()) }

// Restart starts the node after Kill and returns when its port is open.
func (n *Node) Restart(ctx context.Context) error { return n.cluster.StartNode(ctx, n.id()) }

// Snapshot makes the node take a snapshot.
func (n *Node) Snapshot(ctx context.Context) error {
	_, err := n.Client.Snapshot(ctx, shard, n.id())
	return err
}

// Join starts a second node with an empty directory. It returns a function that adds the node as a learner.
func (n *Node) Join(ctx context.Context, id string) (add func(context.Context) error, err error) {
	m, err := n.cluster.JoinNode(ctx, shard, id)
	if err != nil {
		return nil, err
	}
	if err := n.Client.SetMembers(shard, append(n.Client.Members(shard), client.Member{ID: id, Address: m.Address})); err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		_, err := n.Client.AddLearner(ctx, shard, id, m.Address, 0)
		return err
	}, nil
}

// LastSeqs returns the last seq of each stream as a member sees it, the leader for "".
func (n *Node) LastSeqs(ctx context.Context, member string) ([]uint64, error) {
	answer, err := n.Client.Instruments(ctx, shard, client.Replica{Member: member})
	if err != nil {
		return nil, err
	}
	out := make([]uint64, len(n.Streams))
	for _, st := range answer.Instruments {
		for i := range n.Streams {
			if n.Streams[i].Symbol.String() == st.Instrument {
				out[i] = st.LastSeq
			}
		}
	}
	return out, nil
}

// TableRecords returns how many of the shard's records are in tables.
func (n *Node) TableRecords(ctx context.Context) (records uint64, err error) {
	answer, err := n.Client.Instruments(ctx, shard, client.Replica{})
	if err != nil {
		return 0, err
	}
	for _, st := range answer.Instruments {
		records += st.TableRecords
	}
	return records, nil
}

// id returns the id of the shard's first member.
func (n *Node) id() string { return n.cluster.Members()[0].ID }

// Venue starts one shard in dir, with the accounts and the default instruments.
func Venue(ctx context.Context, dir string, replicas int) (*localcluster.Venue, error) {
	node, err := Command("node")
	if err != nil {
		return nil, err
	}
	return localcluster.StartVenue(ctx, localcluster.Options{
		Cluster: "bench", Dir: dir, Command: node,
		Shards: []localcluster.Shard{{Name: "s1", Instruments: []string{"IF2501", "IC2501", "IH2501", record.AccountStream}, Replicas: replicas}},
	})
}
