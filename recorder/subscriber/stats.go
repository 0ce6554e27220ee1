package subscriber

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/record/lineage"
)

// State is what a sender does.
type State int32

// The states of a sender.
const (
	StateStarting State = iota // has not reached its shard yet
	StateRunning
	StateRetrying // waits after an error
	StateStopped  // ended by its owner
	StateFenced   // this and the next three are final, except StateMissing behind a journal; stateOf maps errors to them
	StateDiverged
	StateMissing
	StateFailed
	StateExternal // the sender runs in another process
	StateForeign  // the shard belongs to another history; the sender waits for the right one
)

var stateNames = [...]string{"starting", "running", "retrying", "stopped", "fenced", "diverged", "missing", "failed", "external", "foreign"}

// String returns the state's name in lower case.
func (s State) String() string { return stateNames[s] }

func stateOf(err error) State {
	switch {
	case errors.Is(err, lineage.ErrForeign):
		return StateForeign
	case errors.Is(err, ErrFenced), errors.Is(err, ErrSuperseded):
		return StateFenced
	case errors.Is(err, ErrDiverged):
		return StateDiverged
	case errors.Is(err, ErrMissing):
		return StateMissing
	}
	return StateFailed
}

// senderStats are written by the sender and read from anywhere.
type senderStats struct {
	received, persisted, batches, errors atomic.Uint64
	inFlight                             atomic.Int64
	oldest                               atomic.Int64 // time of the record after the cursor, Unix nanoseconds
	awaitsJournal                        atomic.Bool  // the journal takes no records

	mu     sync.Mutex
	last   error
	lastAt time.Time
	// The records after the cursor were published after floor. Those after probed were published after probedAt.
	floor, probedAt time.Time
	probed          uint64
}

// publishedAfter returns a time after which the records that follow the cursor were published; zero if none is known. Their own
// times do not tell: another engine may give them any earlier one. The caller reads the clock before published.
func (s *senderStats) publishedAfter(now time.Time, cursor, published uint64) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cursor >= s.probed {
		s.floor, s.probed, s.probedAt = s.probedAt, published, now
	}
	return s.floor
}

func (s *senderStats) note(err error) {
	s.errors.Add(1)
	s.mu.Lock()
	s.last, s.lastAt = err, time.Now()
	s.mu.Unlock()
}

// Stats are the statistics of one sender, or of all of them together. Records are
// counted once, however often they are read again and sent again.
type Stats struct {
	Shard       string // empty for all together
	State       State
	Received    uint64 // records of the shard read from the outbox
	Persisted   uint64 // of these, durable on a quorum
	Batches     uint64 // acknowledged
	InFlight    int    // batches sent but not acknowledged
	Errors      uint64
	LastError   error
	LastErrorAt time.Time
	Cursor      uint64 // the shard has all its records up to this global sequence number
	LagRecords  uint64 // records, of any shard, after the cursor
	// LagAge is the age of the first record after the cursor, by its timestamp unless it was published later; 0 without a lag.
	LagAge time.Duration
	Lost   uint64 // records that the exchange dropped; only in the total
}

func (sd *sender) snapshot(now time.Time, published func() uint64) Stats {
	s := Stats{
		Shard: sd.shard, State: State(sd.state.Load()),
		Persisted: sd.stats.persisted.Load(), Batches: sd.stats.batches.Load(),
		Errors: sd.stats.errors.Load(), InFlight: int(sd.stats.inFlight.Load()),
		Cursor: sd.cursor.Load(),
	}
	if s.State < StateRetrying && sd.stats.awaitsJournal.Load() {
		s.State = StateRetrying
	}
	s.Received = sd.stats.received.Load() // after Persisted, so that it is not less
	end := published()
	if floor := sd.stats.publishedAfter(now, s.Cursor, end); end > s.Cursor {
		s.LagRecords = end - s.Cursor
		if t := sd.stats.oldest.Load(); t > 0 {
			s.LagAge = max(0, min(now.Sub(time.Unix(0, t)), now.Sub(floor)))
		}
	}
	sd.stats.mu.Lock()
	s.LastError, s.LastErrorAt = sd.stats.last, sd.stats.lastAt
	sd.stats.mu.Unlock()
	return s
}

// Senders returns the statistics of each sender, in the order of the shard map.
func (s *Subscriber) Senders() []Stats {
	now := time.Now()
	all := make([]Stats, len(s.senders))
	for i, sd := range s.senders {
		all[i] = sd.snapshot(now, s.outbox.Published)
	}
	return all
}

// Stats returns the statistics of all senders together: sums, the lowest cursor, the largest lag, the last error, and
// the worst state.
func (s *Subscriber) Stats() Stats {
	var sum Stats
	for i, sd := range s.Senders() {
		sum.Received += sd.Received
		sum.Persisted += sd.Persisted
		sum.Batches += sd.Batches
		sum.InFlight += sd.InFlight
		sum.Errors += sd.Errors
		sum.LagRecords = max(sum.LagRecords, sd.LagRecords)
		sum.LagAge = max(sum.LagAge, sd.LagAge)
		if i == 0 || sd.Cursor < sum.Cursor {
			sum.Cursor = sd.Cursor
		}
		if sd.LastErrorAt.After(sum.LastErrorAt) {
			sum.LastError, sum.LastErrorAt = sd.LastError, sd.LastErrorAt
		}
		if i == 0 || severity(sd.State) > severity(sum.State) {
			sum.State = sd.State
		}
	}
	if s.config.Lost != nil {
		sum.Lost = s.config.Lost()
	}
	return sum
}

// severity orders states from best to worst. StateStarting counts as worse than StateRunning.
func severity(s State) State {
	switch s {
	case StateStarting:
		return StateRunning
	case StateRunning:
		return StateStarting
	}
	return s
}

// collector gives the statistics to Prometheus.
type collector struct{ s *Subscriber }

var (
	shardLabel = []string{"shard"}

	receivedDesc  = desc("received_records_total", "Records of the shard read from the outbox.", shardLabel)
	persistedDesc = desc("persisted_records_total", "Records that are durable on a quorum of the shard.", shardLabel)
	batchesDesc   = desc("batches_total", "Batches acknowledged by the shard.", shardLabel)
	errorsDesc    = desc("errors_total", "Errors that made the shard sender go back to its cursor, or stop.", shardLabel)
	inFlightDesc  = desc("in_flight_batches", "Batches sent to the shard and not yet acknowledged.", shardLabel)
	lagDesc       = desc("lag_records", "Records in the outbox after the shard sender's cursor.", shardLabel)
	lagAgeDesc    = desc("lag_age_seconds", "Age of the first record after the shard sender's cursor.", shardLabel)
	lostDesc      = desc("lost_records_total", "Records dropped by the exchange because the outbox was full.", nil)
	stateDesc     = desc("state", "1 for the state that the shard sender is in.", []string{"shard", "state"})
)

func desc(name, help string, labels []string) *prometheus.Desc {
	return prometheus.NewDesc("countinghouse_subscriber_"+name, help, labels, nil)
}

// Collector returns the statistics as Prometheus metrics, to be registered once.
func (s *Subscriber) Collector() prometheus.Collector { return collector{s} }

// Describe implements prometheus.Collector.
func (c collector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		receivedDesc, persistedDesc, batchesDesc, errorsDesc, inFlightDesc, lagDesc, lagAgeDesc, lostDesc, stateDesc,
	} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c collector) Collect(ch chan<- prometheus.Metric) {
	count := func(d *prometheus.Desc, v uint64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
	}
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	for _, sd := range c.s.Senders() {
		count(receivedDesc, sd.Received, sd.Shard)
		count(persistedDesc, sd.Persisted, sd.Shard)
		count(batchesDesc, sd.Batches, sd.Shard)
		count(errorsDesc, sd.Errors, sd.Shard)
		gauge(inFlightDesc, float64(sd.InFlight), sd.Shard)
		gauge(lagDesc, float64(sd.LagRecords), sd.Shard)
		gauge(lagAgeDesc, sd.LagAge.Seconds(), sd.Shard)
		gauge(stateDesc, 1, sd.Shard, sd.State.String())
	}
	if c.s.config.Lost != nil {
		count(lostDesc, c.s.config.Lost())
	}
}
