package recorder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/wallclock"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/recorder/lease"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// ErrConfig means that a Config cannot be used; the error names the field.
var ErrConfig = succession.ErrConfig

// Config configures a Recorder. A zero field means its default, if it has one.
type Config struct {
	// Shards is the cluster's shard map. It names the cluster, and an owner for
	// every instrument and for record.AccountStream. Required.
	Shards *client.Map
	// OutboxDir is the outbox's directory; its parent must exist. Required.
	OutboxDir string
	// QuotaBytes bounds the outbox's files. Default 1 GiB, about 7.6 million records. A quarter of it, at most 64
	// files, is kept ready in memory; trading can use that much while the outbox's file system stalls.
	QuotaBytes int64
	// SegmentRecords is the capacity of one of the outbox's files, a multiple
	// of 32, fixed when the outbox is created. Default 65536.
	SegmentRecords int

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
	// Client tunes the connections to the storage nodes.
	Client client.Options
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
	// PartnerLevel, if set, returns the highest feature level that the other exchange can follow. Package pair sets it.
	PartnerLevel func(context.Context) (feature.Level, error)
	// Leave, if set, is called at shutdown, once this process neither accepts requests nor makes records durable. Another
	// exchange may then take over. See Recorder.Backlog.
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
	// MayRecord, if set, is asked before a Foreign fences the writer of a cluster that has records. Its error ends the start.
	MayRecord func(context.Context, *client.Client) error

	// Init declares that this is the cluster's first start and nothing is stored, so that the exchange may start
	// without the shards. It has no effect if the outbox holds records. The start fails if only the shards hold any.
	Init bool
	// AcceptLoss lets a start void the records that follow a gap left by a lost outbox. They stay in the shards, and a
	// HistoryCut says that they do not count. If the history has no gap, the only effect is that state file and
	// checkpoints are ignored.
	AcceptLoss bool
	// StorageWait is how long a start waits for shards without which it cannot start. Comparing, delivering, replaying and
	// fetching a checkpoint may take longer, as long as they advance. Default 30 s.
	StorageWait time.Duration
	// OfflineAfter is how long a start waits for shards that it can start without.
	// Default 5 s.
	OfflineAfter time.Duration
	// CloseWait is how long Close waits for the delivery of what the outbox
	// holds; what is left is delivered after the next start. Default DefaultCloseWait.
	CloseWait time.Duration

	// Progress, if set, is called about ten times a second during Open and Close. It must return quickly.
	Progress func(Progress)
	// Clock returns Unix nanoseconds. It is called by one goroutine at a time.
	// Default: wallclock.Fast.
	Clock func() int64
	// Log receives messages for operators. Default: nothing is logged.
	Log *slog.Logger

	// acceptForeign is set for a Foreign; see OpenForeign.
	acceptForeign func(first *record.AccountOpened) error
	// successor is set for a Foreign that takes over.
	successor *Successor
}

// Books is what a start needs to rebuild the state of our own exchange.
type Books struct {
	Checkpoints       succession.Checkpoints
	CheckpointEvery   time.Duration // for a standby
	Partner, Archives []succession.Fetcher
	// Dropped is set if the exchange drops records that the outbox has no room for. It returns how many.
	Dropped func() uint64
}

// DefaultCloseWait is the default of Config.CloseWait.
const DefaultCloseWait = 5 * time.Second

// The defaults of Config.JournalKeep and Config.JournalBytes.
const (
	DefaultJournalKeep  = time.Hour
	DefaultJournalBytes = 4 << 30
)

// JournalBytesMin leaves room for a few of the largest frames, of which a trim keeps one.
const JournalBytesMin = 2 << 20

// Phase names what a start or a stop is doing.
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

// Complete checks c, and fills in the defaults. The error wraps ErrConfig.
func (c *Config) Complete() error {
	if err := c.check(); err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	c.OutboxDir = filepath.Clean(c.OutboxDir)
	c.StorageWait = cmp.Or(c.StorageWait, 30*time.Second)
	c.OfflineAfter = cmp.Or(c.OfflineAfter, 5*time.Second)
	c.JournalKeep = cmp.Or(c.JournalKeep, DefaultJournalKeep)
	c.JournalBytes = cmp.Or(c.JournalBytes, DefaultJournalBytes)
	c.CloseWait = cmp.Or(c.CloseWait, DefaultCloseWait)
	if c.Progress == nil {
		c.Progress = func(Progress) {}
	}
	if c.Clock == nil {
		c.Clock, _ = wallclock.Doubting()
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return nil
}

func (c *Config) check() error {
	switch {
	case c.Shards == nil:
		return errors.New("Shards: missing: give a shard map")
	case c.OutboxDir == "":
		return errors.New("OutboxDir: missing: name a directory for the outbox")
	case c.QuotaBytes < 0:
		return fmt.Errorf("QuotaBytes: %d is negative", c.QuotaBytes)
	case c.JournalBytes != 0 && c.JournalBytes < JournalBytesMin:
		return fmt.Errorf("JournalBytes: %d: use at least %d", c.JournalBytes, JournalBytesMin)
	case c.SegmentRecords < 0:
		return fmt.Errorf("SegmentRecords: %d is negative", c.SegmentRecords)
	}
	if err := c.Shards.Check(); err != nil {
		return fmt.Errorf("Shards: %w", err)
	}
	if err := c.Delivery.Check(); err != nil {
		return fmt.Errorf("Delivery.%w", err)
	}
	return c.checkWaits()
}

// NewSegmentRecords returns the configured size of the outbox's segments. An existing outbox may have another, which is
// not known until it is opened.
func (c *Config) NewSegmentRecords() int {
	if c.SegmentRecords > 0 {
		return c.SegmentRecords
	}
	return 1 << 16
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
