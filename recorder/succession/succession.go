// Package succession decides who writes next, and from which state.
//
// A start surveys storage and its own files without changing either, decides by a pure function, and acts. If the facts
// change meanwhile, it surveys again. The result is a Writer. A Mirror follows another exchange's records until it takes
// over, and Config.Judge says what becomes of the outbox of an exchange that was succeeded.
//
// All I/O and all waiting goes through Config, so the simulator runs this code.
package succession

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/ordered"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/recorder/presence"
	"github.com/countinghouse/countinghouse/recorder/statefile"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Errors of a start; package recorder documents them.
var (
	ErrShards       = errors.New("the shards cannot be read")
	ErrConfig       = errors.New("exchange configuration")
	ErrDropped      = errors.New("records were dropped")
	ErrNoCheckpoint = errors.New("a start needs a checkpoint")
	ErrOtherEngine  = errors.New("the cluster belongs to another engine")
	ErrIncomplete   = errors.New("the outbox lost delivered records when the machine went down")
	ErrReplica      = errors.New("this site is a replica, and takes records only from the other site")
	// ErrTerms means that an instrument's tick size or tick value has changed since its listing.
	ErrTerms = errors.New("instrument was listed with other terms")
	// ErrUnbegun is what the errors of Config.MayBegin wrap.
	ErrUnbegun = errors.New("no new venue begins on these empty shards")
)

// Shards is the storage client. A call lasts until it has an answer or its context ends.
type Shards interface {
	history.Shards
	presence.Storage
	CurrentMap() *client.Map
	JournalShard() *client.Shard
	BriefStatus(ctx context.Context, shard, member string) (*storagepb.StatusResponse, error)
	Position(ctx context.Context, shard string) (*storagepb.InstrumentsResponse, error)
	Writable(ctx context.Context, shards ...client.Shard) error
	OpenStreams(ctx context.Context, syms []record.Symbol, epoch uint64) ([]client.OpenResult, error)
	TrimJournal(ctx context.Context, r *storagepb.JournalTrimRequest) (*journal.State, error)
	NotePublished(ctx context.Context, epoch, published uint64) (*journal.State, error)
	NameShard(ctx context.Context, shard string, r *storagepb.NameRequest) error
}

// Label is what an outbox says of its records.
type Label struct {
	History lineage.Name `json:"history"`
	// Provisional is set until storage has registered the name.
	Provisional bool `json:"provisional,omitempty"`
}

// Disk is an exchange's outbox and state file.
type Disk interface {
	// Label works without opening the outbox. It is zero if there is none. SetLabel and StoreState sync.
	Label() (Label, error)
	SetLabel(Label) error
	StoreState(*statefile.State) error
	// OpenOutbox opens or creates the outbox. An empty one continues after a position. If the machine has gone down, it
	// calls crashed before it forgets that.
	OpenOutbox(after uint64, crashed func() error) (Outbox, error)
}

// Outbox is an open outbox.
type Outbox interface {
	// Reserve, Next and Commit publish a transaction, as in outbox.Writer.
	Reserve(n int) bool
	Next() *record.Record
	Commit()
	OpenCount() uint64
	// Hold keeps the records from being recycled until Release. The methods below may be called only in between.
	Hold() error
	Release() error
	Records
	// ContinueAfter gives up all records, which storage has, and continues after a later position.
	ContinueAfter(globalSeq uint64) error
}

// Records are the records that an outbox keeps.
type Records interface {
	journal.Kept
	// Acknowledged returns the subscriber's cursor, from before storage was asked.
	Acknowledged() uint64
}

// Permit lets a subscriber deliver.
type Permit struct {
	Incarnation uint64
	Label
	Known journal.Known // the streams' ends in a checkpoint
}

// Phase is a part of a start that may take long.
type Phase int

// The phases.
const (
	Asking Phase = iota
	Comparing
	Watching
	Filling
)

// Config is what one exchange process is given. Fields without a comment are those of recorder.Config.
type Config struct {
	Host   task.Host
	Shards Shards
	// Journal returns what package journal needs, but for incarnation and history. wait bounds each call.
	Journal     func(wait time.Duration) *journal.Config
	Disk        Disk
	Checkpoints Checkpoints // nil with Engine
	Saved       *Saved      // is told of each checkpoint that is loaded or saved
	Partner     []Fetcher   // the other exchange, if there is one
	Archives    []Fetcher
	Grant       func(Permit) error

	Name      string // see presence.Name
	OutboxDir string // for messages
	Log       *slog.Logger
	Clock     func() int64

	Init, AcceptLoss                           bool
	StorageWait, OfflineAfter, CheckpointEvery time.Duration
	Retention                                  journal.Retention

	// The rest is optional.

	Yield        func(ctx context.Context, fenced time.Time) error
	MayDisplace  func(incarnation uint64) bool
	OnFence      func(incarnation uint64)
	PartnerLevel func(context.Context) (feature.Level, error)
	MayBegin     func(context.Context) error
	// MayContinue fails if the lake has records of the history after end.
	MayContinue func(history string, end uint64) error
	// AskLake returns nil once MayContinue knows the lake's end.
	AskLake func(context.Context) error
	// Engine is set for the writer of another engine, whose records are not replayed. It vets the first sequence mark.
	Engine func(first *record.AccountOpened) error
	// Track is set for the standby of such a writer. It loads the state that the Mirror keeps instead of books.
	Track func(context.Context) (Tracked, error)
	// Displaced is told that a stranger has fenced this exchange.
	Displaced func(error)
	// Doing and Replayed show progress.
	Doing    func(Phase) (done func())
	Replayed func(done, total uint64)
}

func (c *Config) source() history.Source { return history.Source{Shards: c.Shards, Host: c.Host} }

func (c *Config) doing(p Phase) (done func()) {
	if c.Doing == nil {
		return func() {}
	}
	return c.Doing(p)
}

var accountStream = record.MustSymbol(record.AccountStream)

// unreachable wraps an error in ErrShards, unless it is a verdict on the records.
func unreachable(err error) error {
	if err == nil || isAny(err, ErrShards, journal.ErrDiverged, outbox.ErrDamaged) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrShards, err)
}

// Diverged wraps the errors that mean an inconsistent history in journal.ErrDiverged. A damaged outbox is not one of them.
func Diverged(err error) error {
	if isAny(err, outbox.ErrDamaged, journal.ErrDiverged) || !isAny(err,
		ordered.ErrGap, ordered.ErrDuplicate, ordered.ErrTorn, ordered.ErrReplay, record.ErrCorrupt, statefile.ErrDiffers, journal.ErrMissing) {
		return err
	}
	return fmt.Errorf("%w: %w", journal.ErrDiverged, err)
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}
