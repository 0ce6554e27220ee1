// Package finder serves lakepb.Lake: it finds records in a lake by their ids, for the feed's lookups.
//
// A lake has no index. A search passes the files from the newest backwards, and skips those that their bounds or Bloom
// filters rule out. It restores whole records only for the rows of its answer.
package finder

import (
	"context"
	"errors"
	"math"
	"runtime"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
)

// listingAgeMax is how long a lake's list of files is used. Compacted files are quicker to search, and those they replace go.
const listingAgeMax = time.Minute

// Lakes returns the lakes that a request may mean. The name is empty if the caller knows only the history.
type Lakes func(ctx context.Context, cluster string) ([]*warehouse.Lake, error)

// Only returns the Lakes of a server that has one, and no list that could name it.
func Only(l *warehouse.Lake) Lakes {
	return func(_ context.Context, cluster string) ([]*warehouse.Lake, error) {
		if cluster != "" {
			return nil, status.Error(codes.FailedPrecondition, "it has one lake: the common feed needs an SQL server that runs with --clusters")
		}
		return []*warehouse.Lake{l}, nil
	}
}

// Server is a lakepb.LakeServer.
type Server struct {
	lakepb.UnimplementedLakeServer
	lakes     Lakes
	files     *openFiles
	searching chan struct{} // one element for each search that runs; the others wait
	folding   chan struct{} // likewise for Present

	mu      sync.Mutex
	listers map[*warehouse.Lake]*lister
}

// New returns a server. Close it after its last call has ended.
func New(lakes Lakes) *Server {
	return &Server{lakes: lakes, files: newOpenFiles(), folding: make(chan struct{}, 1), searching: make(chan struct{}, max(2, runtime.GOMAXPROCS(0))), listers: map[*warehouse.Lake]*lister{}}
}

// Close closes the files that the server has kept open.
func (s *Server) Close() { s.files.close() }

// lister keeps the last listing of a lake.
type lister struct {
	mu     sync.Mutex
	loader readback.Loader
	last   *listing
}

// listing is what a lake had at one moment.
type listing struct {
	*warehouse.Lake
	manifests warehouse.Manifests
	through   uint64
	shown     uint64 // see readback.Contents
	history   lineage.Name
	id        string
	lastTime  int64
	taken     time.Time
}

// listersMax bounds the lakes whose listings are kept. An entry of a list gets a new lake whenever it changes.
const listersMax = 256

func (s *Server) listerOf(l *warehouse.Lake) *lister {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listers[l] == nil {
		if len(s.listers) >= listersMax {
			clear(s.listers)
		}
		s.listers[l] = new(lister)
	}
	return s.listers[l]
}

// list returns the last listing if that is young and will do, and otherwise a new one.
func (k *lister) list(ctx context.Context, l *warehouse.Lake, willDo func(*listing) bool) (*listing, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.last != nil && time.Since(k.last.taken) < listingAgeMax && willDo(k.last) {
		return k.last, nil
	}
	k.last = nil
	c, err := k.loader.Load(ctx, l)
	if errors.Is(err, readback.ErrEmpty) {
		return &listing{Lake: l}, nil
	}
	if err != nil {
		return nil, err
	}
	k.last = &listing{Lake: l, manifests: c.Manifests(), through: c.Through, shown: c.Shown, history: c.History, id: c.ID, taken: time.Now()}
	k.last.lastTime = lastTime(k.last.manifests)
	return k.last, nil
}

// lastTime returns a time after which no file has a record.
func lastTime(all warehouse.Manifests) (last int64) {
	for _, m := range all {
		_, high, isKnown := m.Range("time_ns")
		if !isKnown {
			return math.MaxInt64
		}
		last = max(last, high)
	}
	return last
}

// need says what a call needs of a lake.
type need struct {
	name    *lakepb.LakeName
	through uint64 // 0 for all that the lake has now
	isRetry bool   // the last listing names a file that has gone
}

func (n need) isMetBy(l *listing) bool {
	isOfHistory := lineage.Name(n.name.GetHistory()).Check("the lake", l.history, n.through) == nil
	return isOfHistory && l.through >= max(n.through, 1)
}

// lake returns a listing that meets a need. Its errors have a gRPC status.
func (s *Server) lake(ctx context.Context, n need) (*listing, error) {
	lakes, err := s.lakes(ctx, n.name.GetCluster())
	if err != nil {
		return nil, asStatus(err)
	}
	var failure error
	var fitting []*listing
	for _, l := range lakes {
		listed, err := s.listerOf(l).list(ctx, l, func(last *listing) bool {
			return !n.isRetry && n.isMetBy(last) && (n.through != 0 || isCurrent(ctx, last))
		})
		switch {
		case err != nil:
			failure = asStatus(err)
		case n.isMetBy(listed):
			fitting = append(fitting, listed)
		}
	}
	switch {
	case len(fitting) == 1:
		return fitting[0], nil
	case len(fitting) > 1:
		return nil, status.Error(codes.FailedPrecondition, "several of the server's lakes may be this cluster's: name the cluster's own exporter")
	case failure != nil:
		return nil, failure
	}
	return nil, status.Errorf(codes.FailedPrecondition, "the server has no lake with this cluster's records up to number %d", max(n.through, 1))
}

func isCurrent(ctx context.Context, l *listing) bool {
	now, err := l.State(ctx)
	return err == nil && now.Through == l.through && now.ID == l.id && now.History == l.history
}

// read waits for its turn, and calls do with a listing. If a file is damaged or missing, it tries once more with a new one.
func (s *Server) read(ctx context.Context, n need, do func(*reading) error) error {
	select {
	case s.searching <- struct{}{}:
		defer func() { <-s.searching }()
	case <-ctx.Done():
		return asStatus(ctx.Err())
	}
	for {
		l, err := s.lake(ctx, n)
		if err != nil {
			return err
		}
		r := &reading{listing: l, files: s.files, through: l.shown}
		if n.through != 0 {
			r.through = n.through
		}
		err = do(r)
		if n.isRetry || !errors.As(err, new(warehouse.Damage)) {
			return asStatus(err)
		}
		n.isRetry = true
	}
}

func asStatus(err error) error {
	if _, hasStatus := status.FromError(err); hasStatus {
		return err
	}
	if errors.Is(err, record.ErrCorrupt) || errors.Is(err, record.ErrVersion) {
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	return status.Error(codes.Unavailable, err.Error())
}
