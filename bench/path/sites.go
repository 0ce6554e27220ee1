package path

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sort"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/netfault"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// SitesSuite returns the suite "sites".
func SitesSuite() measure.Suite {
	return measure.Suite{
		Name:  results.SitesSuite,
		About: "two venues as deployed, 50 ms apart: the replica's lag",
		Run: func(ctx context.Context, b *measure.Bench) error {
			if b.Quick {
				return runRigs(ctx, b, time.Second/4, twoSites())
			}
			return runRigs(ctx, b, 4*time.Second, twoSites())
		},
	}
}

// sitePair is a venue and its replica. Each has its own authority.
type sitePair struct {
	first, second *venue
}

const firstSite = "first"

func twoSites() []*rig {
	newVenue := func() *venue {
		return &venue{setup: setup{instruments: 100, deployed: true, traders: 49}}
	}
	p := &sitePair{first: newVenue(), second: newVenue()}
	who := measure.Contestant{System: results.WithReplica, Ours: true}
	top := trials(who, p.followed, &load{name: results.TopRate, window: 1024, times: 2})[0]
	lag := trials(who, p.watched, &load{name: results.SiteLag, times: 4, needs: top, rate: top.halfRate})[0]
	return []*rig{{p.start, p.stop, []*trial{top, lag}}}
}

func (p *sitePair) start(ctx context.Context, dir string) error {
	first, second := filepath.Join(dir, firstSite), filepath.Join(dir, "second")
	p.second.network = nil
	if err := errors.Join(os.Mkdir(first, 0o700), os.Mkdir(second, 0o700), p.first.start(ctx, first)); err != nil {
		return err
	}
	address, err := p.first.network.Serve(firstSite, p.first.Exchanges.Addresses[1-p.first.active])
	if err != nil {
		return err
	}
	p.first.network.Impose(netfault.Fault{Delay: results.SitesApart / 2}, netfault.Both(firstSite, "")...)
	certificate, err := p.first.authority.issue(identity.Reader, "")
	if err != nil {
		return err
	}
	p.second.follows = []string{"--replica", "--other-site", address, "--other-site-tls-dir", certificate}
	return p.second.start(ctx, second)
}

func (p *sitePair) stop() {
	if p.second.network != nil {
		p.second.stop()
	}
	p.first.stop()
}

// followed connects to the first site once the replica has caught up.
func (p *sitePair) followed(ctx context.Context) (*connection, error) {
	wanted, err := p.first.storage.Journal(ctx)
	for at := new(pb.SiteStatus); err == nil && (!at.Open || at.Applied < wanted.End); {
		p.second.Conns[0].ResetConnectBackoff()
		if now, silent := pb.NewSitesClient(p.second.Conns[0]).Status(ctx, &pb.SiteStatusRequest{}); silent == nil {
			at = now
		}
		if !sleep.For(ctx, 50*time.Millisecond) {
			err = fmt.Errorf("the replica does not catch up: %v", at)
		}
	}
	if err != nil {
		return nil, err
	}
	return p.first.session(p.first.crossing, true)(ctx)
}

// sighting is when a journal was first seen to end at a position.
type sighting struct {
	end uint64
	at  time.Time
}

func watchJournal(ctx context.Context, storage *client.Client) (seen []sighting) {
	for end := uint64(0); ctx.Err() == nil; {
		if state, err := storage.AwaitJournal(ctx, end, time.Second); err == nil && state.End > end {
			end, seen = state.End, append(seen, sighting{state.End, time.Now()})
		}
	}
	return seen
}

// watched measures how much later each end of the first site's journal is durable at the replica.
func (p *sitePair) watched(ctx context.Context) (*connection, error) {
	c, err := p.followed(ctx)
	if err != nil {
		return nil, err
	}
	c.beside = func() func() (*measure.Histogram, error) {
		watching, stop := context.WithCancel(ctx)
		var first, second []sighting
		var both sync.WaitGroup
		both.Go(func() { first = watchJournal(watching, p.first.storage) })
		both.Go(func() { second = watchJournal(watching, p.second.storage) })
		return func() (*measure.Histogram, error) {
			caughtUp, err := p.followed(ctx)
			if stop(); err == nil {
				caughtUp.close()
			}
			both.Wait()
			lag := measure.NewHistogram()
			for _, s := range first {
				if i := sort.Search(len(second), func(i int) bool { return second[i].end >= s.end }); i < len(second) {
					lag.Record(max(second[i].at.Sub(s.at), 0))
				}
			}
			if err == nil && lag.Latency() == nil {
				err = errors.New("the replica was not seen to get a record")
			}
			return lag, err
		}
	}
	return c, nil
}
