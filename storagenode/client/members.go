package client

import (
	"context"
	"maps"
	"slices"
	"sync"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/hosts"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Members returns a shard's members as given to New or SetMembers, nil for a shard that is not in the map. The caller
// may change the slice.
func (c *Client) Members(shardName string) []Member {
	s, err := c.shardByName(shardName)
	if err != nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.members[:s.listed])
}

// CurrentMap is Map with the members that the client knows now. Give it to a client that succeeds this one.
func (c *Client) CurrentMap() *Map {
	c.mu.RLock()
	defer c.mu.RUnlock()
	m := &Map{Cluster: c.Map().Cluster, Shards: slices.Clone(c.Map().Shards)}
	for i := range m.Shards {
		def, s := &m.Shards[i], c.shards[m.Shards[i].Name]
		s.mu.Lock()
		def.Members, def.learned = slices.Clone(s.members[:s.listed]), append([]Member(nil), s.members[s.listed:]...)
		s.mu.Unlock()
	}
	return m
}

// SetMembers replaces a shard's members while the client is in use. Running calls and streams
// continue; retries and new calls use the new members. Connections to removed members close
// once idle, and members that only the leader has named are forgotten. On error nothing changes.
func (c *Client) SetMembers(shardName string, members []Member) error {
	s, err := c.shardByName(shardName)
	if err != nil {
		return err
	}
	def := Shard{Name: shardName, Members: slices.Clone(members)}
	if err := def.checkMembers(make(map[string]bool), make(map[string]bool)); err != nil {
		return err
	}
	if err := s.setMembers(def.Members); err != nil {
		return err
	}
	if c.o.LookAhead {
		c.lookAhead()
	}
	return nil
}

// lookAhead resolves the names of the current members and keeps connections to them.
func (c *Client) lookAhead() {
	c.lookingAhead.Lock()
	defer c.lookingAhead.Unlock()
	var addresses []string
	for _, s := range c.allShards() {
		for _, m := range s.allMembers() {
			addresses = append(addresses, m.Address)
			if hosts.Named(m.Address) {
				s.keepConnected(m.Address)
			}
		}
	}
	c.hosts.Watch(addresses)
}

func (c *Client) allShards() []*shard {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.Collect(maps.Values(c.shards))
}

func (s *shard) allMembers() []Member {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.members)
}

// followMembers asks the leaders for their members until ctx is done.
func (c *Client) followMembers(ctx context.Context) {
	for sleep.Together(ctx, c.o.MembersEvery) {
		var asking sync.WaitGroup
		for _, s := range c.allShards() {
			asking.Go(func() { c.askForMembers(ctx, s) })
		}
		asking.Wait()
	}
}

// askForMembers learns a shard's members from its leader. If there is none, the members stay as they are.
func (c *Client) askForMembers(ctx context.Context, s *shard) {
	ctx, cancel := context.WithTimeout(ctx, 2*c.o.AttemptTimeout) // enough to get past one hung member
	defer cancel()
	_ = c.onLeader(ctx, s, func(ctx context.Context, conn *grpc.ClientConn) error {
		st, err := c.leaderStatus(ctx, s, conn, true)
		if err != nil {
			return err
		}
		if err := s.stranger(st); err != nil {
			return err
		}
		if highest := s.timeline.Load(); st.Timeline < highest {
			return s.abandoned(st, highest)
		}
		if s.learn(st.Members) {
			c.lookAhead()
		}
		return nil
	})
}

// learn records the reported members that the shard map lacks, and reports whether the member list has changed. A
// member that is in the map keeps the map's address, because that address may be a proxy's.
func (s *shard) learn(reported []*storagepb.Member) (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	members := slices.Clone(s.members[:s.listed])
	for _, r := range reported {
		if !slices.ContainsFunc(members, func(m Member) bool { return m.ID == r.Id || m.Address == r.Address }) {
			members = append(members, Member{ID: r.Id, Address: r.Address})
		}
	}
	changed = !slices.Equal(members, s.members)
	s.members = members
	s.sweep()
	return changed
}
