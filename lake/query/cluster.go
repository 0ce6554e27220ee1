package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lake/internal/venue"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// cluster is what the engine has read of one history.
type cluster struct {
	engine *Engine
	entry  *venue.Cluster // nil without Config.Clusters
	prefix string         // begins the names of its views and macros
	stem   string         // begins the paths of its temporary files
	remote bool           // DuckDB cannot read the lake in place

	// An entry's Lake and Client are set before its first cut.
	Lake   *warehouse.Lake
	Client *client.Client

	refreshing chan struct{}         // holds a token while a goroutine looks for new records; guards live, lake, lots, census and unlisted
	failure    atomic.Pointer[error] // of the last refresh that failed; see take
	absent     atomic.Bool           // the last call of reach has failed
	live       live
	lake       lakeState
	listers    []warehouse.Lister // in the order of tables.All
	lots       *lotsState
	census     census
	unlisted   bool

	checkpoints checkpoints
	beside      atomic.Pointer[shapedScript] // see scriptBeside

	lakeIsDamaged, liveIsDamaged atomic.Bool // since the last refresh; see forgetDamaged

	mu  sync.Mutex // guards now, and the users of cuts and files
	now *cut
}

// newCluster returns a cluster whose lake is at a location, or "" for none.
func (e *Engine) newCluster(location string) *cluster {
	e.made++
	cl := &cluster{engine: e, stem: filepath.Join(e.dir, fmt.Sprint(e.made, "-")), refreshing: make(chan struct{}, 1), lots: new(lotsState)}
	cl.listers = make([]warehouse.Lister, len(tables.All))
	dir := directoryOf(location)
	isAllowed := slices.ContainsFunc(e.lakeDirs, func(allowed string) bool { return strings.HasPrefix(dir+"/", allowed+"/") })
	cl.remote = location != "" && !isAllowed
	return cl
}

// directoryOf returns the directory of a lake that DuckDB can read in place, or "".
func directoryOf(location string) string {
	root, _ := warehouse.Location(location) // opening the lake reports the error
	if path, local := localPath(root); local {
		return path
	}
	return ""
}

// clusters returns the clusters that are listed now.
func (e *Engine) clusters() []*cluster {
	if e.Clusters == nil {
		return e.listed
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	old := make(map[*venue.Cluster]*cluster)
	for _, cl := range e.listed {
		old[cl.entry] = cl
	}
	e.listed = nil
	for _, entry := range e.Clusters.Clusters() {
		cl := old[entry]
		delete(old, entry)
		if cl == nil {
			cl = e.newCluster(entry.Lake)
			cl.entry, cl.prefix = entry, internalPrefix+strings.ReplaceAll(entry.Name, "-", "_")+"__"
		}
		e.listed = append(e.listed, cl)
	}
	for _, cl := range old {
		go cl.unlist()
	}
	return e.listed
}

// unlist removes the cluster's temporary files, each as soon as no statement reads it.
func (cl *cluster) unlist() {
	cl.refreshing <- struct{}{}
	defer func() { <-cl.refreshing }()
	cl.unlisted = true
	cl.retire(func(*ownFile) bool { return true })
	cl.engine.copies.DropAll(cl.stem)
	if now := cl.newest(); now != nil {
		now.release()
	}
}

// newest returns the last cut that was taken, or nil. The caller must not read its files.
func (cl *cluster) newest() *cut {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	return cl.now
}

// open sets the Lake and the Client of an entry.
func (cl *cluster) open(ctx context.Context) error {
	if cl.unlisted {
		return errors.New("it has left the list of clusters")
	}
	if cl.Lake != nil || cl.Client != nil {
		return nil
	}
	shards, shardsErr := cl.entry.Client()
	lake, lakeErr := cl.entry.OpenLake(ctx)
	if err := cmp.Or(shardsErr, lakeErr); err != nil {
		return err
	}
	if shards == nil { // a mistyped place would look like a cluster without records
		through, err := lake.Complete(ctx)
		if through == 0 {
			return cmp.Or(err, cl.entry.CheckEmptyLake(0))
		}
	}
	cl.Lake, cl.Client = lake, shards
	return nil
}

// While a statement waits for a listed cluster, the journal is asked every probeEvery, and must answer within
// probeTimeout. That is enough for an election.
const (
	probeEvery   = 500 * time.Millisecond
	probeTimeout = 4 * time.Second
)

// ErrCluster means that a statement needs one of Config.Clusters, and cannot read it.
var ErrCluster = errors.New("the query needs cluster")

// reach is take. For a listed cluster, it gives up early on silent shards, and its errors name the cluster.
func (cl *cluster) reach(ctx context.Context) (*cut, error) {
	if cl.entry == nil {
		return cl.take(ctx)
	}
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	go func() {
		for sleep.For(ctx, probeEvery) {
			if err := cl.probe(ctx); err != nil {
				giveUp(err)
			}
		}
	}()
	c, err := cl.take(ctx)
	cl.absent.Store(err != nil)
	if err != nil {
		cl.entry.NoteFailure(err)
		const remedy = "to do without it, add the condition cluster <> '%[2]s', or set " + SkipSetting + " = '%[2]s'"
		return nil, fmt.Errorf("%w %s: %w; "+remedy+"%[4]s", ErrCluster, cl.entry.Name, cmp.Or(context.Cause(ctx), err), cl.engine.Clusters.WayOut(cl.entry.Cluster))
	}
	return c, nil
}

// probe returns an error if the cluster's journal is silent.
func (cl *cluster) probe(ctx context.Context) error {
	shards, err := cl.entry.Client()
	if shards == nil {
		return err
	}
	err = sleep.UnlessStuck(ctx, probeTimeout, func() uint64 { return 0 }, func(ctx context.Context) error {
		_, err := shards.Journal(ctx)
		return err
	})
	if !errors.Is(err, sleep.ErrStuck) { // a refusal is an answer, which take reports
		return nil
	}
	return fmt.Errorf("%w (waited %v): ask \"countinghouse status\" about %s", history.ErrNoAnswer, probeTimeout, cl.entry.Shards)
}

// checkDistinct refuses two cuts of one history, whose records a query would count twice.
func checkDistinct(ctx context.Context, cuts []*cut) error {
	if len(cuts) < 2 {
		return nil
	}
	seen := clusters.Histories{}
	for _, c := range cuts {
		entry := c.of.entry
		var history clusters.History
		switch {
		case c.through == 0:
			continue
		case entry.HasEnded():
			history = entry.LakeHistory(c.lakeID, c.history)
		default:
			history = clusters.OfShards(c.of.Client, c.history)
		}
		if err := seen.Add(ctx, entry.Name, history); err != nil {
			return fmt.Errorf("%w %s: %w", ErrCluster, entry.Name, err)
		}
	}
	return nil
}
