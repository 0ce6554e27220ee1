package client

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/internal/calls/patience"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/frame"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

var accountStream = record.MustSymbol(record.AccountStream)

// ErrRewritten means that the journal has another record at a reader's position than the reader has seen, as after an
// accepted loss.
var ErrRewritten = frame.ErrRewritten

// JournalShard returns the shard that holds the journal and the accounts, or nil.
func (c *Client) JournalShard() *Shard { return c.ShardOf(record.AccountStream) }

// onJournal runs call on the leader of the journal's shard. It succeeds without effect if the map has no such shard.
func (c *Client) onJournal(ctx context.Context, call func(context.Context, storagepb.JournalClient) error) error {
	if c.JournalShard() == nil {
		return nil
	}
	return c.readIn(ctx, accountStream, Replica{}, func(ctx context.Context, _ *shard, conn *grpc.ClientConn) error {
		return call(ctx, storagepb.NewJournalClient(conn))
	})
}

func journalCall[Req any](ctx context.Context, c *Client, req Req,
	method func(storagepb.JournalClient, context.Context, Req, ...grpc.CallOption) (*storagepb.JournalState, error),
) (state *storagepb.JournalState, err error) {
	err = c.onJournal(ctx, func(ctx context.Context, j storagepb.JournalClient) (err error) {
		ctx, cancel := c.attempt(ctx)
		defer cancel()
		state, err = method(j, ctx, req)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("journal: %w", err)
	}
	c.pin.observe(state.GetIdentity())
	return cmp.Or(state, new(storagepb.JournalState)), nil
}

// Journal returns the journal's state. Like all calls to the journal, it searches for the leader until ctx is done.
func (c *Client) Journal(ctx context.Context) (*storagepb.JournalState, error) {
	return c.AwaitJournal(ctx, 0, 0)
}

// AwaitJournal is Journal, but waits while the journal is open and ends at after. wait is cut as News.Wait is.
func (c *Client) AwaitJournal(ctx context.Context, after uint64, wait time.Duration) (*storagepb.JournalState, error) {
	req := &storagepb.JournalStateRequest{After: after, WaitMillis: uint32(min(wait, c.o.AttemptTimeout/2).Milliseconds())}
	return journalCall(ctx, c, req, storagepb.JournalClient.State)
}

// OpenJournal is OpenStream for the journal.
func (c *Client) OpenJournal(ctx context.Context, req *storagepb.JournalOpenRequest) (*storagepb.JournalState, error) {
	return journalCall(ctx, c, req, storagepb.JournalClient.Open)
}

// TrimJournal drops the journal's oldest records.
func (c *Client) TrimJournal(ctx context.Context, req *storagepb.JournalTrimRequest) (*storagepb.JournalState, error) {
	return journalCall(ctx, c, req, storagepb.JournalClient.Trim)
}

// NoteExported tells the journal how far the lake is complete.
func (c *Client) NoteExported(ctx context.Context, through uint64) error {
	return c.NoteBackup(ctx, &storagepb.JournalNote{Position: through})
}

// NoteBackup is NoteExported with a note that may name a problem.
func (c *Client) NoteBackup(ctx context.Context, note *storagepb.JournalNote) error {
	_, err := journalCall(ctx, c, note, storagepb.JournalClient.NoteExported)
	return err
}

// NotePublished tells the journal a position that the writer of an epoch could not deliver in time.
func (c *Client) NotePublished(ctx context.Context, epoch, published uint64) (*storagepb.JournalState, error) {
	return journalCall(ctx, c, &storagepb.JournalNote{Epoch: epoch, Position: published}, storagepb.JournalClient.NotePublished)
}

// JournalRange selects the journal's records after a global sequence number.
type JournalRange struct {
	After  uint64
	Last   record.Record // unless it is zero, the record at After; if the journal has another, the error wraps ErrRewritten
	Follow bool          // go on with new records
	Sealed bool          // read a sealed journal too
	// History, unless it is nil, ends the read when it meets a journal of another name, such as a branch.
	History *string
	// Enough, unless it is 0, lets a read without Follow end soon after this record.
	Enough uint64
}

// ReadJournal yields records in order; each slice ends with a transaction. It resumes after leader changes. It returns
// the last state that it saw, and no error, at the journal's end, and as soon as the journal is not open or does not
// cover the position. Package history also reads what the journal lacks.
func (c *Client) ReadJournal(ctx context.Context, r JournalRange, yield Yield) (*storagepb.JournalState, error) {
	state, d := new(storagepb.JournalState), &frame.Decoder{After: r.After, Last: r.Last}
	within := c.o.AttemptTimeout
	if r.Follow {
		within = tailQuietMax
	}
	attempt := func(ctx context.Context, j storagepb.JournalClient) error {
		ctx, quiet := watchQuiet(ctx, within)
		defer quiet.stop()
		stream, err := j.Read(ctx, &storagepb.JournalReadRequest{After: d.After, Follow: r.Follow, Sealed: r.Sealed, Overlap: d.Last.GlobalSeq != 0, Enough: r.Enough})
		if err != nil {
			return err
		}
		d.Restart()
		carriers := resume{sym: frame.Stream}
		return carriers.drain(quiet.watch(frames{stream, &state, r.History, &c.pin}), func(rs []record.Record) error { return d.Add(rs, yield) }, false)
	}
	err := patience.Read(ctx, func(ctx context.Context) error { return c.onJournal(ctx, attempt) })
	return state, err
}

// frames is a receiver of the journal's carriers.
type frames struct {
	stream  grpc.ServerStreamingClient[storagepb.JournalFrames]
	state   **storagepb.JournalState
	history *string
	pin     *pin
}

func (f frames) Recv() (*storagepb.Records, error) {
	m, err := f.stream.Recv()
	if err != nil {
		return nil, err
	}
	f.pin.observe(m.State.GetIdentity())
	*f.state = cmp.Or(m.State, *f.state)
	if m.State != nil && f.history != nil && m.State.GetIdentity().GetHistory() != *f.history {
		return nil, io.EOF
	}
	return &storagepb.Records{Data: m.Pages, Packed: len(m.Pages) > 0}, nil
}

// Deliverer is a stream of deliveries to one process that leads a shard. One goroutine may use it.
type Deliverer struct {
	// Position is what the shard held when the stream began.
	Position *storagepb.ShardPosition

	stream  grpc.BidiStreamingClient[storagepb.Delivery, storagepb.ShardPosition]
	shard   *shard
	address string
}

// Deliver opens a stream to a shard's leader, which lasts until ctx is done or a delivery fails.
func (c *Client) Deliver(ctx context.Context, shardName string) (*Deliverer, error) {
	s, err := c.shardByName(shardName)
	if err != nil {
		return nil, err
	}
	ctx = c.markUnnamed(Proving(ctx), shardName)
	d := &Deliverer{shard: s}
	err = c.onLeader(ctx, s, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		if err := c.askForLeader(ctx, s, conn); err != nil {
			return err
		}
		if d.stream, err = storagepb.NewJournalClient(conn).Deliver(ctx); err != nil {
			return err
		}
		if d.Position, err = d.stream.Recv(); err == nil {
			d.address = addressOf(conn)
			s.hold(ctx, d.address)
		}
		return err
	})
	if err == nil {
		err = c.noteMoves(ctx, shardName, d.Position.MovesIndex)
	}
	if err == nil {
		err = c.addLastOfStubs(ctx, shardName, d.Position)
	}
	if err != nil {
		return nil, fmt.Errorf("deliver: %w", err)
	}
	return d, nil
}

// Send returns once a quorum has the delivery on disk. After an error, some of its batches may be stored.
func (d *Deliverer) Send(delivery *storagepb.Delivery) error {
	if len(delivery.Batches) > 0 {
		d.shard.holds.Store(true)
	}
	defer d.shard.expect(d.address).Stop()
	_ = d.stream.Send(delivery) // if this fails, Recv says why
	if _, err := d.stream.Recv(); err != nil {
		d.shard.notLeader(d.address, err)
		return fmt.Errorf("deliver: %w", typed(err))
	}
	return nil
}
