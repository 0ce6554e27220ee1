package exchange

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// ErrConfig means that a Config cannot be used; the error names the field.
var ErrConfig = errors.New("exchange configuration")

// Config says what an exchange is made of. The zero value of a field that has a
// default means that.
type Config struct {
	// Shards is the cluster's shard map. It names the cluster, and an owner for
	// every instrument and for record.AccountStream. Required.
	Shards *client.Map
	// Instruments are the terms of what is traded. Required. An instrument that
	// was listed before keeps its tick and what a tick is worth; other terms
	// that differ are recorded and apply from the start on, unless live orders
	// forbid it, see Recovery.Postponed. Daily limits follow from the last
	// settlement once there was one.
	Instruments order.Set
	// InstrumentFile, if set, is the file that Instruments come from; see order.LoadSet. It is
	// read again when it changes, and then nothing else stays listed but what somebody has a
	// position or an order in.
	InstrumentFile string
	// outdated is set when InstrumentFile could not be read at the start: then Instruments only
	// hold for an exchange that has none.
	outdated bool
	// OutboxDir is the outbox's directory; its parent must exist. Required.
	OutboxDir string

	// QuotaBytes bounds the outbox's files. Default 1 GiB, about 7.6 million
	// records. A quarter of it, but at most 64 files, lies ready in memory: that
	// much is taken while the outbox's file system is late with the next files.
	QuotaBytes int64
	// SegmentRecords is the capacity of one of the outbox's files, a multiple
	// of 32, fixed when the outbox is created. Default 65536.
	SegmentRecords int
	// Policy says what happens when the quota is used up. Default: Reject. Drop
	// gives up rebuild and restart; it is for simulators. Once a record was
	// dropped, what outbox and stores hold is a part of the history, which is
	// noted in the state file, and the next start is refused with ErrDropped.
	Policy gateway.Policy
	// HeadroomRecords is the part of the quota that orders leave to cancels,
	// money and control. Default 4096, or half of SegmentRecords if that is
	// less; negative for none.
	HeadroomRecords int

	// ExternalSubscriber leaves the delivery of the outbox's records to another
	// process, see subscriber.Process. This one then writes to the shards at its
	// start only: it opens their streams and gives the other one its grant.
	ExternalSubscriber bool
	// Delivery tunes the subscriber.
	Delivery subscriber.Options
	// Client tunes the connections to the storage nodes.
	Client client.Options
	// FetchCheckpoint, if set, has the checkpoints of another exchange. A standby asks it when it
	// starts.
	FetchCheckpoint checkpoint.Source
	// Archives have checkpoints, too, such as exporters in the lake. They are asked when records
	// that the start needs have left the shards.
	Archives []checkpoint.Source
	// Follow, if set, is called in a goroutine of its own as soon as there is a
	// client, and may change its members until ctx ends, when the exchange does; it
	// must return then.
	Follow func(ctx context.Context, c *client.Client)

	// Lease, if set, says when requests may be taken; see router.Lease.
	Lease *router.Lease
	// Yield, if set, is told when all exchanges before this one were fenced. No request is
	// taken before it returns.
	Yield func(ctx context.Context, fenced time.Time) error

	// Leave, if set, is called at the end, when no request is taken any more and nothing more
	// is delivered by this process: another exchange may take over. See Exchange.Backlog.
	Leave func(backlog uint64)

	// Init declares the first start of a cluster, which nothing is stored of:
	// it may then start without its storage. It has no effect on an outbox that
	// holds records, and is refused when the stores do.
	Init bool
	// AcceptLoss lets a start give up records that cannot be rebuilt from, because
	// others before them were lost with an outbox. They stay in the stores, and a
	// HistoryCut says that they do not count. It has no effect on a whole history,
	// but that state file and checkpoints are not looked at.
	AcceptLoss bool
	// LiveOrdersMax is how many orders may rest in one book; default
	// core.DefaultLiveOrdersMax. Above it orders that would rest are refused.
	LiveOrdersMax int
	// StorageWait is how long Open waits for shards without which it cannot
	// start. Default 30 s.
	StorageWait time.Duration
	// OfflineAfter is how long Open waits for shards that it can start without.
	// Default 5 s.
	OfflineAfter time.Duration
	// CloseWait is how long Close waits for the delivery of what the outbox
	// holds; what is left is delivered after the next start. Default DefaultCloseWait.
	CloseWait time.Duration
	// CheckpointEvery is how often there is a checkpoint, if there are new records; one
	// follows 500,000 records in any case. No order is taken while accounts, positions and
	// orders are copied. The pause is stretched so that this is at most a thousandth of the
	// time, and all of it a twentieth. Default 1 minute; negative for none but at the end.
	CheckpointEvery time.Duration

	// Progress, if set, is told how far Open and Close are, about ten times a
	// second. It must return quickly.
	Progress func(Progress)
	// Clock returns Unix nanoseconds. It is called by one goroutine at a time.
	// Default: router.SystemClock.
	Clock func() int64
	// Log takes what an operator should know. Default: nothing is logged.
	Log *slog.Logger
}

// DefaultCloseWait is the default of Config.CloseWait.
const DefaultCloseWait = 5 * time.Second

// Phase names what Open or Close is doing.
type Phase string

// The phases.
const (
	PhaseStores  Phase = "asking the shards"
	PhaseCompare Phase = "comparing outbox and stores"
	PhaseDrain   Phase = "delivering what the outbox holds"
	PhaseReplay  Phase = "replaying"
)

// Progress tells how far a phase is.
type Progress struct {
	Phase Phase
	Done  uint64 // records
	Total uint64 // records, 0 when not known
	Note  string // such as the shard that is waited for
}

func (c *Config) complete() error {
	if err := c.check(); err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	c.readInstruments()
	c.OutboxDir = filepath.Clean(c.OutboxDir)
	setDefault(&c.LiveOrdersMax, core.DefaultLiveOrdersMax)
	setDefault(&c.HeadroomRecords, min(gateway.DefaultHeadroomRecords, c.segmentRecords()/2))
	setDefault(&c.StorageWait, 30*time.Second)
	setDefault(&c.OfflineAfter, 5*time.Second)
	setDefault(&c.CloseWait, DefaultCloseWait)
	setDefault(&c.CheckpointEvery, time.Minute)
	if c.Progress == nil {
		c.Progress = func(Progress) {}
	}
	if c.Clock == nil {
		c.Clock = router.SystemClock()
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return nil
}

// readyRecords is how many records fit at once, at the least: those of the outbox's
// files that lie ready behind the one that is being written. A transaction and the
// headroom must fit in them.
func (c *Config) readyRecords() int { return outbox.AheadMin * c.segmentRecords() }

// segmentRecords returns the size of the outbox's files; the real one, if the
// outbox was created with another, is not known before it is opened.
func (c *Config) segmentRecords() int {
	if c.SegmentRecords > 0 {
		return c.SegmentRecords
	}
	return 1 << 16
}

func setDefault[T comparable](v *T, def T) {
	var zero T
	if *v == zero {
		*v = def
	}
}

// readInstruments takes the instruments from their file: this may be a takeover long after
// Instruments were read. What the file has wrong must not prevent that.
func (c *Config) readInstruments() {
	if c.InstrumentFile == "" {
		return
	}
	newer := *c
	var err error
	if newer.Instruments, err = order.LoadSet(c.InstrumentFile); err == nil {
		err = newer.check()
	}
	if c.outdated = err != nil; err == nil {
		*c = newer
	}
}

func (c *Config) check() error {
	switch {
	case c.Shards == nil:
		return errors.New("Shards: missing: give a shard map")
	case c.OutboxDir == "":
		return errors.New("OutboxDir: missing: name a directory for the outbox")
	case len(c.Instruments.Instruments) == 0:
		return errors.New("Instruments: none: list at least one")
	case c.QuotaBytes < 0:
		return fmt.Errorf("QuotaBytes: %d is negative", c.QuotaBytes)
	case c.SegmentRecords < 0:
		return fmt.Errorf("SegmentRecords: %d is negative", c.SegmentRecords)
	case len(c.Instruments.Instruments) > c.readyRecords():
		return fmt.Errorf("SegmentRecords: %d: a settlement writes a record for each of %d instruments at once, which must fit into %d files: use at least %d",
			c.segmentRecords(), len(c.Instruments.Instruments), outbox.AheadMin, (len(c.Instruments.Instruments)+outbox.AheadMin-1)/outbox.AheadMin)
	case c.LiveOrdersMax < 0:
		return fmt.Errorf("LiveOrdersMax: %d; use 1 or more", c.LiveOrdersMax)
	case c.HeadroomRecords > c.segmentRecords():
		return fmt.Errorf("HeadroomRecords: %d is more than the %d records of one of the outbox's files", c.HeadroomRecords, c.segmentRecords())
	case c.Policy != gateway.Reject && c.Policy != gateway.Drop:
		return fmt.Errorf("Policy: %d: use gateway.Reject or gateway.Drop", c.Policy)
	}
	if err := c.Shards.Check(); err != nil {
		return fmt.Errorf("Shards: %w", err)
	}
	if err := c.Delivery.Check(); err != nil {
		return fmt.Errorf("Delivery.%w", err)
	}
	if err := c.checkWaits(); err != nil {
		return err
	}
	return c.checkInstruments()
}

func (c *Config) checkWaits() error {
	for _, w := range []struct {
		name string
		wait time.Duration
	}{{"StorageWait", c.StorageWait}, {"OfflineAfter", c.OfflineAfter}, {"CloseWait", c.CloseWait}} {
		if w.wait < 0 {
			return fmt.Errorf("%s: %v is negative; use 1ns for no wait", w.name, w.wait)
		}
	}
	return nil
}

// checkInstruments reports terms that cannot be traded on, and streams that no
// shard owns.
func (c *Config) checkInstruments() error {
	if err := c.Instruments.Check(); err != nil {
		return err
	}
	streams := []string{record.AccountStream}
	for i := range c.Instruments.Instruments {
		streams = append(streams, c.Instruments.Instruments[i].Symbol.String())
	}
	for _, name := range streams {
		if c.Shards.ShardOf(name) == nil {
			return fmt.Errorf("Shards: no shard owns %s: add it to one shard's instruments", name)
		}
	}
	return nil
}
