package localcluster

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/placement"
)

// MapFile is the name of the file that WriteMap writes.
const MapFile = "shards.yaml"

const leaderWait = 30 * time.Second

// Map returns the cluster's shard map.
func (c *Cluster) Map() *client.Map {
	m := &client.Map{Cluster: c.options.Cluster}
	for _, s := range c.options.Shards {
		shard := client.Shard{Name: s.Name, Instruments: s.Instruments, Patterns: s.Patterns}
		for _, member := range c.Of(s.Name) {
			shard.Members = append(shard.Members, client.Member{ID: member.ID, Address: member.Address})
		}
		m.Shards = append(m.Shards, shard)
	}
	return m
}

// WriteMap writes the shard map into the cluster's directory, for programs that need one,
// and returns the file's path.
func (c *Cluster) WriteMap() (string, error) {
	path := filepath.Join(c.options.Dir, MapFile)
	b, err := c.Map().YAML()
	if err == nil {
		err = atomicfile.Write(path, b)
	}
	if err != nil {
		return "", fmt.Errorf("shard map: %w", err)
	}
	return path, nil
}

// AwaitLeaders waits up to leaderWait until every shard has a leader and its instruments. In a restarted cluster it
// assigns the new ones.
func (c *Cluster) AwaitLeaders(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	asked, err := client.New(c.Map(), c.options.Client)
	if err != nil {
		return err
	}
	defer asked.Close()
	for _, s := range c.options.Shards {
		leader, err := asked.Leader(ctx, s.Name)
		if err != nil {
			return fmt.Errorf("no leader in shard %s: %w", s.Name, err)
		}
		if c.again {
			err = assign(ctx, asked, &s, leader.Id)
		} else {
			err = awaitInstruments(ctx, asked, &s)
		}
		if err != nil {
			return fmt.Errorf("instruments of shard %s: %w", s.Name, err)
		}
	}
	return nil
}

// awaitInstruments waits until the first leader of a new shard has committed the shard's instruments. With full
// disks it cannot, and the first write will say so.
func awaitInstruments(ctx context.Context, c *client.Client, s *Shard) error {
	for len(s.Instruments) > 0 {
		leader, err := c.Leader(ctx, s.Name)
		if err != nil || leader.RefusesAppends != "" {
			return err
		}
		held, err := c.Instruments(ctx, s.Name, client.Replica{Member: leader.Id})
		if err != nil || len(held.Instruments) > 0 {
			return err
		}
		if !sleep.For(ctx, 5*time.Millisecond) {
			return ctx.Err()
		}
	}
	return nil
}

// assign gives a shard the instruments that were added since it was created. It checks with a stale read from the
// leader, which works even when the disks are full.
func assign(ctx context.Context, c *client.Client, s *Shard, leader string) error {
	held, err := c.Instruments(ctx, s.Name, client.Replica{Member: leader})
	if err != nil {
		return err
	}
	owned := make(map[string]bool, len(held.Instruments))
	for _, st := range held.Instruments {
		owned[st.Instrument] = !st.Released
	}
	if slices.ContainsFunc(s.Instruments, func(name string) bool { return !owned[placement.Stream(name)] }) {
		_, err = c.AssignInstruments(ctx, s.Name, placement.Streams(c.Map().ListOf(s.Name, held)))
	}
	return err
}
