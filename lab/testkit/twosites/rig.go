// Package twosites runs a venue at two sites on one machine, and shows what a switch and a lost site cost.
package twosites

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/netfault"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// RoundTrip is the time between the sites.
const RoundTrip = 50 * time.Millisecond

// awaitMax bounds each wait for a site.
const awaitMax = 2 * time.Minute

// Options describe both sites. Those of localcluster get a directory for each.
type Options struct {
	localcluster.Options
	Exchange []string // the program and its first arguments
	Alone    bool     // one exchange at each site instead of a pair
}

// Site is a cluster and its exchanges.
type Site struct {
	*localcluster.Venue
	Name    string
	Address string // of its first exchange, through the slow link
	Sites   pb.SitesClient
	conn    *grpc.ClientConn
}

// Rig is two sites. The first one trades at the start.
type Rig struct {
	First, Second *Site
	network       *netfault.Network
	ports         ports.Set
}

// Start starts both sites, and waits until the second follows the first.
func Start(ctx context.Context, o Options) (_ *Rig, err error) {
	r := &Rig{First: &Site{Name: "first"}, Second: &Site{Name: "second"}, network: netfault.New(1)}
	defer func() {
		if err != nil {
			r.Close()
		}
	}()
	for _, s := range []*Site{r.First, r.Second} {
		if err := r.startShards(ctx, s, o.Options); err != nil {
			return nil, err
		}
	}
	r.network.Impose(netfault.Fault{Delay: RoundTrip / 2}, r.links()...)
	err = errors.Join(
		r.First.RunExchanges(o.Exchange, !o.Alone, "--other-site", r.Second.Address),
		r.Second.RunExchanges(o.Exchange, !o.Alone, "--other-site", r.First.Address, "--replica"),
	)
	if err == nil {
		_, err = r.First.Await(ctx, "trade", func(at *pb.SiteStatus) bool { return at.Trades })
	}
	if err == nil {
		err = r.Second.AwaitRecords(ctx, r.First)
	}
	return r, err
}

// startShards also fixes the address of the site's first exchange, which the other site needs before that starts.
func (r *Rig) startShards(ctx context.Context, s *Site, o localcluster.Options) error {
	listen, err := r.ports.Free(1)
	if err != nil {
		return err
	}
	if s.Address, err = r.network.Serve(s.Name, listen[0]); err != nil {
		return err
	}
	o.Dir = filepath.Join(o.Dir, s.Name)
	o.Front = func(id, address string) (string, []string, error) {
		if id == localcluster.ExchangeID(0) {
			return listen[0], []string{"--listen", listen[0]}, nil
		}
		return address, nil, nil
	}
	if s.Venue, err = localcluster.StartVenue(ctx, o); err != nil {
		return err
	}
	s.conn, err = grpc.NewClient("passthrough:///"+listen[0], grpc.WithTransportCredentials(insecure.NewCredentials()))
	s.Sites = pb.NewSitesClient(s.conn)
	return err
}

func (r *Rig) links() []netfault.Link {
	return append(netfault.Both(r.First.Name, ""), netfault.Both(r.Second.Name, "")...)
}

// Cut silences the link between the sites.
func (r *Rig) Cut() (lift func()) {
	return r.network.Impose(netfault.Fault{Blackhole: true}, r.links()...)
}

// Close kills all processes.
func (r *Rig) Close() {
	for _, s := range []*Site{r.First, r.Second} {
		if s.conn != nil {
			_ = s.conn.Close()
		}
		if s.Venue != nil {
			s.Kill()
			s.Close()
		}
	}
	r.network.Close()
	r.ports.Release()
}

// Kill ends all processes of the site with SIGKILL.
func (s *Site) Kill() {
	for i := range s.Conns {
		s.Exchanges.Kill(i)
	}
	s.Venue.Kill()
}

// Revive undoes Kill.
func (s *Site) Revive(ctx context.Context) (err error) {
	for _, m := range s.Members() {
		err = errors.Join(err, s.StartNode(ctx, m.ID))
	}
	for i := range s.Conns {
		err = errors.Join(err, s.Exchanges.Start(i))
	}
	return err
}

// Await returns the site's status once done accepts it. what completes "the site does not".
func (s *Site) Await(ctx context.Context, what string, done func(*pb.SiteStatus) bool) (at *pb.SiteStatus, err error) {
	ctx, cancel := context.WithTimeout(ctx, awaitMax)
	defer cancel()
	for last := (*pb.SiteStatus)(nil); ; last = at {
		s.conn.ResetConnectBackoff()
		if at, err = s.Sites.Status(ctx, &pb.SiteStatusRequest{}); err == nil && done(at) {
			return at, nil
		}
		logs := ""
		for i := range s.Conns {
			if ended := s.Exchanges.Ended(i); ended != nil {
				return nil, ended
			}
		}
		if sleep.For(ctx, 10*time.Millisecond) {
			continue
		}
		for i := range s.Conns {
			logs += "\n" + s.Exchanges.LogTail(i)
		}
		return nil, fmt.Errorf("the %s site does not %s: %w; its status is {%v}, and it has printed:%s", s.Name, what, errors.Join(ctx.Err(), err), last, logs)
	}
}

// AwaitRecords waits until the site is a replica that could take over, with all that the other site has now.
func (s *Site) AwaitRecords(ctx context.Context, of *Site) error {
	wanted, err := of.Await(ctx, "trade", func(at *pb.SiteStatus) bool { return at.Trades && at.End > 0 })
	if err == nil {
		_, err = s.Await(ctx, "follow", func(at *pb.SiteStatus) bool {
			return at.Replica && at.Open && at.Obstacle == "" && at.History == wanted.History && min(at.End, at.Applied) >= wanted.End
		})
	}
	return err
}
