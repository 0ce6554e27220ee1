package client

import (
	"context"
	"maps"
	"net"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/storagenode/internal/tunnel"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// An exchange may reach its partner, but no member of the journal's shard. The partner then relays its connections, as a
// member does for another. Options.Detour says when.

// partnerRoute returns the option that leads a new connection to a shard through the partner, or none.
func (c *Client) partnerRoute(s *shard) []grpc.DialOption {
	partner := c.o.Detour.Via()
	if partner == "" || !c.holdsJournal(s) {
		return nil
	}
	return []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		relay, err := c.connectToPartner(partner)
		if err != nil {
			return nil, err
		}
		return s.tunnel(ctx, relay, address)
	})}
}

func (c *Client) holdsJournal(s *shard) bool {
	journal := c.JournalShard()
	return journal != nil && journal.Name == s.def.Name
}

func (c *Client) connectToPartner(address string) (*grpc.ClientConn, error) {
	transport := insecure.NewCredentials()
	if c.o.TLS != nil {
		transport = c.o.TLS.Client(identity.Identity{Cluster: c.Map().Cluster, Role: identity.Exchange})
	}
	options := []grpc.DialOption{grpc.WithTransportCredentials(transport), grpc.WithContextDialer(c.hosts.Dial)}
	return grpc.NewClient(passthrough+address, append(options, c.o.Dial...)...)
}

// reconnectJournal replaces the connections to the journal's shard, which may be silent.
func (c *Client) reconnectJournal() {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, s := range c.shards {
		if c.holdsJournal(s) {
			s.reconnect()
		}
	}
}

func (s *shard) reconnect() {
	s.mu.Lock()
	links := maps.Clone(s.links)
	s.mu.Unlock()
	for address, l := range links {
		if conn, err := s.newConn(address); err == nil { // the same address has worked before
			s.reroute(address, l, linkRoute{conn: conn})
		}
	}
}

// Tunnel serves a call of storagepb.RelayServer for this process's partner. It leads only to a member that the client
// knows, and ends when the client is closed.
func (c *Client) Tunnel(stream storagepb.Relay_TunnelServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	names := metadata.ValueFromIncomingContext(stream.Context(), ShardKey)
	if len(names) != 1 {
		return status.Errorf(codes.InvalidArgument, "name one shard in the metadata %s", ShardKey)
	}
	s, err := c.shardByName(names[0])
	if err != nil {
		return status.Error(codes.NotFound, err.Error())
	}
	members := s.allMembers()
	i := slices.IndexFunc(members, func(m Member) bool { return m.ID == first.Member || m.Address == first.Member })
	if i < 0 {
		return status.Errorf(codes.NotFound, "shard %s has no member %q", s.def.Name, first.Member)
	}
	dialling, cancel := context.WithTimeout(stream.Context(), connectTimeout)
	defer cancel()
	conn, err := c.hosts.Dial(dialling, members[i].Address)
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	defer context.AfterFunc(stream.Context(), func() { conn.Close() })() // Join may be blocked on conn alone
	tunnel.Join(s.life, stream, conn)
	return nil
}
