package torture

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/lab/netfault"
	"github.com/countinghouse/countinghouse/lab/oracle"
	"github.com/countinghouse/countinghouse/lab/takeover"
	"github.com/countinghouse/countinghouse/lab/workload"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// Config describes a run.
type Config struct {
	Seed        uint64
	Duration    time.Duration // of the faults; healing and checking take additional time
	Dir         string        // data directory for the nodes; must be empty
	Shards      int           // at least 1
	Replicas    int           // of each shard: 1, 3, 5 or 7
	Rate        int           // target of all writers together, in records per second
	NodeCommand []string      // program and first arguments of a storage node; slow syncs need Node
	// Exchange is the program and the first arguments of an exchange. If it is set, two of
	// them run as well, with two shards of their own and clients that trade.
	Exchange []string
	// Stop ends the faults early when it is closed. The run still checks everything that
	// was written.
	Stop <-chan struct{}

	// Progress receives a transient status line, Note a permanent message. Both are called concurrently.
	Progress, Note func(format string, args ...any)
}

const (
	clusterName          = "torture"
	eventFile            = "events.log"
	writersPerShard      = 2
	instrumentsPerWriter = 2
	attemptTimeout       = time.Second
	progressEvery        = 500 * time.Millisecond
)

// nodeArgs make the nodes flush, take snapshots, and shorten and recycle their logs every
// few seconds, and start elections after half a second.
var nodeArgs = []string{
	"--heartbeat-timeout", "500ms", "--stop-grace", "2s",
	"--segment-bytes", "1064960", "--log-cache-bytes", "524288", "--memtable-bytes", "65536",
	"--snapshot-bytes", "1048576", "--snapshot-entries", "1024", "--trailing-entries", "64",
	"--in-flight-bytes", "8388608", "--ballast-bytes", "1048576",
}

// streamFault is the first random stream of the faults. The workload uses others.
const streamFault = 3 << 32

func (c *Config) random(stream uint64) *rand.Rand { return rand.New(rand.NewPCG(c.Seed, stream)) }

type torture struct {
	Config
	began   time.Time
	net     *netfault.Network
	cluster *localcluster.Venue
	shards  []*shard
	work    *workload.Workload
	found   *oracle.Findings
	nodes   nodeClaims
	events  *log.Logger

	members atomic.Uint64 // counts membership changes, so that the exchanges notice them
	faults  faultCounts
	hosts   []string // hosts of the clients
	aborted <-chan struct{}
	result  Report

	exchanges *takeover.OnShard // nil if Config.Exchange is not set
}

// shard is one Raft group in the run.
type shard struct {
	name      string
	replacing sync.Mutex    // held while the membership changes, a member is bad, or all members are down
	ids       atomic.Uint64 // number of members so far, including former ones
}

// Run runs a torture test. An error means that the run could not be completed; violated guarantees are in the report.
// The report is valid even with an error. If ctx ends, the run ends without further checks.
func Run(ctx context.Context, c Config) (Report, error) {
	ctx = client.Proving(ctx) // the workload's shards have no exchange, and so no name
	t := &torture{Config: c, began: time.Now(), net: netfault.New(c.Seed), aborted: ctx.Done()}
	t.found = oracle.NewFindings(func(text string) {
		t.event("FINDING %s", text)
		t.Note("FINDING (seed %d): %s", t.Seed, text)
	})
	defer t.net.Close()
	events, err := os.OpenFile(filepath.Join(c.Dir, eventFile), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		return t.report(), fmt.Errorf("%s: %w: give an empty directory", c.Dir, err)
	}
	defer events.Close()
	t.events = log.New(events, "", log.Ltime|log.Lmicroseconds)
	t.event("seed %d, %d shards, %d replicas, %s", c.Seed, c.Shards, c.Replicas, c.Duration)
	if err := t.start(ctx); err != nil {
		return t.report(), err
	}
	defer t.cluster.Close()
	t.runWorkload(ctx)
	if err = ctx.Err(); err == nil {
		err = t.prove(ctx)
	}
	return t.report(), err
}

func (t *torture) event(format string, args ...any) {
	if t.events != nil {
		t.events.Printf(format, args...)
	}
}

// start starts the cluster behind proxies and waits for its leaders.
func (t *torture) start(ctx context.Context) error {
	t.Progress("starting %d shards of %d storage nodes", t.Shards, t.Replicas)
	var layout []localcluster.Shard
	var names []string
	for i := range t.Shards {
		s := &shard{name: fmt.Sprintf("s%d", i+1)}
		s.ids.Store(uint64(t.Replicas))
		l := localcluster.Shard{Name: s.name, Replicas: t.Replicas}
		for j := range writersPerShard * instrumentsPerWriter {
			l.Instruments = append(l.Instruments, fmt.Sprintf("%s-%c", s.name, 'A'+j))
		}
		t.shards, layout, names = append(t.shards, s), append(layout, l), append(names, s.name)
	}
	layout, err := t.addExchanges(layout)
	if err != nil {
		return err
	}
	t.cluster, err = localcluster.StartVenue(ctx, localcluster.Options{
		Cluster: clusterName, Dir: t.Dir, Command: t.NodeCommand, Args: nodeArgs, Shards: layout, Front: t.front,
	})
	if err != nil {
		return err
	}
	if err := t.connect(ctx, names); err != nil {
		t.cluster.Close()
		return err
	}
	return nil
}

// connect prepares the workload for the named shards, and starts the exchanges.
func (t *torture) connect(ctx context.Context, shards []string) (err error) {
	t.work, err = workload.New(workload.Config{
		Seed: t.Seed, Map: t.cluster.Map, Shards: shards, Dialer: t.net.Dialer, Findings: t.found, Event: t.event,
		InstrumentsPerWriter: instrumentsPerWriter, Readers: 1, Rate: t.Rate, SmallBatch: 20,
		Timeout: attemptTimeout, Takeover: 3 * time.Second, ReadPause: 40 * time.Millisecond,
	})
	if err != nil {
		return err
	}
	t.hosts = append(t.hosts, t.work.Hosts()...)
	return t.startExchanges(ctx)
}

// front starts a proxy in front of a node and assigns the address from which the node
// dials.
func (t *torture) front(id, listen string) (string, []string, error) {
	from, err := t.net.Address(id)
	if err != nil {
		return "", nil, err
	}
	address, err := t.net.Serve(id, listen)
	return address, []string{"--dial-from", from.String()}, err
}

// runWorkload runs writers and readers, first with faults, then without. It returns when they
// have ended and all nodes run.
func (t *torture) runWorkload(ctx context.Context) {
	working, finish := context.WithCancel(ctx)
	var workers sync.WaitGroup
	faulty, heal := context.WithTimeout(ctx, t.Duration)
	workers.Go(func() { t.work.Run(working, faulty.Done()) })
	if t.exchanges != nil {
		workers.Go(func() { t.writeMaps(working) })
	}
	workers.Go(func() { t.showProgress(working) })
	go func() {
		select {
		case <-t.Stop:
			heal()
		case <-faulty.Done():
		}
	}()
	t.injectFaults(faulty)
	heal()
	t.event("all faults are healed")
	t.endExchanges(ctx)
	t.work.AwaitResumption(ctx)
	finish()
	workers.Wait()
}

func (t *torture) showProgress(ctx context.Context) {
	tick := time.NewTicker(progressEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		c := t.work.Counts()
		t.Progress("%5.1f s  %d records acknowledged  %d sessions  %d read  %d faults  now: %s",
			time.Since(t.began).Seconds(), c.Acked, c.Sessions, c.Reads.Records, t.faults.total(), t.faults.now())
	}
}
