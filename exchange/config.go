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
	"github.com/countinghouse/countinghouse/exchange/listing"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/internal/recovery/feature"
	"github.com/countinghouse/countinghouse/internal/recovery/lease"
	"github.com/countinghouse/countinghouse/internal/recovery/succession"
	"github.com/countinghouse/countinghouse/internal/system/wallclock"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// ErrConfig means that a Config cannot be used; the error names the field.
var ErrConfig = succession.ErrConfig

// Config configures an exchange. A zero field means its default, if it has one.
type Config struct {
	// Shards is the cluster's shard map. It names the cluster, and an owner for
	// every instrument and for record.AccountStream. Required.
	Shards *client.Map
	// Instruments are the terms of what is traded. Required. An instrument that was listed before keeps its tick and
	// tick value. Other changed terms are recorded and apply from the start, unless live orders prevent that; see
	// Recovery.Postponed. After the first settlement, daily limits follow from the last settlement price.
	Instruments order.Set
	// InstrumentFile, if set, is the file that Instruments come from; see order.LoadSet. It is reloaded when it
	// changes. Instruments that it does not name are delisted, unless they have positions or orders. The last
	// file without a fault is copied next to the outbox; see LoadInstruments.
	InstrumentFile string
	// parsed has the content of InstrumentFile. Copies of a Config share it.
	parsed *listing.Cache
	// outdated is set if InstrumentFile could not be read at the start. Instruments then apply only to an exchange that
	// has listed none yet.
	outdated bool
	// acceptForeign is set for a Recorder, which has no Instruments; see OpenRecorder.
	acceptForeign func(first *record.AccountOpened) error
	// successor is set for a Recorder that takes over.
	successor *Successor
	// systemClock is set if Clock is the default.
	systemClock bool
	// isClockInDoubt is nil unless Clock is the default. It is about the time that Clock told last.
	isClockInDoubt func() bool
	// hours, if set, has newer calendars than Instruments: those of a file that could be read but not used.
	hours *order.Set
	// OutboxDir is the outbox's directory; its parent must exist. Required.
	OutboxDir string

	// QuotaBytes bounds the outbox's files. Default 1 GiB, about 7.6 million records. A quarter of it, at most 64
	// files, is kept ready in memory; trading can use that much while the outbox's file system stalls.
	QuotaBytes int64
	// SegmentRecords is the capacity of one of the outbox's files, a multiple
	// of 32, fixed when the outbox is created. Default 65536.
	SegmentRecords int
	// Policy says what happens when the quota is used up. Default: Reject. Drop is for simulators, and rules out
	// rebuild and restart: the first dropped record is noted in the state file, and the next start fails with
	// ErrDropped, as does every wait for durability from the first drop on.
	Policy gateway.Policy
	// HeadroomRecords is the part of the quota that orders leave free for cancels, account requests and control
	// requests. Default 4096, or half of SegmentRecords if that is less; negative for none.
	HeadroomRecords int

	// ExternalSubscriber leaves the delivery of records to another process; see subscriber.Process. The exchange then
	// writes to the shards only at its start: it fences, and fills them if the journal is not open.
	ExternalSubscriber bool
	// Delivery tunes the subscriber.
	Delivery subscriber.Options
	// JournalKeep is how long the journal keeps records that all shards have, while it has room. Default 1 hour.
	JournalKeep time.Duration
	// JournalBytes bounds the journal, which grows while a shard is away. At the bound, new orders are refused as by a
	// full outbox. Default 4 GiB. The bound is never more than half of the free space of the journal's disks.
	JournalBytes int64
	// PartnerLevel, if set, returns the highest feature level that the other exchange can follow. Package pair sets it.
	PartnerLevel func(context.Context) (feature.Level, error)
	// Client tunes the connections to the storage nodes.
	Client client.Options
	// FetchCheckpoint, if set, provides the other exchange's checkpoints. A standby asks it when it starts.
	FetchCheckpoint checkpoint.Source
	// Archives are further sources of checkpoints, such as exporters to the lake. They are asked if records that the
	// start needs have been trimmed from the shards.
	Archives []checkpoint.Source
	// Follow, if set, runs in its own goroutine as soon as the storage client exists, and may update the client's
	// members. ctx ends before the client is closed, and Follow must then return. Retire and Succeeded call it too.
	Follow func(ctx context.Context, c *client.Client)

	// Lease, if set, limits when requests are accepted; see lease.Lease.
	Lease *lease.Lease
	// Yield, if set, is called with the time at which all earlier exchanges were fenced. No request is accepted until
	// it returns.
	Yield func(ctx context.Context, fenced time.Time) error

	// MayDisplace, if set, reports whether the writer of an incarnation may be fenced although it is alive. If it may
	// not, the start watches it for up to 5 s, and fails with ErrOccupied if it is alive. Default: any writer is fenced.
	MayDisplace func(incarnation uint64) bool
	// OnFence, if set, is called with the incarnation with which this exchange has fenced. It must return quickly.
	OnFence func(incarnation uint64)

	// Leave, if set, is called at shutdown, once this process neither accepts requests nor makes records durable. Another
	// exchange may then take over. See Exchange.Backlog.
	Leave func(backlog uint64)
	// Drained, if set, is called at shutdown before Leave, if all records are durable in the journal.
	Drained func()

	// MayBegin, if set, is asked before the first record of a venue. Its error ends the start.
	MayBegin func(context.Context) error
	// MayContinue, if set, is asked before a start continues a history after the record end. Its error means that later
	// records are lost, and ends the start unless AcceptLoss is set.
	MayContinue func(history string, end uint64) error
	// AskLake, if set, returns nil once MayContinue knows the lake's end. A start whose volumes may be restored copies
	// repeats the call until then.
	AskLake func(context.Context) error
	// MayRecord, if set, is asked before a Recorder fences the writer of a cluster that has records. Its error ends the start.
	MayRecord func(context.Context, *client.Client) error

	// Init declares that this is the cluster's first start and nothing is stored, so that the exchange may start
	// without the shards. It has no effect if the outbox holds records. The start fails if only the shards hold any.
	Init bool
	// AcceptLoss lets a start void the records that follow a gap left by a lost outbox. They stay in the shards, and a
	// HistoryCut says that they do not count. If the history has no gap, the only effect is that state file and
	// checkpoints are ignored.
	AcceptLoss bool
	// LiveOrdersMax is how many orders may rest in one book; default core.DefaultLiveOrdersMax. Beyond it, orders that
	// would rest are rejected.
	LiveOrdersMax int
	// StorageWait is how long Open waits for shards without which it cannot start. Comparing, delivering, replaying and
	// fetching a checkpoint may take longer, as long as they advance. Default 30 s.
	StorageWait time.Duration
	// OfflineAfter is how long Open waits for shards that it can start without.
	// Default 5 s.
	OfflineAfter time.Duration
	// CloseWait is how long Close waits for the delivery of what the outbox
	// holds; what is left is delivered after the next start. Default DefaultCloseWait.
	CloseWait time.Duration
	// CheckpointEvery is the interval between checkpoints while there are new records. One is also due after every
	// 500,000 records. Orders wait while accounts, positions and orders are copied, so the interval is stretched until
	// copying takes at most a thousandth of the time, and checkpointing as a whole a twentieth. Default 1 minute;
	// negative for a checkpoint at shutdown only.
	CheckpointEvery time.Duration

	// Progress, if set, is called about ten times a second during Open and Close. It must return quickly.
	Progress func(Progress)
	// Clock returns Unix nanoseconds. It is called by one goroutine at a time.
	// Default: wallclock.Fast.
	Clock func() int64
	// Log receives messages for operators. Default: nothing is logged.
	Log *slog.Logger
}

// DefaultCloseWait is the default of Config.CloseWait.
const DefaultCloseWait = 5 * time.Second

// The defaults of Config.JournalKeep and Config.JournalBytes.
const (
	DefaultJournalKeep  = time.Hour
	DefaultJournalBytes = 4 << 30
)

// journalBytesMin leaves room for a few of the largest frames, of which a trim keeps one.
const journalBytesMin = 2 << 20

// Phase names what Open or Close is doing.
type Phase string

// The phases.
const (
	PhaseShards  Phase = "asking the shards"
	PhaseCompare Phase = "comparing outbox and shards"
	PhaseWatch   Phase = "watching whether the last exchange is alive"
	PhaseDrain   Phase = "delivering what the outbox holds"
	PhaseReplay  Phase = "replaying"
)

// Progress reports how far a phase has got.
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
	if err := c.readInstruments(); err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	c.OutboxDir = filepath.Clean(c.OutboxDir)
	setDefault(&c.LiveOrdersMax, core.DefaultLiveOrdersMax)
	setDefault(&c.HeadroomRecords, min(gateway.DefaultHeadroomRecords, c.segmentRecords()/2))
	setDefault(&c.StorageWait, 30*time.Second)
	setDefault(&c.OfflineAfter, 5*time.Second)
	setDefault(&c.JournalKeep, DefaultJournalKeep)
	setDefault(&c.JournalBytes, DefaultJournalBytes)
	setDefault(&c.CloseWait, DefaultCloseWait)
	setDefault(&c.CheckpointEvery, time.Minute)
	if c.Progress == nil {
		c.Progress = func(Progress) {}
	}
	if c.Clock == nil {
		c.Clock, c.isClockInDoubt = wallclock.Doubting()
		c.systemClock = true
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return nil
}

// readyRecords returns the minimum number of records that fit into the outbox's prepared segments. A transaction plus
// the headroom must not exceed it.
func (c *Config) readyRecords() int { return outbox.AheadMin * c.segmentRecords() }

// segmentRecords returns the configured size of the outbox's segments. An existing outbox may have another, which is
// not known until it is opened.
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

func (c *Config) check() error {
	switch {
	case c.Shards == nil:
		return errors.New("Shards: missing: give a shard map")
	case c.OutboxDir == "":
		return errors.New("OutboxDir: missing: name a directory for the outbox")
	case c.QuotaBytes < 0:
		return fmt.Errorf("QuotaBytes: %d is negative", c.QuotaBytes)
	case c.JournalBytes != 0 && c.JournalBytes < journalBytesMin:
		return fmt.Errorf("JournalBytes: %d: use at least %d", c.JournalBytes, journalBytesMin)
	case c.SegmentRecords < 0:
		return fmt.Errorf("SegmentRecords: %d is negative", c.SegmentRecords)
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
	return c.checkWaits()
}

func (c *Config) checkWaits() error {
	for _, w := range []struct {
		name string
		wait time.Duration
	}{{"StorageWait", c.StorageWait}, {"OfflineAfter", c.OfflineAfter}, {"CloseWait", c.CloseWait}, {"JournalKeep", c.JournalKeep}} {
		if w.wait < 0 {
			return fmt.Errorf("%s: %v is negative; use 1ns for no wait", w.name, w.wait)
		}
	}
	return nil
}
