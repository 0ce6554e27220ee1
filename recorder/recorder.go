package recorder

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/recorder/presence"
	"github.com/countinghouse/countinghouse/recorder/statefile"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Errors that callers handle; test with errors.Is. They say what differs and what to do. An outbox in use gives
// outbox.ErrLocked, and one of another cluster outbox.ErrWrongCluster.
var (
	// ErrDiverged means that outbox, shards and state file disagree about the history. Nothing was written to the
	// shards beyond the point where they agree.
	ErrDiverged = subscriber.ErrDiverged
	// ErrShards means that shards which the start needs did not answer.
	ErrShards = succession.ErrShards
	// ErrDropped means that records were dropped under the policy Drop, so that
	// nothing can be rebuilt from what is left.
	ErrDropped = succession.ErrDropped
	// ErrNoCheckpoint means that records were trimmed from the shards, and no checkpoint covers them.
	ErrNoCheckpoint = succession.ErrNoCheckpoint
	// ErrOccupied means that a start would have fenced a live exchange or engine; see Config.MayDisplace.
	ErrOccupied = presence.ErrOccupied
	// ErrOtherEngine means that an exchange was started on the cluster of a foreign engine, or the reverse.
	ErrOtherEngine = succession.ErrOtherEngine
	// ErrUndelivered means that a writer has stopped before all its records were durable.
	ErrUndelivered = errors.New("the exchange stopped with undelivered records")
)

// Recorder is a cluster's writer. Its owner calls Start, then BeginWriting, publishes to Outbox, and ends with Stop and Release.
// After Start it is safe for concurrent use.
type Recorder struct {
	config     Config
	client     *client.Client
	files      *files
	writer     *succession.Writer
	outbox     *outbox.Writer
	delivery   *subscriber.Tracker // knows what is durable
	subscriber *subscriber.Process // nil with an external subscriber
	lost       func() uint64       // see Books.Dropped
	leaving    atomic.Bool         // all is durable, and a successor may fence this writer

	known  *statefile.State
	noting sync.Mutex // held to change or store known after the start

	alive      context.Context // for the background goroutines
	end        context.CancelFunc
	background sync.WaitGroup

	mu          sync.Mutex
	stopWriting func()        // nil before BeginWriting
	cause       error         // why failed was closed
	failed      chan struct{} // closed when the writer can not go on
}

// Outbox returns the outbox, to which one goroutine at a time may publish.
func (r *Recorder) Outbox() *outbox.Writer { return r.outbox }

// Tracker returns what knows which records are durable.
func (r *Recorder) Tracker() *subscriber.Tracker { return r.delivery }

// Succession returns the recorder's time as the cluster's writer.
func (r *Recorder) Succession() *succession.Writer { return r.writer }

// Alive returns the context of the background work.
func (r *Recorder) Alive() context.Context { return r.alive }

// Go runs background work, which must return once Alive has ended.
func (r *Recorder) Go(work func()) { r.background.Go(work) }

// Client returns the client of the storage nodes, for reading.
func (r *Recorder) Client() *client.Client { return r.client }

// Published returns the global sequence number of the last published record. It does not wait for a running request.
func (r *Recorder) Published() uint64 { return r.outbox.Published() }

// Grown returns a channel that is closed when a record after globalSeq is published, or a little earlier.
func (r *Recorder) Grown(globalSeq uint64) <-chan struct{} { return r.outbox.Grown(globalSeq) }

// Durable returns the global sequence number up to which all records are durable.
func (r *Recorder) Durable() uint64 { return r.delivery.Durable() }

// Stall returns for how long records have waited while none has become durable.
func (r *Recorder) Stall() time.Duration { return r.delivery.Stall() }

// Backlog returns Published if an external subscriber has not yet delivered up to global sequence number due, and
// otherwise 0. Such a subscriber can still deliver after this exchange has stopped.
func (r *Recorder) Backlog(due uint64) uint64 {
	if r.config.ExternalSubscriber && r.delivery.Stats().Cursor < due {
		return r.Published()
	}
	return 0
}

// WaitDrained returns when everything that is published at the time of the call
// is on disk on a quorum of its shard.
func (r *Recorder) WaitDrained(ctx context.Context) error {
	published := r.Published()
	if err := r.delivery.WaitDurable(ctx, published); err != nil {
		return err
	}
	return r.awaitShards(ctx, published, func(s *storagepb.JournalState) bool { return s.Epoch == 0 && r.config.ExternalSubscriber })
}

// Collector returns the Prometheus metrics of subscriber and journal.
func (r *Recorder) Collector() prometheus.Collector {
	if r.subscriber != nil {
		return journalCollector{r.subscriber.Collector(), r}
	}
	return journalCollector{r.delivery.Collector(), r}
}

// Failed is closed when the exchange cannot continue, for example because it was fenced or a shard diverges. It then
// rejects all requests. Err says why, and the caller must close it.
func (r *Recorder) Failed() <-chan struct{} { return r.failed }

// Err returns why Failed was closed, nil if it was not.
func (r *Recorder) Err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.cause
}

// deliveryStopped stops the exchange because delivery has stopped for good. Further trading would fill the outbox
// with records that can never be delivered.
func (r *Recorder) deliveryStopped(err error) {
	err = succession.Diverged(err)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cause != nil || r.leaving.Load() {
		return
	}
	r.cause = err
	r.config.Log.Error("the exchange stops", "error", err)
	if r.stopWriting != nil {
		r.stopWriting()
	}
	close(r.failed)
}

// Delivery returns the subscriber's statistics, or only the tracker's view of them.
func (r *Recorder) Delivery() subscriber.Stats {
	if r.subscriber != nil {
		if s, ok := r.subscriber.Stats(); ok {
			return s
		}
	}
	return r.delivery.Stats()
}

// Senders returns the statistics of each shard's sender, in the order of the shard map.
func (r *Recorder) Senders() []subscriber.Stats {
	if r.subscriber != nil {
		if senders := r.subscriber.Senders(); senders != nil {
			return senders
		}
	}
	return r.delivery.Senders()
}
