package countinghouse

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/writer"
	"github.com/countinghouse/countinghouse/writer/remote"
)

// Errors of a Writer; test with errors.Is. A Publish that fails has stored nothing, unless its error is [ErrUnknownOutcome].
var (
	// ErrInvalid means that something cannot be stored and exported exactly. The error names the field.
	ErrInvalid = writer.ErrInvalid
	// ErrConflict means that something else is stored under the sequence number or the instrument's name, that
	// the account has another owner, or that the transaction would leave a hole.
	ErrConflict = writer.ErrConflict
	// ErrSequence means that a repeated transaction cannot be compared, because only the lake still has it.
	ErrSequence = writer.ErrSequence
	// ErrFull means that the backlog or the journal has no room, because storage is down or slower than the engine.
	// Publish the same transaction again later.
	ErrFull = writer.ErrFull
	// ErrFenced means that another writer has taken over, or with Servers that a restore has undone durable transactions.
	// What was not durable by then does not count.
	ErrFenced = writer.ErrFenced
	// ErrOccupied means that the cluster has a writer that is alive; see WriterOptions.Displace.
	ErrOccupied = writer.ErrOccupied
	// ErrOtherEngine means that the cluster belongs to an engine whose name the writer does not give, or to the exchange of Countinghouse.
	ErrOtherEngine = writer.ErrOtherEngine
	// ErrClosed means that Close was called.
	ErrClosed = writer.ErrClosed
)

// Writer stores the transactions of your own matching engine. It is safe for concurrent use.
//
// With WriterOptions.Servers it publishes through a sidecar or "countinghouse up", on any operating system. Concurrent calls share a
// request. The Writer keeps each transaction until it is durable, and sends it again after a restart or a takeover. So every call
// that has returned is stored once, unless only a killed sidecar had it and its caller was killed too.
//
// With WriterOptions.Dir it has its own outbox, needs Linux, and a call takes under a microsecond.
type Writer struct {
	// One of the two is set. Publishing does not go through the interface, which would move the entries to the heap.
	inner  *local
	remote *remote.Writer
	either anyWriter
}

// anyWriter is what both kinds of Writer have in common.
type anyWriter interface {
	Sequence() uint64
	DurableSequence() uint64
	Engine() string
	WaitDurable(context.Context) error
	Stoppable(context.Context) error
	Done() <-chan struct{}
	Err() error
	Shards() string
	Stats() writer.Stats
	Collector() prometheus.Collector
	Backup(context.Context) (writer.Backup, error)
	ListPairs(context.Context, ...writer.Pair) error
	InstrumentFaults() []error
	Close() error
}

// Publish stores the entries as one transaction, under the engine's own sequence number. It returns when an outbox has them, and does
// not wait for storage. They survive a crash of the process at once, and the loss of the machine once they are durable; see WaitDurable.
// While a new outbox's files grow, a large burst may wait up to 2 seconds for the disk.
//
// Sequence numbers must rise, from 1 on. They may have gaps; each gap costs one more record. A transaction needs
// at least one entry: skip the number of an input that had no effect.
//
// If the number is not above Sequence, Publish stores nothing. It returns nil if the stored transaction has the same
// entries, and ErrConflict if not. It finds a recent transaction in the outbox, and waits for storage only for an older one.
//
// An entry that lists its instrument waits for that instrument's shard, for up to 30 seconds. So does a bust or a later event of an
// order, if it is the first to give that id both as a number and as a text.
//
// With Servers, Publish waits up to a minute for a sidecar, or for room in the backlog. A call that skips numbers first waits up to
// 500 ms for other goroutines to publish those; if calls have never overlapped, only the first gap does. The writer's first
// call must not skip any, because an earlier process may have lost them. PublishOptions.After states a gap, and avoids both.
func (w *Writer) Publish(sequence uint64, entries ...Entry) error {
	if w.remote != nil {
		return w.publishPatiently(writer.PublishOptions{Sequence: sequence}, entries)
	}
	return publishLocal(w.inner, sequence, entries)
}

// PublishAt is Publish with the engine's own time for the transaction, instead of the present.
func (w *Writer) PublishAt(sequence uint64, at time.Time, entries ...Entry) error {
	if w.remote == nil {
		return publishLocalAt(w.inner, sequence, at, entries)
	}
	if at.IsZero() { // in the options it would stand for the present
		return writer.CheckTime(sequence, at)
	}
	return w.publishPatiently(writer.PublishOptions{Sequence: sequence, Time: at}, entries)
}

// Append is Publish under the next number, which it returns. So goroutines need no lock. With Servers, several processes may
// append for one engine; a takeover can then give a transaction that is not durable another number.
//
// ctx bounds the wait for a sidecar. If it ends after the transaction was sent, the error is [ErrUnknownOutcome]. The writer then
// keeps trying, so do not append the transaction again.
func (w *Writer) Append(ctx context.Context, entries ...Entry) (sequence uint64, err error) {
	return w.PublishWith(ctx, PublishOptions{}, entries...)
}

// PublishOptions are those of one transaction. All are optional.
type PublishOptions struct {
	// Sequence is the engine's own number, as in Writer.Publish. 0 leaves it to the writer, as Writer.Append does.
	Sequence uint64
	// After is the number of the engine's transaction before Sequence. If that is not the last one, the call fails with ErrConflict.
	After *uint64
	// Time is the engine's own time for the transaction. Default: the present.
	Time time.Time
	// Durable makes the call return only when the transaction is durable. If ctx ends before that, the error is ErrUnknownOutcome.
	Durable bool
}

// PublishWith is Append with options.
func (w *Writer) PublishWith(ctx context.Context, o PublishOptions, entries ...Entry) (sequence uint64, err error) {
	if w.remote != nil {
		return w.publishRemote(ctx, writer.PublishOptions(o), entries)
	}
	return publishLocalWith(ctx, w.inner, writer.PublishOptions(o), entries)
}

// Sequence returns the engine's number of the last published transaction, 0 for none. Right after OpenWriter, that
// transaction and all before it are durable, and no later one will appear: the engine continues after it.
func (w *Writer) Sequence() uint64 { return w.either.Sequence() }

// DurableSequence returns the engine's number of the last durable transaction, 0 for none. The engine may drop its input up
// to there. It does not wait.
func (w *Writer) DurableSequence() uint64 { return w.either.DurableSequence() }

// Engine returns the name of the cluster's engine, or "" if it has none; see WriterOptions.Engine.
func (w *Writer) Engine() string { return w.either.Engine() }

// WaitDurable blocks until all transactions that were published before the call are on the disks of a quorum.
func (w *Writer) WaitDurable(ctx context.Context) error { return w.either.WaitDurable(ctx) }

// Stoppable returns an error unless all that is published becomes durable before ctx ends, and storage would let
// the next writer start. A writer that has stopped is stoppable.
func (w *Writer) Stoppable(ctx context.Context) error { return w.either.Stoppable(ctx) }

// Done is closed when the writer has stopped for good, because it was closed or fenced, or storage has failed.
func (w *Writer) Done() <-chan struct{} { return w.either.Done() }

// Err returns why Done is closed, and nil before that.
func (w *Writer) Err() error { return w.either.Err() }

// Shards returns the path of the shard map, for followers, the exporter and the commands. With Servers it is "".
func (w *Writer) Shards() string { return w.either.Shards() }

// WriterStats describe a Writer at one instant. A position counts records, as in the feed and in SQL's global_seq.
type WriterStats struct {
	Sequence  uint64 // see Writer.Sequence
	Published uint64 // position of the last published record
	Durable   uint64 // position up to which all records are durable
	Delivered uint64 // position up to which the instruments' shards have their records too
	Refused   uint64 // calls of Publish that failed with ErrFull
	Delay     error  // why delivery is held up, nil while it runs
}

// Stats returns the current statistics. With Servers, they are those of the sidecar's last answer.
func (w *Writer) Stats() WriterStats { return WriterStats(w.either.Stats()) }

// Collector returns the Prometheus metrics of delivery and journal, which are those of the exchange, and one of the clock.
// With Servers it has none, because the sidecar serves them.
func (w *Writer) Collector() prometheus.Collector { return w.either.Collector() }

// Backup says how far the lake is.
type Backup struct {
	Exported   uint64 // position up to which it is complete; 0 if no exporter has said so
	LagRecords uint64 // durable records that it lacks
	Problem    string // why it is stuck or not whole; empty if no reason is known

	UnfinishedRows uint64 // that the exporter has yet to rewrite with their texts, fees and quantity; their records are whole
}

// Backup asks storage how far the lake is. It waits for the journal's shard until ctx ends.
func (w *Writer) Backup(ctx context.Context) (Backup, error) {
	b, err := w.either.Backup(ctx)
	return Backup(b), err
}

// WriterOptions configure a Writer. Set either Servers or Dir.
type WriterOptions struct {
	// Servers has the host:port of "countinghouse up", of a sidecar, or of both sidecars of a pair. Only Key, TLSDir, Engine,
	// BacklogBytes and Log go with it.
	Servers []string
	// Key is one that "countinghouse up" has printed. It takes the place of TLSDir.
	Key string

	// Dir is a local directory for the records that are not durable yet. It is created if it is missing.
	Dir string
	// Shards is the file with the cluster's shard map, which may change at any time. If it is empty, one storage node
	// runs in this process and keeps its data in Dir. Writer.Shards then names its map.
	Shards string
	// TLSDir has tls.crt, tls.key and ca.crt, with the role exchange, for shards or sidecars that ask for a certificate.
	TLSDir string
	// Exporter is the host:port of the --checkpoint-listen of the cluster's exporter. OpenWriter then fails if the lake
	// has records that storage has lost, and waits for the exporter if storage may have been restored.
	// Without it, a writer with an embedded node looks at the lake in Dir/lake.
	Exporter string
	// Displace takes over from another Writer that is alive. What that one has not made durable is lost.
	Displace bool

	// Engine names your engine, in up to 128 letters, digits and the signs . _ - /. A cluster keeps the first name that it gets.
	// With another one, or with none, OpenWriter then fails with ErrOtherEngine before it fences anybody.
	Engine string
	// FormerEngine renames an engine: a cluster that has this name gets the name Engine.
	FormerEngine string

	// Currency names the money of the amounts that name no asset, in at most 8 characters, and MinorUnit is its smallest amount,
	// such as 0.01. A cluster's first writer fixes both. Default: what the cluster has, or else no currency and 0.01.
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
	// With Servers it bounds the memory of the transactions that are not durable, and the default is 64 MiB.
	BacklogBytes int64
	// JournalKeep is how long the journal keeps records that all shards have. Default 1 hour.
	JournalKeep time.Duration
	// JournalBytes bounds the journal, which grows while a shard is down. Default 4 GiB.
	JournalBytes int64
	// Log receives messages for operators. Default: nothing is logged, or with Servers slog.Default.
	Log *slog.Logger
}

// OpenWriter returns a Writer, after whose Sequence the engine continues. ctx bounds only the opening.
//
// With Servers, it waits until a sidecar answers and all that it has is durable: for a minute, unless ctx has a deadline.
//
// With Dir, it becomes the cluster's only writer. It first stores what an earlier run has left in Dir, and so needs
// the journal's shard; with a new Dir it needs all shards.
// If another writer has taken over and written since, that one's records count. What only Dir has is then kept in
// Dir/engine-outbox.lost-TIME, and reported to Log.
func OpenWriter(ctx context.Context, o WriterOptions) (*Writer, error) {
	if len(o.Servers) > 0 {
		return openRemote(ctx, o)
	}
	return openLocal(ctx, o)
}

// Close waits until all that was published is durable, and stops. If storage makes no progress for 5 seconds, Close
// returns an error, and the next writer on the same Dir delivers the rest. With Servers it waits a minute, and the sidecar delivers what it has.
func (w *Writer) Close() error { return w.either.Close() }

// Listing describes an instrument.
type Listing struct {
	Instrument string  // 1 to 64 bytes of printable UTF-8
	Tick       Decimal // the prices of new orders with a Volume are multiples of it; only WriterOptions require it
}

// Pair is a Listing that also says what is traded. Base, Quote and Lot are optional. Once stated they never change, and
// describe the instrument's earlier events too.
type Pair struct {
	Instrument string
	Tick       Decimal
	Base       string  // the asset that is bought and sold, named like an instrument
	Quote      string  // the asset of prices
	Lot        Decimal // how much of Base a volume of 1 is, such as 0.00000001
	Fields     Fields  // such as a strike; they replace all earlier ones
}

// List adds instruments or changes their ticks, and waits until that is durable. The shard map must give each to a shard,
// by name or by a pattern. Listing an instrument again with the same tick does nothing.
//
// Orders outlive a change of the tick. So trades, cancels and busts may still have prices on any earlier tick.
//
// List also brings back an instrument after its Delisting. It then needs the base, quote and lot that it had; see ListPairs.
func (w *Writer) List(ctx context.Context, listings ...Listing) error {
	return w.ListPairs(ctx, pairsOf(listings)...)
}

// ListPairs is List with assets, lots and fields. What a Pair leaves out stays as it is. Another base, quote or lot than the
// stored one is refused with ErrConflict.
func (w *Writer) ListPairs(ctx context.Context, pairs ...Pair) error {
	return w.either.ListPairs(ctx, innerPairs(pairs)...)
}

// InstrumentFaults returns an error for each instrument that is skipped now; see WriterOptions.SkipFaultyInstruments.
func (w *Writer) InstrumentFaults() []error { return w.either.InstrumentFaults() }

func pairsOf(listings []Listing) []Pair {
	pairs := make([]Pair, len(listings))
	for i, l := range listings {
		pairs[i] = Pair{Instrument: l.Instrument, Tick: l.Tick}
	}
	return pairs
}

func innerPairs(pairs []Pair) []writer.Pair {
	inner := make([]writer.Pair, len(pairs))
	for i, p := range pairs {
		inner[i] = writer.Pair{Instrument: p.Instrument, Tick: writer.Decimal(p.Tick), Base: p.Base, Quote: p.Quote, Lot: writer.Decimal(p.Lot), Fields: p.Fields}
	}
	return inner
}

// EntriesMax is the most entries of one transaction.
const EntriesMax = 1 << 16

const (
	// TextBytesMax is the maximum length of a textual id. With a Volume, a client's order id has at most record.OrderNameMax bytes.
	TextBytesMax = 100
	// DataBytesMax is the maximum length of an entry's Data.
	DataBytesMax = 256
)

// Entry is a part of a transaction: a [Trade], [Bust], [Order], [Triggered], [Cancel], [Amend], [Rejection], [AccountUpdate], [Deposit],
// [Withdrawal], [Balance], [Adjustment], [TradingState], [Settlement], [Delisting], [Account] or [Other], or a pointer to one.
// Ids go up to 2^63-1, and 0 means none.
type Entry interface{ entry() }

func (Trade) entry()         {}
func (Order) entry()         {}
func (Cancel) entry()        {}
func (Amend) entry()         {}
func (AccountUpdate) entry() {}
func (Account) entry()       {}
func (Bust) entry()          {}
func (Deposit) entry()       {}
func (Withdrawal) entry()    {}
func (Balance) entry()       {}
func (Adjustment) entry()    {}
func (Settlement) entry()    {}
func (Delisting) entry()     {}
func (Triggered) entry()     {}
func (Rejection) entry()     {}
func (TradingState) entry()  {}
func (Other) entry()         {}

// Account gives a new account to a participant, whose followers see its events from this transaction on. The owner
// never changes: another one is refused with ErrConflict. Other accounts need no entry.
type Account struct {
	ID          uint64
	Participant string
	Fields      Fields `json:",omitempty"` // as in Trade
	IDText      string `json:",omitempty"` // see TextID
}
