package exchange

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/exchange/books"
	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/listing"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/internal/system/wallclock"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/recorder/succession"
)

// Config configures an exchange. A zero field means its default, if it has one.
type Config struct {
	recorder.Config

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
	// systemClock is set if Clock is the default.
	systemClock bool
	// isClockInDoubt is nil unless Clock is the default. It is about the time that Clock told last.
	isClockInDoubt func() bool
	// hours, if set, has newer calendars than Instruments: those of a file that could be read but not used.
	hours *order.Set

	// Policy says what happens when the quota is used up. Default: Reject. Drop is for simulators, and rules out
	// rebuild and restart: the first dropped record is noted in the state file, and the next start fails with
	// ErrDropped, as does every wait for durability from the first drop on.
	Policy gateway.Policy
	// HeadroomRecords is the part of the quota that orders leave free for cancels, account requests and control
	// requests. Default 4096, or half of SegmentRecords if that is less; negative for none.
	HeadroomRecords int

	// FetchCheckpoint, if set, provides the other exchange's checkpoints. A standby asks it when it starts.
	FetchCheckpoint checkpoint.Source
	// Archives are further sources of checkpoints, such as exporters to the lake. They are asked if records that the
	// start needs have been trimmed from the shards.
	Archives []checkpoint.Source

	// LiveOrdersMax is how many orders may rest in one book; default core.DefaultLiveOrdersMax. Beyond it, orders that
	// would rest are rejected.
	LiveOrdersMax int
	// CheckpointEvery is the interval between checkpoints while there are new records. One is also due after every
	// 500,000 records. Orders wait while accounts, positions and orders are copied, so the interval is stretched until
	// copying takes at most a thousandth of the time, and checkpointing as a whole a twentieth. Default 1 minute;
	// negative for a checkpoint at shutdown only.
	CheckpointEvery time.Duration
}

func (c *Config) complete() error {
	if c.Clock == nil {
		c.Clock, c.isClockInDoubt = wallclock.Doubting()
		c.systemClock = true
	}
	if err := c.Complete(); err != nil {
		return err
	}
	if err := c.check(); err != nil {
		return fmt.Errorf("%w: %w", recorder.ErrConfig, err)
	}
	if err := c.readInstruments(); err != nil {
		return fmt.Errorf("%w: %w", recorder.ErrConfig, err)
	}
	c.LiveOrdersMax = cmp.Or(c.LiveOrdersMax, core.DefaultLiveOrdersMax)
	c.HeadroomRecords = cmp.Or(c.HeadroomRecords, min(gateway.DefaultHeadroomRecords, c.NewSegmentRecords()/2))
	c.CheckpointEvery = cmp.Or(c.CheckpointEvery, time.Minute)
	return nil
}

// readyRecords returns the minimum number of records that fit into the outbox's prepared segments. A transaction plus
// the headroom must not exceed it.
func (c *Config) readyRecords() int { return outbox.AheadMin * c.NewSegmentRecords() }

func (c *Config) check() error {
	switch {
	case c.LiveOrdersMax < 0:
		return fmt.Errorf("LiveOrdersMax: %d; use 1 or more", c.LiveOrdersMax)
	case c.HeadroomRecords > c.NewSegmentRecords():
		return fmt.Errorf("HeadroomRecords: %d is more than the %d records of one of the outbox's files", c.HeadroomRecords, c.NewSegmentRecords())
	case c.Policy != gateway.Reject && c.Policy != gateway.Drop:
		return fmt.Errorf("Policy: %d: use gateway.Reject or gateway.Drop", c.Policy)
	}
	return nil
}

// books returns what a recorder needs to replay this exchange's records. c must be complete.
func (c *Config) books() *recorder.Books {
	return &recorder.Books{
		Checkpoints: books.Checkpoints{Snapshots: CheckpointDir(*c)}, CheckpointEvery: c.CheckpointEvery,
		Partner: c.fetchers(c.FetchCheckpoint), Archives: c.fetchers(c.Archives...),
	}
}

func (c *Config) fetchers(sources ...checkpoint.Source) (all []succession.Fetcher) {
	dir := CheckpointDir(*c)
	for _, from := range sources {
		if from != nil {
			all = append(all, books.Fetcher(func(ctx context.Context, after uint64) (*core.Snapshot, error) {
				return dir.Fetch(ctx, from, after, c.StorageWait)
			}))
		}
	}
	return all
}
