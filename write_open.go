//go:build linux

package countinghouse

import (
	"context"
	"log/slog"
	"time"

	"github.com/countinghouse/countinghouse/internal/writer"
)

// WriterOptions configure a Writer. Only Dir is required.
type WriterOptions struct {
	// Dir is a local directory for the records that are not durable yet. It is created if it is missing.
	Dir string
	// Shards is the file with the cluster's shard map, which may change at any time. If it is empty, one storage node
	// runs in this process and keeps its data in Dir. Writer.Shards then names its map.
	Shards string
	// TLSDir has tls.crt, tls.key and ca.crt, with the role exchange, for shards that ask for a certificate.
	TLSDir string
	// Exporter is the host:port of the --checkpoint-listen of the cluster's exporter. OpenWriter then fails if the lake
	// has records that storage has lost, and waits for the exporter if storage may have been restored.
	// Without it, a writer with an embedded node looks at the lake in Dir/lake.
	Exporter string
	// Displace takes over from another Writer that is alive. What that one has not made durable is lost.
	Displace bool

	// Engine names your engine, in up to 128 letters, digits and the signs . _ - /. A cluster keeps the first name that it gets.
	// With another one, OpenWriter fails with ErrOtherEngine before it fences anybody. A writer without a name is not checked.
	Engine string
	// FormerEngine renames an engine: a cluster that has this name gets the name Engine.
	FormerEngine string

	// Currency names the money of the amounts that name no asset, in at most 8 characters, and MinorUnit is its smallest amount,
	// such as 0.01. A cluster's first writer fixes both. Default: what the cluster has, or else USD and 0.01.
	Currency  string
	MinorUnit Decimal
	// Instruments and Pairs are passed to Writer.List and ListPairs. But once those have changed a tick, only a tick that
	// the options have not had before changes it here, so that a restart does not undo the change. Nor does it undo a Delisting.
	Instruments []Listing
	Pairs       []Pair
	// SkipFaultyInstruments lets OpenWriter succeed although some of them cannot be listed, unless the cluster has no instruments
	// or transactions yet. The writer keeps trying them, and Writer.InstrumentFaults reports them.
	SkipFaultyInstruments bool

	// BacklogBytes bounds the files of records in Dir. Default 1 GiB, about 7.6 million records; at least 35 MiB.
	// The writer uses at most 90 % of the size that the volume has at its start.
	BacklogBytes int64
	// JournalKeep is how long the journal keeps records that all shards have. Default 1 hour.
	JournalKeep time.Duration
	// JournalBytes bounds the journal, which grows while a shard is down. Default 4 GiB.
	JournalBytes int64
	// Log receives messages for operators. Default: nothing is logged.
	Log *slog.Logger
}

// OpenWriter becomes the cluster's only writer. It first stores what an earlier run has left in Dir, and so needs
// the journal's shard; with a new Dir it needs all shards.
// The engine then continues after Writer.Sequence. ctx bounds only the opening.
//
// If another writer has taken over and written since, that one's records count. What only Dir has is then kept in
// Dir/engine-outbox.lost-TIME, and reported to Log.
func OpenWriter(ctx context.Context, o WriterOptions) (*Writer, error) {
	inner, err := writer.Open(ctx, o.inner())
	if err != nil {
		return nil, err
	}
	return &Writer{inner}, nil
}

// Close waits until all that was published is durable, and stops. If storage makes no progress for 5 seconds, Close
// returns an error, and the next writer on the same Dir delivers the rest.
func (w *Writer) Close() error { return w.inner.Close() }

func (o WriterOptions) inner() writer.Options {
	return writer.Options{
		Dir:          o.Dir,
		Shards:       o.Shards,
		TLSDir:       o.TLSDir,
		Exporter:     o.Exporter,
		Displace:     o.Displace,
		Currency:     o.Currency,
		MinorUnit:    writer.Decimal(o.MinorUnit),
		Pairs:        innerPairs(append(pairsOf(o.Instruments), o.Pairs...)),
		BacklogBytes: o.BacklogBytes,
		JournalKeep:  o.JournalKeep,
		JournalBytes: o.JournalBytes,
		Log:          o.Log,

		Engine:                o.Engine,
		FormerEngine:          o.FormerEngine,
		SkipFaultyInstruments: o.SkipFaultyInstruments,
	}
}
