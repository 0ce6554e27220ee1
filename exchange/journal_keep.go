package exchange

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/internal/journal"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// journalIdleEvery is how often an idle exchange asks for the journal's size. A busy one asks every pollEvery.
	journalIdleEvery = time.Minute
	// trimsPerKeep is how often the journal is trimmed within Config.JournalKeep. Each trim costs its shard a snapshot.
	trimsPerKeep = 10
)

// journalKeeper keeps the journal within its bound.
type journalKeeper struct {
	*Exchange
	journal.Retention
	trimmedAt int64 // the journal's time
	refused   string
}

// journalUse is the journal's size when it was last asked.
type journalUse struct {
	state *storagepb.JournalState
	limit uint64
	at    time.Time
}

// keepJournal begins the journal if Config.BeginJournal says so, trims it, and refuses orders while it is full.
func (x *Exchange) keepJournal() {
	k := &journalKeeper{Exchange: x, Retention: journal.Retention{Keep: x.config.JournalKeep, BytesMax: uint64(x.config.JournalBytes)}}
	for ; x.alive.Err() == nil; sleep.Together(x.alive, pollEvery) {
		ctx, cancel := context.WithTimeout(x.alive, fenceTimeout)
		for _, shard := range x.client.Map().Shards { // a move lists nothing in its target, whose cursor counts while the journal is repaired
			if x.UsesJournal() {
				_ = x.delivery.Add(shard.Name) // it fails until the shard's sender runs
			}
		}
		switch {
		case x.UsesJournal() && k.due():
			k.tend(ctx)
		case !x.UsesJournal() && x.config.BeginJournal:
			if err := x.allowJournal(ctx); err != nil && err.Error() != k.refused {
				k.refused = err.Error()
				x.config.Log.Warn("records still go straight to the shards", "because", err)
			}
		}
		cancel()
		if x.UsesJournal() && x.granted.Load().Known.GlobalSeq < x.journalStart() {
			_ = k.grantKnown() // the next trim reports an error
		}
	}
}

// journalStart returns the position after which the journal began when it was last asked, or 0. A new shard counts as
// complete, and can be read, only once its sender has a checkpoint from there on.
func (x *Exchange) journalStart() uint64 {
	if use := x.journalUse.Load(); use != nil && use.state.IsOpen() {
		return use.state.Start
	}
	return 0
}

// grantKnown tells the senders where the streams end in the newest checkpoint.
func (k *journalKeeper) grantKnown() error {
	known := k.newestKnown.Load()
	return k.regrant(func(g *subscriber.Grant) { g.Known = *known; g.RequireJournal() })
}

func (k *journalKeeper) due() bool {
	use := k.journalUse.Load()
	return use == nil || !use.state.IsOpen() || use.state.End != k.Published() || k.Tight(use.state) || time.Since(use.at) >= journalIdleEvery
}

func (k *journalKeeper) tend(ctx context.Context) {
	state, err := k.client.Journal(ctx)
	if err != nil { // the subscriber reports that
		return
	}
	if state.IsOpen() && (k.Tight(state) || state.Time-k.trimmedAt >= int64(k.Keep/trimsPerKeep)) {
		if trimmed, err := k.trim(ctx, state); err == nil {
			state, k.trimmedAt = trimmed, state.Time
		} else if k.alive.Err() == nil {
			k.config.Log.Warn("trimming the journal failed", "error", err)
		}
	}
	k.journalUse.Store(&journalUse{state: state, limit: k.Limit(state), at: time.Now()})
	full := state.IsOpen() && k.Full(state)
	switch was := k.gateway.Load().HoldOrders(full); {
	case full && !was:
		k.config.Log.Error("new orders are refused, because the journal is full: bring back the shard that lags, or raise --journal-bytes and the disks",
			"bytes", state.Bytes, "limit", k.Limit(state))
	case was && !full:
		k.config.Log.Info("the journal has room again")
	}
}

func (k *journalKeeper) trim(ctx context.Context, state *storagepb.JournalState) (*storagepb.JournalState, error) {
	if err := k.grantKnown(); err != nil {
		return nil, err
	}
	shards := k.shardsThrough(ctx)
	req := k.Trim(state, journal.Holders{Shards: shards, Checkpoint: k.saved.GlobalSeq()})
	if req.Through <= state.Start {
		return state, nil
	}
	if req.Through > shards {
		k.config.Log.Error("the journal is nearly full, and drops records that the lake has: a shard that lacks them must be restored", "through", req.Through)
	}
	return k.client.TrimJournal(ctx, req)
}

// shardsThrough returns how far all shards have their records, 0 if one does not answer.
func (k *journalKeeper) shardsThrough(ctx context.Context) uint64 {
	var through uint64
	if err := k.client.AskAll(ctx, func([]client.Shard) error {
		through = math.MaxUint64
		for _, at := range k.positions(ctx, fenceTimeout/2) {
			through = min(through, at.GetPersistedThrough())
		}
		return nil
	}); err != nil {
		return 0
	}
	return through
}

var (
	journalOpenDesc  = prometheus.NewDesc("countinghouse_journal_open", "1 while records go through the journal; 0 before it begins, and while it is repaired.", nil, nil)
	journalBytesDesc = prometheus.NewDesc("countinghouse_journal_bytes", "Size of the journal on each member's disk.", nil, nil)
	journalLimitDesc = prometheus.NewDesc("countinghouse_journal_limit_bytes", "Size of the journal at which new orders are refused.", nil, nil)
	journalLagDesc   = prometheus.NewDesc("countinghouse_journal_lag_records", "Published records that are not durable yet.", nil, nil)
)

// journalCollector adds the journal's metrics to the subscriber's.
type journalCollector struct {
	prometheus.Collector
	x *Exchange
}

func (c journalCollector) Describe(ch chan<- *prometheus.Desc) {
	c.Collector.Describe(ch)
	for _, d := range []*prometheus.Desc{journalOpenDesc, journalBytesDesc, journalLimitDesc, journalLagDesc} {
		ch <- d
	}
}

func (c journalCollector) Collect(ch chan<- prometheus.Metric) {
	c.Collector.Collect(ch)
	gauge := func(d *prometheus.Desc, v uint64) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(v))
	}
	use, open, durable := cmp.Or(c.x.journalUse.Load(), &journalUse{limit: uint64(c.x.config.JournalBytes)}), uint64(0), c.x.Durable()
	if use.state.IsOpen() {
		open = 1
	}
	gauge(journalOpenDesc, open)
	gauge(journalBytesDesc, use.state.GetBytes())
	gauge(journalLimitDesc, use.limit)
	gauge(journalLagDesc, c.x.Published()-durable)
}
