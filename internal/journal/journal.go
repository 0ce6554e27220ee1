// Package journal makes the order of all records durable once, and then fans them out.
//
// A Writer copies the outbox to the journal. A record is durable, and final, once the journal has its whole transaction.
// A Sender for each shard copies durable records from there to their instruments' streams, at the shard's own pace.
//
// Invariant: while the journal is open, no shard has a record after its end. When that may be false, after a lost quorum
// or a restore, the journal is sealed or absent. The shards are then filled from what is left, and Begin opens the journal
// after their last record.
//
// All I/O and all waiting goes through the interfaces of this file. The package starts no goroutine and draws no random
// number, so a simulator can run it in one thread.
package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/internal/journal/frame"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Errors that a retry cannot mend; test with errors.Is.
var (
	ErrFenced     = errors.New("fenced by a later writer")
	ErrSuperseded = errors.New("superseded by a later process")
	ErrDiverged   = errors.New("outbox and shards diverge")
	ErrOutbox     = errors.New("outbox can not be read")
	// ErrNotOpen calls for Begin.
	ErrNotOpen = errors.New("the journal is not open")
	// ErrShort calls for Seal, and then Begin.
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
	// Append connects to the journal's leader. A message is consecutive frames.
	Append(ctx context.Context) (Link[[][]byte], error)
	// Deliver connects to a shard's leader, and returns what it holds.
	Deliver(ctx context.Context, shard string) (Link[*storagepb.Delivery], *storagepb.ShardPosition, error)
	// Owner returns an instrument's shard, or "".
	Owner(instrument record.Symbol) string
}

// Link is a connection to one process. It breaks before a shard can lose records, which takes a restart. So what was
// learned about the shard after connecting holds as long as Send succeeds.
type Link[Message any] interface {
	// Send returns nil once the message is stored on a quorum. After an error, any part of it may be, now or later.
	Send(Message) error
	Close()
}

// Outbox is a reader of the exchange's outbox.
type Outbox interface {
	Published() uint64
	// Durable returns what SetDurable was last given, in this process or an earlier one.
	Durable() uint64
	SetDurable(globalSeq uint64)
	// Read returns some of the records after a position, which is at least Durable; none only if there are none. They
	// are valid until SetDurable is called.
	Read(after uint64, most int) ([]record.Record, error)
	// At returns a record, if the outbox still has it.
	At(globalSeq uint64) (*record.Record, bool)
	// Await blocks until Published has passed a position, d has passed, or ctx ends.
	Await(ctx context.Context, after uint64, d time.Duration)
}

// Clock tells monotonic time.
type Clock interface {
	Now() time.Time
	// Wait blocks until d has passed, wake is closed, or ctx ends.
	Wait(ctx context.Context, d time.Duration, wake <-chan struct{})
}

// Config is what the Writer and the Senders of one exchange share.
type Config struct {
	Storage     Storage
	Clock       Clock
	Incarnation uint64
	// A Sender delivers once it has BatchRecords records of one instrument, and before any has waited longer than Linger.
	// The rest after its last delivery comes first; see restFactor.
	BatchRecords int
	Linger       time.Duration
	// Window is how many frames a Writer sends at once.
	Window int
	// CheckEvery is how often an idle Writer or Sender checks that its shard has lost nothing.
	CheckEvery time.Duration
	// RetryMin and RetryMax bound the pause after an error, which doubles.
	RetryMin, RetryMax time.Duration
}

// Retry calls attempt until it succeeds, fails for good, or ctx ends. It reports the other errors.
func (c *Config) Retry(ctx context.Context, failed func(error), attempt func(context.Context) error) error {
	for pause := c.RetryMin; ; pause = min(2*pause, c.RetryMax) {
		began := c.Clock.Now()
		err := attempt(ctx)
		if err == nil || ctx.Err() != nil || permanent(err) {
			return cmp.Or(ctx.Err(), err)
		}
		if failed(err); c.Clock.Now().Sub(began) > c.RetryMax {
			pause = c.RetryMin
		}
		c.Clock.Wait(ctx, pause, nil)
	}
}

func permanent(err error) bool {
	return slices.ContainsFunc([]error{ErrFenced, ErrSuperseded, ErrDiverged, ErrOutbox, ErrNotOpen, ErrShort}, func(target error) bool { return errors.Is(err, target) })
}

// An epoch is an incarnation in 32 bits, a tenure in 16, and a session in 16.
const (
	incarnationShift = 32
	tenureShift      = 16
)

// nextTenure returns the first epoch of a tenure of this incarnation that is above epoch.
func (c *Config) nextTenure(epoch uint64) uint64 {
	return (max(epoch, c.Incarnation<<incarnationShift)>>tenureShift + 1) << tenureShift
}

// checkEpoch returns ErrFenced for an epoch of a later exchange.
func (c *Config) checkEpoch(epoch uint64) error {
	if other := epoch >> incarnationShift; other > c.Incarnation {
		return fmt.Errorf("%w: "+LaterExchange+" has taken over (incarnation %d, this one's is %d); only one may run at a time",
			ErrFenced, other, c.Incarnation)
	}
	return nil
}

// openState returns the journal's state if it is open, and not to a later exchange.
func (c *Config) openState(ctx context.Context) (*State, error) {
	state, err := c.Storage.State(ctx)
	if err == nil {
		err = c.checkEpoch(state.Epoch)
	}
	if err == nil && !state.IsOpen() {
		err = ErrNotOpen
	}
	return state, err
}

// open fences earlier writers, unless the journal has changed since state, and returns an encoder for the next frame.
func (c *Config) open(ctx context.Context, epoch uint64, state *State) (*frame.Encoder, error) {
	_, err := c.Storage.Open(ctx, &storagepb.JournalOpenRequest{Epoch: epoch, Create: true, Conditional: true, Seq: state.Seq, Chain: state.Chain})
	return &frame.Encoder{Tip: frame.Tip{Seq: state.Seq, End: state.End, Origin: state.Origin, Timeline: state.Timeline, Time: state.Time}}, err
}
