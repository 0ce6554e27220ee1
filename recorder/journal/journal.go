// Package journal makes the order of all records durable once, and then fans them out.
//
// A Writer copies the outbox to the journal. A record is durable, and final, once the journal has its whole transaction.
// A Sender for each shard copies durable records from there to their instruments' streams, at the shard's own pace.
//
// Invariant: while the journal is open, no shard has a record after its end. When that may be false, after a lost quorum
// or a restore, the journal is sealed or absent. Establish then fills the shards from what is left, and opens the journal
// after their last record. A Pipeline runs all three.
//
// All I/O goes through the interfaces of this file, and all waiting through a task.Host, so a simulator can run it.
package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/frame"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Errors that a retry cannot mend; test with errors.Is.
var (
	ErrFenced     = errors.New("fenced by a later writer")
	ErrSuperseded = errors.New("superseded by a later process")
	ErrDiverged   = errors.New("outbox and shards diverge")
	ErrOutbox     = errors.New("outbox can not be read")
	ErrSessions   = errors.New("no session numbers left")
	// ErrNotOpen calls for Establish.
	ErrNotOpen = errors.New("the journal is not open")
	// ErrShort calls for Seal, and then Establish.
	ErrShort = errors.New("the journal has lost records")
)

// Errors with which a Sender waits for a person.
var (
	ErrMissing = errors.New("records are missing")
	ErrUnowned = errors.New("no shard owns the instrument")
)

// State is the journal's state.
type State = storagepb.JournalState

// Storage reaches the shards. Every call ends within a timeout.
type Storage interface {
	// State, Open and Read are client.Client's Journal, OpenJournal and ReadJournal.
	State(ctx context.Context) (*State, error)
	Open(ctx context.Context, r *storagepb.JournalOpenRequest) (*State, error)
	Read(ctx context.Context, r client.JournalRange, yield client.Yield) (*State, error)
	// Append connects to the journal's leader.
	Append(ctx context.Context) (Frames, error)
	// Deliver connects to a shard's leader, and returns what it holds.
	Deliver(ctx context.Context, shard string) (Link[*storagepb.Delivery], *storagepb.ShardPosition, error)
	// Owner returns an instrument's shard, or "".
	Owner(instrument record.Symbol) string
	// Name is client.Client's NameShard.
	Name(ctx context.Context, shard string, r *storagepb.NameRequest) error
	// RecordAt returns a record that an instrument's shard holds.
	RecordAt(ctx context.Context, instrument record.Symbol, seq uint64) (record.Record, error)

	// Establish writes to the shards' streams with the rest.

	// Map and OpenStreams are client.Client's.
	Map() *client.Map
	OpenStreams(ctx context.Context, syms []record.Symbol, epoch uint64) ([]client.OpenResult, error)
	// Streams asks a shard's leader for its streams.
	Streams(ctx context.Context, shard string) ([]*storagepb.InstrumentStats, error)
	// Fill connects to a shard's leader. A message is batches of open streams.
	Fill(ctx context.Context, shard string) (Link[[][]byte], error)
}

// Link is a connection to one process. It breaks before a shard can lose records, which takes a restart. So what was
// learned about the shard after connecting holds as long as Send succeeds.
type Link[Message any] interface {
	// Send returns nil once the message is stored on a quorum. After an error, any part of it may be, now or later.
	Send(Message) error
	Close()
}

// Frames is a Link to the journal. A message is consecutive frames.
type Frames interface {
	Link[[][]byte]
	// Post is Send without the wait: stored waits, and returns what Send would. Call these functions in the order of
	// their messages, one at a time. Post may run meanwhile.
	Post(frames [][]byte) (stored func() error)
}

// Kept is what the exchange's outbox still has, delivered or not.
type Kept interface {
	Published() uint64
	// Oldest returns the position after which records are kept.
	Oldest() uint64
	// At returns a record, unless it is void, recycled or damaged.
	At(globalSeq uint64) (*record.Record, bool)
	// Err returns the damage that At has found.
	Err() error
}

// Outbox is a position in the exchange's outbox.
type Outbox interface {
	Kept
	// Durable returns what SetDurable was last given, in this process or an earlier one.
	Durable() uint64
	SetDurable(globalSeq uint64)
	// Read returns some of the records after a position, which is at least Durable; none only if there are none. They
	// are valid until SetDurable is called.
	Read(after uint64, most int) ([]record.Record, error)
	// Await blocks until Published has passed a position, d has passed, or ctx ends.
	Await(ctx context.Context, after uint64, d time.Duration)
	// Linger waits for d, and returns true. It returns false as soon as somebody waits until a record after a position
	// is durable, or ctx ends.
	Linger(ctx context.Context, after uint64, d time.Duration) bool
}

// Config is what the Writer and the Senders of one exchange share.
type Config struct {
	Storage     Storage
	Host        task.Host
	Log         *slog.Logger // nil for none
	History     lineage.Name // of the outbox; empty until its first start has named it
	Incarnation uint64
	Follower    bool // the journal is a replica's, and the Outbox has the records of another site
	// Adopt, if set, may find a shard for a stream that no map has any more. It returns "" if it does not.
	Adopt func(record.Symbol) string
	// A Sender delivers once it has BatchRecords records of one instrument, and before any has waited longer than Linger.
	// The rest after its last delivery comes first; see restFactor.
	BatchRecords int
	Linger       time.Duration
	// Window is how many frames a Writer has in flight.
	Window int
	// Spacing is the least time between two messages that are in flight together; 0 for defaultSpacing.
	Spacing time.Duration
	// CheckEvery is how often an idle Writer or Sender checks that its shard has lost nothing.
	CheckEvery time.Duration
	// RetryMin and RetryMax bound the pause after an error, which doubles.
	RetryMin, RetryMax time.Duration
}

func (c *Config) log() *slog.Logger { return cmp.Or(c.Log, slog.New(slog.DiscardHandler)) }

// Retry calls attempt until it succeeds, fails for good, or ctx ends. It reports the other errors.
func (c *Config) Retry(ctx context.Context, failed func(error), attempt func(context.Context) error) error {
	for pause := c.RetryMin; ; pause = min(2*pause, c.RetryMax) {
		began := c.Host.Now()
		err := attempt(ctx)
		if err == nil || ctx.Err() != nil || permanent(err) {
			return cmp.Or(ctx.Err(), err)
		}
		if failed(err); c.Host.Now().Sub(began) > c.RetryMax {
			pause = c.RetryMin
		}
		c.Host.Wait(ctx, pause, nil)
	}
}

// permanent reports whether a retry is useless. A foreign part is waited for like a dead one.
func permanent(err error) bool {
	return !errors.Is(err, lineage.ErrForeign) &&
		slices.ContainsFunc([]error{ErrFenced, ErrSuperseded, ErrDiverged, ErrOutbox, ErrSessions, ErrNotOpen, ErrShort}, func(target error) bool { return errors.Is(err, target) })
}

// errStale is for a journal from before the history got its present name. Establish decides whether it is this history's.
var errStale = fmt.Errorf("%w: its shard lacks the history's name", ErrNotOpen)

func (c *Config) isStale(state *State) bool {
	return c.History != "" && c.History != state.GetIdentity().Name()
}

// openState returns the journal's state if it is this history's, open, and not open to a later exchange.
func (c *Config) openState(ctx context.Context) (*State, error) {
	state, err := c.Storage.State(ctx)
	if err == nil {
		err = c.checkName(state)
	}
	switch {
	case err != nil:
		return nil, err
	case c.isStale(state):
		return nil, errStale
	case !state.IsOpen():
		err = ErrNotOpen
	}
	return state, cmp.Or(c.CheckEpoch(state.Epoch), err)
}

// search calls visit for the journal's records after one position, at least up to another, or until it returns errEnough.
func (c *Config) search(ctx context.Context, after, through uint64, visit func(*record.Record) error) error {
	_, err := c.Storage.Read(ctx, client.JournalRange{After: after, Sealed: true}, func(rs []record.Record) error {
		for i := range rs {
			if err := visit(&rs[i]); err != nil {
				return err
			}
		}
		after += uint64(len(rs))
		return nil
	})
	switch {
	case errors.Is(err, errEnough):
		return nil
	case err == nil && after < through:
		return errMoved
	}
	return err
}

// open fences earlier writers, unless the journal has changed since state, and returns an encoder for the next frame.
func (c *Config) open(ctx context.Context, epoch uint64, state *State) (*frame.Encoder, error) {
	_, err := c.Storage.Open(ctx, &storagepb.JournalOpenRequest{Epoch: epoch, Create: true, Conditional: true, Seq: state.Seq, Chain: state.Chain, Follower: c.Follower})
	return &frame.Encoder{Tip: frame.Tip{Seq: state.Seq, End: state.End, Origin: state.Origin, Timeline: state.Timeline, Time: state.Time}}, err
}
