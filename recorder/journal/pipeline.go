package journal

import (
	"context"
	"errors"

	"github.com/countinghouse/countinghouse/record"
)

// Known holds the last seq of each stream at a global sequence number, as a checkpoint does. The zero value stands for
// an empty history.
type Known struct {
	GlobalSeq uint64            `json:"global"`
	LastSeqs  map[string]uint64 `json:"last_seqs"` // by stream
}

// NewKnown returns a Known for streams that ended at lastSeqs at a global sequence number.
func NewKnown(globalSeq uint64, lastSeqs map[record.Symbol]uint64) Known {
	k := Known{GlobalSeq: globalSeq, LastSeqs: make(map[string]uint64, len(lastSeqs))}
	for sym, seq := range lastSeqs {
		k.LastSeqs[sym.String()] = seq
	}
	return k
}

// Observer follows a Pipeline. The shard "" is the journal. Calls for one shard do not overlap.
type Observer interface {
	// Report is called with each error that is retried, and with nil when the journal works again.
	Report(shard string, err error)
	// Moved is called whenever a shard has confirmed a delivery.
	Moved(shard string, p Progress)
	// InFlight tells how many batches are unanswered.
	InFlight(shard string, batches int)
	// Stopped is called with the error that ends all delivery.
	Stopped(err error)
}

// Epochs keeps the first epoch of a Writer's last tenure.
type Epochs interface {
	Last() uint64
	Store(uint64) error
}

// Pipeline delivers an outbox. Set the exported fields, and call Run once.
type Pipeline struct {
	*Config
	Shards []string
	Outbox Outbox
	// Known returns the newest checkpoint's ends.
	Known    func() Known
	Observer Observer
	// Epochs, if set, keeps the Writer's epoch for the next Pipeline of this incarnation.
	Epochs Epochs

	feed Feed
	// epoch is the last Writer's. The next begins above it even in an emptied journal, whose old volume may return.
	epoch uint64
}

// Run delivers until ctx ends, or an error is permanent. It establishes the journal whenever that is not open, or has
// lost records. The end of ctx is no error.
func (p *Pipeline) Run(ctx context.Context) (err error) {
	if p.Epochs != nil {
		if last := p.Epochs.Last(); IncarnationOf(last) == p.Incarnation {
			p.epoch = last
		}
	}
	for err == nil {
		if err = p.deliver(ctx); errors.Is(err, ErrNotOpen) || errors.Is(err, ErrShort) {
			err = p.repair(ctx, err)
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	p.Observer.Stopped(err)
	return err
}

func (p *Pipeline) report(err error) { p.Observer.Report("", err) }

// deliver runs the Writer and the Senders until one of them fails.
func (p *Pipeline) deliver(ctx context.Context) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	p.feed.older = older{} // a repair begins another journal
	w := &Writer{Config: p.Config, Outbox: p.Outbox, Feed: &p.feed, Report: p.report, epoch: p.epoch, epochs: p.Epochs}
	p.withSenders(ctx, func() { stop(w.Run(ctx)) }, stop)
	p.epoch = w.epoch
	return context.Cause(ctx)
}

// withSenders runs body beside a Sender for each shard, and waits for them all.
func (p *Pipeline) withSenders(ctx context.Context, body func(), ended func(error)) {
	for _, shard := range p.Shards {
		s := &Sender{
			Config: p.Config, Shard: shard, Feed: &p.feed, Known: p.known,
			Checkpoint: func() uint64 { return p.Known().GlobalSeq },
			Report:     func(err error) { p.Observer.Report(shard, err) },
			Moved:      func(at Progress) { p.Observer.Moved(shard, at) },
			InFlight:   func(batches int) { p.Observer.InFlight(shard, batches) },
		}
		defer p.Host.Join(p.Host.Go(func() { ended(s.Run(ctx)) }))
	}
	body()
}

// known returns seqs that the streams have reached durably.
func (p *Pipeline) known() map[record.Symbol]uint64 {
	last := p.feed.LastSeqs()
	for name, seq := range p.Known().LastSeqs {
		if sym, err := record.MakeSymbol(name); err == nil {
			last[sym] = max(last[sym], seq)
		}
	}
	return last
}

// repair opens the journal, for the first time or after a loss.
func (p *Pipeline) repair(ctx context.Context, cause error) error {
	p.log().Warn("the journal begins once every shard has all records", "because", cause)
	short := errors.Is(cause, ErrShort)
	report := func(err error) {
		if of, is := errors.AsType[shardError](err); is {
			p.Observer.Report(of.shard, err)
		}
		p.report(err)
	}
	err := p.Retry(ctx, report, func(ctx context.Context) error {
		_, err := p.openState(ctx)
		if err == nil && short { // at once, so that no successor continues it while a shard is away
			err = p.Seal(ctx)
		}
		if err != nil && !errors.Is(err, ErrNotOpen) {
			return ofShard(p.Storage.Owner(accountStream), err)
		}
		short = false
		return p.Establish(ctx, Establishment{
			Shards: p.Shards, Outbox: p.Outbox, KnownThrough: p.Known().GlobalSeq, Known: p.known(),
		})
	})
	if err == nil {
		p.log().Info("the journal has begun")
	}
	return err
}
