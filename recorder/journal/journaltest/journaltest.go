// Package journaltest opens a journal for tests that have no exchange.
package journaltest

import (
	"context"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Begin opens the journal after a position, up to which the shards have all records.
func Begin(ctx context.Context, c *client.Client, after uint64, shards ...string) (*journal.Config, error) {
	j := &journal.Config{Storage: journal.Remote{Client: c, SearchTimeout: time.Minute, AnswerTimeout: time.Minute}, Incarnation: 1}
	return j, j.Establish(ctx, journal.Establishment{Shards: shards, Outbox: drained(after)})
}

// drained is an outbox that has recycled all its records.
type drained uint64

func (d drained) Published() uint64              { return uint64(d) }
func (d drained) Oldest() uint64                 { return uint64(d) }
func (drained) At(uint64) (*record.Record, bool) { return nil, false }
func (drained) Err() error                       { return nil }
