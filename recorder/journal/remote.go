package journal

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Remote is the Storage behind a client.
type Remote struct {
	Client *client.Client
	// SearchTimeout bounds a search for a leader, and AnswerTimeout the wait for its answer to a message.
	SearchTimeout, AnswerTimeout time.Duration
}

// State implements Storage.
func (r Remote) State(ctx context.Context) (*State, error) {
	ctx, cancel := context.WithTimeout(ctx, r.SearchTimeout)
	defer cancel()
	return r.Client.Journal(ctx)
}

// Open implements Storage.
func (r Remote) Open(ctx context.Context, req *storagepb.JournalOpenRequest) (*State, error) {
	ctx, cancel := context.WithTimeout(ctx, r.SearchTimeout)
	defer cancel()
	return r.Client.OpenJournal(ctx, req)
}

// Read implements Storage. Time spent in yield does not count.
func (r Remote) Read(ctx context.Context, selected client.JournalRange, yield client.Yield) (state *State, err error) {
	ctx, w := watch(ctx)
	defer w.Close()
	patience := r.SearchTimeout + r.AnswerTimeout
	err = w.within(patience, func() (err error) {
		state, err = r.Client.ReadJournal(ctx, selected, func(rs []record.Record) error {
			w.timer.Stop()
			defer w.timer.Reset(patience)
			return yield(rs)
		})
		return err
	})
	return state, err
}

// Append implements Storage.
func (r Remote) Append(ctx context.Context) (Frames, error) {
	return r.appendTo(ctx, "the journal", func(ctx context.Context) (*client.Appender, error) {
		shard := r.Client.JournalShard()
		if shard == nil {
			return nil, fmt.Errorf("%w: %s", ErrUnowned, record.AccountStream)
		}
		if err := r.Client.Writable(ctx, *shard); err != nil { // each attempt would write an Open to the full disk
			return nil, err
		}
		return r.Client.Append(ctx, shard.Name)
	})
}

// Fill implements Storage.
func (r Remote) Fill(ctx context.Context, shard string) (Link[[][]byte], error) {
	return r.appendTo(ctx, "shard "+shard, func(ctx context.Context) (*client.Appender, error) { return r.Client.Append(ctx, shard) })
}

func (r Remote) appendTo(ctx context.Context, target string, connect func(context.Context) (*client.Appender, error)) (Frames, error) {
	ctx, w := watch(ctx)
	var to *client.Appender
	if err := w.within(r.SearchTimeout, func() (err error) {
		to, err = connect(ctx)
		return err
	}); err != nil {
		return nil, err
	}
	return &remoteBatches{watchdog: w, sending: newWatchdog(w.cancel), timeout: r.AnswerTimeout, to: to, target: target}, nil
}

// remoteBatches is a stream of batches to a leader.
type remoteBatches struct {
	watchdog // of the answers
	sending  watchdog
	timeout  time.Duration
	to       *client.Appender
	target   string // for errors
}

func (l *remoteBatches) Send(batches [][]byte) error { return l.Post(batches)() }

func (l *remoteBatches) Post(batches [][]byte) func() error {
	_ = l.sending.within(l.timeout, func() error {
		for _, b := range batches {
			_ = l.to.Send(b) // if this fails, Recv says why
		}
		return nil
	})
	return func() error { return l.within(l.timeout, func() error { return l.receive(len(batches)) }) }
}

func (l *remoteBatches) receive(batches int) error {
	for range batches {
		ack, err := l.to.Recv()
		if err == nil && ack.Error != nil {
			err = ack.Error
		}
		if err != nil {
			return fmt.Errorf("append to %s: %w", l.target, err)
		}
	}
	return nil
}

// Map implements Storage.
func (r Remote) Map() *client.Map { return r.Client.Map() }

// OpenStreams implements Storage.
func (r Remote) OpenStreams(ctx context.Context, syms []record.Symbol, epoch uint64) ([]client.OpenResult, error) {
	ctx, cancel := context.WithTimeout(ctx, r.SearchTimeout)
	defer cancel()
	return r.Client.OpenStreams(ctx, syms, epoch)
}

// Streams implements Storage.
func (r Remote) Streams(ctx context.Context, shard string) ([]*storagepb.InstrumentStats, error) {
	ctx, cancel := context.WithTimeout(ctx, r.SearchTimeout)
	defer cancel()
	answer, err := r.Client.Instruments(ctx, shard, client.Replica{})
	return answer.GetInstruments(), err
}

// Deliver implements Storage.
func (r Remote) Deliver(ctx context.Context, shard string) (Link[*storagepb.Delivery], *storagepb.ShardPosition, error) {
	ctx, w := watch(ctx)
	var to *client.Deliverer
	if err := w.within(r.SearchTimeout, func() (err error) {
		to, err = r.Client.Deliver(ctx, shard)
		return err
	}); err != nil {
		return nil, nil, err
	}
	return remoteLink[*storagepb.Delivery]{w, r.AnswerTimeout, func(d *storagepb.Delivery) error {
		err := to.Send(d)
		if errors.Is(err, rpcerr.ErrNotOwner) && rpcerr.FromError(err).Where == "" {
			err = errors.Join(err, r.claim(ctx, shard, d)) // for the next connection
		}
		return err
	}}, to.Position, nil
}

// claim gives a shard the instruments of a delivery that it has refused. It was down when they were listed, or has lost
// them from its list since.
func (r Remote) claim(ctx context.Context, shard string, d *storagepb.Delivery) error {
	names := make([]string, len(d.Batches))
	for i, packed := range d.Batches {
		b, err := record.CheckPacked(packed)
		if err != nil {
			return err
		}
		names[i] = b.Instrument.String()
	}
	return r.Client.ClaimUnheld(ctx, shard, names)
}

// Owner implements Storage.
func (r Remote) Owner(instrument record.Symbol) string {
	if s := r.Client.ShardOf(instrument.String()); s != nil {
		return s.Name
	}
	return ""
}

// Name implements Storage.
func (r Remote) Name(ctx context.Context, shard string, req *storagepb.NameRequest) error {
	ctx, cancel := context.WithTimeout(ctx, r.SearchTimeout)
	defer cancel()
	return r.Client.NameShard(ctx, shard, req)
}

// RecordAt implements Storage.
func (r Remote) RecordAt(ctx context.Context, instrument record.Symbol, seq uint64) (found record.Record, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.SearchTimeout)
	defer cancel()
	err = r.Client.Scan(client.Proving(ctx), instrument, client.Range{FromSeq: seq, ToSeq: seq}, client.Replica{}, func(rs []record.Record) error {
		found = rs[0]
		return nil
	})
	return found, err
}

// ShardNames returns the names of a map's shards.
func ShardNames(m *client.Map) []string {
	names := make([]string, len(m.Shards))
	for i := range names {
		names[i] = m.Shards[i].Name
	}
	return names
}

// watchdog ends a stream if one step on it fails or takes too long.
type watchdog struct {
	timer  *time.Timer
	cancel context.CancelFunc
}

func watch(ctx context.Context) (context.Context, watchdog) {
	ctx, cancel := context.WithCancel(ctx)
	return ctx, newWatchdog(cancel)
}

func newWatchdog(cancel context.CancelFunc) watchdog {
	timer := time.AfterFunc(math.MaxInt64, cancel)
	timer.Stop()
	return watchdog{timer, cancel}
}

func (w watchdog) within(d time.Duration, step func() error) error {
	w.timer.Reset(d)
	err := step()
	if !w.timer.Stop() && err != nil {
		err = fmt.Errorf("no answer within %v: %w: %w", d, context.DeadlineExceeded, err)
	}
	if err != nil {
		w.cancel()
	}
	return err
}

func (w watchdog) Close() { w.cancel() }

type remoteLink[Message any] struct {
	watchdog
	timeout time.Duration
	send    func(Message) error
}

func (l remoteLink[Message]) Send(m Message) error {
	return l.within(l.timeout, func() error { return l.send(m) })
}
