package query

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/recorder/history"
)

// Pinned is one state of all tables, which several statements can read; see Conn.RunAt. With Config.Clusters it has the
// clusters that Pin found listed, each as of the first statement that reads it, and serves one statement at a time.
type Pinned struct{ *pins }

// pins is behind a pointer, so that values of Pinned can be compared.
type pins struct {
	clusters []*cluster
	cuts     []*cut // for each cluster; nil until it is read
}

// Pin returns the newest state. The caller releases it.
func (e *Engine) Pin(ctx context.Context) (*Pinned, error) {
	p := e.pinLater()
	if e.Clusters != nil {
		return p, nil
	}
	if _, err := p.read(ctx, p.clusters); err != nil {
		return nil, err
	}
	return p, nil
}

func (e *Engine) pinLater() *Pinned {
	all := e.clusters()
	return &Pinned{&pins{clusters: all, cuts: make([]*cut, len(all))}}
}

// Release must be called once. Results that are open go on.
func (p *Pinned) Release() {
	for _, c := range p.cuts {
		if c != nil {
			c.release()
		}
	}
}

// readsAtOnce bounds the clusters that a statement reads at a time. More would starve the probes of a busy server.
const readsAtOnce = 4

// read returns the cuts of some clusters, which last until Release.
func (p *Pinned) read(ctx context.Context, needed []*cluster) ([]*cut, error) {
	cuts := make([]*cut, len(needed))
	var metSilence atomic.Bool // then the statement fails, and must not wait for further clusters
	var reading errgroup.Group
	reading.SetLimit(readsAtOnce)
	for i, cl := range needed {
		at := slices.Index(p.clusters, cl)
		reading.Go(func() (err error) {
			if p.cuts[at] == nil && !metSilence.Load() {
				p.cuts[at], err = cl.reach(ctx)
			}
			if errors.Is(err, history.ErrNoAnswer) {
				metSilence.Store(true)
			}
			cuts[i] = p.cuts[at]
			return err
		})
	}
	if err := reading.Wait(); err != nil {
		return nil, err
	}
	return cuts, checkDistinct(ctx, cuts)
}
