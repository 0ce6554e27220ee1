package laketest

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// Main runs a package's tests. The test binary also serves as a storage node.
func Main(m *testing.M) { testcluster.Main(m) }

// Shards are two shards, so that readers must merge streams of both.
type Shards struct {
	*localcluster.Cluster
	Client *client.Client
	epochs map[record.Symbol]uint64
}

// StartShards starts two shards with this many replicas each and waits for their leaders.
func StartShards(t testing.TB, replicas int) *Shards {
	t.Helper()
	return StartShardsWith(t, replicas)
}

// StartShardsWith is StartShards with more instruments.
func StartShardsWith(t testing.TB, replicas int, instruments ...string) *Shards {
	t.Helper()
	s, err := open(context.Background(), filepath.Join(t.TempDir(), "nodes"), nil, replicas, instruments)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// Open does the same as StartShards, for programs that are not tests. command is a
// program with its first arguments. It must accept a storage node's flags. The caller
// closes the shards.
func Open(ctx context.Context, dir string, command []string, replicas int) (*Shards, error) {
	return open(ctx, dir, command, replicas, nil)
}

func open(ctx context.Context, dir string, command []string, replicas int, more []string) (*Shards, error) {
	c, err := testcluster.Open(ctx, localcluster.Options{
		Dir: dir, Command: command,
		Shards: []localcluster.Shard{
			{Name: "s1", Instruments: []string{"IF2501", record.AccountStream}, Replicas: replicas},
			{Name: "s2", Instruments: append([]string{"IC2501", "IH2501"}, more...), Replicas: replicas},
		},
	})
	if err != nil {
		return nil, err
	}
	connected, err := client.New(c.Map(), client.Options{})
	if err != nil {
		c.Close()
		return nil, err
	}
	return &Shards{Cluster: c.Cluster, Client: connected, epochs: make(map[record.Symbol]uint64)}, nil
}

// Close kills the nodes.
func (s *Shards) Close() {
	s.Client.Close()
	s.Cluster.Close()
}

// Store stores records. Each stream continues with its next seq.
func (s *Shards) Store(t testing.TB, records []record.Record) {
	t.Helper()
	if err := s.Append(records); err != nil {
		t.Fatal(err)
	}
}

// Append does the same as Store, for programs that are not tests.
func (s *Shards) Append(records []record.Record) error {
	byStream := make(map[record.Symbol][]record.Record)
	for _, r := range records {
		byStream[r.Instrument] = append(byStream[r.Instrument], r)
	}
	for sym, rs := range byStream {
		if err := s.store(sym, rs); err != nil {
			return fmt.Errorf("store %s: %w", sym, err)
		}
	}
	return nil
}

// storeAttempts bounds how often a stream is opened until its records are stored. Leaders
// can change, for example on a busy machine.
const storeAttempts = 10

func (s *Shards) store(sym record.Symbol, rs []record.Record) (err error) {
	for range storeAttempts {
		if err = s.storeFrom(sym, rs); err == nil {
			return nil
		}
	}
	return err
}

// storeFrom stores the records that the stream does not have yet.
func (s *Shards) storeFrom(sym record.Symbol, rs []record.Record) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	s.epochs[sym]++
	opened, err := s.Client.OpenStream(ctx, sym, s.epochs[sym])
	if err != nil {
		return err
	}
	for len(rs) > 0 && rs[0].Seq <= opened.LastSeq {
		rs = rs[1:]
	}
	to, err := s.Client.Append(ctx, s.Client.ShardOf(sym.String()).Name)
	if err != nil {
		return err
	}
	defer to.Close()
	for len(rs) > 0 {
		n := min(len(rs), 1000)
		b, err := record.AppendBatch(nil, s.epochs[sym], rs[:n])
		if err != nil {
			return err
		}
		if err := to.Send(b); err != nil {
			return err
		}
		ack, err := to.Recv()
		if err != nil {
			return err
		}
		if ack.Error != nil {
			return ack.Error
		}
		rs = rs[n:]
	}
	return nil
}
